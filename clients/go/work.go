package tenure

// This file has the rule that all work follows, in Do, jobs, Lead and Shards: the work is asked to
// stop in time, and its leases outlast it. See "Work stops in time" in docs/reference/clients.md.

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
)

var errStopMargin = errors.New("no extend succeeded before the stop margin")

// supervisor watches one work, from supervise until end. Meanwhile, the client releases none of the
// work's leases, not even a lost one.
type supervisor struct {
	leases  []*Lease                  // the work gets the first
	ctx     context.Context           // the work's context, whose end asks it to stop
	stop    context.CancelCauseFunc   // ends ctx
	running context.Context           // ends when the work has returned
	threat  atomic.Pointer[LostError] // the first revoke or stop margin of a lease
	problem atomic.Pointer[string]    // why the work is stuck, once it is
	end     func()                    // must be called when the work has returned
}

// supervise begins a work. Its context ends with parent, and at the revoke, the stop margin or the
// end of a lease. A work that returns before the first extend needs no goroutine or timer for that.
func supervise(parent context.Context, leases ...*Lease) *supervisor {
	timely, stop := context.WithCancelCause(parent)
	ctx, cancel := whileHeld(timely, leases...)
	running, markReturned := context.WithCancel(context.Background())
	s := &supervisor{leases: leases, ctx: ctx, stop: stop, running: running}
	hooks := []func() bool{context.AfterFunc(ctx, s.watchStop)}
	for _, lease := range leases {
		lease.supervisor.Store(s)
		hooks = append(hooks, context.AfterFunc(lease.ending, func() { s.checkRevoke(lease) }))
		if lease.claimant.stopMargin > 0 {
			hooks = append(hooks, context.AfterFunc(lease.fresh, func() { s.enforceMargin(lease) }))
		}
	}
	s.end = func() {
		for _, remove := range hooks {
			remove()
		}
		cancel()
		stop(nil)
		markReturned()
		for _, lease := range leases {
			lease.awaitOverrun()
		}
	}
	return s
}

// checkRevoke stops the work if the client has learned of a revoke.
func (s *supervisor) checkRevoke(l *Lease) {
	if context.Cause(l.ending) != ErrRevoked {
		return
	}
	if l.claimant.isStandby {
		s.stop(ErrRevoked) // Lead and Shards have no call to fail.
		return
	}
	s.stopBeforeLoss(l, "revoked", ErrRevoked)
}

// enforceMargin stops the work when only the stop margin is left of the belief. Extends continue.
func (s *supervisor) enforceMargin(l *Lease) {
	margin := l.claimant.stopMargin
	for l.Remaining() > margin {
		if !l.claimant.client.sleepers.Until(s.ctx, clock.Now()+l.Remaining()-margin) {
			return
		}
	}
	if l.Held() {
		l.mu.Lock()
		cause := fmt.Errorf("%w of %v: %s", errStopMargin, margin, l.diagnosisLocked())
		l.mu.Unlock()
		s.stopBeforeLoss(l, "unheard", cause)
		l.report("a lease is about to be lost; stopping its work", cause)
	}
}

func (s *supervisor) stopBeforeLoss(l *Lease, why string, cause error) {
	s.threat.CompareAndSwap(nil, &LostError{Name: l.Name(), Token: l.Token(), Why: why, cause: cause})
	s.stop(s.threat.Load())
}

// loss returns a *LostError if a loss, a revoke or the stop margin has asked the work to stop.
func (s *supervisor) loss() error {
	for _, lease := range s.leases {
		if err := lease.Err(); errors.Is(err, ErrLost) {
			return err
		}
		s.checkRevoke(lease) // The work can see Lease.Ending before the hook has run.
	}
	if threat := s.threat.Load(); threat != nil {
		return threat
	}
	return nil
}

// workErrorIs is errors.Is for the error of a work. That error can be or wrap a nil pointer, whose
// methods panic. The result is then false.
func workErrorIs(err, target error) bool {
	defer func() { _ = recover() }()
	return errors.Is(err, target)
}

// withCause adds a cause to the error of a work, unless it is nil or the work has returned it.
func withCause(err, cause error) error {
	if cause == nil || workErrorIs(err, cause) {
		return err
	}
	return errors.Join(err, cause)
}

// awaitWork delays the release of a lost lease until its supervised work has returned, so that no
// successor starts early. It returns false if the client closes first.
func (l *Lease) awaitWork() bool {
	s := l.supervisor.Load()
	if s == nil || l.Err() == ErrReleased {
		return true
	}
	select {
	case <-s.running.Done():
	case <-l.claimant.client.open.Done():
	}
	return s.running.Err() != nil
}

// This section lets a scheduled job, or a call with WithEvery, outlast the start of a
// planned stop.

// finisherKey finds out whether a context is derived from that of such a work.
type finisherKey struct{ client *Client }

