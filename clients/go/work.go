package tenure

// This file has what Do, jobs and the terms of Lead share: their leases outlast their work.

import (
	"context"
	"errors"
	"fmt"

	"tenure/internal/clock"
)

var errStopMargin = errors.New("no extend succeeded before the stop margin")

// supervise returns the context for a work under these leases. It ends with parent, with a lease,
// or at the stop margin of a lease. Until the call of ended, the client releases no lost lease.
func supervise(parent context.Context, leases ...*Lease) (_ context.Context, ended func()) {
	workEnded := make(chan struct{})
	timely, cancel := context.WithCancelCause(parent)
	for _, lease := range leases {
		lease.workEnded.Store(&workEnded)
		if lease.claimant.stopMargin > 0 {
			go lease.enforceMargin(timely, cancel)
		}
	}
	working, stop := whileHeld(timely, leases...)
	return working, func() {
		stop()
		cancel(nil)
		close(workEnded)
		for _, lease := range leases {
			lease.awaitOverrun()
		}
	}
}

// enforceMargin calls cancel when only the stop margin is left of the belief. Extends continue.
func (l *Lease) enforceMargin(ctx context.Context, cancel context.CancelCauseFunc) {
	margin := l.claimant.stopMargin
	for l.Remaining() > margin {
		if !clock.SleepUntil(ctx, clock.Now()+l.Remaining()-margin) {
			return
		}
	}
	if l.Held() {
		l.mu.Lock()
		cause := fmt.Errorf("%w of %v: %s", errStopMargin, margin, l.diagnosisLocked())
		l.mu.Unlock()
		cancel(&LostError{Name: l.Name(), Token: l.Token(), Why: "unheard", cause: cause})
		l.report("a lease is about to be lost; stopping its work", cause)
	}
}

// awaitWork delays the release of a lost lease until its supervised work has returned, so that no
// successor starts early. It returns false if the client closes first.
func (l *Lease) awaitWork() bool {
	ended := l.workEnded.Load()
	if ended == nil || l.Err() == ErrReleased {
		return true
	}
	select {
	case <-*ended:
	case <-l.claimant.client.open.Done():
	}
	return isClosed(*ended)
}
