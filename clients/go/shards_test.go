package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

// shardWorker runs Shards on the pool "a". Each of its works returns what the test sends to finish.
type shardWorker struct {
	terms  chan term
	finish chan error
	result <-chan error
}

func serveShards(t *testing.T, client *tenure.Client, count int, opts ...tenure.Option) shardWorker {
	ctx, stop := context.WithCancel(ctx)
	w := shardWorker{terms: make(chan term, 9), finish: make(chan error)}
	t.Cleanup(func() { stop(); close(w.finish) })
	w.result = async(func() error {
		return client.Shards(ctx, "a", count, func(ctx context.Context, lease *tenure.Lease) error {
			w.terms <- term{ctx, lease}
			return <-w.finish
		}, opts...)
	})
	return w
}

func TestShardsKeepsASlowWorksShardThroughAClose(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	w := serveShards(t, client, 1, longTTL)
	shard := receive(t, w.terms)
	check(client.Close())
	is(t, context.Cause(shard.ctx), tenure.ErrClosed)
	check(f.Check(ctx, "a/0", shard.Token()))

	w.finish <- nil
	check(receive(t, w.result))
	equal(t, must(f.Get(ctx, "a/0")).Held, nil)
}

func TestShardsRestartsAWorkUnderItsGrant(t *testing.T) {
	f := setUp(t)
	w := serveShards(t, f.Client, 1, longTTL, tenure.WithRestartAfter(0))
	first := receive(t, w.terms)
	w.finish <- fmt.Errorf("a secret: %w", context.DeadlineExceeded)
	equal(t, receive(t, w.terms).Token(), first.Token())
	equal(t, must(f.Get(ctx, "a/0")).Held.Value, "failing: context.deadlineExceededError")

	w.finish <- nil
	equal(t, receive(t, w.terms).Token(), first.Token())
	equal(t, must(f.Get(ctx, "a/0")).Held.Value, "")
}

func TestShardsPausesAfterAWorkThatUnlocks(t *testing.T) {
	f := setUp(t)
	w := serveShards(t, f.Client, 1, longTTL, tenure.WithRestartAfter(time.Second))
	check(receive(t, w.terms).Unlock(ctx))
	endedAt := time.Now()
	w.finish <- nil
	receive(t, w.terms)
	equal(t, time.Since(endedAt) > 900*time.Millisecond, true)
}

func TestShardsRestartsALostShardAfterItsOldWork(t *testing.T) {
	f := setUp(t)
	w := serveShards(t, f.Client, 1, longTTL)
	first := receive(t, w.terms)
	check(f.Revoke(ctx, "a/0", first.Token(), tenure.RevokeOptions{Now: true}))
	receive(t, first.ctx.Done())
	is(t, context.Cause(first.ctx), tenure.ErrLost)
	until(t, func() bool {
		held := must(f.Get(ctx, "a/0")).Held
		return held != nil && held.HeldFor.Duration() > time.Second
	})
	equal(t, len(w.terms), 0)
	w.finish <- errors.New("a cancelled work cannot fail Shards")
	equal(t, receive(t, w.terms).Token() > first.Token(), true)
}

func TestShardsReleasesAShardWhoseSuccessorHasLeft(t *testing.T) {
	f := setUp(t)
	w := serveShards(t, f.Client, 2, longTTL)
	moving := receive(t, w.terms)
	if other := receive(t, w.terms); other.Slot() == 1 {
		moving = other
	}
	successor := connect(t, f.config)
	serveShards(t, successor, 2, longTTL)
	receive(t, moving.ctx.Done())
	check(successor.Close())
	check(f.Check(ctx, "a/1", moving.Token()))

	w.finish <- nil
	w.finish <- nil
	equal(t, receive(t, w.terms).Slot(), 1)
}

func TestShardsExtendsHundredsOfShards(t *testing.T) {
	const count, ttl = 300, 12 * time.Second
	f := setUp(t)
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var started, lasted atomic.Int64
	result := async(func() error {
		return f.Shards(ctx, "a", count, func(ctx context.Context, _ *tenure.Lease) error {
			started.Add(1)
			defer time.AfterFunc(ttl, func() { lasted.Add(1) }).Stop()
			<-ctx.Done()
			return nil
		}, tenure.WithTTL(ttl))
	})
	until(t, func() bool { return lasted.Load() >= count })
	equal(t, started.Load(), count)
	stop()
	check(receive(t, result))
}

func TestShardsRejectsWrongArguments(t *testing.T) {
	f := setUp(t)
	is(t, f.Shards(ctx, "a", 1, nil), tenure.ErrInvalid)
	for _, option := range []tenure.Option{
		tenure.WithSlots(1), tenure.WithValue("v"), tenure.WithTimeout(time.Second),
		tenure.WithMaxTime(time.Second), tenure.WithStopMargin(-1), tenure.WithHolder(""),
	} {
		is(t, f.Shards(ctx, "a", 1, noWork, option), tenure.ErrInvalid)
	}
}
