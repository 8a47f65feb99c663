package tenure

import (
	"context"
	"errors"
	"sync"
	"time"

	"tenure/internal/clock"
)

// leadState is a snapshot of the latest call of Lead.
type leadState struct {
	isRunning bool  // Lead has not returned
	term      *term // set while a work runs
	failure   error // why Lead has returned; nil after a shutdown or a successful work
}

var errResigned = errors.New("tenure: the candidate has resigned")

// Lead campaigns, and runs work for each term, until ctx ends or the client closes. It then returns
// nil. Use [WithValue] for the leader's value. [WithTimeout] has no effect.
//
// Lead cancels the context of work after a loss, a revoke or a shutdown, and a fifth of the ttl
// before a loss; see [WithStopMargin]. It waits for work to return. Only then does it release the
// lease and campaign again, so two works never overlap.
//
// If work fails, panics or calls [runtime.Goexit], Lead logs that, releases the lease, and campaigns
// again after 5 s; see [WithRestartAfter]. The cluster gets the error's type as the lease's value,
// unless the program has set a value.
//
// If work returns nil without a cancellation, Lead releases the lease and returns nil. With
// [WithEvery], it calls work again instead, unless work has unlocked the lease itself.
//
// Lead waits through outages and cooldowns. It fails with [ErrInvalid], with [ErrOtherCluster], and
// with [ErrRefused] if the credential is forbidden or every endpoint rejects it.
func (e *Election) Lead(ctx context.Context, work Work) error {
	if err := e.beginCampaign(); err != nil {
		return err
	}
	defer e.campaigning.Store(false)
	ctx, cancel := endingWith(ctx, e.client.working, ErrClosed)
	defer cancel()
	e.lead.Store(&leadState{isRunning: true})
	err := e.runTerms(ctx, work)
	e.lead.Store(&leadState{failure: err})
	return err
}

func (e *Election) runTerms(ctx context.Context, work Work) error {
	o, err := e.options()
	switch lease := e.lease.Load(); {
	case err != nil:
		return err
	case work == nil:
		return invalid("bad_request", "Lead needs a function, but got nil")
	case lease != nil && lease.Held():
		return invalid("bad_request", "this candidate already leads %q after Campaign: call Resign before Lead", e.name)
	}
	o = o.forWork()
	o.timeout, o.waitEnd = clock.Never, clock.Never
	o.isService = true
	for nextAt := clock.Now(); clock.SleepUntil(ctx, nextAt); {
		lease, err := e.client.campaign(ctx, e.name, o)
		if lease == nil {
			return err
		}
		nextAt = lease.claimant.began + backoffMin
		isFinal, err := e.runTerm(ctx, lease, work)
		if isFinal {
			return err
		}
		if err != nil {
			nextAt = max(nextAt, clock.Now()+o.restartPause())
		}
	}
	return nil
}

// runTerm runs work, and releases the lease. isFinal is true if Lead must return err. Any
// other error is a failure of work.
func (e *Election) runTerm(ctx context.Context, lease *Lease, work Work) (isFinal bool, err error) {
	var foreign error
	defer func() { lease.endTerm(handover{}, foreign) }()
	isAdmitted := e.client.beginWork(e.client.working)
	defer func() {
		e.lease.Store(nil)
		e.lead.Store(&leadState{isRunning: true})
		if isAdmitted {
			e.client.works.Done()
		}
	}()
	if !isAdmitted || ctx.Err() != nil {
		return true, nil
	}
	t := beginTerm(ctx, lease)
	e.lead.Store(&leadState{isRunning: true, term: t})
	e.lease.Store(lease)
	err = t.lead(work)
	cause := context.Cause(t.ctx)
	t.end()

	if errors.Is(cause, ErrOtherCluster) {
		foreign = cause
	}
	// The first cause counts: a work that unlocks its lease after a revoke has not ended by itself.
	wasTaken := lease.isEnding() && context.Cause(lease.ending) != ErrReleased
	wasStopped := cause == errResigned || errors.Is(cause, errStopMargin)
	if ctx.Err() != nil || foreign != nil || wasTaken || wasStopped {
		if err != nil {
			lease.logger().Warn("tenure: the cancelled work has failed", "error", err)
		}
		return foreign != nil, foreign
	}
	if err == nil {
		return true, nil
	}
	lease.logger().Warn("tenure: the leader's work has failed; campaigning again after a pause",
		"error", err, "pause", lease.claimant.restartPause())
	if !lease.hasValue.Load() {
		_ = lease.SetValue(ctx, failureValue(err)) // The cluster counts the short term anyway.
	}
	return false, err
}

// lead calls the work of a leader: once, or with WithEvery until it fails or the term is over.
func (t *term) lead(work Work) error {
	if !t.lease.Held() {
		return nil // Its release may already have been sent.
	}
	go keepWatching(t.ctx, t.lease.followGrant)
	go func() {
		if err := t.lease.claimant.client.cluster.awaitOtherCluster(t.ctx, clock.Never); err != nil {
			t.stop(err)
		}
	}()
	for every := t.lease.claimant.every; ; {
		if err := t.call(work); err != nil || every == nil {
			return err
		}
		if clock.Doze(t.active, clock.Now()+*every); t.isOver() {
			return nil
		}
	}
}

// Health is like [Client.Health], but covers only the work of this candidate. The candidate is also
// unhealthy if [Election.Lead] has failed.
func (e *Election) Health() Health {
	lease := e.lease.Load()
	health := Health{Leading: lease != nil && lease.Held()}
	switch state := e.lead.Load(); {
	case state == nil:
	case state.failure != nil:
		health.Reason = "Lead has failed: " + state.failure.Error()
	case state.term != nil:
		health.Reason = state.term.whyStuck()
	}
	health.Healthy = health.Reason == ""
	return health
}

// Connected reports whether the client is in contact with a member, and makes no request. It is false
// from a failed request until the next response. Show it on a status page, not in a liveness probe.
func (e *Election) Connected() bool {
	// This is no field of Health, because programs compare that struct with ==.
	return e.client.open.Err() == nil && e.client.cluster.isConnected()
}

// shutdownBudget lets Lead and Close share one request timeout for their releases. During an outage,
// two timeouts in a row would use up the 10 s that Docker allows after SIGTERM.
type shutdownBudget struct {
	mu    sync.Mutex
	waits int           // releases for which calls of Lead wait now
	since clock.Instant // the start of the latest period with waits > 0
	until clock.Instant // the end of that period, once waits is 0
}

// spend runs a release of Lead, and records the time.
func (b *shutdownBudget) spend(release func()) {
	b.mu.Lock()
	if b.waits++; b.waits == 1 {
		b.since = clock.Now()
	}
	b.mu.Unlock()
	release()
	b.mu.Lock()
	b.waits--
	b.until = clock.Now()
	b.mu.Unlock()
}

// remaining returns how long Close may wait. A wait of Lead counts only if it lies within the last
// timeout.
func (b *shutdownBudget) remaining(timeout time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, until := clock.Now(), b.until
	if b.waits > 0 {
		until = now
	}
	spent := until - max(b.since, now-timeout)
	// The minimum lets a cluster that has just returned receive the releases.
	return min(max(timeout-spent, releaseWaitMin), timeout)
}
