package tenure_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

func TestSearchSkipsTheSlotsOfOtherCalls(t *testing.T) {
	f := setUp(t)
	proxy := proxyTo(f.config.Endpoints[0])
	var lists, releases atomic.Int64
	config := f.config
	config.Endpoints = []string{serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/v1/leases":
			lists.Add(1)
		case r.URL.Path == "/v1/release":
			releases.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))}
	client := connect(t, config)
	opts := []tenure.Option{longTTL, tenure.WithSlots(2), tenure.WithHolder("shared")}

	// Another client has an old slot, and this client has a new one.
	must(f.Lock(ctx, "pool", opts...))
	until(t, func() bool { return must(f.Get(ctx, "pool/0")).Held.HeldFor.Duration() > 5*time.Second })
	must(client.Lock(ctx, "pool", opts...))

	waiting, cancel := context.WithCancel(ctx)
	result := async(func() error { return failure(client.Lock(waiting, "pool", opts...)) })
	f.awaitWaiters("pool/0", 1)
	cancel()
	is(t, <-result, context.Canceled)
	until(t, func() bool { return lists.Load() >= 2 })
	equal(t, releases.Load(), 0)
}
