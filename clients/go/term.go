package tenure

// This file has what Lead and Shards share. A term is the time of a work under one grant.

import (
	"context"
	"errors"
	"time"

	"tenure/internal/clock"
)

// campaign waits for a lease through outages and cooldowns. At a shutdown, both results are nil.
func (c *Client) campaign(ctx context.Context, name string, o options) (lease *Lease, err error) {
	err = c.keepTrying(ctx, name, func() (err error) {
		lease, err = c.lock(ctx, name, o)
		return err
	})
	return lease, err
}

// keepTrying repeats a step of a campaign. It returns nil after a success or at a shutdown, and
// otherwise an error that waiting cannot cure.
func (c *Client) keepTrying(ctx context.Context, name string, step func() error) error {
	for nextAt := clock.Now(); clock.SleepUntil(ctx, nextAt); {
		nextAt = clock.Now() + backoffMin
		err := step()
		switch problem := problemOf(err); {
		case err == nil || ctx.Err() != nil || errors.Is(err, ErrClosed):
			return nil
		case fatalError(err) != nil:
			return fatalError(err)
		case problem.is("cooldown"):
			nextAt = max(nextAt, clock.Now()+min(problem.Remaining.Duration(), campaignPauseMax))
		default:
			c.log.Warn("tenure: a campaign has failed; still trying", "lease", name, "error", err)
			nextAt = clock.Now() + campaignPauseMax
		}
	}
	return nil
}

// term runs the work of one grant, from beginTerm until end.
type term struct {
	*supervisor
	lease  *Lease
	parent context.Context // ends at a planned stop: a shutdown, or the move of a shard
	active context.Context // ends with parent or with the work's context
	end    func()          // must be called when the last call has returned
}

func beginTerm(parent context.Context, lease *Lease) *term {
	var delay time.Duration
	if lease.claimant.every != nil {
		delay = callFinishMax
	}
	finishing, endFinishing := lease.claimant.client.allowFinish(parent, delay)
	s := supervise(finishing, lease)
	active, deactivate := endingWith(parent, s.ctx, nil)
	return &term{supervisor: s, lease: lease, parent: parent, active: active, end: func() {
		deactivate()
		s.end()
		endFinishing()
	}}
}

// isOver reports whether no further call may start. t.active can show that a moment later.
func (t *term) isOver() bool {
	return t.parent.Err() != nil || t.ctx.Err() != nil || t.lease.isEnding()
}

// call runs the work once. It returns nil if the error only repeats why the work was cancelled.
func (t *term) call(work Work) error {
	if every := t.lease.claimant.every; every != nil {
		calling, cancel := context.WithCancel(t.ctx)
		defer cancel()
		go watchCall(calling, t.lease, clock.Now()+max(*every, slowCallMin))
	}
	err := contain(t.ctx, work, t.lease)
	if t.ctx.Err() != nil && (workErrorIs(err, t.ctx.Err()) || workErrorIs(err, context.Cause(t.ctx))) {
		return nil
	}
	return err
}

// failureValue shows a failure in the cluster. It omits the message, which can hold secrets.
func failureValue(err error) string { return "failing: " + typeName(err) }

// endTerm gives the lease up after its work. cause is the error that has ended the term, if any.
func (l *Lease) endTerm(how handover, cause error) {
	_ = l.end(ErrReleased, how)
	if !errors.Is(cause, ErrOtherCluster) {
		// Wait, because the process may be about to end.
		l.claimant.client.shutdownBudget.spend(func() { _ = l.Unlock(context.Background()) })
	}
}
