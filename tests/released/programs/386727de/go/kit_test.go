package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"tenure"
	"tenure/tenuretest"
)

var (
	_ func(*tenuretest.Server, ctx, string) (tenuretest.Attempt, error)         = (*tenuretest.Server).Fire
	_ func(*tenuretest.Server, ctx, string, string) (tenuretest.Attempt, error) = (*tenuretest.Server).FireIn
)

// The first attempt fails. The second one finishes during a shutdown.
func TestFiredJobIsRetried(t *testing.T) {
	server := tenuretest.Start(t)
	running, stop := context.WithTimeout(context.Background(), 3*time.Minute)
	defer stop()
	var keys []string
	var cancellation error
	job := func(run ctx, _ lease, key string, _ time.Time) error {
		keys = append(keys, key)
		if len(keys) == 1 {
			return errors.New("no disk")
		}
		stop()
		time.Sleep(50 * time.Millisecond)
		cancellation = run.Err()
		return nil
	}
	ended := make(chan error)
	go func() {
		ended <- server.Client.Schedule(running, "report", "@yearly", "UTC", job, ttl,
			tenure.WithAttempts(2), tenure.WithRetryAfter(time.Millisecond),
			tenure.WithFinishWithin(time.Minute), tenure.WithReportMessages())
	}()
	first := must(server.Fire(context.Background(), "report"))
	same(first.State, "failed")
	same(strings.HasSuffix(first.Reason, "no disk"), true)
	check(<-ended)
	check(cancellation)
	same(strings.Join(keys, " "), first.Key+" "+first.Key)
}
