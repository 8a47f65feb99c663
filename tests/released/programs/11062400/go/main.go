// A program written against the Go client of release 11062400. Never change it.
package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure"
)

const patience = time.Minute

var ttl = tenure.WithTTL(2 * time.Minute)

func main() {
	c, cancel := context.WithTimeout(context.Background(), 3*patience)
	defer cancel()
	service := must(tenure.Open(tenure.Config{Holder: "h", RequestTimeout: patience}))
	jobs(c, service)
	queues(c, service)
	leads(c, service)
	check(service.Close())
	fmt.Println("passed")
}

func jobs(c ctx, service client) {
	noon := time.Date(2026, 12, 26, 12, 20, 0, 0, time.UTC)
	same(must(tenure.OccurrenceKey(tenure.Week, noon)), "2026-W52")
	same(must(tenure.OccurrenceKey(tenure.Every(15*time.Minute), noon)), "2026-12-26T12:15Z")
	var seen string
	job := func(_ ctx, _ lease, key string) error {
		seen = key
		return nil
	}
	first := must(service.OnceEach(c, "nightly", tenure.Day, job, ttl, tenure.WithRemember(48*time.Hour)))
	same(first, occurrence{Key: seen, Ran: true})
	second := must(service.OnceFor(c, "nightly", first.Key, job))
	same(fmt.Sprintln(second.Ran, second.DoneBy), "false h\n")

	// The first failure leaves the occurrence open, and the second counts.
	failure := errors.New("failure")
	failing := func(ctx, lease, string) error { return failure }
	for _, options := range [][]option{{ttl}, {ttl, tenure.AtMostOnce()}} {
		failed, err := service.OnceFor(c, "migrate", "v1", failing, options...)
		same(failed.Ran && errors.Is(err, failure), true)
	}
	same(must(service.OnceFor(c, "migrate", "v1", job)).Ran, false)
}

func queues(c ctx, service client) {
	held := must(service.Lock(c, "a", ttl))
	next := make(chan lease)
	go func() { next <- must(service.Lock(c, "a", ttl)) }()
	var queue tenure.Queue
	for queue.Total == 0 {
		queue = must(service.Queue(c, "a"))
	}
	same(queue.Waiters[0].Holder, "h")
	check(held.Unlock(c))
	check((<-next).UnlockWithCooldown(c, time.Hour))
	same(must(service.Get(c, "a")).Cooldown != nil, true)
	same(must(service.History(c, "a"))[1].Token, held.Token())
}

func leads(c ctx, service client) {
	election := tenure.NewElection(service, "e", ttl)
	running, stop := context.WithCancel(c)
	defer stop()
	terms := 0
	check(election.Lead(running, func(term ctx, held lease) error {
		same(election.Health(), tenure.Health{Healthy: true, Leading: true})
		if terms++; terms == 2 {
			stop()
			<-term.Done()
			return nil
		}
		check(service.Revoke(c, "e", held.Token(), tenure.RevokeOptions{Reason: "maintenance"}))
		<-term.Done()
		same(errors.Is(context.Cause(term), tenure.ErrRevoked), true)
		same(held.RevokeReason(), "maintenance")
		return nil
	}))
	same(terms, 2)
	same(must(service.Get(c, "e")).Held, nil)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func same[T comparable](got, want T) {
	if got != want {
		panic(fmt.Sprintf("got %v, want %v", got, want))
	}
}
