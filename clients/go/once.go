package tenure

import (
	"context"
	"time"

	"tenure/internal/clock"
)

// Once runs a scheduled job on only one of the machines that call it, and reports whether it ran
// here. period is the interval of the schedule. After a success, Once returns false and nil for 90%
// of the period, counted from the start of that run.
//
// While the job runs elsewhere, Once waits for at most 0.9 periods. If that job fails, panics or
// loses its lease, the next caller runs it. A crash between the job's end and the release also
// repeats the job, so the job must be idempotent.
//
// The error is that of [Client.Do], or the failure to record the run. Once needs cluster version 3.
// If period exceeds the namespace's limit for the cooldown of a release, Once does not start the
// job, and returns [ErrInvalid].
func (c *Client) Once(ctx context.Context, name string, period time.Duration, job Work, opts ...Option) (ran bool, err error) {
	validity := period - period/10
	o, err := c.options([]string{name}, opts)
	switch {
	case err != nil:
		return false, err
	case period < time.Second || period > periodMax:
		return false, invalid("bad_request", "period %v is out of range: use 1s to 366 days, as in 24*time.Hour", period)
	case job == nil:
		return false, invalid("bad_request", "Once needs a function, but got nil")
	case o.slots != nil:
		return false, invalid("bad_request", "Once cannot use a pool: remove WithSlots")
	}
	if err := c.requireCooldowns(ctx, o, validity); err != nil {
		return false, err
	}
	lease, err := c.lockUnlessDone(ctx, name, period, o)
	if lease == nil {
		return false, err
	}
	if err := c.checkCooldownLimit(ctx, lease, period); err != nil {
		_ = lease.Unlock(ctx) // A failed release continues in the background.
		return false, err
	}
	onSuccess, onFailure := handover{cooldownEnd: clock.Now() + validity}, handover{}
	if o.countFailures {
		onFailure = onSuccess
	}
	return true, lease.run(ctx, job, onSuccess, onFailure)
}

// requireCooldowns rejects an old cluster before the job runs, instead of at the release after it.
func (c *Client) requireCooldowns(ctx context.Context, o options, validity time.Duration) error {
	if o.waitEnd == clock.Never {
		o.waitEnd = clock.Now() + validity
	}
	err := c.readBeforeWait(ctx, o, pathHello+"?needs=3", &welcome{})
	if problemOf(err).is("not_found") {
		message := "Once needs cluster version 3: upgrade all servers, then run `tenure members upgrade`"
		return &Error{Kind: ErrRefused, Problem: Problem{Code: "version", Message: message}}
	}
	return err
}

// checkCooldownLimit rejects a period whose release the cluster would refuse. The job would then
// run again on the next machine.
func (c *Client) checkCooldownLimit(ctx context.Context, lease *Lease, period time.Duration) error {
	ctx, cancel := whileHeld(ctx, lease)
	defer cancel()
	var state struct {
		Limit *Millis `json:"release_cooldown_ms_max"`
	}
	// An overloaded member rejects reads first, so try for as long as the caller would wait.
	deadline := max(lease.claimant.waitEnd, c.deadline())
	if err := c.fetchWith(ctx, request{path: c.leasePath(lease.Name()), deadline: deadline, waits: true}, &state); err != nil {
		return err
	}
	if state.Limit != nil && period > state.Limit.Duration() {
		return invalid("bad_ttl", "period is %v, but namespace %q limits the cooldown of a release to %v. "+
			"The job has not started; shorten the period, or raise the limit with "+
			"`tenure namespace set --release-cooldown-max`", period, c.namespace, state.Limit.Duration())
	}
	return lease.Err()
}

// lockUnlessDone returns nil and nil if the job has run in this period.
func (c *Client) lockUnlessDone(ctx context.Context, name string, period time.Duration, o options) (*Lease, error) {
	ctx, cancel := c.untilClose(ctx)
	defer cancel()
	hasTimeout := o.waitEnd != clock.Never
	for {
		if !hasTimeout {
			o.waitEnd = clock.Now() + period - period/10
		}
		lease, err := c.lock(ctx, name, o)
		problem := problemOf(err)
		if !problem.isDone() {
			return lease, err
		}
		remaining := problem.Remaining.Duration()
		if remaining > period/10 || clock.Now()+remaining > o.waitEnd && hasTimeout {
			return nil, nil
		}
		// The cooldown belongs to the previous period. Skipping this run would leave a gap.
		pause := max(remaining, 10*time.Millisecond)
		clock.SleepUntil(ctx, clock.Now()+pause)
	}
}
