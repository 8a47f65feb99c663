package tenure

import "context"

// leaseContext checks its leases against the clock in Done and Err. A timer alone is not enough:
// after a pause of the process, the program can run before the timer's goroutine does.
type leaseContext struct {
	context.Context
	leases []*Lease
	cancel context.CancelCauseFunc // cancels Context
}

// leaseKey finds the held lease from which a context is derived.
type leaseKey struct {
	client *Client
	name   string
}

// anyLeaseKey finds out whether a context is derived from that of a lease.
type anyLeaseKey struct{}

// whileHeld returns a context that ends with parent, or with the first of the leases.
func whileHeld(parent context.Context, leases ...*Lease) (context.Context, context.CancelFunc) {
	inner, cancel := context.WithCancelCause(parent)
	ctx := &leaseContext{inner, leases, cancel}
	for _, lease := range leases {
		lease.dependents.Store(ctx, nil)
		context.AfterFunc(inner, func() { lease.dependents.Delete(ctx) })
	}
	return ctx, func() { ctx.check(); cancel(nil) }
}

// endingWith returns a context that ends with parent, or with this cause when other ends.
func endingWith(parent, other context.Context, cause error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	if other.Err() != nil {
		cancel(cause)
	}
	stop := context.AfterFunc(other, func() { cancel(cause) })
	return ctx, func() { stop(); cancel(nil) }
}

func (c *leaseContext) check() {
	for _, lease := range c.leases {
		if err := lease.Err(); err != nil {
			c.cancel(err)
		}
	}
}

func (c *leaseContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}

func (c *leaseContext) Err() error {
	c.check()
	return c.Context.Err()
}

func (c *leaseContext) Value(key any) any {
	if key == (anyLeaseKey{}) && len(c.leases) > 0 {
		return true
	}
	for _, lease := range c.leases {
		if key == (leaseKey{lease.claimant.client, lease.Name()}) && lease.Held() {
			return lease
		}
	}
	return c.Context.Value(key)
}
