package tenure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"tenure/internal/clock"
	"tenure/internal/transport"
)

// call repeats a request until it has an outcome. A slow attempt stays open while the next one
// goes to another member, and the first success counts.
type call struct {
	request
	cluster *cluster

	finished   chan *attempt
	ended      chan struct{} // closed when the call no longer reads finished
	inFlight   []*attempt
	newest     *attempt      // the last attempt, while it is in flight
	detour     *member       // replaces the member in use for the next attempt
	nextAt     clock.Instant // when to start another attempt
	allowance  time.Duration // the hedge delay of newest, plus its keep-alive delay
	connectBy  clock.Instant // when the head start of newest ends; 0 if it has none
	failures   int           // consecutive failures, for the backoff
	timeouts   int           // attempts that had no response in time
	placeUntil clock.Instant // until when the cluster keeps the place of an acquire in the queue
	unanswered []*attempt    // finished attempts of a command that may have had an effect
	doubtUntil clock.Instant // the latest notAfter of all attempts that were ever unanswered
	refusal    *Problem      // once set, no further attempt starts
	last       Problem       // the last error response
	faults     map[*member]error
	rejecting  map[*member]bool // members whose last response was "unauthenticated"
	foreign    error            // set if the call has ended because of another cluster
}

// send makes a call, and returns its successful attempt. Other attempts can take effect until
// doubtUntil, which is 0 if all were answered. A successful extend without a value also returns 0.
func (c *cluster) send(ctx context.Context, r request) (_ *attempt, doubtUntil clock.Instant, _ error) {
	call := call{
		request: r, cluster: c, faults: map[*member]error{}, rejecting: map[*member]bool{},
		finished: make(chan *attempt), ended: make(chan struct{}),
	}
	success := call.run(ctx)
	if a := call.newest; success == nil && slices.Contains(call.inFlight, a) {
		c.probe(a.member) // Otherwise calls with short timeouts would never leave a silent member.
	}
	if success != nil && r.path == pathExtend && r.body.Value == nil {
		go call.abandonAttempts() // Belief must not end while the other attempts close.
		return success, 0, nil
	}
	call.abandonAttempts()
	if success != nil {
		return success, call.doubtUntil, nil
	}
	return nil, call.doubtUntil, call.outcome(ctx)
}

func (c *call) run(ctx context.Context) *attempt {
	for now := clock.Now(); ctx.Err() == nil && now < c.deadline; now = clock.Now() {
		if now >= c.startAt() {
			c.discountQueue()
		}
		// In a starved process, a response may have arrived since the timer fired.
		if now >= c.startAt() && !slices.ContainsFunc(c.inFlight, (*attempt).hasEnded) {
			c.start(ctx, now)
		}
		select {
		case <-ctx.Done():
		case <-c.wakeAfter(min(c.startAt(), c.deadline) - now):
		case a := <-c.finished:
			c.inFlight = slices.DeleteFunc(c.inFlight, func(other *attempt) bool { return other == a })
			if a.err == nil {
				if c.path != "" && !c.isLong() {
					c.cluster.responses.record(max(clock.Now()-a.sentAt-a.delayMax, 0))
				}
				return a
			}
			c.onFailure(a)
			// The end of a grant must reach its holder at once.
			if c.refusal != nil && (len(c.inFlight) == 0 || c.path == pathExtend || c.isConclusive()) {
				return nil
			}
		}
		if c.waits && c.failures > 0 {
			if c.foreign = c.cluster.otherCluster(); c.foreign != nil {
				return nil
			}
		}
	}
	return nil
}

// wakeAfter spares a waiting acquire the frequent checks for a suspend. No belief depends on them,
// and those of a thousand waiters would take processor time from the extends.
func (c *call) wakeAfter(d time.Duration) <-chan time.Time {
	if c.isLong() && c.failures == 0 {
		return time.After(min(d, clock.DozeInterval))
	}
	return clock.WakeAfter(d)
}

// abandonAttempts closes the attempts in flight, except for claims and starts that were sent.
// Closing a request does not recall them, and the response is the only sign of a late grant. An
// acquire must be closed, because that takes it out of the queue.
func (c *call) abandonAttempts() {
	close(c.ended)
	for _, a := range c.inFlight {
		if (c.path == pathClaim || c.path == pathStart) && a.sent.Load() {
			c.addUnanswered(a)
		} else {
			a.cancel()
			<-a.done
			c.noteDoubt(a)
		}
		if c.abandon != nil && a.sent.Load() {
			c.abandon(a)
		}
	}
}

