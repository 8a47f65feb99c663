package tenure

import (
	"context"
	"errors"
	"fmt"
)

// The outcomes of a job, as in a report.
const (
	outcomeSucceeded  = "succeeded"
	outcomeFailed     = "failed"
	outcomeTerminated = "terminated" // the job was cancelled, or has lost a lease
)

// jobCall is a call of Once or OnceFor. It decides the outcome of the job.
type jobCall struct {
	caller  context.Context
	ctx     context.Context // ends with caller, or when Close begins
	outcome string          // set when the job returns or panics
}

// beginJob registers a call with Close, until the call of end.
func (c *Client) beginJob(caller context.Context) (_ *jobCall, end func(), _ error) {
	if !c.beginWork() {
		return nil, nil, &Error{Kind: ErrUnavailable, cause: ErrClosed}
	}
	ctx, cancel := endingWith(caller, c.working, ErrClosed)
	return &jobCall{caller: caller, ctx: ctx}, func() {
		cancel()
		c.works.Done()
	}, nil
}

// execute runs the job, which gets the first of the leases. A job that returns nil after its
// cancellation may have stopped early, so execute then returns an error.
func (j *jobCall) execute(job Work, leases ...*Lease) (err error) {
	working, ended := supervise(j.ctx, leases...)
	defer ended()
	defer func() {
		cause := j.interruption(working, leases)
		if cause == nil {
			return
		}
		j.outcome = outcomeTerminated
		if err == nil || errors.Is(cause, ErrLost) && !errors.Is(err, cause) {
			err = errors.Join(err, cause)
		}
	}()
	j.outcome = outcomeFailed // A panic is a failure.
	if err = job(working, leases[0]); err == nil {
		j.outcome = outcomeSucceeded
	} else if working.Err() != nil {
		j.outcome = outcomeTerminated
	}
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
	return j.outcome == outcomeSucceeded || j.outcome == outcomeFailed && o.countFailures
}
