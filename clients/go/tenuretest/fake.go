package tenuretest

import (
	"tenure"
	"tenure/internal/kit"
)

// FakeLease controls a lease that needs no server. Pass its field Lease to the code under test.
// SetValue, Unlock and Transfer succeed while the lease is held.
type FakeLease struct {
	*tenure.Lease
	lose   func()
	revoke func(reason string)
}

// NewLease returns a held lease with this name and token. It can also stand for a run of a
// [tenure.ScheduledJob], which gets its key and time as arguments:
//
//	run := tenuretest.NewLease("nightly", 1)
//	err := backUp(run.Context(), run.Lease, "2027-01-09T03:00", scheduledAt)
func NewLease(name string, token uint64) *FakeLease { return newFake(name, nil, token) }

// NewShard returns the held lease POOL/SLOT, as the work of [tenure.Client.Shards] gets it.
func NewShard(pool string, slot int, token uint64) *FakeLease { return newFake(pool, &slot, token) }

func newFake(name string, slot *int, token uint64) *FakeLease {
	lease, lose, revoke := kit.NewLease(name, slot, token)
	return &FakeLease{lease.(*tenure.Lease), lose, revoke}
}

// Lose ends the lease, and cancels its context with a [*tenure.LostError].
func (f *FakeLease) Lose() { f.lose() }

// Revoke closes the channel of [tenure.Lease.Ending]. The lease stays held until Lose or Unlock.
func (f *FakeLease) Revoke(reason string) { f.revoke(reason) }

// NewGroup returns a group of fake leases.
func NewGroup(fakes ...*FakeLease) *tenure.Group {
	leases := map[string]*tenure.Lease{}
	for _, fake := range fakes {
		leases[fake.Name()] = fake.Lease
	}
	return kit.NewGroup(leases).(*tenure.Group)
}
