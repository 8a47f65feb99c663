package tenure_test

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
)

// candidate runs Lead. Each of its works returns what the test sends to finish.
type candidate struct {
	*tenure.Election
	terms  chan term
	finish chan error
	stop   context.CancelFunc
	result <-chan error
}

type term struct {
	ctx context.Context
	*tenure.Lease
}

func lead(t *testing.T, client *tenure.Client, opts ...tenure.Option) candidate {
	ctx, stop := context.WithCancel(ctx)
	c := candidate{tenure.NewElection(client, "a", opts...), make(chan term, 9), make(chan error), stop, nil}
	t.Cleanup(func() { stop(); close(c.finish) })
	c.result = async(func() error {
		return c.Lead(ctx, func(ctx context.Context, lease *tenure.Lease) error {
			c.terms <- term{ctx, lease}
			return <-c.finish
		})
	})
	return c
}

func receive[T any](t *testing.T, channel <-chan T) T {
	t.Helper()
	select {
	case value := <-channel:
		return value
	case <-time.After(testTimeout):
		t.Fatal("timed out")
		panic("unreachable")
	}
}

func TestLeadStepsDownAtARevokeAndCampaignsAgain(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL, tenure.WithValue("a:1"))
	first := receive(t, c.terms)
	equal(t, must(c.Leader(ctx)).Value, "a:1")
	equal(t, c.Health(), tenure.Health{Healthy: true, Leading: true})
	check(c.Proclaim(ctx, "a:2"))
	is(t, c.Lead(ctx, noWork), tenure.ErrInvalid)

	check(f.Revoke(ctx, "a", first.Token(), tenure.RevokeOptions{Reason: "maintenance"}))
	receive(t, first.ctx.Done())
	is(t, context.Cause(first.ctx), tenure.ErrRevoked)
	equal(t, first.RevokeReason(), "maintenance")
	check(f.Check(ctx, "a", first.Token()))
	c.finish <- errors.New("a cancelled work cannot fail Lead")

	second := receive(t, c.terms)
	check(f.Revoke(ctx, "a", second.Token(), tenure.RevokeOptions{Now: true}))
	receive(t, second.ctx.Done())
	equal(t, as[*tenure.LostError](t, context.Cause(second.ctx)).Why, "revoked")
	equal(t, c.Health(), tenure.Health{Healthy: true})
	equal(t, must(f.Get(ctx, "a")).Held, nil)
	c.finish <- nil
	equal(t, receive(t, c.terms).Token() > second.Token(), true)
}

func TestResignDuringLeadCancelsTheWorkAndCampaignsAgain(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL)
	first := receive(t, c.terms)
	check(c.Resign(ctx))
	receive(t, first.ctx.Done())
	check(f.Check(ctx, "a", first.Token()))
	c.finish <- nil
	equal(t, receive(t, c.terms).Token() > first.Token(), true)
}

func TestLeadHoldsItsLeaseUntilTheWorkHasStopped(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL)
	term := receive(t, c.terms)
	c.stop()
	receive(t, term.ctx.Done())
	check(term.SetValue(ctx, "stopping"))
	c.finish <- term.ctx.Err()
	check(receive(t, c.result))
	equal(t, must(f.Get(ctx, "a")).Held, nil)
	equal(t, c.Health(), tenure.Health{Healthy: true})
}

func TestCloseReleasesATermOnlyAfterItsWork(t *testing.T) {
	f := setUp(t)
	client := connect(t, f.config)
	c := lead(t, client, longTTL)
	term := receive(t, c.terms)
	closed := async(client.Close)
	receive(t, term.ctx.Done())
	c.finish <- nil
	check(receive(t, closed))
	check(receive(t, c.result))
	equal(t, must(f.Get(ctx, "a")).Held, nil)

	client = connect(t, f.config)
	term = receive(t, lead(t, client, longTTL).terms)
	check(client.Close())
	equal(t, term.Held(), false)
	check(f.Check(ctx, "a", term.Token()))
}

