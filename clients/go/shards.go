package tenure

// This file has the worker of Shards, which always waits in a pool and follows the cluster's advice.
//
//	waiter ──grant──▶ shard, whose work starts again and again ──▶ transfer, or release
//	   ▲                             ▲
//	   └── the share ── the poll ── the moves cancel shards
//
// The pool alone excludes a second owner. Wrong or missing advice costs only balance.

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"tenure/internal/clock"
)

// Shards makes this call one of the workers that share the leases NAME/0 to NAME/(count-1) evenly.
// It runs work in a goroutine for each shard that it holds, until ctx ends or the client closes. It
// then cancels all work, releases each shard when its work has returned, and returns nil.
// [Lease.Slot] is the shard's number, and [Lease.Token] is its fencing token.
//
// All workers need the same count: 1 to 1,024. The call adds a random suffix to its holder name,
// unless the credential allows only one name.
//
// Shards cancels the context of work after a loss or a revoke, a fifth of the ttl before a loss, and
// when the shard must move to another worker. The shard moves only after work has returned. If work
// returns, panics or calls [runtime.Goexit] without such a cancellation, Shards logs that, and calls
// it again after 5 s under the same grant. While work keeps failing, the lease's value shows the
// type of its error. With [WithEvery], work should return nil after each round.
//
// The other options are [WithTTL], [WithHolder], [WithRestartAfter] and [WithStopMargin]. Shards
// waits through outages, and fails only as [Election.Lead] does with an error that waiting cannot
// cure.
func (c *Client) Shards(ctx context.Context, name string, count int, work Work, opts ...Option) error {
	o, err := c.shardOptions(name, count, opts)
	if err != nil {
		return err
	}
	if work == nil {
		return invalid("bad_request", "Shards needs a function, but got nil")
	}
	ctx, leave := endingWith(ctx, c.working, ErrClosed)
	defer leave()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	holder, err := c.workerName(ctx, name, o)
	if err != nil {
		return err
	}
	o.holder = &holder
	o.poolReader = &poolReader{}
	w := &shardWorker{
		client: c, name: name, options: o, work: work, ctx: ctx, stop: stop,
		granted: make(chan struct{}, 1), shards: map[uint64]*shard{},
	}
	w.adjustWaiters()
	w.spawn(func() { keepWatching(ctx, w.followPool) })
	w.poll()
	w.tasks.Wait()
	return w.failure
}

func (c *Client) shardOptions(name string, count int, opts []Option) (options, error) {
	hasSlots := false
	o, err := c.options([]string{name}, plus(opts, func(o *options) {
		hasSlots = o.slots != nil
		o.slots = &count
		o.isService = true
		o.isStandby = true
	}))
	if err == nil && (hasSlots || o.value != nil || o.timeout != clock.Never) {
		err = invalid("bad_request", "Shards cannot use WithSlots, WithValue or WithTimeout: remove the option")
	}
	return o.forWork(), cmp.Or(err, o.rejectMaxTime())
}

// workerName waits for a member's welcome, and returns the holder name for one call of Shards. Calls
// with the same name would count as one worker.
func (c *Client) workerName(ctx context.Context, pool string, o options) (string, error) {
	err := c.keepTrying(ctx, pool, func() error { return c.cluster.awaitMember(ctx) })
	holder := c.cluster.defaultHolder()
	if o.holder != nil {
		holder = *o.holder
	}
	if err != nil || c.cluster.hasFixedHolder() {
		return holder, err
	}
	var suffix [3]byte
	_, err = rand.Read(suffix[:])
	return fmt.Sprintf("%s:%x", holder, suffix), err
}

// shardWorker is one call of Shards.
type shardWorker struct {
	client   *Client
	name     string  // the pool
	options  options // with the worker's own holder name
	work     Work
	ctx      context.Context // ends at a shutdown or a failure, and with it all waiters and work
	stop     context.CancelCauseFunc
	tasks    sync.WaitGroup // the watch, the waiters and the shards
	granted  chan struct{}  // has an element if a grant has come since the last poll began
	warnings []string       // of the last poll; only the poll uses them

	mu      sync.Mutex
	share   int               // how many shards the last poll has advised
	waiters []*shardWaiter    // oldest first
	shards  map[uint64]*shard // by token, until the work has ended
	failure error             // the first error that waiting cannot cure
}

// shardWaiter is a lock call on the pool.
type shardWaiter struct {
	worker       *shardWorker
	cancel       context.CancelFunc
	isConfirming bool // it has left the queue with a grant; guarded by the worker's mutex
}

// setConfirming replaces a waiter as soon as it has a grant, because a worker without a waiter has no
// share. The receiver is nil in other lock calls.
func (waiter *shardWaiter) setConfirming(isConfirming bool) {
	if waiter == nil {
		return
	}
	w := waiter.worker
	w.mu.Lock()
	waiter.isConfirming = isConfirming
	w.mu.Unlock()
	w.adjustWaiters()
	if isConfirming {
		select {
		case w.granted <- struct{}{}:
		default:
		}
	}
}

// shardAdvice is the response to a poll.
type shardAdvice struct {
	Share int
	Moves []struct {
		Token uint64 `json:"token,string"`
		To    string
	}
	Wait     Millis `json:"wait_ms"`
	Warnings []string
}

