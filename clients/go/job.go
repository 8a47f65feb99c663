package tenure

// This file runs an attempt of a job, and ends it with the call `finish`, which releases both leases.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
)

// jobRun is one attempt at an occurrence.
type jobRun struct {
	*claimant          // of the job's lease
	leases    []*Lease // the job's lease, and then the marker unless the occurrence already counts as done

	result   jobResult     // does not change once ended is closed
	ended    chan struct{} // closed when the job has returned, or will not begin
	err      error         // of the call `finish`
	finished chan struct{} // closed when err is set
}

// beginRun extends the grants of a start. The caller must be between enter and leave.
func beginRun(ctx context.Context, c *claimant, response started, sentAt clock.Instant) *jobRun {
	r := &jobRun{claimant: c, ended: make(chan struct{}), finished: make(chan struct{})}
	r.result = jobResult{Outcome: "terminated", reason: reasonShutdown, remember: response.Remember}
	r.leases = []*Lease{startLease(ctx, c, newBelief(c.grant, sentAt, c.stopMargin))}
	if response.Marker != nil {
		marker := *c
		marker.grant, marker.value, marker.doubtUntil = *response.Marker, nil, 0
		r.leases = append(r.leases, startLease(ctx, &marker, newBelief(marker.grant, sentAt, c.stopMargin)))
		r.leases[0].follow(r.leases[1])
	}
	client := c.client
	client.cluster.leases.Add(1)
	client.spawn(func() {
		select {
		case <-r.ended:
		case <-client.open.Done():
		}
		if s := r.leases[0].supervisor.Load(); s != nil && s.running.Err() == nil {
			// Close does not wait for this job, but leaves the connections open for it.
			client.overruns.Go(func() { r.finish(context.Background(), 0) })
		} else {
			r.finish(client.cleanup, response.Remember.Duration())
		}
	})
	return r
}

// follow passes a revoke or the loss of the marker on to the lease that the job sees.
func (l *Lease) follow(marker *Lease) {
	context.AfterFunc(marker.ending, func() {
		if context.Cause(marker.ending) == ErrRevoked {
			l.announce(ErrRevoked)
		}
	})
	context.AfterFunc(marker.ctx, func() {
		if err := marker.Err(); errors.Is(err, ErrLost) {
			_ = l.end(err, handover{})
		}
	})
}

// finish waits for the result, and then repeats its call for up to limit. The lease clock stands
// still in an outage, so the grants can outlast belief by any time.
func (r *jobRun) finish(ctx context.Context, limit time.Duration) {
	<-r.ended
	until := clock.Now() + limit
	cluster := r.client.cluster
	defer cluster.leases.Add(-1)
	defer close(r.finished)
	for {
		err := r.client.finishTurns.take(ctx, func() error { return r.sendFinish(ctx, r.result) })
		if err == nil || !errors.Is(r.err, ErrUnknown) { // A later failure leaves an earlier doubt.
			r.err = err
		}
		if !isUndecided(err) || clock.Now() >= until || cluster.otherCluster() != nil ||
			!clock.SleepUntil(ctx, clock.Now()+min(r.ttl/8, backoffMin)) {
			return
		}
		cluster.reportOutage(err)
	}
}

func (c *claimant) sendFinish(ctx context.Context, result jobResult) error {
	r := c.grantRequest(pathFinish).insistent(c.ttl)
	r.triesAllMembers = true
	r.body.Reason = result.reason
	// The member refuses 0, even for an attempt that leaves no cooldown.
	r.body.jobFields = &jobFields{Key: c.key, Remember: new(max(int64(result.remember), 1)), jobResult: &result}
	_, err := c.send(ctx, r)
	return err
}

// terminate ends an attempt whose job has not begun.
func (c *claimant) terminate(reason string) error {
	return c.sendFinish(c.client.cleanup, jobResult{Outcome: "terminated", reason: reason})
}

