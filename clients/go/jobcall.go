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
	running context.Context // the parent of the job's context: ctx, unless allowFinish replaces it

	onTimeLimit func() // must be set if the job has a time limit

	jobEnd            // set when the job returns or panics
	wasCancelled bool // the job has returned an error after the end of its context
}

// beginJob registers a call with Close, until the call of end.
func (c *Client) beginJob(caller context.Context) (_ *jobCall, end func(), _ error) {
	allowed := c.workingFor(caller)
	if !c.beginWork(allowed) {
		return nil, nil, &Error{Kind: ErrUnavailable, cause: ErrClosed}
	}
	ctx, cancel := endingWith(caller, allowed, ErrClosed)
	return &jobCall{caller: caller, ctx: ctx, running: ctx}, func() {
		cancel()
		c.works.Done()
	}, nil
}

// execute runs the job, which gets the first of the leases. A job that returns nil after its
// cancellation may have stopped early, so execute then returns an error.
func (j *jobCall) execute(job Work, leases ...*Lease) (err error) {
	limited, cancel := context.WithCancelCause(j.running)
	defer cancel(nil)
	maxTime := leases[0].claimant.maxTime
	timedOut := fmt.Errorf("%w: WithMaxTime limits a run to %v", ErrTimedOut, maxTime)
	if maxTime > 0 {
		// With a deadline, a socket could fail the job before the context has its cause.
		timer := time.AfterFunc(maxTime, func() {
			cancel(timedOut)
			j.onTimeLimit()
		})
		defer timer.Stop()
	}
	working, ended := supervise(limited, leases...)
	defer ended()
	defer func() {
		cause := j.interruption(working, leases)
		if context.Cause(working) == timedOut {
			j.outcome = outcomeTimedOut
			j.reason = timeLimitReason(maxTime)
			if !jobErrorIs(err, timedOut) {
				err = errors.Join(timedOut, err)
			}
		} else if cause != nil {
			j.outcome = outcomeTerminated
			j.reason = terminationReason(cause, leases...)
		} else {
			return
		}
		if err == nil || errors.Is(cause, ErrLost) && !jobErrorIs(err, cause) {
			err = errors.Join(err, cause)
		}
	}()
	return j.invoke(working, job, leases[0])
}

// jobErrorIs is errors.Is for the error of a job. That error can be or wrap a nil pointer, whose
// methods panic. The result is then false.
func jobErrorIs(err, target error) bool {
	defer func() { _ = recover() }()
	return errors.Is(err, target)
}

// invoke calls the job, and records the job's own result.
func (j *jobCall) invoke(working context.Context, job Work, lease *Lease) error {
	start := clock.Now()
	defer func() {
		j.ran = clock.Now() - start
		if value := recover(); value != nil {
			j.reason = "panic(" + typeName(value) + ")" + lease.claimant.messageOf(value)
			panic(value) // The job's frames are still on the stack, so the trace shows them.
		}
	}()
	// This result stays if the job neither returns nor panics.
	j.jobEnd = jobEnd{outcome: outcomeFailed, reason: "runtime.Goexit"}
	err := job(working, lease)
	if err == nil {
		j.jobEnd = jobEnd{outcome: outcomeSucceeded}
		return nil
	}
	j.wasCancelled = working.Err() != nil
	j.reason = typeName(err) + lease.claimant.messageOf(err)
	return err
}

// interruption returns why the job was cancelled, or nil. The job's own Unlock is no interruption.
func (j *jobCall) interruption(working context.Context, leases []*Lease) error {
	for _, lease := range leases {
		if err := lease.Err(); errors.Is(err, ErrLost) {
			return err
		}
	}
	switch cause := context.Cause(working); {
	case errors.Is(cause, errStopMargin):
		return cause
	case j.running != j.ctx && j.running.Err() == nil: // The job has finished in time.
		return nil
	case j.caller.Err() != nil: // The job can see this before it reaches working.
		return fmt.Errorf("tenure: the job has returned after its cancellation, "+
			"so the run is not a success: %w", contextError(j.caller))
	case j.ctx.Err() != nil:
		return leases[0].lostBy(ErrClosed)
	default:
		return nil
	}
}

// counts reports whether the run must be recorded as done.
func (j *jobCall) counts(o options) bool {
	return j.outcome == outcomeSucceeded || j.outcome == outcomeFailed && o.countFailures && !j.wasCancelled
}
