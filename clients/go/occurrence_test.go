package tenure_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
	"tenure/tenuretest"
)

var errBroken = errors.New("broken")

func noJob(context.Context, *tenure.Lease, string) error     { return nil }
func brokenJob(context.Context, *tenure.Lease, string) error { return errBroken }

// promise:one-run
func TestOccurrenceRunsUntilOneRunSucceeds(t *testing.T) {
	f := setUp(t)
	failed, err := f.OnceFor(ctx, "a", "v1", brokenJob)
	is(t, err, errBroken)
	equal(t, failed, tenure.Occurrence{Key: "v1", Ran: true})
	_, err = f.OnceFor(ctx, "a", "v1", func(context.Context, *tenure.Lease, string) error { panic(errBroken) }, longTTL)
	equal(t, err.Error(), "tenure: the work has panicked: broken")
	equal(t, f.isFree("a"), true)

	job := func(working context.Context, _ *tenure.Lease, key string) error {
		equal(t, must(f.Get(ctx, "a")).Held.Value, "x")
		equal(t, must(f.Get(ctx, "a/for/"+key)).Held.Value, "")
		for _, nested := range []string{key, "v2"} {
			is(t, failure(f.OnceFor(working, "a", nested, noJob)), tenure.ErrInvalid)
		}
		return nil
	}
	equal(t, must(f.OnceFor(ctx, "a", "v1", job, longTTL, tenure.WithValue("x"), tenure.WithHolder("first"))).Ran, true)
	done := must(f.OnceFor(ctx, "a", "v1", brokenJob))
	equal(t, done, tenure.Occurrence{Key: "v1", DoneBy: "first", DoneAgo: done.DoneAgo})
}

func TestOccurrenceCountsFailuresButNotCancellations(t *testing.T) {
	f := setUp(t)
	interrupted, cancel := context.WithCancel(ctx)
	defer cancel()
	interrupt := func(ctx context.Context, _ *tenure.Lease, _ string) error { cancel(); return ctx.Err() }
	is(t, failure(f.OnceFor(interrupted, "a", "k", interrupt, tenure.CountFailures())), context.Canceled)
	is(t, failure(f.OnceFor(ctx, "a", "k", brokenJob, tenure.CountFailures())), errBroken)
	equal(t, must(f.OnceFor(ctx, "a", "k", brokenJob)).Ran, false)
}

func TestInterruptedJobFailsWithTheCause(t *testing.T) {
	f := setUp(t)
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, c := range []struct {
		caller    context.Context
		interrupt func(*tenure.Client, *tenure.Lease)
		matches   []error
	}{
		{calling, func(*tenure.Client, *tenure.Lease) { cancel() }, []error{context.Canceled}},
		{ctx, func(c *tenure.Client, _ *tenure.Lease) { go c.Close() }, []error{tenure.ErrClosed, tenure.ErrLost}},
		{ctx, func(_ *tenure.Client, own *tenure.Lease) { check(own.Unlock(ctx)) }, []error{nil}},
	} {
		client := connect(t, f.config)
		result, err := client.OnceFor(c.caller, "a", "k", func(working context.Context, lease *tenure.Lease, _ string) error {
			c.interrupt(client, lease)
			receive(t, working.Done())
			return nil
		}, longTTL, tenure.CountFailures(), tenure.WithTimeout(testTimeout))
		equal(t, result.Ran, true)
		for _, want := range c.matches {
			is(t, err, want)
		}
	}
}

func TestAcceptedReportsAreNotRepeated(t *testing.T) {
	f := setUp(t)
	proxy := proxyTo(f.config.Endpoints[0])
	var accepted atomic.Int64
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	proxy.ModifyResponse = func(response *http.Response) error {
		// A slow attempt may be repeated, but not this often.
		if response.StatusCode == http.StatusNoContent && accepted.Add(1) > 4 {
			cancel()
		}
		return nil
	}
	config := f.config
	config.Endpoints = []string{serve(t, "127.0.0.1:0", proxy)}
	must(connect(t, config).OnceFor(calling, "a", "k", noJob, longTTL))
	equal(t, accepted.Load() >= 2, true)
}

func TestJobOptionsAreCheckedWithoutACluster(t *testing.T) {
	t.Parallel()
	client := open(t, tenure.Config{Endpoints: []string{startGateway(t).address}})
	noWait := tenure.WithTimeout(0)
	margin := tenure.WithStopMargin(time.Second)
	for _, err := range []error{
		failure(client.OnceFor(ctx, "a", "k", nil, noWait)),
		failure(client.OnceFor(ctx, "a", "\xff", noJob, noWait)),
		failure(client.OnceFor(ctx, "a", "k", noJob, tenure.WithSlots(2), noWait)),
		failure(client.OnceFor(ctx, "a", "k", noJob, tenure.WithRemember(0), noWait)),
		failure(client.Lock(ctx, "a", margin, noWait)),
		failure(client.LockAll(ctx, []string{"a", "b"}, margin, noWait)),
		failure(tenure.NewElection(client, "a", margin, noWait).Campaign(ctx, "")),
	} {
		is(t, err, tenure.ErrInvalid)
	}
}

