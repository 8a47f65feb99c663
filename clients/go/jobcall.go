package tenure

import (
	"context"
	"errors"
	"fmt"
	"time"

	"tenure/internal/clock"
)

// The outcomes of a job, as in a report.
const (
	outcomeSucceeded    = "succeeded"
	outcomeFailed       = "failed"
	outcomeTerminated   = "terminated"     // the job was cancelled, or has lost a lease
	outcomeTimedOut     = "timed_out"      // WithMaxTime has cancelled the job
	outcomeWaitTimedOut = "wait_timed_out" // the caller had the marker, but not the job's lease
)

// jobEnd is what a report says about the end of an attempt.
type jobEnd struct {
	outcome string
	reason  string // why the attempt did not succeed
	ran     time.Duration
}

// jobCall is a call of OnceFor. It decides the outcome of a job.
type jobCall struct {
	caller  context.Context
	ctx     context.Context // ends with caller, or when Close begins
	running context.Context // the parent of the job's context: ctx, unless the job may finish

	onTimeLimit func() // must be set if the job has a time limit

	jobEnd            // set when the job has ended
	wasCancelled bool // the job has ended after its context
}

// beginJob registers a call with Close, until the call of end.
func (c *Client) beginJob(caller context.Context) (_ *jobCall, end func(), _ error) {
	allowed := c.workingFor(caller)
	if !c.beginWork(allowed) {
		return nil, nil, &Error{Kind: ErrUnavailable, cause: ErrClosed}
	}
	ctx, cancel := endingWith(caller, allowed, ErrClosed)
	return &jobCall{caller: caller, ctx: ctx}, func() {
		cancel()
		c.works.Done()
	}, nil
}

// execute runs the job, which gets the first of the leases. A job that returns nil after its
// cancellation may have stopped early, so execute then returns an error.
func (j *jobCall) execute(job Work, leases ...*Lease) error {
	s := supervise(j.running, leases...)
	defer s.end()
	maxTime := leases[0].claimant.maxTime
	timedOut := fmt.Errorf("%w: WithMaxTime limits a run to %v", ErrTimedOut, maxTime)
	if maxTime > 0 {
		// With a deadline, a socket could fail the job before the context has its cause.
		timer := time.AfterFunc(maxTime, func() {
			s.stop(timedOut)
			j.onTimeLimit()
		})
		defer timer.Stop()
	}
	var cause, firstCause error
	err := j.invoke(s.ctx, leases[0], func(ctx context.Context, lease *Lease) error {
		// Look on the job's own goroutine, so that a cancellation just after its end does not count.
		defer func() {
			cause = j.interruption(s)
			firstCause = context.Cause(ctx)
		}()
		return job(ctx, lease)
	})
	j.wasCancelled = firstCause != nil
	if firstCause == timedOut {
		j.outcome = outcomeTimedOut
		j.reason = timeLimitReason(maxTime)
		if !workErrorIs(err, timedOut) {
			err = errors.Join(timedOut, err)
		}
	} else if cause != nil {
		j.outcome = outcomeTerminated
		j.reason = terminationReason(cause, leases...)
	}
	if err == nil || errors.Is(cause, ErrLost) {
		return withCause(err, cause)
	}
	return err
}

// invoke calls the job, and records the job's own result.
func (j *jobCall) invoke(working context.Context, lease *Lease, job Work) error {
	start := clock.Now()
	err := contain(working, job, lease)
	j.jobEnd = jobEnd{outcome: outcomeSucceeded, ran: clock.Now() - start}
	if err != nil {
		j.outcome = outcomeFailed
		j.reason = typeName(err) + lease.claimant.messageOf(err)
	}
	return err
}

// interruption returns why the job was cancelled, or nil. The job's own Unlock is no interruption.
func (j *jobCall) interruption(s *supervisor) error {
	switch loss := s.loss(); {
	case loss != nil:
		return loss
	case j.running != j.ctx && j.running.Err() == nil: // The job has finished in time.
		return nil
	case j.caller.Err() != nil: // The job can see this before it reaches s.ctx.
		return fmt.Errorf("tenure: the job has returned after its cancellation, "+
			"so the run is not a success: %w", contextError(j.caller))
	case j.ctx.Err() != nil:
		return s.leases[0].lostBy(ErrClosed)
	default:
		return nil
	}
}

// counts reports whether the run must be recorded as done.
func (j *jobCall) counts(o options) bool {
	return j.outcome == outcomeSucceeded || j.outcome == outcomeFailed && o.countFailures && !j.wasCancelled
}
