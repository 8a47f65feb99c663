package tenure

// This file runs the job of an occurrence, and records how it ended.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure/internal/clock"
)

// run runs the job. Then it releases the marker, reports the outcome, and releases the job's lease.
func (r *jobRun) run(call *jobCall, job Job) (err error) {
	leases := []*Lease{r.lease}
	if !r.atMostOnce {
		leases = append(leases, r.marker)
		defer r.followMarker()()
	}
	start := clock.Now()
	defer func() {
		ran := clock.Now() - start
		if unrecorded := r.releaseMarker(call); unrecorded != nil {
			err = errors.Join(err, unrecorded)
		}
		r.finish(call.outcome, ran)
	}()
	work := func(ctx context.Context, lease *Lease) error { return job(ctx, lease, r.key) }
	return call.execute(work, leases...)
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
		how = handover{cooldown: r.cooldown, caller: call.ctx}
	}
	// Wait for the release, because a panic or a cancelled ctx is about to end the process.
	if err := r.marker.giveUp(context.Background(), how); err != nil && how.hasCooldown() {
		return fmt.Errorf("tenure: the job has run, but occurrence %q may run again, "+
			"because the cluster has not confirmed it as done: %w", r.key, err)
	}
	return nil
}

// finish reports the outcome, and releases the job's lease. A loss of that lease no longer matters.
func (r *jobRun) finish(outcome string, ran time.Duration) {
	if outcome == outcomeTimedOut && !r.canReportTimeouts {
		outcome = outcomeTerminated
	}
	r.report(context.Background(), r.lease, outcome, ran)
	_ = r.lease.Unlock(context.Background()) // A failed release continues in the background.
}

// report tells the cluster of the outcome, or of the start if outcome is empty. Reports are only for
// display, so a failure changes nothing.
func (r *jobRun) report(ctx context.Context, held *Lease, outcome string, ran time.Duration) {
	if !r.canReport {
		return
	}
	ctx, cancel := r.client.untilClose(ctx)
	defer cancel()
	report := held.claimant.grantRequest(pathReport)
	report.body.Name, report.body.Cron, report.body.Zone = r.name, r.cron, r.zone
	report.body.Occurrence, report.body.StartedAt = r.key, r.startedAt.UnixMilli()
	if outcome != "" {
		ms := ran.Milliseconds()
		report.body.Outcome, report.body.Ran = outcome, &ms
	}
	_, _, err := r.client.cluster.send(ctx, report)
	isOldCluster := problemOf(err).is("version", "bad_request", "not_found")
	if err != nil && !isOldCluster && ctx.Err() == nil {
		// A blocked log must not delay the job or its release.
		go r.client.log.Warn("tenure: cannot report a run; `tenure jobs` may not show it",
			"job", r.name, "occurrence", r.key, "error", err)
	}
}