// execute runs the job, unless the caller has left or the client is closing, and ends the attempt.
func (r *jobRun) execute(caller context.Context, job Job) (ran bool, err error) {
	allowed := r.client.workingFor(caller)
	ctx, cancel := endingWith(caller, allowed, ErrClosed)
	defer cancel()
	if r.client.beginWork(allowed) {
		defer r.client.works.Done()
		ran = ctx.Err() == nil
	}
	running, endFinishing := r.client.allowFinish(ctx, r.finishWithin)
	defer endFinishing()
	if ran {
		err = r.work(caller, running, job)
	} else {
		err = &Error{Kind: ErrUnavailable, cause: cmp.Or(contextError(ctx), ErrClosed)}
	}
	for _, lease := range r.leases {
		_ = lease.end(ErrReleased, handover{isFinish: true})
	}
	close(r.ended)
	return ran, withCause(err, r.awaitFinish(running))
}

// work calls the job, and sets the result. running is the parent of the job's context.
func (r *jobRun) work(caller, running context.Context, job Job) error {
	s := supervise(running, r.leases...)
	defer s.end()
	timedOut := fmt.Errorf("%w: WithMaxTime limits a run to %v", ErrTimedOut, r.maxTime)
	if r.maxTime > 0 {
		// With a deadline, a socket could fail the job before the context has its cause.
		timer := time.AfterFunc(r.maxTime, func() {
			s.stop(timedOut)
			r.client.log.Warn("tenure: a job has reached its time limit; its leases stay held until it returns",
				"job", r.name, "occurrence", r.key, "limit", r.maxTime)
		})
		defer timer.Stop()
	}
	var isWatched atomic.Bool
	var cause, firstCause error
	began := clock.Now()
	err := contain(s.ctx, func(ctx context.Context, lease *Lease) error {
		// Look on the job's own goroutine, so that a cancellation just after its end does not count.
		defer func() { cause, firstCause = r.interruption(caller, running, s), context.Cause(ctx) }()
		return job(watchedContext{ctx, &isWatched}, &Lease{lease.leaseState, &isWatched}, r.key)
	}, r.leases[0])
	result := &r.result
	ran := clock.Now() - began
	result.Ran = ran.Milliseconds()
	// The job can also see the caller's context, in its closure.
	mayHaveStopped := err != nil || isWatched.Load() || caller.Err() != nil && cause != nil
	switch {
	case mayHaveStopped && firstCause == timedOut:
		result.Outcome, result.reason = "timed_out", timeLimitReason(r.maxTime)
		if ran-r.maxTime >= overrunMax {
			go r.client.log.Warn("tenure: a job has ignored its cancellation, and counts as timed out",
				"job", r.name, "occurrence", r.key, "limit", r.maxTime, "ran", ran)
		}
		return withCause(withCause(err, timedOut), cause)
	case mayHaveStopped && cause != nil:
		result.reason = terminationReason(cause, r.leases...)
		result.Overran = result.reason == reasonLoss && slices.ContainsFunc(r.leases, (*Lease).hasMissedExtend)
		if err == nil || errors.Is(cause, ErrLost) {
			return withCause(err, cause)
		}
	case err != nil:
		result.Outcome, result.reason = "failed", typeName(err)+r.messageOf(err)
		result.Output, result.ShareOutput = outputOf(err), r.reportsMessages
		result.CountAsDone = r.countFailures && firstCause == nil
	default:
		result.Outcome, result.reason = "succeeded", ""
	}
	return err
}

// interruption returns why the job was cancelled, or nil. The job's own Unlock is no interruption.
func (r *jobRun) interruption(caller, running context.Context, s *supervisor) error {
	mayFinish := r.finishWithin != 0 && running.Err() == nil
	switch loss := s.loss(); {
	case loss != nil || mayFinish:
		return loss
	case caller.Err() != nil: // The job can see this before it reaches s.ctx.
		return fmt.Errorf("tenure: the job has returned after its cancellation, "+
			"so the run is not a success: %w", contextError(caller))
	case running.Err() != nil:
		return r.leases[0].lostBy(ErrClosed)
	default:
		return nil
	}
}

