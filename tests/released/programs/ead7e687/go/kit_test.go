package main

import (
	"context"
	"testing"

	"tenure/tenuretest"
)

func TestSharedServer(t *testing.T) {
	own := tenuretest.Start(t)
	same(own.Namespace, "default")
	t.Setenv("TENURE_TEST_SERVER", own.Endpoint)
	shared := tenuretest.Start(t)
	same(shared.Namespace != own.Namespace, true)
	held := must(shared.Client.Lock(context.Background(), "a", ttl))
	check(own.LoseIn(shared.Namespace, "a"))
	<-held.Context().Done()
}
