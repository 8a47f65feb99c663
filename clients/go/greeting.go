package tenure

// This file sends the hellos that find a member of the client's cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"tenure/internal/clock"
)

// errOvertaken calls for an immediate retry, which goes to the faster member.
var errOvertaken = errors.New("another endpoint has responded first")

// greeting is one hello. Concurrent calls share it. It outlives them, so that calls with short
// timeouts also get past a silent endpoint.
type greeting struct {
	began     clock.Instant
	overtaken chan struct{} // closed if another member has taken the place of this one
	done      chan struct{} // closed when id and err are set
	id        string
	err       error
}

// verify checks that m belongs to the client's cluster, and returns the cluster's id.
func (c *cluster) verify(ctx context.Context, m *member) (string, error) {
	c.mu.Lock()
	id, verified := c.id, c.verified[m]
	c.mu.Unlock()
	if err := c.checkIsolation(m, id); err != nil || verified {
		return id, err
	}
	g := c.greet(ctx, m)
	select {
	case <-g.done:
		return g.id, g.err
	case <-g.overtaken:
		return "", errOvertaken
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}

// greet starts a greeting, or joins one that has just begun. It uses only the values of ctx.
func (c *cluster) greet(ctx context.Context, m *member) *greeting {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := clock.Now()
	if g := c.greetings[m]; g != nil && !isClosed(g.done) && now < g.began+greetingShared {
		return g
	}
	g := &greeting{began: now, overtaken: make(chan struct{}), done: make(chan struct{})}
	c.greetings[m] = g
	go func() {
		defer close(g.done)
		ctx, cancel := endingWith(context.WithoutCancel(ctx), c.ctx, ErrClosed)
		defer cancel()
		race := time.AfterFunc(headStart, func() { c.race(m, g) })
		defer race.Stop()
		g.id, g.err = c.identify(ctx, m)
	}()
	return g
}

// race greets the other endpoints while the one in use is silent, and moves to the first that
// responds. In turn, a few silent endpoints would use up the timeout of every call.
func (c *cluster) race(slow *member, g *greeting) {
	for rival, delay := range c.rivalsOf(slow) {
		time.AfterFunc(delay, func() {
			if delay > 0 && c.isConnected() {
				return
			}
			other := c.greet(c.ctx, rival)
			<-other.done
			c.mu.Lock()
			defer c.mu.Unlock()
			if other.err != nil || c.verified[slow] || isClosed(g.overtaken) {
				return
			}
			if !c.verified[c.current] {
				c.current = rival
			}
			close(g.overtaken)
		})
	}
}

// rivalsOf returns the delay of each hello. An endpoint starts late after a failed call. Otherwise a
// nearby member without a quorum would win every race against a distant, healthy member. The endpoint
// stays in the race, because it may be a balancer, and the other machines may be gone.
func (c *cluster) rivalsOf(slow *member) map[*member]time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.verified[slow] || c.current != slow {
		return nil
	}
	rivals := map[*member]time.Duration{}
	for _, m := range c.members {
		rivals[m] = 0
		if clock.Now() < c.shunnedUntil[m] {
			rivals[m] = connectTimeout - headStart
		}
	}
	delete(rivals, slow)
	return rivals
}

func (c *cluster) identify(ctx context.Context, m *member) (string, error) {
	c.mu.Lock()
	id := c.id
	c.mu.Unlock()
	if err := c.checkIsolation(m, id); err != nil {
		return "", err
	}
	w, err := m.hello(ctx, connectTimeout)
	if err != nil {
		c.mu.Lock()
		delete(c.foreign, m) // An unreachable endpoint may be ours.
		c.mu.Unlock()
	}
	if problem := problemOf(err); problem.isRefusal() && !problem.is("unauthenticated") {
		// This is a fault of the endpoint, and must not count as a refusal of the call.
		return "", fmt.Errorf("cannot read the cluster's id: %s", problem.Message)
	}
	if err = cmp.Or(err, c.checkIsolation(m, w.Cluster)); err != nil {
		return "", err
	}
	return w.Cluster, c.bind(m, w)
}
