package main

import (
	"context"
	"errors"
	"testing"

	"tenure"
	"tenure/tenuretest"
)

var _ func(testing.TB) *tenuretest.Server = tenuretest.Start

func TestClientFromTheEnvironment(t *testing.T) {
	c := context.Background()
	server := tenuretest.Start(t)
	server.Setenv()
	for _, endpoints := range [][]string{nil, {server.Endpoint}} {
		service := must(tenure.Connect(c, tenure.Config{Endpoints: endpoints, Namespace: "n"}))
		held := must(service.Lock(c, "a", ttl))
		check(server.LoseIn("n", "a"))
		<-held.Context().Done()
		check(service.Close())
	}
}

func TestTwoServersWithTheirOwnClients(t *testing.T) {
	for _, server := range []*tenuretest.Server{tenuretest.Start(t), tenuretest.Start(t)} {
		held := must(server.Client.Lock(context.Background(), "a", ttl))
		same(held.Token(), 1)
		server.Stop()
		server.Resume()
		check(server.Lose("a"))
		<-held.Ending()
		same(server.Lose("a") != nil, true)
	}
}

func TestFakes(t *testing.T) {
	var fake *tenuretest.FakeLease = tenuretest.NewLease("a", 7)
	var group *tenure.Group = tenuretest.NewGroup(fake, tenuretest.NewLease("b", 8))
	fake.Revoke("maintenance")
	<-group.Ending()
	same(fake.Lease.Held(), true)
	fake.Lose()
	var lost *tenure.LostError
	same(errors.As(context.Cause(fake.Context()), &lost), true)
}
