package tenure

// This file runs the job of an occurrence, and records how it ended.

import (
	"context"
	"errors"
	"fmt"
)

// run runs the job, and releases its leases.
func (r *jobRun) run(call *jobCall, job Job) error {
	leases := []*Lease{r.lease}
	if !r.atMostOnce {
		leases = append(leases, r.marker)
		defer r.followMarker()()
	}
	call.onTimeLimit = func() {
		r.client.log.Warn("tenure: a job has reached its time limit; its leases stay held until it returns",
			"job", r.name, "occurrence", r.key, "limit", r.maxTime)
	}
	work := func(ctx context.Context, lease *Lease) error { return job(ctx, lease, r.key) }
	err := call.execute(work, leases...)
	err = withCause(err, r.finish(call))
	r.warnOfOverrun(call.jobEnd)
	return err
}

// followMarker passes a revoke or the loss of the marker on to the lease that the job sees. The
// release of that lease then waits for stop, so that the next job does not start early.
func (r *jobRun) followMarker() (stop func()) {
	stopped := make(chan struct{})
	context.AfterFunc(r.marker.ending, func() {
		if context.Cause(r.marker.ending) == ErrRevoked {
			r.lease.announce(ErrRevoked)
		}
	})
	context.AfterFunc(r.marker.ctx, func() {
		if err := r.marker.Err(); errors.Is(err, ErrLost) {
			_ = r.lease.end(err, handover{after: stopped})
		}
	})
	return func() { close(stopped) }
}

// releaseMarker returns an error if the run counts, but the cluster has not confirmed its cooldown.
func (r *jobRun) releaseMarker(call *jobCall) error {
	if r.atMostOnce {
		return nil
	}
	var how handover
	if call.counts(r.options) {
		how = handover{cooldown: r.cooldown, caller: call.running}
	}
	// Wait for the release, because a cancelled ctx may be about to end the process.
	if err := r.marker.giveUp(context.Background(), how); err != nil && how.cooldown != 0 {
		return fmt.Errorf("tenure: the job has run, but occurrence %q may run again, "+
			"because the cluster has not confirmed it as done: %w", r.key, err)
	}
	return nil
}

// finish reports the outcome, and releases both leases. Its error is that of releaseMarker.
func (r *jobRun) finish(call *jobCall) error {
	ctx := context.Background()
	defer r.lease.Unlock(ctx) // A failed release continues in the background.
	hasFailed := call.outcome == outcomeFailed || call.outcome == outcomeTimedOut
	if hasFailed && !call.counts(r.options) {
		// The cluster must count the failure before the next waiter asks whether it may start.
		r.report(ctx, r.lease, call.jobEnd)
		return r.releaseMarker(call)
	}
	err := r.releaseMarker(call)
	r.report(ctx, r.lease, call.jobEnd)
	return err
}

func (r *jobRun) warnOfOverrun(end jobEnd) {
	if end.outcome != outcomeTimedOut || end.ran-r.maxTime < overrunMax {
		return
	}
	message := "tenure: a job has ignored its cancellation, and counts as timed out"
	if !r.atMostOnce {
		message += "; other replicas repeat it, unless a schedule limits the attempts with WithAttempts"
	}
	r.client.log.Warn(message, "job", r.name, "occurrence", r.key, "limit", r.maxTime, "ran", end.ran)
}

// report tells the cluster of the end, or of the start if end is zero. Reports decide nothing about
// exclusion, so the run continues after a failure.
func (r *jobRun) report(ctx context.Context, held *Lease, end jobEnd) {
	ctx, cancel := r.client.untilClose(ctx)
	defer cancel()
	report := held.claimant.grantRequest(pathReport)
	report.body.Name, report.body.Cron, report.body.Zone = r.name, r.cron, r.zone
	report.body.Occurrence, report.body.StartedAt = r.key, r.startedAt.UnixMilli()
	if end.outcome != "" {
		ms := end.ran.Milliseconds()
		report.body.Outcome, report.body.Ran = end.outcome, &ms
	}
	report.body = &command{Report: report.body, Reason: end.reason, MaxTime: r.maxTime.Milliseconds(), Attempts: r.attempts}
	_, _, err := r.client.cluster.send(ctx, report)
	if err != nil && ctx.Err() == nil {
		// A blocked log must not delay the job or its release.
		go r.client.log.Warn("tenure: cannot report a run; `tenure jobs` may not show it",
			"job", r.name, "occurrence", r.key, "error", err)
	}
}
