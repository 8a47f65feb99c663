package tenure

// This file has the background reads of a lock call on a pool.

import (
	"cmp"
	"sync"

	"tenure/internal/clock"
)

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
