package tenure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tenure/internal/clock"
)

// outcome judges a call without a successful attempt. It returns nil if a refusal proves that an
// unanswered attempt has succeeded.
func (c *call) outcome(ctx context.Context) error {
	if c.foreign != nil {
		return c.foreign
	}
	if c.refusal == nil {
		failure := &Error{Kind: ErrUnavailable, Problem: c.last, cause: contextError(ctx)}
		if len(c.unanswered) > 0 {
			failure.Kind = ErrUnknown
		} else if foreign := c.cluster.otherCluster(); foreign != nil && ctx.Err() != context.Canceled {
			// With ErrUnavailable, the program would retry for ever.
			return &Error{Kind: ErrOtherCluster, cause: errors.Join(errors.Unwrap(foreign), failure.cause)}
		}
		if failure.cause == nil || len(c.faults) > 0 {
			failure.cause = errors.Join(failure.cause, c.networkError())
		}
		return failure
	}
	if len(c.unanswered) > 0 {
		if end := c.ownEnd(); end != nil && end.Why == requestedEnds[c.path] {
			return nil
		}
		if !c.isConclusive() && !c.endedBeforeAttempts() {
			return &Error{Kind: ErrUnknown, Problem: *c.refusal, cause: errors.New("another attempt got no response")}
		}
	}
	return &Error{Kind: c.refusal.kind(), Problem: *c.refusal, isClaim: c.nextSeq != nil}
}

var requestedEnds = map[string]string{pathRelease: "released", pathTransfer: "transferred", pathRevoke: "revoked"}

// isConclusive reports whether the refusal decides the call, whatever its other attempts did.
func (c *call) isConclusive() bool {
	return c.body == nil || c.refusal.isMalformed() ||
		c.path == pathAcquire && c.refusal.isDone() ||
		(c.path == pathRelease || c.path == pathTransfer) && c.ownEnd() != nil
}

// ownEnd returns how the command's grant ended, if the refusal says so.
func (c *call) ownEnd() *End {
	if end := c.refusal.End; end != nil && end.Token == c.body.Token {
		return end
	}
	return nil
}

func (c *call) endedBeforeAttempts() bool {
	end := c.ownEnd()
	return end != nil && !slices.ContainsFunc(c.unanswered, func(a *attempt) bool {
		return discountDrift(end.Ago.Duration()) <= clock.Exact()-a.sentAt+time.Millisecond
	})
}

// contextError returns ctx.Err() with the text of its cause, or ErrClosed.
func contextError(ctx context.Context) error {
	err := ctx.Err()
	if err == nil {
		return nil
	}
	cause := context.Cause(ctx)
	if cause == err || cause == ErrClosed {
		return cause
	}
	return fmt.Errorf("%w: %v", err, cause)
}

func deadlineOf(ctx context.Context) clock.Instant {
	if deadline, ok := ctx.Deadline(); ok {
		return clock.Now() + min(time.Until(deadline), clock.Never)
	}
	return clock.Never
}
