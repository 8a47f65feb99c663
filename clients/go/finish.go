package tenure

// This file lets a job with WithFinishWithin outlast the start of a shutdown.

import (
	"context"
	"errors"
	"time"
)

// finisherKey finds out whether a context is derived from that of such a job.
type finisherKey struct{ client *Client }

// allowFinish delays the cancellation of the call's job. Close waits for that cancellation, or for
// the call of end.
func (c *Client) allowFinish(call *jobCall, delay time.Duration) (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delay == 0 || c.working.Err() != nil {
		return func() {}
	}
	running, cancel := context.WithCancelCause(context.WithoutCancel(call.ctx))
	call.running = context.WithValue(running, finisherKey{c}, true)
	c.finishers.Add(1)
	context.AfterFunc(running, c.finishers.Done)
	context.AfterFunc(call.ctx, func() {
		cause := context.Cause(call.ctx)
		if errors.Is(cause, ErrRevoked) || errors.Is(cause, ErrLost) && !errors.Is(cause, ErrClosed) {
			cancel(cause) // Schedule runs under another lease, whose end is no shutdown.
		}
		select {
		case <-time.After(delay):
			cancel(cause)
		case <-running.Done():
		}
	})
	return func() { cancel(nil) }
}

// workingFor returns the context with which Close cancels this caller's work. A job could not finish
// if Close cancelled its nested calls of Do or OnceFor.
func (c *Client) workingFor(caller context.Context) context.Context {
	if caller.Value(finisherKey{c}) != nil {
		return c.finishing
	}
	return c.working
}
