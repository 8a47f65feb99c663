package tenure_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

// promise:one-believer
func TestLockExcludesOthersUntilUnlock(t *testing.T) {
	f := setUp(t)
	const name = "a/b?c#%"
	waiting, cancel := context.WithCancel(ctx)
	lease := must(f.Lock(waiting, name, longTTL))
	cancel()
	is(t, failure(f.TryLock(ctx, name)), tenure.ErrLocked)
	is(t, failure(f.Lock(ctx, name, tenure.WithTimeout(time.Second))), tenure.ErrLocked)
	check(lease.Context().Err())
	check(f.Check(ctx, name, lease.Token()))
	equal(t, must(f.Get(ctx, name)).Held.Token, lease.Token())

	check(lease.Unlock(ctx))
	is(t, context.Cause(lease.Context()), tenure.ErrReleased)
	is(t, f.Check(ctx, name, lease.Token()), tenure.ErrRefused)
	equal(t, must(f.TryLock(ctx, name)).Token() > lease.Token(), true)
	check(lease.Unlock(ctx))
}

func TestGoroutinesLoseNoUpdate(t *testing.T) {
	f := setUp(t)
	var counter atomic.Int64
	results := make(chan error)
	for i := range 20 {
		go func() {
			spelling := []string{"b\u00fcro", "bu\u0308ro"}[i%2]
			results <- f.Do(ctx, spelling, func(context.Context, *tenure.Lease) error {
				value := counter.Load()
				time.Sleep(5 * time.Millisecond)
				counter.Store(value + 1)
				return nil
			}, longTTL)
		}()
	}
	for range 20 {
		check(<-results)
	}
	equal(t, counter.Load(), 20)
}

func TestLeaseOutlivesItsTTL(t *testing.T) {
	f := setUp(t)
	const ttl = 8 * time.Second
	lease := must(f.Lock(ctx, "a", tenure.WithTTL(ttl)))
	until(t, func() bool { return lease.HeldFor() > ttl || !lease.Held() })
	check(lease.Err())
	equal(t, must(f.Get(ctx, "a")).Held.HeldFor.Duration() > time.Second, true)
}

func TestCancelledWaiterLeavesTheQueue(t *testing.T) {
	f := setUp(t)
	must(f.Lock(ctx, "a", longTTL))
	waiting, cancel := context.WithCancel(ctx)
	result := async(func() error { return failure(f.Lock(waiting, "a")) })
	f.awaitWaiters("a", 1)
	cancel()
	is(t, <-result, context.Canceled)
	f.awaitWaiters("a", 0)

	waiting, cancel = context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	is(t, failure(f.Lock(waiting, "a")), context.DeadlineExceeded)
}

func TestRevokeCancelsTheWork(t *testing.T) {
	f := setUp(t)
	err := f.Do(ctx, "a", func(ctx context.Context, _ *tenure.Lease) error {
		child, cancel := context.WithCancel(ctx)
		defer cancel()
		f.revoke("a")
		<-child.Done()
		is(t, context.Cause(child), tenure.ErrLost)
		return nil
	}, tenure.WithTTL(8*time.Second))
	equal(t, as[*tenure.LostError](t, err).Why, "revoked")
	equal(t, errors.Is(err, tenure.ErrLocked), false)
}

func TestUnlockReportsAnUnnoticedLoss(t *testing.T) {
	f := setUp(t)
	lease := must(f.Lock(ctx, "a", longTTL))
	f.revoke("a", "--now")
	is(t, lease.Unlock(ctx), tenure.ErrLost)
}

func TestPanicReleasesTheLease(t *testing.T) {
	f := setUp(t)
	defer func() {
		equal(t, recover(), "broken")
		equal(t, must(f.Get(ctx, "a")).Held, nil)
	}()
	check(f.Do(ctx, "a", func(context.Context, *tenure.Lease) error { panic("broken") }, longTTL))
}

