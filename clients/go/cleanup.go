package tenure

// This file releases grants that a claimant has won, but that the program does not hold. All of it
// runs after the lock call has ended: before that, the call itself may return such a grant.

import (
	"context"
	"slices"
	"sort"
	"sync"
	"time"

	"tenure/internal/clock"
)

// grantID identifies a grant in the client's namespace.
type grantID struct {
	name  string
	token uint64
}

// abandon releases whatever a failed lock call has won, in the background.
func (c *claimant) abandon() {
	if c.grant.Token != 0 {
		c.client.schedule(clock.Now(), func() { c.insist(c.release) })
	}
	c.seekStrayGrant(c.doubtUntil)
}

// awaitLateResponses starts a task for each abandoned attempt, which releases its grant.
func (c *claimant) awaitLateResponses() {
	for _, a := range c.abandoned {
		c.client.spawn(func() { c.releaseLateGrant(a) })
	}
}

func (c *claimant) releaseLateGrant(a *attempt) {
	seek := func() {
		if c.client.open.Err() == nil {
			// The claim may have arrived only now, after the search for its grant.
			c.seekStrayGrant(clock.Now() + a.lifetime)
		}
	}
	c.listen(a, seek)
	switch {
	case a.err == nil:
		grant := a.reply
		if len(a.reply.Grants) > c.index {
			grant = a.reply.Grants[c.index]
		} else if a.reply.Grant != nil {
			grant = *a.reply.Grant
		}
		c.client.schedule(clock.Now(), func() { c.releaseIfNewer(grantID{grant.Name, grant.Token}) })
	case a.lifetime != 0 && a.mayHaveEffect():
		seek()
	}
}

// listen waits for the end of an attempt. If it must close the attempt early, it arranges a call of
// seek for the time when the member responds again.
func (c *claimant) listen(a *attempt, seek func()) {
	select {
	case <-a.done:
		return
	case <-time.After(a.sentAt + listenMin - clock.Now()):
	}
	if a.member.listeners.admit(a, seek) {
		defer a.member.listeners.remove(a)
		ctx, cancel := context.WithTimeout(c.client.open, listenMax)
		defer cancel()
		context.AfterFunc(ctx, func() {
			if c.grant.Token == 0 {
				// Close waits for a slow member as long as the failed call would have.
				select {
				case <-a.done:
				case <-c.client.cleanup.Done():
				case <-time.After(a.sentAt + a.lifetime - effectMargin - clock.Now()):
				}
			}
			a.cancel()
		})
	} else {
		// The member gets no further claims until it answers a hello.
		c.client.cluster.avoidAfter(a)
		a.cancel()
	}
	<-a.done
}

// seekStrayGrant looks for a grant that an unanswered attempt wins before doubtUntil, and releases
// it. Only the look at doubtUntil is certain. Earlier looks keep the grant from blocking the lease
// until then.
func (c *claimant) seekStrayGrant(doubtUntil clock.Instant) {
	// Without a direct acquire, a stray slot is unconfirmed, and ends within 2 s.
	if doubtUntil != 0 && (c.slots == nil || c.client.cluster.allowsDirect(true)) {
		c.scheduleLook(firstLook, doubtUntil)
	}
}

func (c *claimant) scheduleLook(pause time.Duration, doubtUntil clock.Instant) {
	due := min(clock.Now()+pause, doubtUntil)
	c.client.schedule(due, func() {
		isClosing := c.client.open.Err() != nil
		// A read can overtake the command, so even a closing client repeats an early look.
		isEarly := pause == firstLook || slices.ContainsFunc(c.abandoned, isRecent)
		isLast := clock.Now() >= doubtUntil || isClosing && !isEarly
		var isDecided bool
		if c.slots == nil {
			isDecided = c.searchLease(slices.ContainsFunc(c.abandoned, isRecent))
		} else {
			isDecided = c.searchPool(min(due, clock.Now())) || !isEarly
		}
		switch {
		case isLast:
		case !isDecided:
			c.scheduleLook(4*min(pause, deadlineMax), doubtUntil)
		case !isClosing:
			// The attempt has most likely been decided, so spare the cluster further early looks.
			c.scheduleLook(clock.Never, doubtUntil)
		}
	})
}

