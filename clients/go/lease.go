package tenure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tenure/internal/clock"
)

// Lease is a lease that this process has won. The client extends it until it is unlocked or lost.
// A lease that has ended is never held again.
type Lease struct {
	*leaseState
	// isWatched is not nil in the copy that a job gets. It records that the job has looked at belief.
	isWatched *atomic.Bool
}

type leaseState struct {
	claimant *claimant // read-only
	since    clock.Instant
	ctx      context.Context // its cause says why belief has ended
	cancel   context.CancelCauseFunc

	ending   context.Context // a child of ctx that also ends, with ErrRevoked, at the notice of a revoke
	announce context.CancelCauseFunc

	fresh    context.Context // ends when the first extend is due, which is before the stop margin
	endFresh context.CancelFunc

	// dependents has the contexts of whileHeld as keys. They are cancelled before the release.
	dependents sync.Map
	// supervisor is set if a work runs, or has run, under the lease.
	supervisor atomic.Pointer[supervisor]
	// overrunEnded is set if that work outlasts Close, and is closed when its grant needs no request.
	overrunEnded atomic.Pointer[chan struct{}]
	// isReported is set when the log has reported a loss or a revoke.
	isReported atomic.Bool
	// hasValue is set while readers may see a value that is not empty.
	hasValue atomic.Bool

	mu          sync.Mutex // held to cancel ctx, so that an extend cannot revive an expired belief
	belief      belief
	failure     error    // why an attempt of a keep-alive last failed; nil after a success
	isExtending bool     // a keep-alive has begun since the last success
	isOverdue   bool     // a stop margin has begun without an attempt to extend; only for a job
	handover    handover // does not change once ctx has ended
	reason      string   // the operator's reason for a revoke, if known

	settled chan struct{} // closed when result is set
	result  error         // the outcome of the release or transfer
}

func newLease(ctx context.Context, c *claimant, b belief) *Lease {
	l := &Lease{leaseState: &leaseState{claimant: c, since: clock.Now(), belief: b, settled: make(chan struct{})}}
	l.ctx, l.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	l.ending, l.announce = context.WithCancelCause(l.ctx)
	l.fresh, l.endFresh = context.WithCancel(context.Background())
	l.hasValue.Store(c.value != nil && *c.value != "")
	return l
}

// Name returns the lease's name. For a slot of a pool, that is POOL/SLOT.
func (l *Lease) Name() string { return l.claimant.grant.Name }

// Holder returns the holder's name.
func (l *Lease) Holder() string { return l.claimant.holderName() }

// Token returns the fencing token, which is higher than that of every earlier grant. Show it to
// each protected resource before the first read, and with every write.
func (l *Lease) Token() uint64 { return l.claimant.grant.Token }

// Slot returns the number of the slot, or -1 if the lease is not from [WithSlots] or [Client.Shards].
func (l *Lease) Slot() int {
	if slot := l.claimant.grant.Slot; slot != nil {
		return *slot
	}
	return -1
}

// Context returns a context that is cancelled when the lease can no longer be relied on. Its
// [context.Cause] is that of [Lease.Err]. It has the values of the lock call's context, but not its
// deadline or cancellation.
func (l *Lease) Context() context.Context { return &leaseContext{l.ctx, []*Lease{l}, l.cancel} }

// Held reports whether this process may act as the holder now. It reads the clock.
func (l *Lease) Held() bool { return l.Err() == nil }

// Err returns nil while the lease is held, and then [ErrReleased] or a [*LostError].
func (l *Lease) Err() error {
	_, err := l.state()
	return err
}

// Remaining returns how long the lease stays held if no further extend succeeds.
func (l *Lease) Remaining() time.Duration {
	b, _ := l.state()
	return max(b.safeUntil-clock.Now(), 0)
}

// HeldFor returns the time since this process won the lease, or 0 if the lease has ended.
func (l *Lease) HeldFor() time.Duration {
	if !l.Held() {
		return 0
	}
	return clock.Now() - l.since
}

// SetValue changes the text that readers of the lease see.
func (l *Lease) SetValue(ctx context.Context, value string) error {
	b, err := l.state()
	if err != nil || l.isFake() {
		return err
	}
	l.hasValue.Store(value != "")
	ctx, cancel := whileHeld(ctx, l)
	defer cancel()
	return l.extend(ctx, l.claimant.extendRequest(min(b.safeUntil, l.claimant.client.deadline()), &value))
}

// Unlock cancels the lease's context, and then releases the lease. If ctx ends or the cluster does
// not respond, the release continues in the background. Unlock returns a [*LostError] if the lease
// was lost before. A second call sends nothing, and returns the outcome of the first.
func (l *Lease) Unlock(ctx context.Context) error { return l.giveUp(ctx, handover{}) }

// UnlockWithCooldown is like Unlock, but no client can take the lease until the cooldown has passed.
// If the cluster refuses the cooldown, the client releases the lease without it, and returns the
// refusal.
func (l *Lease) UnlockWithCooldown(ctx context.Context, cooldown time.Duration) error {
	if cooldown < 0 || cooldown > cooldownMax || cooldown != 0 && cooldown < time.Millisecond {
		return invalid("bad_request", "cooldown %v is out of range: use 0, or 1ms to 366 days; the lease is unchanged", cooldown)
	}
	return l.giveUp(ctx, handover{cooldown: cooldown})
}