func (w *shardWorker) spawn(task func()) { w.tasks.Go(task) }

// end shuts the worker down. err is nil unless the call has failed.
func (w *shardWorker) end(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = cmp.Or(w.failure, err)
	w.stop(cmp.Or(err, ErrClosed))
}

// adjustWaiters keeps an acquire open for each slot that the worker lacks.
func (w *shardWorker) adjustWaiters() {
	w.mu.Lock()
	defer w.mu.Unlock()
	open := slices.DeleteFunc(slices.Clone(w.waiters), func(waiter *shardWaiter) bool { return waiter.isConfirming })
	confirming := len(w.waiters) - len(open)
	wanted := min(max(w.share-len(w.shards)-confirming, shardWaitersMin), shardWaitersMax)
	for _, surplus := range open[min(wanted, len(open)):] {
		surplus.cancel() // The lock call then looks for a grant that it may have won.
		w.removeLocked(surplus)
	}
	for count := len(open); count < wanted && w.ctx.Err() == nil; count++ {
		ctx, cancel := context.WithCancel(w.ctx)
		waiter := &shardWaiter{worker: w, cancel: cancel}
		w.waiters = append(w.waiters, waiter)
		w.spawn(func() { w.wait(ctx, waiter) })
	}
}

func (w *shardWorker) removeLocked(waiter *shardWaiter) {
	w.waiters = slices.DeleteFunc(w.waiters, func(other *shardWaiter) bool { return other == waiter })
}

// wait runs one acquire, and then the shard that it has won.
func (w *shardWorker) wait(ctx context.Context, waiter *shardWaiter) {
	defer waiter.cancel()
	o := w.options
	o.waiter = waiter
	lease, err := w.client.campaign(ctx, w.name, o)
	if lease == nil {
		if err != nil || ctx.Err() == nil { // Without an error, the client has closed.
			w.end(err)
		}
		return
	}
	s := newShard(w.ctx, lease)
	w.mu.Lock()
	w.removeLocked(waiter)
	for _, other := range w.shards {
		if other.lease.Slot() == lease.Slot() {
			s.earlier = append(s.earlier, other)
		}
	}
	w.shards[lease.Token()] = s
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		delete(w.shards, lease.Token())
		w.mu.Unlock()
		s.end()
	}()
	s.run(w.work)
}

// shard returns nil unless the work of this token runs.
func (w *shardWorker) shard(token uint64) *shard {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.shards[token]
}

// poll follows the advice until the worker ends.
func (w *shardWorker) poll() {
	for w.ctx.Err() == nil {
		select {
		case <-w.granted:
		default:
		}
		pause := w.followAdvice()
		due := time.After(pause)
		// A grant may mean that a worker has left. It hastens the poll, except at a busy member.
		if pause > shardPoll {
			clock.SleepUntil(w.ctx, clock.Now()+pause)
		} else {
			clock.SleepUntil(w.ctx, clock.Now()+shardPollMin)
		}
		select {
		case <-due:
		case <-w.granted:
		case <-w.ctx.Done():
		}
	}
}

// followAdvice polls once, and returns the time until the next poll.
func (w *shardWorker) followAdvice() time.Duration {
	query := w.client.query("name", w.name)
	query.Set("holder", *w.options.holder)
	query.Set("slots", fmt.Sprint(*w.options.slots))
	var advice shardAdvice
	if err := w.client.fetch(w.ctx, "/v1/shards?"+query.Encode(), &advice); err != nil {
		w.notePollFailure(err)
		return shardPoll
	}
	w.mu.Lock()
	w.share = advice.Share
	w.mu.Unlock()
	w.adjustWaiters()
	for _, move := range advice.Moves {
		if s := w.shard(move.Token); s != nil {
			s.moveTo(move.To)
		}
	}
	w.warn(advice.Warnings...)
	return advice.Wait.Duration()
}

// notePollFailure lets the worker continue in its cluster. The pool gives each slot an owner even
// without advice.
func (w *shardWorker) notePollFailure(err error) {
	switch problem := problemOf(err); {
	case w.ctx.Err() != nil:
	case w.client.cluster.otherCluster() != nil:
		w.end(w.client.cluster.otherCluster())
	case problem.isRefusal():
		w.warn("the shards are not balanced: " + problem.Code)
	}
}

// warn logs the warnings that the previous poll did not have.
func (w *shardWorker) warn(warnings ...string) {
	for _, warning := range warnings {
		if !slices.Contains(w.warnings, warning) {
			w.client.log.Warn("tenure: "+warning, "pool", w.name)
		}
	}
	w.warnings = warnings
}

// followPool reports the revokes of all shards with one watch, until that fails.
func (w *shardWorker) followPool(ctx context.Context) error {
	query := w.client.query("prefix", w.name+"/")
	query.Set("holder", *w.options.holder)
	leases, revision, err := w.client.fetchPages(ctx, query)
	if err != nil {
		return err
	}
	note := func(event Event) {
		if s := w.shard(event.Token); s != nil {
			s.lease.noteEvent(event)
		}
	}
	for _, lease := range leases {
		if held := lease.Held; held != nil && held.Ending != nil {
			note(Event{Kind: "ending", Token: held.Token, Reason: *held.Ending})
		}
	}
	return w.client.watchOnce(ctx, w.client.query("prefix", w.name+"/"), revision, note)
}
