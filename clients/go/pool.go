package tenure

// This file has the background reads of a lock call on a pool.

import "tenure/internal/clock"

// checkPoolSize warns, once for each pool, if the first slot beyond the pool is held. That is only
// advice, so the read needs no quorum.
func (c *Client) checkPoolSize(pool string, slots int) {
	var state State
	if c.fetch(c.cleanup, c.leasePath(slotName(pool, slots))+"?stale=true", &state) != nil || state.Held == nil {
		return
	}
	if _, warned := c.warnedPools.LoadOrStore(pool, true); !warned {
		c.log.Warn("tenure: another caller uses a larger pool; give all callers the same number of slots",
			"pool", pool, "slots", slots, "lease", state.Name, "holder", state.Held.Holder)
	}
}

// searchPool releases the slot that this claimant has won, and reports whether there was one.
func (c *claimant) searchPool() bool {
	var leases []State
	c.insist(func() (err error) {
		query := c.client.query("prefix", c.name+"/")
		query.Set("holder", c.holderName())
		leases, _, err = c.client.fetchPages(c.client.cleanup, query)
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
