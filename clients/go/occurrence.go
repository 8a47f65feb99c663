package tenure

// This file starts a job once for each named occurrence. The marker of an occurrence is the lease
// NAME/for/KEY: its holder may run the job, and its cooldown means that the occurrence is done. The
// job also holds NAME, so that two occurrences never overlap.

import (
	"context"
	"fmt"
	"strings"
	"time"

	"tenure/internal/clock"
)

// Job is a function that runs for the occurrence with this key. It must stop when ctx is cancelled.
// A job that returns after that is not a success, even if it returns nil.
type Job func(ctx context.Context, lease *Lease, key string) error

// Occurrence is the result of [Client.OnceFor]. Key and Ran are also valid with an error.
type Occurrence struct {
	Key     string        // pass it to OnceFor to repeat a failed run
	Ran     bool          // this call has started the job
	DoneBy  string        // the holder that ran the job, if the occurrence was already done
	DoneAgo time.Duration // how long ago that holder recorded its run
}

// OnceFor runs a job on one of the machines that call it with this key, such as a version or an
// order id. The other calls wait, and return without an error when the job has succeeded. By
// default, the wait has no limit, and the cluster remembers a success for 30 days.
//
// The job runs under the lease name, so jobs with different keys do not overlap. If it fails, panics
// or loses a lease, the next caller runs it. A crash between the job's end and the release also
// repeats the job, so it must be idempotent, unless the caller passes [AtMostOnce].
//
// After a success, OnceFor waits through an outage until the cluster has recorded the run, ctx ends,
// or the client closes. The error is that of [Client.Do], or the failure to record the run. If the
// job returns nil after ctx has ended, the error matches ctx.Err(). The job runs on a goroutine of
// its own. OnceFor logs a panic or [runtime.Goexit] with its stack, and returns it as an error.
func (c *Client) OnceFor(ctx context.Context, name, key string, job Job, opts ...Option) (Occurrence, error) {
	result := Occurrence{Key: key}
	o, err := c.options([]string{name}, opts)
	if err != nil {
		return result, err
	}
	r := &jobRun{options: o.forWork(), client: c, name: name, key: key, cooldown: rememberDefault}
	if o.remember != nil {
		r.cooldown = *o.remember
	}
	if err := r.validate(job); err != nil {
		return result, err
	}
	call, end, err := c.beginJob(ctx)
	if err != nil {
		return result, err
	}
	defer end()
	running, endFinishing := c.allowFinish(call.ctx, o.finishWithin)
	defer endFinishing()
	call.running = running
	ctx = call.ctx
	done, err := r.prepare(ctx)
	if done != nil {
		result.DoneBy, result.DoneAgo = done.Holder, done.Ago.Duration()
	}
	if done != nil || err != nil {
		return result, err
	}
	result.Ran = true
	return result, r.run(call, job)
}

// jobRun is one call's attempt at an occurrence.
type jobRun struct {
	options
	client    *Client
	name, key string
	cooldown  time.Duration // how long the marker remembers the occurrence

	marker    *Lease
	lease     *Lease    // of name
	startedAt time.Time // as in the report of the start
}

func (r *jobRun) markerName() string { return r.name + "/for/" + r.key }

func (r *jobRun) validate(job Job) error {
	switch marker := r.markerName(); {
	case job == nil:
		return invalid("bad_request", "a job needs a function, but got nil")
	case r.slots != nil:
		return invalid("bad_request", "a job cannot use a pool: remove WithSlots")
	case strings.TrimSpace(r.key) == "":
		return invalid("bad_name", "the key %q is blank: name the occurrence, and check for an unset variable", r.key)
	case len(marker) > nameMax:
		return invalid("bad_name", "the marker %q has %d bytes, but a name has at most %d: shorten the name or the key",
			marker, len(marker), nameMax)
	case r.cooldown < time.Second || r.cooldown > cooldownMax:
		return invalid("bad_request", "WithRemember(%v) is out of range: use 1s to 366 days", r.cooldown)
	default:
		return r.client.checkNames(marker)
	}
}

// prepare returns nil and nil when the job may start. If the occurrence is done, it returns the end
// of the marker's last grant. In that case, and after an error, it holds no lease.
func (r *jobRun) prepare(ctx context.Context) (done *End, err error) {
	forMarker := r.options
	forMarker.value = nil
	for {
		r.marker, err = r.client.lock(ctx, r.markerName(), forMarker)
		if problem := problemOf(err); problem.isDone() {
			return problem.End, nil
		} else if r.scheduler != nil && problem.is("still_held", "held") {
			return nil, errSkipped
		} else if err != nil {
			return nil, err
		}
		if err = r.lockName(ctx); err == nil {
			break
		}
		lostOne := r.marker.isEnding() || r.lease != nil && r.lease.isEnding()
		// A failed release continues in the background.
		_ = r.marker.Unlock(ctx)
		if r.lease != nil {
			_ = r.lease.Unlock(ctx)
		}
		if !lostOne || !r.canWait() {
			return nil, err
		}
	}
	if r.atMostOnce {
		return nil, r.spendMarker(ctx)
	}
	return nil, nil
}