func TestCloseEndsLeasesAndCalls(t *testing.T) {
	f := setUp(t)
	must(f.Lock(ctx, "b", longTTL))
	client := connect(t, f.config)
	lease := must(client.Lock(ctx, "a", longTTL))
	waiter := async(func() error { return failure(client.Lock(ctx, "b")) })
	f.awaitWaiters("b", 1)
	check(client.Close())
	is(t, lease.Err(), tenure.ErrClosed)
	is(t, <-waiter, tenure.ErrClosed)
	is(t, failure(client.Lock(ctx, "a")), tenure.ErrClosed)
	equal(t, must(f.Get(ctx, "a")).Held, nil)
}

func TestWrongUseIsInvalid(t *testing.T) {
	f := setUp(t)
	outer := must(f.Lock(ctx, "outer/0", longTTL))
	for code, errs := range map[string][]error{
		"bad_ttl": {
			failure(f.Lock(ctx, "a", tenure.WithTTL(15))),
			failure(f.Lock(ctx, "a", tenure.WithTTL(500*time.Millisecond))),
		},
		"bad_name": {failure(f.Lock(ctx, "")), failure(f.Lock(ctx, "\xff")), outer.Transfer(ctx, "")},
		"bad_request": {
			f.Do(ctx, "a", nil),
			failure(f.Lock(ctx, "a", tenure.WithSlots(0))),
			failure(f.OnceFor(ctx, "a", "k", noJob, tenure.WithRemember(24))),
			failure(f.LockAll(ctx, nil)),
			failure(f.LockAll(ctx, []string{"\u00fc", "u\u0308"})),
		},
		"held": {
			failure(f.Lock(outer.Context(), "outer/0")),
			failure(f.Lock(outer.Context(), "outer", tenure.WithSlots(1))),
		},
	} {
		for _, err := range errs {
			t.Log(err)
			is(t, err, tenure.ErrInvalid)
			equal(t, as[*tenure.Error](t, err).Code, code)
		}
	}
}

func TestCloseInsideDoKeepsTheLease(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	err := client.Do(ctx, "a", func(working context.Context, lease *tenure.Lease) error {
		check(client.Close())
		equal(t, as[*tenure.LostError](t, context.Cause(working)).Why, "closed")
		is(t, f.Check(ctx, "a", lease.Token()), nil)
		return nil
	}, longTTL)
	is(t, err, tenure.ErrClosed)
}

// closeDuring closes the client while Do holds the lease "a". cleanup runs after the cancellation.
func closeDuring(client *tenure.Client, before func(), cleanup func() error) (err error) {
	var closed <-chan error
	_ = client.Do(ctx, "a", func(working context.Context, _ *tenure.Lease) error {
		before()
		closed = async(client.Close)
		<-working.Done()
		err = cleanup()
		return nil
	}, longTTL)
	<-closed
	return err
}

func TestCloseEndsWaitsBeforeAWorkReleases(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	var waiter <-chan error
	wait := func() {
		waiter = async(func() error { return failure(client.Lock(ctx, "a")) })
		f.awaitWaiters("a", 1)
	}
	err := closeDuring(client, wait, func() error {
		is(t, <-waiter, tenure.ErrClosed)
		return failure(client.Get(ctx, "a")) // This fails if Close has stopped waiting for the work.
	})
	is(t, err, nil)
}

func TestCleanupMayCallDoDuringClose(t *testing.T) {
	client := connect(t, setUp(t).config)
	cleanup := func() error { return client.Do(ctx, "checkpoint", noWork) }
	is(t, closeDuring(client, func() {}, cleanup), nil)
}

func TestOnlyElectionsAcceptARestartPause(t *testing.T) {
	f := setUp(t)
	is(t, f.Do(ctx, "a", noWork, tenure.WithRestartAfter(time.Second)), tenure.ErrInvalid)
	is(t, tenure.NewElection(f.Client, "a", tenure.WithRestartAfter(5)).Lead(ctx, noWork), tenure.ErrInvalid)
	check(tenure.NewElection(f.Client, "a", tenure.WithRestartAfter(time.Second)).Lead(ctx, noWork))
}
