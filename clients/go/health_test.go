package tenure_test

// These tests are not parallel, because they advance the clock of the process.

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"tenure"
)

// awaitStuck waits until the cluster shows the work of this lease with this reason.
func (f fixture) awaitStuck(lease *tenure.Lease, reason string) {
	f.t.Helper()
	type entry struct {
		Name, Holder, Reason string
		Token                uint64 `json:",string"`
	}
	until(f.t, func() bool {
		var activity struct {
			Stuck []entry `json:"stuck_work"`
		}
		f.read("/v1/activity", "", &activity)
		return slices.Contains(activity.Stuck, entry{lease.Name(), lease.Holder(), reason, lease.Token()})
	})
}

func TestWorkThatOutlivesItsLeaseIsUnhealthy(t *testing.T) {
	f := shared.connect(t)
	c := lead(t, f.Client, longTTL)
	term := receive(t, c.terms)
	suspend(90 * time.Minute)
	equal(t, c.Health(), tenure.Health{Healthy: true})
	f.awaitStuck(term.Lease, "outlived_lease")
	equal(t, c.Health().Healthy, false)
	equal(t, f.Health(), c.Health())
	check(f.Check(ctx, "a", term.Token())) // The client has not released it.
	c.finish <- nil
	receive(t, c.terms)
	equal(t, c.Health(), tenure.Health{Healthy: true, Leading: true})
	equal(t, f.Health(), tenure.Health{Healthy: true})
}

// The client still extends the grant, so the work has not outlived it.
func TestWorkThatOutlastsACloseIsStuckAfterAMinute(t *testing.T) {
	f := shared.connect(t)
	client := connect(t, f.config)
	c := lead(t, client, longTTL)
	term := receive(t, c.terms)
	check(client.Close())
	equal(t, client.Health().Healthy, true)
	suspend(time.Minute)
	f.awaitStuck(term.Lease, "ignores_stop")
	equal(t, client.Health().Healthy, false)
	c.finish <- nil
	check(receive(t, c.result))
	equal(t, client.Health().Healthy, true)
}

func TestWorkThatHasUnlockedIsNotStuck(t *testing.T) {
	f := shared.connect(t)
	check(f.Do(ctx, "b", func(_ context.Context, lease *tenure.Lease) error {
		check(lease.Unlock(ctx))
		// The stuck leader shows that the client has had time to look at both.
		c := lead(t, connect(t, f.config), longTTL)
		receive(t, c.terms)
		suspend(90 * time.Minute)
		until(t, func() bool { return !c.Health().Healthy })
		equal(t, f.Health().Healthy, true)
		return nil
	}, longTTL))
}

func TestSlowCallIsShownButHealthy(t *testing.T) {
	f := shared.connect(t)
	log := &warningLog{text: "in one call for over a minute"}
	f.config.Logger = slog.New(slog.NewTextHandler(log, nil))
	client := connect(t, f.config)
	leader := receive(t, lead(t, client, longTTL, tenure.WithEvery(time.Second)).terms)
	pool := shared.connect(t) // The pool has the leader's name, so it needs another namespace.
	shard := receive(t, serveShards(t, pool.Client, 1, longTTL, tenure.WithEvery(time.Second)).terms)
	suspend(time.Minute)
	f.awaitStuck(leader.Lease, "slow_call")
	pool.awaitStuck(shard.Lease, "slow_call")
	until(t, log.hasWarned.Load)
	equal(t, client.Health().Healthy, true)
}
