package tenure

// This file has what Lead and Shards share. A term is the time of a work under one grant.

import (
	"context"
	"errors"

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

// superviseTerm is supervise for a work that also stops at a revoke. cancel must end parent.
func superviseTerm(parent context.Context, cancel context.CancelCauseFunc, lease *Lease) (_ context.Context, ended func()) {
	context.AfterFunc(lease.ending, func() {
		if lease.Held() {
			cancel(ErrRevoked)
		}
	})
	return supervise(parent, lease)
}

// isCancellation reports whether the error of a work only repeats why its term was cancelled.
func isCancellation(term context.Context, err error) bool {
	return term.Err() != nil && (errors.Is(err, term.Err()) || errors.Is(err, context.Cause(term)))
}

// endTerm gives the lease up after its work. cause is the error that has ended the term, if any.
func (l *Lease) endTerm(how handover, cause error) {
	_ = l.end(ErrReleased, how)
	if !errors.Is(cause, ErrOtherCluster) {
		// Wait, because the process may be about to end.
		l.claimant.client.shutdownBudget.spend(func() { _ = l.Unlock(context.Background()) })
	}
}