// Transfer is like Unlock, but hands the lease to a holder that waits in its queue. If the cluster
// refuses the transfer, the client releases the lease.
func (l *Lease) Transfer(ctx context.Context, to string) error {
	if to == "" {
		return invalid("bad_name", "a transfer needs the name of a waiting holder; the lease is unchanged")
	}
	if err := l.Err(); err != nil {
		return err
	}
	return l.giveUp(ctx, handover{successor: to})
}

func (l *Lease) giveUp(ctx context.Context, how handover) error {
	if err := l.end(ErrReleased, how); err != ErrReleased {
		return err
	}
	select {
	case <-l.settled:
		return l.result
	case <-ctx.Done():
		return &Error{Kind: ErrUnknown, cause: contextError(ctx)}
	}
}

// end ends the belief, and returns its cause. If it has already ended, the earlier cause stays.
func (l *Lease) end(cause error, how handover) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checkLocked() == nil {
		l.handover = how
		l.cancel(cause)
	}
	return context.Cause(l.ctx)
}

func (l *Lease) state() (belief, error) {
	if l.isWatched != nil {
		l.isWatched.Store(true)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkLocked(); err != nil {
		return belief{}, err
	}
	return l.belief, nil
}

// checkLocked ends belief if it has expired or the client is closed, and returns why it has ended.
func (l *Lease) checkLocked() error {
	if l.claimant.key != "" && l.ctx.Err() == nil && !l.isExtending && l.isWithinMarginLocked() {
		l.isOverdue = true
	}
	switch {
	case l.ctx.Err() != nil:
	case !l.belief.isValid():
		l.cancel(l.lostBy(l.expiryLocked()))
	case l.claimant.client.open.Err() != nil:
		l.cancel(l.lostBy(ErrClosed))
	}
	return context.Cause(l.ctx)
}

func (l *Lease) isWithinMarginLocked() bool {
	return clock.Exact() >= l.belief.safeUntil-l.claimant.stopMargin
}

// hasMissedExtend tells a paused or starved process from an outage.
func (l *Lease) hasMissedExtend() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.isOverdue
}

func (l *Lease) logger() *slog.Logger {
	return l.claimant.client.log.With("lease", l.Name(), "token", l.Token())
}

// belief is the time in which the client may act as the holder. The zero value has expired.
type belief struct {
	safeUntil clock.Instant
	extendAt  clock.Instant
}

// newBelief counts from sentAt, because the grant may have started as soon as the request arrived.
func newBelief(grant reply, sentAt clock.Instant, stopMargin time.Duration) belief {
	if !grant.Confirmed {
		return belief{}
	}
	ttl := min(grant.TTL.Duration(), ttlMax)
	hold := min(grant.Hold.Duration(), discountDrift(ttl))
	extendAfter := grant.ExtendAfter.Duration()
	if extendAfter <= 0 || extendAfter > hold*2/3 {
		extendAfter = ttl / 3
	}
	if stopMargin > 0 {
		// Leave time for a slow extend, or a change of member, before the margin cancels the work.
		extendAfter = min(extendAfter, (hold-stopMargin)/2)
	}
	return belief{safeUntil: sentAt + hold, extendAt: sentAt + extendAfter}
}

func (b belief) isValid() bool { return clock.Exact() < b.safeUntil }

// This section ends a grant in the cluster, after belief in it has ended.

// handover says how the holder gives up a grant. The zero value is a plain release.
type handover struct {
	successor string
	cooldown  time.Duration // counts from the release
	isFinish  bool          // the call `finish` releases the grant
}

// handOver releases or transfers the grant, and sets the lease's result.
func (l *Lease) handOver() {
	c := l.claimant
	// The grants of a job end with its attempt, unless the job itself gives its lease up.
	if l.handover.isFinish || c.key != "" && l.Err() != ErrReleased || problemOf(l.Err()).isGone() {
		close(l.settled)
		return
	}
	r := &releaser{claimant: c, how: l.handover}
	var err error
	if l.handover.successor != "" {
		transfer := c.grantRequest(pathTransfer)
		transfer.body.To = l.handover.successor
		_, err = c.send(c.client.cleanup, transfer)
	} else {
		err = r.try(c.client.cleanup)
	}
	isGone := problemOf(err).isGone()
	if l.result = cmp.Or(r.refusal, err); isGone && errors.Is(err, ErrRefused) {
		l.result = l.lostBy(err)
	}
	close(l.settled)
	if err != nil && !isGone {
		c.client.schedule(clock.Now(), func() { c.insist(func() error { return r.try(c.client.cleanup) }) })
	}
}

// releaser releases one grant. Every repeat keeps the cooldown, unless the cluster has refused it.
type releaser struct {
	claimant *claimant
	how      handover
	refusal  error // of the cooldown
}

// try makes one call, and a second one without the cooldown if the cluster refuses that.
func (r *releaser) try(ctx context.Context) error {
	c := r.claimant
	_, err := c.send(ctx, c.releaseRequest(r.how.cooldown))
	problem := problemOf(err)
	if r.how.cooldown == 0 || !problem.isRefusal() || problem.isGone() || problem.is("unauthenticated") {
		return err
	}
	// The grant still exists, and would block the lease for its ttl.
	r.refusal, r.how = err, handover{}
	c.client.log.Warn("tenure: releasing a lease without its cooldown", "lease", c.grant.Name, "error", err)
	return c.release()
}

// This section explains why a lease has ended against its holder's will.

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
