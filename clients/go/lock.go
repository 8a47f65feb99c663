package tenure

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"tenure/internal/clock"
)

// Work is a function that runs under a lease. It must stop when ctx is cancelled.
type Work func(ctx context.Context, lease *Lease) error

// Lock waits for a lease in a first-come, first-served queue, also through outages of the cluster.
// ctx limits only the wait: the lease is held until [Lease.Unlock], or until it is lost.
//
// Leases are not reentrant. If ctx is derived from the context of the same lease, Lock returns
// [ErrInvalid] instead of waiting forever. An independent task needs an unrelated context.
//
// Prefer [Client.Do], unless the lease must outlive one function.
func (c *Client) Lock(ctx context.Context, name string, opts ...Option) (*Lease, error) {
	o, err := c.options([]string{name}, opts)
	if err = cmp.Or(err, o.rejectWorkOptions()); err != nil {
		return nil, err
	}
	return c.lock(ctx, name, o)
}

// TryLock takes a lease if it is free. Otherwise the error matches [ErrLocked].
func (c *Client) TryLock(ctx context.Context, name string, opts ...Option) (*Lease, error) {
	return c.Lock(ctx, name, plus(opts, WithTimeout(0))...)
}

// Do locks a lease, runs work, and unlocks the lease. A panic of work continues after that. An
// unanswered release is not an error, and continues in the background.
//
// The context of work ends with ctx, after a revoke or a loss, and a fifth of the ttl before a loss;
// see [WithStopMargin]. The lease is extended until work returns. Do returns the error of work. If
// the lease has caused the cancellation, Do adds a [*LostError], even if work returns nil.
//
// [Client.Close] cancels work, and does not release the lease while work runs. The error of Do then
// matches [ErrClosed] and [ErrLost].
func (c *Client) Do(ctx context.Context, name string, work Work, opts ...Option) (err error) {
	if work == nil {
		return invalid("bad_request", "Do needs a function, but got nil")
	}
	o, err := c.options([]string{name}, opts)
	if err = cmp.Or(err, o.rejectMaxTime()); err != nil {
		return err
	}
	// While Close waits for a cancelled work, the cleanup of that work may still need a lock.
	allowed := c.open
	if working := c.workingFor(ctx); c.beginWork(working) {
		defer c.works.Done()
		allowed = working
	}
	waiting, stop := endingWith(ctx, allowed, ErrClosed)
	defer stop()
	lease, err := c.lock(waiting, name, o.forWork())
	if err != nil {
		return err
	}
	closed := lease.lostBy(ErrClosed)
	ctx, cancel := endingWith(ctx, allowed, closed)
	defer cancel()
	defer func() { err = lease.conclude(err) }()
	s := supervise(ctx, lease)
	defer s.end()
	if allowed.Err() != nil {
		return closed
	}
	err = work(s.ctx, lease)
	if allowed.Err() != nil && lease.Held() {
		err = withCause(err, closed) // The work may have stopped early.
	}
	return withCause(err, s.loss())
}

// conclude releases the lease after a work, and adds a loss to the work's error.
func (l *Lease) conclude(err error) error {
	// Wait for the release, because a panic or a cancelled ctx is about to end the process.
	if ended := l.Unlock(context.Background()); errors.Is(ended, ErrLost) {
		return withCause(err, ended)
	}
	return err
}

func (c *Client) lock(ctx context.Context, name string, o options) (*Lease, error) {
	if err := c.rejectNested(ctx, name, o); err != nil {
		return nil, err
	}
	ctx, leave, err := c.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	claimant := c.newClaimant(name, o)
	b, err := claimant.win(ctx)
	claimant.awaitLateResponses()
	if err != nil {
		claimant.abandon()
		return nil, err
	}
	return startLease(ctx, claimant, b), nil
}

func (c *Client) rejectNested(ctx context.Context, name string, o options) error {
	if outer := c.enclosingLease(ctx, name, o); outer != nil && o.timeout != 0 {
		return invalid("held", "this call already runs under lease %q (token %d), and would wait for itself: "+
			"pass the lease on, or give an independent task a context that is not derived from the lease's", outer.Name(), outer.Token())
	}
	return nil
}

// enclosingLease detects a call that would wait for itself: ctx already runs under the requested
// lease, or under all slots of the pool. It returns one of these leases.
func (c *Client) enclosingLease(ctx context.Context, name string, o options) (outer *Lease) {
	if o.slots == nil {
		outer, _ = ctx.Value(leaseKey{c, name}).(*Lease)
		return outer
	}
	for slot := range *o.slots {
		if outer = c.enclosingLease(ctx, slotName(name, slot), options{}); outer == nil {
			break
		}
	}
	return outer
}

// This section has the background reads of a lock call on a pool.

// poolReader lists the slots of one holder. The waiters of Shards share one, because a worker can
// cancel 32 of them at once, and each then searches the pool several times.
type poolReader struct {
	mu     sync.Mutex    // held during a read
	began  clock.Instant // the start of the last successful read, or 0
	leases []State       // its result
}

// read returns the result of a read that began after since.
func (r *poolReader) read(c *claimant, since clock.Instant) ([]State, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.began > since {
		return r.leases, nil
	}
	began := clock.Now()
	query := c.client.query("prefix", c.name+"/")
	query.Set("holder", c.holderName())
	leases, _, err := c.client.fetchPages(c.client.cleanup, query)
	if err == nil {
		r.began = began
		r.leases = leases
	}
	return leases, err
}

// searchPool releases the slot that this claimant has won by the time due, and reports whether there
// was one.
func (c *claimant) searchPool(due clock.Instant) bool {
	reader := cmp.Or(c.poolReader, &poolReader{})
	var leases []State
	c.insist(func() (err error) {
		leases, err = reader.read(c, due)
		return err
	})
	for _, slot := range c.possibleSlots(leases) {
		if c.releaseIfNewer(slot) {
			return true
		}
	}
	return false
}

// possibleSlots omits the slots that are older than the call, or that another call has returned.
// Otherwise each timeout on a full pool would try to release every slot.
func (c *claimant) possibleSlots(leases []State) (slots []grantID) {
	ageMax := clock.Exact() - c.began + effectMargin
	for _, lease := range leases {
		if lease.Held == nil || discountDrift(lease.Held.HeldFor.Duration()) > ageMax {
			continue
		}
		slot := grantID{lease.Name, lease.Held.Token}
		if _, isInUse := c.client.heldSlots.Load(slot); !isInUse {
			slots = append(slots, slot)
		}
	}
	return slots
}