// startAt returns when the next attempt is due.
func (c *call) startAt() clock.Instant {
	if c.connectBy == 0 || c.refusal != nil || c.newest == nil || c.newest.sent.Load() {
		return c.nextAt
	}
	return min(c.nextAt, c.connectBy)
}

// discountQueue postpones the timeout of an attempt by its time in a moving queue for a connection.
// That delay is not the member's fault, and another attempt would only lengthen the queue.
func (c *call) discountQueue() {
	a := c.newest
	if a == nil || !a.isVerified.Load() {
		return
	}
	progress := a.member.pool.ServedAt()
	if a.sent.Load() {
		progress = a.sentAt
	}
	c.nextAt = max(c.nextAt, progress+c.allowance)
	if c.connectBy != 0 {
		c.connectBy = max(c.connectBy, progress+headStart)
	}
}

func (c *call) start(caller context.Context, now clock.Instant) {
	if c.newest != nil {
		c.noteFault(c.newest.member, errNoResponse)
		c.cluster.avoidAfter(c.newest)
		if now >= c.nextAt {
			c.timeouts++
		}
	}
	c.connectBy = 0
	if c.path == pathExtend && c.timeouts+c.failures > 0 && len(c.inFlight)+1 < len(c.cluster.list()) {
		c.connectBy = now + headStart
	}
	c.allowance = c.nextHedgeDelay(c.cluster.responses.usual(), c.timeouts/len(c.cluster.list())) + c.keepAliveDelay(now)
	c.nextAt = now + c.allowance
	if c.isLong() {
		c.nextAt = clock.Never
		// Forget the expired attempts. If one of them has won a grant, the new attempt returns it.
		c.unanswered = slices.DeleteFunc(c.unanswered, func(a *attempt) bool { return a.notAfter <= now })
	}
	ctx, cancel := context.WithCancel(context.Background())
	a, r := &attempt{member: cmp.Or(c.detour, c.cluster.pick()), startedAt: now, cancel: cancel, done: make(chan struct{})}, c.request
	c.detour = nil
	a.need = transport.Need{
		Priority: r.priority(caller), IsLong: r.isLong() && r.waitEnd > now,
		AcceptsStale: r.isKeepAlive, IsRetry: c.timeouts+c.failures > 0,
	}
	r.deadline = min(r.deadline, deadlineOf(caller))
	if r.body != nil {
		body := *r.body
		r.body = &body
	}
	c.newest, c.isKeepAlive = a, false
	c.inFlight = append(c.inFlight, a)
	go func() {
		a.err = a.run(ctx, c.cluster, r)
		cancel()
		close(a.done)
		select {
		case c.finished <- a:
		case <-c.ended:
		}
	}()
}

func (c *call) noteDoubt(a *attempt) {
	if c.body != nil && a.mayHaveEffect() {
		c.addUnanswered(a)
	}
}

func (c *call) addUnanswered(a *attempt) {
	c.unanswered = append(c.unanswered, a)
	c.doubtUntil = max(c.doubtUntil, a.notAfter)
}

func (c *call) noteFault(m *member, err error) {
	if problem := problemOf(err); problem.Code == "" {
		c.faults[m] = err
		err = fmt.Errorf("%s: %w", m.url, err)
	} else {
		c.last = problem
		delete(c.faults, m)
	}
	if c.onFault != nil {
		c.onFault(err)
	}
}

func (c *call) onFailure(a *attempt) {
	c.noteDoubt(a)
	c.noteFault(a.member, a.err)
	problem := problemOf(a.err)
	isRenewed := errors.Is(a.err, errRenewed)
	c.rejecting[a.member] = problem.is("unauthenticated") && !isRenewed
	switch {
	case problem.isRefusal() && !isRenewed && !c.keepsWaiting(problem):
		if problem.is("unauthenticated") {
			c.cluster.avoid(a.member, a.remote.Address()) // Its clock may be wrong.
		}
		// The responses to the open attempts can still make the outcome certain.
		c.refusal, c.nextAt, c.deadline = &problem, clock.Never, min(c.deadline, clock.Now()+hedgeDelayMax)
	case c.refusal == nil && a == c.newest:
		c.scheduleRetry(a, problem)
	}
}

// keepsWaiting reports whether the request must be sent again despite this refusal.
func (c *call) keepsWaiting(problem Problem) bool {
	if c.triesAllMembers && problem.is("unauthenticated") {
		return slices.ContainsFunc(c.cluster.list(), func(m *member) bool {
			return !c.rejecting[m] && !c.cluster.isForeign(m)
		})
	}
	if c.path != pathAcquire {
		return false
	}
	now := clock.Now()
	canBeCertain := len(c.unanswered) > 0 && c.doubtUntil <= now
	return problem.is("queued") || problem.is("still_held") && (now+waitSlack < c.waitEnd || canBeCertain)
}

