package tenure

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"tenure/internal/clock"
)

var errMoved = errors.New("tenure: the shard moves to another worker")

// shard is one term of Shards. Its work starts again and again under the same grant. If a failure
// ended the term, a broken worker would become the poorest, and attract healthy shards.
type shard struct {
	lease     *Lease
	log       *slog.Logger
	worker    context.Context // ends at a shutdown
	ctx       context.Context // ends with the worker, or at a move
	cancel    context.CancelCauseFunc
	successor atomic.Pointer[string] // the last holder that a poll has named, if any
	value     string                 // the published value; empty unless the work has failed
	earlier   []*shard               // the lost terms of this slot whose work may still run
	returned  chan struct{}          // closed when the work has ended for good
}

func newShard(worker context.Context, lease *Lease) *shard {
	s := &shard{lease: lease, log: lease.logger()}
	s.worker = worker
	s.returned = make(chan struct{})
	s.ctx, s.cancel = context.WithCancelCause(worker)
	return s
}

// moveTo stops the work. The transfer waits until the work has ended.
func (s *shard) moveTo(holder string) {
	s.successor.Store(&holder)
	s.cancel(errMoved)
}

// run returns when the term is cancelled, and its work has ended.
func (s *shard) run(work Work) {
	defer close(s.returned)
	client := s.lease.claimant.client
	if !client.beginWork(client.working) {
		return
	}
	defer client.works.Done()
	t := beginTerm(s.ctx, s.lease)
	defer t.end()
	s.awaitEarlier()

	every := s.lease.claimant.every
	pause := max(s.lease.claimant.restartPause(), backoffMin)
	for !t.isOver() {
		err := s.call(t, work)
		restartAt := clock.Now() + pause
		switch {
		case t.isOver():
			if err != nil {
				s.log.Warn("tenure: the cancelled work has failed", "error", err)
			}
			if context.Cause(s.lease.ending) == ErrReleased {
				// A waiter gets the slot again at once. Its term waits for this one, so the work cannot spin.
				s.log.Warn("tenure: the work of a shard has released its lease; leave that to Shards")
				clock.SleepUntil(s.worker, restartAt)
			}
			return
		case err != nil:
			s.log.Warn("tenure: the work of a shard has failed; starting it again after a pause", "error", err, "pause", pause)
			s.publish(t, failureValue(err))
		case every != nil:
			restartAt = clock.Now() + *every
			s.publish(t, "")
		default:
			s.log.Warn("tenure: the work of a shard has returned; starting it again after a pause", "pause", pause)
			s.publish(t, "")
		}
		clock.Doze(t.active, restartAt)
	}
}

// awaitEarlier keeps two works of one slot from overlapping in this worker. After a loss, it can get
// the slot again while the old work still runs.
func (s *shard) awaitEarlier() {
	for _, lost := range s.earlier {
		lost.lease.noteEnd(nil) // The new grant may be the first sign of the loss.
		<-lost.returned
	}
	s.earlier = nil
}

// call runs the work once. If the work lasts, it no longer counts as failing.
func (s *shard) call(t *term, work Work) error {
	running, end := context.WithCancel(t.active)
	recovered := make(chan struct{})
	go func() {
		defer close(recovered)
		for pause := shardRecovery; s.value != "" && clock.SleepUntil(running, clock.Now()+pause); {
			s.publish(t, "")
			pause = s.lease.claimant.ttl
		}
	}()
	defer func() {
		end()
		<-recovered
	}()
	return t.call(work)
}

func (s *shard) publish(t *term, value string) {
	if value == s.value {
		return
	}
	s.value = value
	if s.lease.SetValue(t.active, value) != nil {
		s.value = "unknown" // The end of the next call sends its value again.
	}
}

// end transfers or releases the grant. The work must have ended.
func (s *shard) end() {
	var how handover
	if successor := s.successor.Load(); successor != nil {
		how.successor = *successor
	}
	s.cancel(nil)
	s.lease.endTerm(how, context.Cause(s.ctx))
}