// allowFinish returns a context that ends this long after parent. Close waits for that, or for the
// call of end.
func (c *Client) allowFinish(parent context.Context, delay time.Duration) (_ context.Context, end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if delay == 0 || c.working.Err() != nil {
		return parent, func() {}
	}
	running, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	c.finishers.Add(1)
	context.AfterFunc(running, c.finishers.Done)
	stop := context.AfterFunc(parent, func() {
		cause := context.Cause(parent)
		if !isPlanned(cause) {
			cancel(cause)
		}
		select {
		case <-time.After(delay):
			cancel(cause)
		case <-running.Done():
		}
	})
	return context.WithValue(running, finisherKey{c}, true), func() {
		stop()
		cancel(nil)
	}
}

// isPlanned is false if the cause of a stop puts a lease at risk, such as one that encloses the call.
func isPlanned(cause error) bool {
	isLoss := errors.Is(cause, ErrLost) && !errors.Is(cause, ErrClosed)
	return !isLoss && !errors.Is(cause, ErrRevoked) && !errors.Is(cause, ErrOtherCluster)
}

// workingFor returns the context with which Close cancels this caller's work. It could not finish
// if Close cancelled its nested calls of Do or OnceFor.
func (c *Client) workingFor(caller context.Context) context.Context {
	if caller.Value(finisherKey{c}) != nil {
		return c.finishing
	}
	return c.working
}

// This section keeps the grant of a work that outlasts Close. Belief has ended, but the program may
// still wait for the work, and a successor would overlap it.

// beginOverrun extends the grant in the background until the work ends, and then releases it. The
// caller must be a task.
func (l *Lease) beginOverrun() {
	client := l.claimant.client
	if !errors.Is(l.Err(), ErrClosed) {
		return // The lease was lost before.
	}
	go client.log.Warn("tenure: the work has not stopped; extending its lease until it does", "lease", l.Name())
	ended := make(chan struct{})
	l.overrunEnded.Store(&ended)
	client.overruns.Add(1)
	client.cluster.leases.Add(1)
	go func() {
		defer client.overruns.Done()
		defer client.cluster.leases.Add(-1)
		defer close(ended)
		if l.extendDuringWork() && l.claimant.key == "" { // A job ends with `finish`.
			// After a failure, the grant expires.
			_, _ = l.claimant.send(context.Background(), l.claimant.releaseRequest(0))
		}
	}()
}

// extendDuringWork returns true at the end of the work, and false if the grant may have ended.
func (l *Lease) extendDuringWork() bool {
	working := l.supervisor.Load().running
	l.mu.Lock()
	b := l.belief
	l.mu.Unlock()
	for due := b.extendAt; clock.SleepUntil(working, min(due, b.safeUntil)); {
		if !b.isValid() {
			return false
		}
		a, err := l.claimant.send(working, l.claimant.extendRequest(b.safeUntil, nil))
		if err == nil {
			b = newBelief(a.reply, a.sentAt, 0)
		}
		due = max(b.extendAt, clock.Now()+min(l.claimant.ttl/8, backoffMin))
		if problem := problemOf(err); problem.isRefusal() && !problem.is("unauthenticated") {
			due = clock.Never
		}
	}
	return true
}

// hasLostGrant reports whether a successor may run. After Close, that needs the end of the overrun.
func (l *Lease) hasLostGrant() bool {
	err := l.Err()
	if errors.Is(err, ErrClosed) {
		ended := l.overrunEnded.Load()
		return ended != nil && isClosed(*ended)
	}
	return errors.Is(err, ErrLost)
}

// awaitOverrun waits for the release after an overrun, because the process may be about to end.
func (l *Lease) awaitOverrun() {
	if ended := l.overrunEnded.Load(); ended != nil {
		<-*ended
	}
}

// This section keeps a bug in a job, a leader or a shard from ending the process. The cluster hands
// the work on at once, so the same bug would end one replica after another.

var errGoexit = errors.New("tenure: the work has called runtime.Goexit")

// panicError is the result of a work that has panicked. It does not wrap the value, because a panic
// with the error of a context must not count as a mere cancellation.
type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprint("tenure: the work has panicked: ", e.value) }

// contain calls work, and turns a panic or runtime.Goexit into an error. The work needs a goroutine
// of its own, because nothing can stop a Goexit.
func contain(ctx context.Context, work Work, lease *Lease) error {
	err := errGoexit
	var stack []byte
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		hasReturned := false
		defer func() {
			if !hasReturned {
				stack = debug.Stack()
			}
			if value := recover(); value != nil {
				err = &panicError{value, stack}
			}
		}()
		err = work(ctx, lease)
		hasReturned = true
	}()
	<-ended
	if stack != nil {
		lease.logger().Error("tenure: the work has crashed", "error", err, "stack", string(stack))
	}
	return err
}