func (c *call) scheduleRetry(a *attempt, problem Problem) {
	if c.path == pathAcquire && a.sent.Load() {
		c.placeUntil = clock.Now() + placeKept
	}
	if errors.Is(a.err, errRenewed) {
		c.last = Problem{} // The refusal does not apply to the new credential.
		c.newest, c.nextAt = nil, clock.Now()
		return
	}
	if a.monitor != nil && a.monitor.hasHeard() {
		c.isRepeated = false
	}
	if a.err == errNoHeartbeat {
		c.isRepeated = true
		a.member.pool.Suspect(clock.Never)
	}
	if a.err == errOvertaken || a.err == errNoHeartbeat {
		c.newest, c.nextAt = nil, clock.Now()
		return
	}
	if problem.is("late") && c.nextSeq != nil {
		c.body.Seq = c.nextSeq()
	}
	if errors.Is(a.err, errFull) {
		c.detour = c.cluster.detour(a.member, a.remote.Address())
	}
	// A healthy member gives this response if an acquire times out between two holders.
	wasFree := c.path == pathAcquire && problem.is("no_leader") && problem.Revision != 0
	if !wasFree && !problem.is("overloaded", "queued", "still_held") && a.err != errNoConnection {
		c.cluster.avoidAfter(a)
	}
	if a.sent.Load() && clock.Now()-a.sentAt > hedgeDelayMax {
		c.failures = 0 // The member has served a waiting call for a while.
		clear(c.rejecting)
	}
	c.failures++
	if n := len(c.cluster.list()); c.waits && c.failures >= outageRounds*n && len(c.faults) >= n {
		c.cluster.reportOutage(c.networkError())
	}
	pause := cmp.Or(problem.RetryAfter.Duration(), c.cluster.backoff(c.failures, a.sent.Load()))
	if wasFree && c.failures == 1 {
		pause = 0
	}
	if clock.Now() < c.placeUntil && (problem.RetryAfter == 0 || problem.is("stopping", "draining")) {
		pause = min(pause, returnMax-rand.N(returnMax/2))
	}
	// A silent member may only be paused. It then keeps the place from the moment it resumes.
	if c.placeUntil != 0 && problem.Code == "" && clock.Now()-a.startedAt > returnMax {
		pause = min(pause, silentReturnMax-rand.N(silentReturnMax/2))
	}
	c.newest, c.nextAt = nil, clock.Now()+min(pause, cmp.Or(c.pauseMax, pause))
}

// networkError lists the last fault of each endpoint.
func (c *call) networkError() error {
	var faults []error
	for _, m := range c.cluster.list() {
		if err := c.faults[m]; err != nil {
			// Use %v instead of %w: the call's error must not match the kind of one attempt's error.
			faults = append(faults, fmt.Errorf("%s: %v", m.url, err))
		}
	}
	if faults == nil && c.last.Code == "" {
		return errNoResponse
	}
	return errors.Join(faults...)
}

// responseTimes has the durations of the last two successful attempts that did not wait for a lease.
type responseTimes struct {
	mu   sync.Mutex
	last [2]time.Duration
}

func (r *responseTimes) record(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = [2]time.Duration{r.last[1], d}
}

// usual is the faster of the two, so that one slow response does not delay a failover.
func (r *responseTimes) usual() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(r.last[0], r.last[1])
}

// keepAliveDelay returns how long the member may delay an attempt, so that it shares a log entry
// with others. That is at most a quarter of the hedge delay, and of the time to the deadline.
func (r request) keepAliveDelay(now clock.Instant) time.Duration {
	if !r.isKeepAlive {
		return 0
	}
	ttl := time.Duration(r.body.TTL) * time.Millisecond
	if r.deadline-now < ttl/2 {
		return 0
	}
	return min(keepAliveDelayMax, ttl/50).Truncate(time.Millisecond)
}

// nextHedgeDelay returns how long to wait for an attempt before trying another member too. rounds
// is the number of times that every endpoint has timed out in this call.
func (r request) nextHedgeDelay(usual time.Duration, rounds int) time.Duration {
	base := min(cmp.Or(r.hedgeDelay, hedgeDelayMax), hedgeDelayMax)
	slow := max(2*usual, base<<min(rounds, 16))
	return max(base, min(slow, cmp.Or(r.slowHedgeDelay, slowHedgeDelayDefault)))
}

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
