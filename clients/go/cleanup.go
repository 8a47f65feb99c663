package tenure

// This file releases grants that a claimant has won, but that the program does not hold. All of it
// runs after the lock call has ended: before that, the call itself may return such a grant.

import (
	"context"
	"slices"
	"time"

	"tenure/internal/clock"
)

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
		token := a.reply.Token
		if len(a.reply.Grants) > c.index {
			token = a.reply.Grants[c.index].Token
		}
		c.client.schedule(clock.Now(), func() { c.releaseIfNewer(token) })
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
		c.client.cluster.avoid(a.member, a.remote.Address())
		a.cancel()
	}
	<-a.done
}

// seekStrayGrant looks for a grant that an unanswered attempt wins before doubtUntil, and releases
// it. Only the look at doubtUntil is certain. Earlier looks keep the grant from blocking the lease
// until then.
func (c *claimant) seekStrayGrant(doubtUntil clock.Instant) {
	if doubtUntil != 0 {
		c.scheduleLook(firstLook, doubtUntil)
	}
}

func (c *claimant) scheduleLook(pause time.Duration, doubtUntil clock.Instant) {
	c.client.schedule(min(clock.Now()+pause, doubtUntil), func() {
		isClosing := c.client.open.Err() != nil
		// A read can overtake the command, so even a closing client repeats an early look.
		isEarly := pause == firstLook || slices.ContainsFunc(c.abandoned, isRecent)
		isLast := clock.Now() >= doubtUntil || isClosing && !isEarly
		var state State
		c.insist(func() error { return c.client.fetch(c.client.cleanup, c.client.leasePath(c.name), &state) })
		if state.Held != nil && mayEqual(c.holderName(), state.Held.Holder) {
			// The cluster refuses this release if the grant belongs to another instance.
			c.releaseIfNewer(state.Held.Token)
		}
		switch {
		case isLast:
		case state.Held == nil:
			c.scheduleLook(4*min(pause, deadlineMax), doubtUntil)
		case !isClosing:
			// The attempt has most likely been decided, so spare the cluster further early looks.
			c.scheduleLook(clock.Never, doubtUntil)
		}
	})
}

// isRecent reports whether a healthy member may still be committing an acquire. Its request is
// closed, so only a search finds its grant.
func isRecent(a *attempt) bool { return a.lifetime == 0 && clock.Now() < a.sentAt+listenMin }

// releaseIfNewer releases a grant that came after c.grant. The program may still hold c.grant, and
// earlier grants have ended.
func (c *claimant) releaseIfNewer(token uint64) {
	if token > c.grant.Token {
		stray := *c
		stray.grant = reply{Name: c.name, Token: token}
		c.insist(stray.release)
	}
}

// insist repeats a call until the cluster has decided it, or the client has closed.
func (c *claimant) insist(call func() error) {
	for isUndecided(call()) && clock.SleepUntil(c.client.cleanup, clock.Now()+backoffMin) {
	}
}

func isUndecided(err error) bool { return err != nil && !problemOf(err).isRefusal() }
