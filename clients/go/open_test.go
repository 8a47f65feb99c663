package tenure_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"tenure"
	"tenure/tenuretest"
)

func open(t *testing.T, config tenure.Config) *tenure.Client {
	client := must(tenure.Open(config))
	t.Cleanup(func() { client.Close() })
	return client
}

// gateway is an endpoint whose server can change. It answers 502 while it has none.
type gateway struct {
	address  string
	target   atomic.Pointer[httputil.ReverseProxy]
	requests atomic.Int64
	watches  atomic.Int64 // requests for a watch that have a server
}

func startGateway(t *testing.T) *gateway {
	g := &gateway{}
	g.address = serve(t, "127.0.0.1:0", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.requests.Add(1)
		if target := g.target.Load(); target != nil {
			if r.URL.Path == "/v1/watch" {
				g.watches.Add(1)
			}
			target.ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	return g
}

func TestOpenedClientWaitsForTheCluster(t *testing.T) {
	f := setUp(t)
	g := startGateway(t)
	log := &warningLog{text: "the cluster does not respond"}
	f.config.Logger = slog.New(slog.NewTextHandler(log, nil))
	config := f.config
	config.Endpoints, config.RequestTimeout = []string{g.address}, time.Second
	client := open(t, config)
	c := lead(t, client, longTTL)
	leaders := tenure.NewElection(client, "b").Observe(ctx)
	group := async(func() error { return failure(client.LockAll(ctx, []string{"\u00fc", "c"}, longTTL)) })
	is(t, failure(client.Get(ctx, "a")), tenure.ErrUnavailable)
	until(t, log.hasWarned.Load)
	equal(t, c.Health(), tenure.Health{Healthy: true})

	g.target.Store(proxyTo(f.config.Endpoints[0]))
	equal(t, receive(t, c.terms).Holder(), must(f.Get(ctx, "a")).Held.Holder)
	equal(t, receive(t, leaders), tenure.Leader{})
	check(receive(t, group))
}

func TestEnvironmentLeadsOnlyToTheServerOfAKit(t *testing.T) {
	other := shared.members[0].Clients
	t.Setenv("TENURE_ENDPOINTS", other)
	config := tenure.Config{RequestTimeout: testTimeout}
	early := connect(t, config)
	t.Run("with a kit", func(t *testing.T) {
		server := tenuretest.Start(t)
		is(t, failure(early.TryLock(ctx, "a")), tenure.ErrInvalid)
		is(t, failure(tenure.Connect(ctx, config)), tenure.ErrInvalid)
		must(shared.connect(t).Get(ctx, "a"))
		t.Setenv("TENURE_ENDPOINTS", serve(t, "127.0.0.1:0", proxyTo(server.Endpoint)))
		must(connect(t, config).Get(ctx, "a"))
	})
	must(early.Get(ctx, "a"))
}

func TestWaitingCallsFailIfEveryEndpointHasAnotherCluster(t *testing.T) {
	f := setUp(t)
	other := start("--members=1")
	t.Cleanup(other.stop)
	first, second := startGateway(t), startGateway(t)
	first.target.Store(proxyTo(f.config.Endpoints[0]))
	f.config.Endpoints = []string{first.address, second.address}
	client := connect(t, f.config)
	leader := lead(t, client, longTTL)
	term := receive(t, leader.terms)
	until(t, func() bool { return first.watches.Load() > 0 }) // This stream stays open.

	first.target.Store(proxyTo(other.members[0].Clients))
	c := lead(t, client)
	before := second.requests.Load()
	until(t, func() bool { return second.requests.Load() >= before+2 })
	equal(t, len(c.result), 0) // The unreachable endpoint may be ours.

	second.target.Store(first.target.Load())
	receive(t, term.ctx.Done())
	leader.finish <- nil
	errs := []error{
		receive(t, leader.result),
		receive(t, c.result),
		failure(client.Lock(ctx, "a")),
		failure(client.Lock(ctx, "a", tenure.WithSlots(2))),
		failure(client.LockAll(ctx, []string{"a", "b"})),
		failure(client.OnceFor(ctx, "a", "k", noJob)),
	}
	for _, err := range client.Watch(ctx, "a", 0) {
		errs = append(errs, err)
	}
	receive(t, c.Observe(ctx))
	for _, err := range append(errs, c.ObserveErr()) {
		is(t, err, tenure.ErrOtherCluster)
		equal(t, errors.Is(err, tenure.ErrUnavailable), false)
	}
	equal(t, c.Health().Healthy, false)
	trying, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	err := failure(client.TryLock(trying, "a"))
	is(t, err, tenure.ErrOtherCluster)
	is(t, err, context.DeadlineExceeded)

	// The client's own cluster returns, so that Close can finish its releases.
	first.target.Store(proxyTo(shared.members[0].Clients))
	f.awaitFree("a")
}

func TestDefaultHolder(t *testing.T) {
	s := newSecured(t)
	create := exec.Command(os.Getenv("TENURE_BIN"), "token", "create", "web/0", "--role", "unit", "--namespace", "default")
	create.Env = []string{
		"TENURE_ENDPOINTS=" + s.config.Endpoints[0], "TENURE_CA=" + s.config.CAFile,
		"TENURE_CERT=" + s.config.CertFile, "TENURE_KEY=" + s.config.KeyFile,
	}
	unit := s.config
	unit.CertFile, unit.KeyFile, unit.Credential = "", "", string(must(create.Output()))
	holder := func(config tenure.Config, opts ...tenure.Option) string {
		lease := must(open(t, config).Lock(ctx, "web", append(opts, longTTL)...))
		check(lease.Unlock(ctx))
		return lease.Holder()
	}
	equal(t, strings.Count(holder(s.config), ":"), 2)
	equal(t, holder(unit), "web/0")

	t.Setenv("TENURE_HOLDER", "variable")
	equal(t, holder(s.config), "variable")
	is(t, receive(t, lead(t, open(t, unit)).result), tenure.ErrRefused)
	t.Setenv("TENURE_HOLDER", "tenure-token-s3cret\n")
	equal(t, strings.Contains(failure(tenure.Open(s.config)).Error(), "s3cret"), false)
	t.Setenv("TENURE_HOLDER", "")
	is(t, failure(tenure.Open(s.config)), tenure.ErrInvalid)
	s.config.Holder = "client"
	equal(t, holder(s.config), "client")
	equal(t, holder(s.config, tenure.WithHolder("call")), "call")
}