func TestLeaseOutlastsALostMarkerUntilTheJobReturns(t *testing.T) {
	t.Parallel()
	server := tenuretest.Start(t)
	client := connect(t, tenure.Config{Endpoints: []string{server.Endpoint}, RequestTimeout: testTimeout})
	_, err := client.OnceFor(ctx, "a", "k", func(working context.Context, lease *tenure.Lease, _ string) error {
		check(server.Lose("a/for/k"))
		receive(t, working.Done())
		receive(t, lease.Context().Done())
		is(t, failure(client.Lock(ctx, "a", tenure.WithTimeout(500*time.Millisecond))), tenure.ErrLocked)
		return nil
	}, longTTL)
	equal(t, as[*tenure.LostError](t, err).Name, "a/for/k")
	equal(t, must(client.OnceFor(ctx, "a", "k", noJob, tenure.WithTimeout(testTimeout))).Ran, true)
}

func TestCancelEndsTheWaitForTheRecordOfARun(t *testing.T) {
	f := setUp(t)
	g, proxy := startGateway(t), proxyTo(f.config.Endpoints[0])
	g.target.Store(proxy)
	config := f.config
	config.Endpoints, config.RequestTimeout = []string{g.address}, 300*time.Millisecond
	calling, cancel := context.WithCancel(ctx)
	defer cancel()
	client := open(t, config)
	outage := proxyTo(startGateway(t).address)
	outage.ModifyResponse = func(response *http.Response) error {
		if response.Request.URL.Path == "/v1/release" {
			cancel()
		}
		return nil
	}
	err := receive(t, async(func() error {
		return failure(client.OnceFor(calling, "a", "k", func(context.Context, *tenure.Lease, string) error {
			g.target.Store(outage)
			return nil
		}, longTTL))
	}))
	is(t, err, tenure.ErrUnknown)

	// The release continues in the background, and keeps its cooldown.
	g.target.Store(proxy)
	equal(t, must(f.OnceFor(ctx, "a", "k", noJob, tenure.WithTimeout(testTimeout))).Ran, false)
}

func TestJobOfAConnectedClientWaitsForTheCluster(t *testing.T) {
	f := setUp(t)
	g, proxy := startGateway(t), proxyTo(f.config.Endpoints[0])
	g.target.Store(proxy)
	client := connect(t, tenure.Config{Endpoints: []string{g.address}, Namespace: f.config.Namespace})
	g.target.Store(nil)
	before := g.requests.Load()
	result := async(func() error { return failure(client.OnceFor(ctx, "a", "k", noJob)) })
	until(t, func() bool { return g.requests.Load() > before })
	is(t, failure(client.Get(ctx, "a")), tenure.ErrUnavailable) // This takes one request timeout.
	g.target.Store(proxy)
	check(receive(t, result))
}

func TestJobBeginsAgainIfItsLeaseIsLostBeforeItsStart(t *testing.T) {
	t.Parallel()
	server := tenuretest.Start(t)
	proxy := proxyTo(server.Endpoint)
	var reads atomic.Int64
	address := serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/leases/") && reads.Add(1) == 1 {
			check(server.Lose("a"))
			<-r.Context().Done()
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	client := connect(t, tenure.Config{Endpoints: []string{address}, RequestTimeout: testTimeout})
	check(failure(client.OnceFor(ctx, "a", "k", noJob, longTTL)))
}

func TestQueueShowsAPool(t *testing.T) {
	f := setUp(t)
	one := tenure.WithSlots(1)
	slot := must(f.Lock(ctx, "gpu", one, longTTL))
	next := async(func() *tenure.Lease { return must(f.Lock(ctx, "gpu", one, tenure.WithHolder("next"))) })
	var pool *tenure.Pool
	until(t, func() bool {
		pool = must(f.Queue(ctx, "gpu")).Pool
		return pool.Total == 1 && pool.Waiters[0].Waited > 0
	})
	equal(t, pool.Slots, 1)
	equal(t, pool.Held[0], tenure.HeldSlot{Holder: slot.Holder(), Token: slot.Token()})
	equal(t, pool.Waiters[0].Holder, "next")
	check(slot.Unlock(ctx))
	receive(t, next)
}
