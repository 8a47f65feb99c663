package tenure_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"testing"
	"time"

	"tenure"
)

// crashes has works that end without returning, by the type that the cluster shows for them.
var crashes = map[string]tenure.Work{
	"panic(string)": panickingWork,
	"runtime.Goexit": func(context.Context, *tenure.Lease) error {
		runtime.Goexit()
		return nil
	},
}

func panickingWork(context.Context, *tenure.Lease) error { panic("secret") }

// announcing sends the lease of each call, and then runs work.
func announcing(leases chan<- *tenure.Lease, work tenure.Work) tenure.Work {
	return func(ctx context.Context, lease *tenure.Lease) error {
		select {
		case leases <- lease:
			return work(ctx, lease)
		case <-ctx.Done():
			return nil
		}
	}
}

// valuesOfNextTerm returns the values that the next grant of "a" has after its start.
func (f fixture) valuesOfNextTerm(work tenure.Work, opts ...tenure.Option) (values string) {
	revision := must(f.Get(ctx, "a")).Revision
	leading, stop := context.WithTimeout(ctx, testTimeout)
	defer stop()
	election := tenure.NewElection(f.Client, "a", append(opts, longTTL, tenure.WithRestartAfter(time.Hour))...)
	result := async(func() error { return election.Lead(leading, work) })
	for event, err := range f.Watch(leading, "a", revision) {
		check(err)
		if event.Kind == "ended" {
			break
		}
		if event.Kind == "valued" {
			values += event.Value
		}
	}
	stop()
	check(receive(f.t, result))
	return values
}

func TestCrashOfALeaderIsItsFailure(t *testing.T) {
	f := setUpFiring(t, "work_test.go") // The stack names the file of the work.
	for name, work := range crashes {
		f.log.hasWarned.Store(false)
		equal(t, f.valuesOfNextTerm(work), "failing: "+name)
		equal(t, f.log.hasWarned.Load(), true)
	}
}

func TestFailedLeaderKeepsTheProgramsValue(t *testing.T) {
	f := setUp(t)
	broken := func(context.Context, *tenure.Lease) error { return errBroken }
	equal(t, f.valuesOfNextTerm(broken), "failing: *errors.errorString")
	equal(t, f.valuesOfNextTerm(broken, tenure.WithValue("a:1")), "")
	equal(t, f.valuesOfNextTerm(func(ctx context.Context, lease *tenure.Lease) error {
		return errors.Join(lease.SetValue(ctx, "a:2"), errBroken)
	}), "a:2")
}

func TestCrashOfAShardIsItsFailure(t *testing.T) {
	f := setUp(t)
	for name, work := range crashes {
		serving, stop := context.WithCancel(ctx)
		leases := make(chan *tenure.Lease)
		result := async(func() error {
			return f.Shards(serving, "a", 1, announcing(leases, work), longTTL, tenure.WithRestartAfter(0))
		})
		equal(t, receive(t, leases), receive(t, leases))
		equal(t, must(f.Get(ctx, "a/0")).Held.Value, "failing: "+name)
		stop()
		check(receive(t, result))
	}
}

func TestCrashOfAJobIsItsFailure(t *testing.T) {
	f := setUpFiring(t, "work_test.go")
	works := make(chan tenure.Work, 1)
	go f.schedule(ctx, func(ctx context.Context, lease *tenure.Lease) error { return (<-works)(ctx, lease) })
	for name, work := range crashes {
		f.log.hasWarned.Store(false)
		works <- work
		equal(t, f.fire(), "failed "+name)
		equal(t, f.log.hasWarned.Load(), true)
	}
}

func TestNilPointerErrorDoesNotCrashACancelledLeader(t *testing.T) {
	c := lead(t, setUp(t).Client, longTTL)
	term := receive(t, c.terms)
	c.stop()
	receive(t, term.ctx.Done())
	c.finish <- fmt.Errorf("wrapped: %w", (*net.OpError)(nil)) // Its Unwrap panics.
	check(receive(t, c.result))
}

func TestRevokeStopsALockOrAJobWhileItIsHeld(t *testing.T) {
	f := setUp(t)
	work := func(working context.Context, lease *tenure.Lease) error {
		f.revoke("a")
		is(t, lease.SetValue(ctx, "an extend"), tenure.ErrRefused)
		select {
		case <-working.Done():
			return lease.Err()
		case <-time.After(testTimeout / 4):
			return errBroken
		}
	}
	job := func(ctx context.Context, lease *tenure.Lease, _ string) error { return work(ctx, lease) }
	for _, err := range []error{f.Do(ctx, "a", work, longTTL), failure(f.OnceFor(ctx, "a", "k", job, longTTL))} {
		is(t, err, tenure.ErrRevoked)
		equal(t, as[*tenure.LostError](t, err).Why, "revoked")
		equal(t, errors.Is(err, errBroken), false)
	}
	equal(t, f.reported("k"), "terminated")
}

// The test is not parallel, because it advances the clock of the process.
func TestMarginStopsALockWhileItIsHeld(t *testing.T) {
	f := shared.connect(t)
	g, proxy := startGateway(t), proxyTo(f.config.Endpoints[0])
	g.target.Store(proxy)
	f.config.Endpoints = []string{g.address}
	client := connect(t, f.config)
	// do cuts the client off until a sixth of the ttl is left.
	do := func(wait func(working context.Context, requests int64), opts ...tenure.Option) error {
		return client.Do(ctx, "a", func(working context.Context, lease *tenure.Lease) error {
			g.target.Store(nil)
			defer g.target.Store(proxy)
			requests := g.requests.Load()
			suspend(50 * time.Minute)
			wait(working, requests)
			check(lease.Err())
			return nil
		}, append(opts, longTTL)...)
	}
	check(do(func(_ context.Context, requests int64) {
		until(t, func() bool { return g.requests.Load() > requests+2 })
	}, tenure.WithStopMargin(0)))
	err := do(func(working context.Context, _ int64) { receive(t, working.Done()) })
	equal(t, as[*tenure.LostError](t, err).Why, "unheard")
}
