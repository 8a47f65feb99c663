package tenure

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"tenure/internal/clock"
)

var errMixedGrants = &Error{Kind: ErrUnknown, cause: errors.New(
	"one grant ended while the claim was repeated; the client releases all of them: try again")}

// Group is several leases that were all held at one instant.
type Group struct {
	leases map[string]*Lease // by the caller's spelling
	ctx    context.Context
	ending context.Context // a child of ctx
}

// Lease returns the lease for one of the names of the lock call, or nil for another name.
func (g *Group) Lease(name string) *Lease { return g.leases[name] }

// Context returns a context that is cancelled when the first of the leases ends. The other leases
// stay held until Unlock.
func (g *Group) Context() context.Context { return g.ctx }

// Ending returns a channel that is closed as soon as [Lease.Ending] of any of the leases is.
func (g *Group) Ending() <-chan struct{} {
	_ = g.ctx.Err() // This reads the clock.
	return g.ending.Done()
}

// Unlock unlocks all leases, and joins the errors of [Lease.Unlock].
func (g *Group) Unlock(ctx context.Context) error {
	return unlockAll(ctx, slices.Collect(maps.Values(g.leases)))
}

// LockAll waits for up to 16 leases, and returns all or none. All clients wait in the order of the
// names' bytes, so calls with overlapping names do not deadlock.
func (c *Client) LockAll(ctx context.Context, names []string, opts ...Option) (*Group, error) {
	o, err := c.options(names, opts)
	switch err = cmp.Or(err, o.rejectWorkOptions()); {
	case err != nil:
		return nil, err
	case len(names) == 0 || len(names) > groupMax:
		return nil, invalid("bad_request", "a group has 1 to %d leases, not %d", groupMax, len(names))
	case o.slots != nil:
		return nil, invalid("bad_request", "a group cannot contain pools: remove WithSlots")
	}
	spellings, err := c.normalize(ctx, names, o)
	if err != nil {
		return nil, err
	}
	sorted := slices.Sorted(maps.Keys(spellings))
	leases, err := c.lockSorted(ctx, sorted, o)
	if err != nil {
		return nil, err
	}
	bySpelling := map[string]*Lease{}
	for i, lease := range leases {
		bySpelling[spellings[sorted[i]]] = lease
	}
	return newGroup(ctx, bySpelling), nil
}

func newGroup(ctx context.Context, leases map[string]*Lease) *Group {
	ctx, _ = whileHeld(context.WithoutCancel(ctx), slices.Collect(maps.Values(leases))...) // Unlock ends it.
	ending, announce := context.WithCancel(ctx)
	context.AfterFunc(ctx, announce)
	for _, lease := range leases {
		context.AfterFunc(lease.ending, announce)
	}
	return &Group{leases: leases, ctx: ctx, ending: ending}
}

// TryLockAll takes up to 16 leases in one step if all are free. Otherwise it takes none, and the
// error matches [ErrLocked].
func (c *Client) TryLockAll(ctx context.Context, names []string, opts ...Option) (*Group, error) {
	return c.LockAll(ctx, names, plus(opts, WithTimeout(0))...)
}

// normalize maps the NFC form of each name to the caller's spelling. The standard library cannot
// normalize, but the response to a read has the normalized name.
func (c *Client) normalize(ctx context.Context, names []string, o options) (map[string]string, error) {
	spellings := map[string]string{}
	for _, name := range names {
		normalized := name
		if !isASCII(name) {
			var state State
			if err := c.readBeforeWait(ctx, o, c.leasePath(name), &state); err != nil {
				return nil, err
			}
			normalized = state.Name
		}
		if _, exists := spellings[normalized]; exists {
			return nil, invalid("bad_request", "lease %q is named twice: list each lease once", name)
		}
		spellings[normalized] = name
	}
	return spellings, nil
}

func (c *Client) lockSorted(ctx context.Context, names []string, o options) ([]*Lease, error) {
	if len(names) > 1 {
		leases, err := c.claimAll(ctx, names, o)
		problem := problemOf(err)
		canWait := problem.isLocked() || problem.isGone() || isTransient(err)
		if !canWait || o.timeout == 0 || ctx.Err() != nil || clock.Now() >= o.waitEnd+waitSlack {
			return leases, err
		}
	}
	var leases []*Lease
	for len(leases) < len(names) {
		waiting, cancel := whileHeld(ctx, leases...)
		lease, err := c.lock(waiting, names[len(leases)], o)
		cancel()
		if err == nil {
			leases = append(leases, lease)
		}
		lostOne := slices.ContainsFunc(leases, (*Lease).isEnding)
		if err != nil || lostOne {
			_ = unlockAll(ctx, leases) // A failed release continues in the background.
			leases = nil
			if !lostOne {
				return nil, err
			}
		}
	}
	return leases, nil
}

// claimAll claims the leases with one command.
func (c *Client) claimAll(ctx context.Context, names []string, o options) ([]*Lease, error) {
	ctx, leave, err := c.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	joint := c.newClaimant("", o)
	r := joint.claimRequest(c.deadline())
	if o.timeout != 0 {
		r.deadline = min(r.deadline, o.waitEnd+waitSlack)
	}
	r.body.Names = names
	a, err := joint.send(ctx, joint.waiting(r))
	if err == nil && joint.doubtUntil != 0 && !a.reply.isOneStep() {
		err = errMixedGrants
	}
	var leases []*Lease
	for i, name := range names {
		single := *joint
		single.name, single.index = name, i
		if a != nil {
			single.grant = a.reply.Grants[i]
		}
		var b belief
		if err == nil {
			b, err = single.confirm(ctx, a.sentAt, r.deadline)
		}
		single.awaitLateResponses()
		if err == nil {
			leases = append(leases, startLease(ctx, &single, b))
		} else {
			single.abandon()
		}
	}
	if err == nil && slices.ContainsFunc(leases, (*Lease).isEnding) {
		err = errLateGrant
	}
	if err != nil {
		_ = unlockAll(ctx, leases) // A failed release continues in the background.
		return nil, err
	}
	return leases, nil
}

func unlockAll(ctx context.Context, leases []*Lease) error {
	// Start all releases before waiting for the first.
	for _, lease := range leases {
		_ = lease.end(ErrReleased, handover{})
	}
	var errs []error
	for _, lease := range leases {
		errs = append(errs, lease.Unlock(ctx))
	}
	return errors.Join(errs...)
}
