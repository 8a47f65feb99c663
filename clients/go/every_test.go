package tenure_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"tenure"
)

// finishTime is a little less than the time that a call gets to finish.
const finishTime = 2900 * time.Millisecond

var everyHour = tenure.WithEvery(time.Hour)

func TestEveryRepeatsALeadersWorkUntilItFails(t *testing.T) {
	c := lead(t, setUp(t).Client, longTTL, tenure.WithEvery(time.Second), tenure.WithRestartAfter(0))
	first := receive(t, c.terms)
	endedAt := time.Now()
	c.finish <- nil
	equal(t, receive(t, c.terms).Token(), first.Token())
	equal(t, time.Since(endedAt) > 900*time.Millisecond, true)
	c.finish <- errBroken
	equal(t, receive(t, c.terms).Token() > first.Token(), true)
}

func TestEveryRepeatsAShardsWorkWithoutAWarning(t *testing.T) {
	f := setUp(t)
	log := &warningLog{text: "has returned"}
	f.config.Logger = slog.New(slog.NewTextHandler(log, nil))
	w := serveShards(t, connect(t, f.config), 1, longTTL, tenure.WithEvery(time.Millisecond), tenure.WithRestartAfter(time.Hour))
	first := receive(t, w.terms)
	w.finish <- nil
	equal(t, receive(t, w.terms).Token(), first.Token())
	equal(t, log.hasWarned.Load(), false)
}

func TestStopBetweenCallsIsImmediate(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	calls := make(chan context.Context, 2)
	work := func(ctx context.Context, _ *tenure.Lease) error {
		calls <- ctx
		return nil
	}
	go tenure.NewElection(client, "a", longTTL, everyHour).Lead(ctx, work)
	go client.Shards(ctx, "b", 1, work, longTTL, everyHour)
	contexts := []context.Context{receive(t, calls), receive(t, calls)}
	check(client.Close())
	for _, working := range contexts {
		// After the time to finish, the cause would be ErrClosed.
		equal(t, context.Cause(working), context.Canceled)
	}
	equal(t, f.isFree("a") && f.isFree("b/0"), true)
}

func TestCallGetsTimeToFinishAtAShutdown(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL, tenure.WithEvery(time.Millisecond))
	call := receive(t, c.terms)
	stoppedAt := time.Now()
	c.stop()
	receive(t, call.ctx.Done())
	equal(t, time.Since(stoppedAt) > finishTime, true)
	c.finish <- nil
	check(receive(t, c.result))
	equal(t, len(c.terms), 0)
}

func TestCloseWaitsForACallAfterItsTimeToFinish(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	call := receive(t, serveShards(t, client, 1, longTTL, everyHour).terms)
	began := time.Now()
	closed := async(client.Close)
	receive(t, call.ctx.Done())
	equal(t, time.Since(began) > finishTime, true)
	check(receive(t, closed))
	equal(t, time.Since(began) > 2*finishTime, true)
}

func TestCallGetsTimeToFinishAtAMove(t *testing.T) {
	f := setUp(t)
	w := serveShards(t, f.Client, 2, longTTL, everyHour)
	moving := receive(t, w.terms)
	if other := receive(t, w.terms); other.Slot() == 1 {
		moving = other
	}
	joinedAt := time.Now()
	successor := serveShards(t, connect(t, f.config), 2, longTTL, everyHour)
	receive(t, moving.ctx.Done())
	equal(t, time.Since(joinedAt) > finishTime, true)
	w.finish <- nil
	w.finish <- nil
	equal(t, receive(t, successor.terms).Slot(), 1)
}

func TestRevokeLeavesACallNoTimeToFinish(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL, everyHour)
	call := receive(t, c.terms)
	f.revoke("a")
	receive(t, call.Ending())
	c.stop()
	receive(t, call.ctx.Done())
	equal(t, context.Cause(call.ctx), tenure.ErrRevoked)
}

func TestOnlyLeadAndShardsAcceptEvery(t *testing.T) {
	f := setUp(t)
	is(t, f.Do(ctx, "a", noWork, everyHour), tenure.ErrInvalid)
	is(t, failure(f.OnceFor(ctx, "a", "k", noJob, everyHour)), tenure.ErrInvalid)
	is(t, f.Shards(ctx, "a", 1, noWork, tenure.WithEvery(5)), tenure.ErrInvalid)
	is(t, tenure.NewElection(f.Client, "a", tenure.WithEvery(0)).Lead(ctx, noWork), tenure.ErrInvalid)
}