func TestLeadWaitsOutACooldownAndOutlastsAFailureOfItsWork(t *testing.T) {
	f := setUp(t)
	lease := must(f.Lock(ctx, "a", longTTL))
	c := lead(t, f.Client, longTTL)
	f.awaitWaiters("a", 1)
	equal(t, c.Health(), tenure.Health{Healthy: true})
	check(lease.UnlockWithCooldown(ctx, time.Second))
	receive(t, c.terms)
	failedAt := time.Now()
	c.finish <- errBroken
	select {
	case err := <-c.result:
		t.Fatalf("Lead has returned %v", err)
	case <-c.terms:
		equal(t, time.Since(failedAt) > 4900*time.Millisecond, true)
	}
	c.finish <- nil
	check(receive(t, c.result))
	equal(t, must(f.Get(ctx, "a")).Held, nil)

	c = lead(t, f.Client, tenure.WithTTL(500*time.Millisecond))
	is(t, receive(t, c.result), tenure.ErrInvalid)
	equal(t, c.Health().Healthy, false)
}

// The test is not parallel, because it advances the clock of the process.
func TestLeadAndCloseShareOneRequestTimeout(t *testing.T) {
	f := shared.connect(t)
	var releases atomic.Int64
	var isOver atomic.Bool
	defer isOver.Store(true)
	proxy := proxyTo(f.config.Endpoints[0])
	f.config.Endpoints = []string{serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/release" && !isOver.Load() {
			releases.Add(1)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		proxy.ServeHTTP(w, r)
	}))}
	// The first timeout passes in a simulated suspend. A second one would outlast the test.
	f.config.RequestTimeout = 2 * testTimeout
	client := connect(t, f.config)
	c := lead(t, client, longTTL)
	receive(t, c.terms)
	c.stop()
	c.finish <- nil
	until(t, func() bool { return releases.Load() > 0 })
	suspend(f.config.RequestTimeout)
	check(receive(t, c.result))
	is(t, receive(t, async(client.Close)), tenure.ErrUnknown)
}

func TestLeadFailsOnlyIfEveryEndpointRejectsIt(t *testing.T) {
	f := setUp(t)
	rejecting := serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `{"error":{"code":"unauthenticated"}}`, http.StatusUnauthorized)
	}))
	f.config.Endpoints = []string{rejecting, f.config.Endpoints[0]}
	receive(t, lead(t, open(t, f.config), longTTL).terms)

	f.config.Endpoints = []string{rejecting, rejecting}
	err := receive(t, lead(t, open(t, f.config)).result)
	is(t, err, tenure.ErrRefused)
	equal(t, as[*tenure.Error](t, err).Code, "unauthenticated")
}

func TestLeadCampaignsAgainIfARevokedWorkUnlocks(t *testing.T) {
	f := setUp(t)
	c := lead(t, f.Client, longTTL)
	first := receive(t, c.terms)
	check(f.Revoke(ctx, "a", first.Token(), tenure.RevokeOptions{}))
	receive(t, first.Ending())
	check(first.Unlock(ctx))
	c.finish <- nil
	select {
	case err := <-c.result:
		t.Fatalf("Lead has returned %v", err)
	case second := <-c.terms:
		check(second.Unlock(ctx)) // Without a revoke, the work ends the call.
	}
	c.finish <- nil
	check(receive(t, c.result))
}

// A client that gives up a member sends a hello before its next request there.
func TestFailedWatchOfATermKeepsTheMember(t *testing.T) {
	f := setUp(t)
	var watches, hellos atomic.Int64
	proxy := proxyTo(f.config.Endpoints[0])
	f.config.Endpoints = []string{serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v1/watch":
			watches.Add(1)
			w.WriteHeader(http.StatusBadGateway)
			return
		case "/v1/hello":
			hellos.Add(1)
		}
		proxy.ServeHTTP(w, r)
	}))}
	term := receive(t, lead(t, connect(t, f.config), longTTL).terms)
	until(t, func() bool { return watches.Load() > hellos.Load() })
	check(term.ctx.Err())
}