// lockName takes the job's lease under the marker, and announces the start. If it returns nil, both
// leases are held.
func (r *jobRun) lockName(ctx context.Context) (err error) {
	ctx, cancel := whileHeld(ctx, r.marker)
	defer cancel()
	if r.lease, err = r.client.lock(ctx, r.name, r.options); problemOf(err).isDone() {
		return fmt.Errorf("tenure: occurrence %q has not started, because lease %q is in a cooldown. "+
			"Use another name, or end it with `tenure revoke --now`: %w", r.key, r.name, err)
	} else if err != nil {
		if problemOf(err).is("still_held") {
			r.startedAt = time.Now()
			r.report(ctx, r.marker, jobEnd{outcome: outcomeWaitTimedOut})
		}
		return err
	}
	if err := r.checkCooldownLimit(ctx); err != nil {
		return err
	}
	if err := r.askToStart(ctx); err != nil {
		return err
	}
	r.startedAt = time.Now()
	r.report(ctx, r.lease, jobEnd{})
	if ctx.Err() != nil {
		return &Error{Kind: ErrUnavailable, cause: contextError(ctx)}
	}
	if r.marker.isEnding() || r.lease.isEnding() {
		return &Error{Kind: ErrUnavailable, cause: fmt.Errorf("lease %q or its marker ended before the job started", r.name)}
	}
	return nil
}

// checkCooldownLimit rejects a cooldown whose release the cluster would refuse. The job would then
// run again on the next machine.
func (r *jobRun) checkCooldownLimit(ctx context.Context) error {
	ctx, cancel := whileHeld(ctx, r.lease)
	defer cancel()
	var state struct {
		Limit *Millis `json:"release_cooldown_ms_max"`
	}
	// An overloaded member rejects reads first, so try for as long as the caller would wait.
	read := request{path: r.client.leasePath(r.lease.Name()), deadline: max(r.waitEnd, r.client.deadline()), waits: true}
	if err := r.client.fetchWith(ctx, read, &state); err != nil {
		return err
	}
	if state.Limit != nil && r.cooldown > state.Limit.Duration() {
		return invalid("bad_ttl", "WithRemember is %v, but namespace %q limits the cooldown of a release to %v. "+
			"The job has not started; give a shorter WithRemember, or raise the limit with "+
			"`tenure namespace set --release-cooldown-max`", r.cooldown, r.client.namespace, state.Limit.Duration())
	}
	return r.lease.Err()
}

// spendMarker records the occurrence as done before the job starts. After an error, the job must not
// start, and no lease is held.
func (r *jobRun) spendMarker(ctx context.Context) error {
	ctx, cancel := whileHeld(ctx, r.lease)
	defer cancel()
	err := r.marker.giveUp(context.Background(), handover{cooldown: r.cooldown, caller: ctx})
	if err == nil {
		err = r.verifyCooldown(ctx)
	}
	if err == nil {
		err = r.lease.Err()
	}
	if err == nil {
		return nil
	}
	end := jobEnd{outcome: outcomeTerminated, reason: "at-most-once mark not confirmed"}
	if ctx.Err() != nil {
		end.reason = terminationReason(context.Cause(ctx), r.lease)
	}
	r.report(context.Background(), r.lease, end)
	_ = r.lease.Unlock(context.Background()) // A failed release continues in the background.
	return fmt.Errorf("tenure: the job has not started, but occurrence %q may count as done. To repeat it, run "+
		"`tenure revoke %s --now`, and call OnceFor with this key: %w", r.key, r.markerName(), err)
}

// verifyCooldown reads the marker, because the response to its release proves no cooldown: a retry
// also succeeds after an operator's plain release, and a revoke may have named an heir.
func (r *jobRun) verifyCooldown(ctx context.Context) error {
	var state State
	read := request{path: r.client.leasePath(r.marker.Name()), deadline: clock.Now() + r.cooldown, waits: true}
	if err := r.client.fetchWith(ctx, read, &state); err != nil {
		return err
	}
	if state.Cooldown == nil || state.LastEnd != nil && state.LastEnd.Token != r.marker.Token() {
		return &Error{Kind: ErrUnknown, cause: fmt.Errorf("marker %q was released, but does not have this call's cooldown", state.Name)}
	}
	return nil
}
