package tenure

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure/internal/clock"
)

// leadState is a snapshot of the latest call of Lead.
type leadState struct {
	isRunning bool   // Lead has not returned
	term      *Lease // set while a work runs
	resign    func() // cancels that work
	failure   error  // why Lead has returned; nil after a shutdown or a successful work
}

var errResigned = errors.New("tenure: the candidate has resigned")

// Health is the result of [Election.Health]. See also [Election.Connected].
type Health struct {
	// Healthy is false if the process should be restarted.
	Healthy bool
	// Leading is true while this candidate holds the lease.
	Leading bool
	// Reason says why the candidate is unhealthy, and is otherwise empty.
	Reason string
}

// Lead campaigns, and runs work for each term, until ctx ends or the client closes. It then returns
// nil. Use [WithValue] for the leader's value. [WithTimeout] has no effect.
//
// Lead cancels the context of work after a loss, a revoke or a shutdown, and waits for work to
// return. Only then does it release the lease and campaign again, so two works never overlap. It
// logs each error of work, and does not recover a panic.
//
// If work returns without such a cancellation, Lead releases the lease and returns the error of
// work. That also applies if work has unlocked the lease itself. A service should pass
// [WithRestartAfter]: otherwise an outage of its database ends the campaign of one replica after
// another.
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
	err := errors.New("the work has panicked")
	defer func() { e.lead.Store(&leadState{failure: err}) }()
	err = e.runTerms(ctx, work)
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
			nextAt = max(nextAt, clock.Now()+min(*o.restartAfter, clock.Never))
		}
	}
	return nil
}

// runTerm runs work, and releases the lease. isFinal is true if Lead must return err. Any
// other error is a failure of work under WithRestartAfter.
func (e *Election) runTerm(ctx context.Context, lease *Lease, work Work) (isFinal bool, err error) {
	defer func() { lease.endTerm(handover{}, err) }()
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
	term, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	e.lead.Store(&leadState{isRunning: true, term: lease, resign: func() { cancel(errResigned) }})
	e.lease.Store(lease)
	term, ended := superviseTerm(term, cancel, lease)
	defer ended()
	if !lease.Held() {
		return false, nil // Its release may already have been sent.
	}
	go keepWatching(term, lease.followGrant)
	go func() {
		if err := e.client.cluster.awaitOtherCluster(term, clock.Never); err != nil {
			cancel(err)
		}
	}()

	err = work(term, lease)
	var foreign error
	if cause := context.Cause(term); errors.Is(cause, ErrOtherCluster) {
		foreign = cause
	}
	// The first cause counts: a work that unlocks its lease after a revoke has not ended by itself.
	wasTaken := lease.isEnding() && context.Cause(lease.ending) != ErrReleased
	wasStopped := context.Cause(term) == errResigned || errors.Is(context.Cause(term), errStopMargin)
	wasCancelled := ctx.Err() != nil || foreign != nil || wasTaken || wasStopped
	if isCancellation(term, err) {
		err = nil
	}
	if err == nil {
		return !wasCancelled || foreign != nil, foreign
	}
	log := e.client.log.With("lease", e.name, "token", lease.Token(), "error", err)
	switch pause := lease.claimant.restartAfter; {
	case wasCancelled:
		log.Warn("tenure: the cancelled work has failed")
		return foreign != nil, foreign
	case pause != nil:
		log.Warn("tenure: the leader's work has failed; campaigning again after a pause", "pause", *pause)
		return false, err
	default:
		log.Warn("tenure: the leader's work has failed; this ends the campaign, unless you use WithRestartAfter")
		return true, err
	}
}

// Health is for a liveness probe, and makes no request. The candidate is unhealthy if
// [Election.Lead] has failed, or if its work still runs one ttl after the lease was lost. A follower
// is healthy, also during an outage of the cluster: a restart would not help.
func (e *Election) Health() Health {
	lease := e.lease.Load()
	health := Health{Leading: lease != nil && lease.Held()}
	switch state := e.lead.Load(); {
	case state == nil:
	case state.failure != nil:
		health.Reason = "Lead has failed: " + state.failure.Error()
	case state.term != nil && state.term.lostFor() >= state.term.claimant.ttl:
		health.Reason = fmt.Sprintf("the work still runs %v after the loss of lease %q: it must stop when its "+
			"context is cancelled", state.term.lostFor().Round(time.Millisecond), e.name)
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

// lostFor returns the time since the lease was lost, or 0.
func (l *Lease) lostFor() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !errors.Is(l.checkLocked(), ErrLost) {
		return 0
	}
	return clock.Now() - l.endedAt
}