// searchLease releases the lease if this claimant has won it. It reports whether the attempt has most
// likely been decided. Another holder proves nothing for a recent waiter, which may be next.
func (c *claimant) searchLease(isRecentWaiter bool) bool {
	var state State
	c.insist(func() error { return c.client.fetch(c.client.cleanup, c.client.leasePath(c.name), &state) })
	if state.Held == nil {
		return false
	}
	isReleased := mayEqual(c.holderName(), state.Held.Holder) && c.releaseIfNewer(grantID{c.name, state.Held.Token})
	return isReleased || !isRecentWaiter
}

// isRecent reports whether a healthy member may still be committing an acquire. Its request is
// closed, so only a search finds its grant.
func isRecent(a *attempt) bool { return a.lifetime == 0 && clock.Now() < a.sentAt+listenMin }

// releaseIfNewer releases a grant that came after c.grant. The program may still hold c.grant, and
// earlier grants have ended. The cluster refuses the release if the grant belongs to another
// instance. The result is true if it has accepted the release.
func (c *claimant) releaseIfNewer(grant grantID) bool {
	if grant.token <= c.grant.Token {
		return false
	}
	stray := *c
	stray.grant = reply{Name: grant.name, Token: grant.token}
	if c.key != "" {
		return c.insist(func() error { return stray.terminate(reasonShutdown) })
	}
	return c.insist(stray.release)
}

// insist repeats a call until the cluster has decided it, or the client has closed. It reports
// whether the call has succeeded.
func (c *claimant) insist(call func() error) bool {
	err := call()
	for isUndecided(err) && clock.SleepUntil(c.client.cleanup, clock.Now()+backoffMin) {
		err = call()
	}
	return err == nil
}

func isUndecided(err error) bool { return err != nil && !problemOf(err).isRefusal() }

// chores is the queue of a client's background releases and searches. A few workers share it, so
// that failed calls do not each keep a goroutine and a connection during an outage.
type chores struct {
	mu      sync.Mutex
	queue   []chore       // ordered by due
	workers int           // at most choreWorkersMax; above 0 while a chore is queued or runs
	added   chan struct{} // wakes a sleeping worker; has a buffer of 1
}

type chore struct {
	due clock.Instant
	// closingDue replaces due while the client closes.
	closingDue clock.Instant
	run        func()
}

// schedule runs a function at due, or soon after Close has begun. Close waits for it. The caller
// must be a task, or between enter and leave.
func (c *Client) schedule(due clock.Instant, run func()) {
	s := &c.chores
	s.mu.Lock()
	defer s.mu.Unlock()
	i := sort.Search(len(s.queue), func(i int) bool { return s.queue[i].due > due })
	s.queue = slices.Insert(s.queue, i, chore{due, min(due, clock.Now()+firstLook), run})
	if s.workers < choreWorkersMax {
		s.workers++
		c.spawn(c.runChores)
	}
	offer(s.added, struct{}{})
}

func (c *Client) runChores() {
	for {
		isClosing := c.open.Err() != nil
		run, due := c.chores.take(isClosing)
		switch {
		case run != nil:
			run()
		case due == clock.Never:
			return
		case isClosing:
			<-clock.Wake(due)
		default:
			select {
			case <-clock.Wake(due):
			case <-c.chores.added:
			case <-c.open.Done():
			}
		}
	}
}

// take returns the first chore if it is due, and otherwise its time. If the queue is empty, it
// returns Never, and the worker must end.
func (s *chores) take(isClosing bool) (run func(), due clock.Instant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 {
		s.workers--
		return nil, clock.Never
	}
	first := s.queue[0]
	if due = first.due; isClosing {
		due = first.closingDue
	}
	if clock.Now() < due {
		return nil, due
	}
	s.queue[0], s.queue = chore{}, s.queue[1:]
	return first.run, due
}