// awaitFinish returns an error if the run counts, but the cluster has not confirmed that. It waits
// for a request timeout even after the end of ctx, which may be about to end the process.
func (r *jobRun) awaitFinish(ctx context.Context) error {
	counts := !r.atMostOnce && (r.result.Outcome == "succeeded" || r.result.CountAsDone)
	select {
	case <-r.finished:
	case <-time.After(r.client.timeout):
	}
	if !counts {
		return nil
	}
	select {
	case <-r.finished:
	case <-ctx.Done():
	}
	var err error = &Error{Kind: ErrUnknown, cause: contextError(ctx)}
	if isClosed(r.finished) {
		err = r.err
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("tenure: the job has run, but occurrence %q may run again, "+
		"because the cluster has not confirmed it as done: %w", r.key, err)
}

// watchedContext records whether a job can have noticed its cancellation.
type watchedContext struct {
	context.Context
	isWatched *atomic.Bool
}

func (c watchedContext) Done() <-chan struct{} {
	c.isWatched.Store(true)
	return c.Context.Done()
}

func (c watchedContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.isWatched.Store(true)
	}
	return err
}

// This section says why an attempt did not succeed, for the call `finish`.

const (
	reasonShutdown = "shutdown"
	reasonLoss     = "lease lost"
)

// zeroUnits matches the end of a duration such as 2h0m0s.
var zeroUnits = regexp.MustCompile(`([hm])(0m)?0s$`)

func timeLimitReason(limit time.Duration) string {
	return "time limit of " + zeroUnits.ReplaceAllString(limit.String(), "$1")
}

func terminationReason(cause error, leases ...*Lease) string {
	var lost *LostError
	if !errors.As(cause, &lost) || lost.Why == "closed" {
		return reasonShutdown
	}
	isRevoked := lost.Why == "revoked"
	for _, lease := range leases {
		// The cause can be a stop margin before the revoke, or an expiry after it.
		isRevoked = isRevoked || context.Cause(lease.ending) == ErrRevoked
	}
	if isRevoked {
		return "revoked"
	}
	return reasonLoss
}

// typeName returns the type of an error or of a panic's value. It looks through the wrappers of the
// packages fmt and errors, whose types say nothing about the failure.
func typeName(value any) string {
	if crash, ok := value.(*panicError); ok {
		return "panic(" + typeName(crash.value) + ")"
	}
	if value == errGoexit {
		return "runtime.Goexit"
	}
	name := fmt.Sprintf("%T", value)
	switch name {
	case "*fmt.wrapError", "*fmt.wrapErrors", "*errors.joinError":
		if one, ok := value.(interface{ Unwrap() error }); ok && one.Unwrap() != nil {
			return typeName(one.Unwrap())
		}
		if many, ok := value.(interface{ Unwrap() []error }); ok && len(many.Unwrap()) > 0 {
			return typeName(many.Unwrap()[0])
		}
	}
	return name
}

// messageOf returns the text that follows the type in a reason.
func (o scheduleOptions) messageOf(value any) string {
	if !o.reportsMessages {
		return ""
	}
	if crash, ok := value.(*panicError); ok {
		value = crash.value
	}
	// Sprint survives an Error method that panics, as that of a nil pointer can.
	return ": " + shorten(fmt.Sprint(value), messageMax)
}

// outputOf returns a failed job's error, with the stack of a panic or of an error that prints one.
func outputOf(err error) string {
	if crash, ok := err.(*panicError); ok {
		return shorten(fmt.Sprintf("panic: %v\n\n%s", crash.value, crash.stack), outputMax)
	}
	return shorten(fmt.Sprintf("%+v", err), outputMax)
}

func shorten(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	// The cut can split a character.
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}
