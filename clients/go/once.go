package tenure

import (
	"context"
	"fmt"
	"time"

	"tenure/internal/clock"
)

// Once runs a job on only one of the machines that call it, and reports whether it ran here. After
// a success, Once returns false and nil for 90% of the period, counted from the start of that run.
// That is a minimum spacing: a late run cancels the next one.
//
// While the job runs elsewhere or the cluster is unreachable, Once waits for at most 0.9 periods. If
// that job succeeds, Once returns false and nil. If it fails, panics or returns after its context
// has ended, the next caller runs it. A crash between the job's end and the release also repeats
// the job, so the job must be idempotent.
//
// After a success, Once waits through an outage until the cluster has recorded the run, the cooldown
// would be over, ctx ends, or the client closes.
//
// The errors are those of [Client.OnceFor]. Once needs cluster version 3.
// If period exceeds the namespace's limit for the cooldown of a release, Once does not start the
// job, and returns [ErrInvalid].
//
// Prefer [Client.Schedule], where a late run does not cancel the next one.
func (c *Client) Once(ctx context.Context, name string, period time.Duration, job Work, opts ...Option) (ran bool, err error) {
	began, validity := clock.Now(), period-period/10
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
	case o.atMostOnce || o.remember != nil || o.maxTime != 0:
		return false, invalid("bad_request", "Once cannot use AtMostOnce, WithRemember or WithMaxTime: use Schedule, "+
			"or OnceFor for a job without a schedule")
	}
	if o.waitEnd == clock.Never {
		o.waitEnd = began + validity
	}
	call, end, err := c.beginJob(ctx)
	if err != nil {
		return false, err
	}
	defer end()
	ctx = call.ctx
	if _, err := c.requireVersion(ctx, o, cooldownsVersion); err != nil {
		return false, err
	}
	lease, err := c.lockUnlessDone(ctx, name, period, began, o)
	if lease == nil {
		return false, err
	}
	// Even a long job leaves a cooldown, because its waiters learn of the success only from that.
	how := handover{cooldown: min(period/10, cooldownFloor), cooldownEnd: clock.Now() + validity, caller: ctx}
	defer func() {
		if !call.counts(o) {
			how = handover{}
		}
		err = lease.conclude(err, how)
	}()
	return true, call.execute(job, lease)
}

// requireVersion rejects an old cluster before the job runs, instead of at the release after it.
// It waits for the cluster as long as the call would wait for a lease.
func (c *Client) requireVersion(ctx context.Context, o options, version int) (w welcome, err error) {
	if o.isService && c.cluster.hasVersion(schedulesVersion) && c.cluster.isConnected() {
		return welcome{ClusterVersion: schedulesVersion}, nil // This halves the requests of an idle schedule.
	}
	hello := request{path: fmt.Sprint(pathHello, "?needs=", version), deadline: max(c.deadline(), o.waitEnd)}
	hello.waits, hello.triesAllMembers = o.timeout != 0, o.isService
	if err = c.fetchWith(ctx, hello, &w); problemOf(err).is("not_found") {
		message := fmt.Sprintf("this job needs cluster version %d: upgrade all servers, then run `tenure members upgrade`", version)
		return w, &Error{Kind: ErrRefused, Problem: Problem{Code: "version", Message: message}}
	}
	c.cluster.noteVersion(w)
	return w, err
}

// checkCooldownLimit rejects a cooldown whose release the cluster would refuse. The job would then
// run again on the next machine. setting is the caller's name for the cooldown.
func (c *Client) checkCooldownLimit(ctx context.Context, lease *Lease, setting string, cooldown time.Duration) error {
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
	if state.Limit != nil && cooldown > state.Limit.Duration() {
		return invalid("bad_ttl", "%[1]s is %[2]v, but namespace %[3]q limits the cooldown of a release to %[4]v. "+
			"The job has not started; give a shorter %[1]s, or raise the limit with "+
			"`tenure namespace set --release-cooldown-max`", setting, cooldown, c.namespace, state.Limit.Duration())
	}
	return lease.Err()
}

// lockUnlessDone returns nil and nil if the job has run in this period, or since the call began.
func (c *Client) lockUnlessDone(ctx context.Context, name string, period time.Duration, began clock.Instant, o options) (*Lease, error) {
	for {
		lease, err := c.lock(ctx, name, o)
		if err == nil {
			if err = c.checkCooldownLimit(ctx, lease, "period", period); err == nil {
				return lease, nil
			}
			wasLost := !lease.Held()
			_ = lease.Unlock(ctx) // A failed release continues in the background.
			if wasLost && o.canWait() {
				continue
			}
		}
		problem := problemOf(err)
		if !problem.isDone() {
			return nil, err
		}
		remaining := problem.Remaining.Duration()
		if remaining > period/10 || problem.End.Ago.Duration() <= clock.Exact()-began {
			return nil, nil
		}
		// The cooldown belongs to the previous period. Skipping this run would leave a gap.
		pause := max(remaining, 10*time.Millisecond)
		if o.timeout == clock.Never {
			o.waitEnd += pause
		} else if clock.Now()+remaining > o.waitEnd {
			return nil, nil
		}
		clock.SleepUntil(ctx, clock.Now()+pause)
	}
}
