package tenure

// This file explains why a lease has ended against its holder's will.

import (
	"errors"
	"fmt"
	"time"

	"tenure/internal/clock"
)

func (l *Lease) lostBy(cause error) *LostError {
	lost := &LostError{Name: l.Name(), Token: l.Token(), cause: cause}
	switch problem := problemOf(cause); {
	case cause == ErrClosed:
		lost.Why = "closed"
	case problem.End != nil && problem.End.Token == l.Token():
		lost.Why = problem.End.Why
	case problem.isGone():
		lost.Why = "lost"
	case problem.is("ending"):
		lost.Why = "revoked"
	case problem.isRefusal():
		lost.Why = "refused"
	default:
		lost.Why = "unheard"
	}
	return lost
}

// noteFailure records the failure of an extend's attempt. Belief can end before the call does.
func (l *Lease) noteFailure(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// One member's refusal says more than the silence of another.
	if problemOf(err).Code != "" || !problemOf(l.failure).isRefusal() {
		l.failure = err
	}
}

// expiryLocked returns why belief has expired.
func (l *Lease) expiryLocked() error {
	if problemOf(l.failure).isRefusal() {
		return l.failure
	}
	return errors.New("no extend succeeded in time: " + l.diagnosisLocked())
}

// diagnosisLocked returns text, because a loss must not match the kind of one attempt's error.
func (l *Lease) diagnosisLocked() string {
	if l.failure != nil {
		return "the last failure was: " + l.failure.Error()
	}
	// A running process would have seen the first attempt fail or time out.
	overdue := (clock.Now() - l.belief.extendAt).Round(time.Millisecond)
	if !l.isExtending || clock.Now() > l.belief.safeUntil+time.Second {
		return fmt.Sprintf("this process was paused, suspended or starved, and its extend is %v overdue", overdue)
	}
	return fmt.Sprintf("no response within %v", overdue)
}

// report logs the first loss, revoke or stop margin of the lease.
func (l *Lease) report(message string, cause error) {
	if !l.isFake() && !l.isReported.Swap(true) {
		l.logger().Warn("tenure: "+message, "cause", cause)
	}
}

// reportLoss ignores Close. It also ignores the loss of a job's marker, which reports that itself.
func (l *Lease) reportLoss() {
	var lost *LostError
	if errors.As(l.Err(), &lost) && lost.cause != ErrClosed && lost.Name == l.Name() {
		l.claimant.client.spawn(func() { l.report("a lease is lost ("+lost.Why+")", lost.cause) })
	}
}
