package tenure

// This file releases grants that a claimant has won, but that the program does not hold. All of it
// runs after the lock call has ended: before that, the call itself may return such a grant.

import (
	"context"

	"tenure/internal/clock"
)

// abandon releases whatever a failed lock call has won.
func (c *claimant) abandon() {
	if c.grant.Token != 0 {
		c.insist(func() error { return c.release(0) })
	}
	c.releaseStrayGrant(c.doubtUntil)
}

// awaitLateResponses starts a task for each abandoned attempt, which releases its grant.
func (c *claimant) awaitLateResponses() {
	for _, a := range c.abandoned {
		c.client.spawn(func() { c.releaseLateGrant(a) })
	}
}

func (c *claimant) releaseLateGrant(a *attempt) {
	ctx, cancel := context.WithTimeout(c.client.open, listenMax)
	defer cancel()
	context.AfterFunc(ctx, a.cancel)
	<-a.done
	switch {
	case a.err == nil && len(a.reply.Grants) > c.index:
		c.releaseIfNewer(a.reply.Grants[c.index].Token)
	case a.err == nil:
		c.releaseIfNewer(a.reply.Token)
	case a.lifetime != 0 && a.mayHaveEffect() && c.client.open.Err() == nil:
		// The claim may have arrived only now, after the search for its grant.
		c.releaseStrayGrant(clock.Now() + a.lifetime)
	}
}

// releaseStrayGrant looks for a grant that an unanswered attempt has won before doubtUntil, and
// releases it.
func (c *claimant) releaseStrayGrant(doubtUntil clock.Instant) {
	if doubtUntil == 0 {
		return
	}
	clock.SleepUntil(c.client.open, doubtUntil) // A closing client cannot wait, and looks at once.
	var state State
	c.insist(func() error { return c.client.fetch(c.client.cleanup, c.client.leasePath(c.name), &state) })
	if state.Held != nil && mayEqual(c.holderName(), state.Held.Holder) {
		// The cluster refuses this release if the grant belongs to another instance.
		c.releaseIfNewer(state.Held.Token)
	}
}

// releaseIfNewer releases a grant that came after c.grant. The program may still hold c.grant, and
// earlier grants have ended.
func (c *claimant) releaseIfNewer(token uint64) {
	if token > c.grant.Token {
		stray := *c
		stray.grant = reply{Name: c.name, Token: token}
		c.insist(func() error { return stray.release(0) })
	}
}

// insist repeats a call until the cluster has decided it, or the client has closed.
func (c *claimant) insist(call func() error) {
	for isUndecided(call()) && clock.SleepUntil(c.client.cleanup, clock.Now()+backoffMin) {
	}
}

func isUndecided(err error) bool { return err != nil && !problemOf(err).isRefusal() }
