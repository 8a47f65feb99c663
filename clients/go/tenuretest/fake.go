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

// NewLease returns a held lease with this name and token.
func NewLease(name string, token uint64) *FakeLease {
	lease, lose, revoke := kit.NewLease(name, token)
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
