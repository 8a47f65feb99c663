package tenure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"tenure/internal/clock"
)

var errSuperseded = errors.New("the response is from a cluster that a recovery has replaced")

// cluster chooses the member for each attempt, and keeps the client with one cluster.
type cluster struct {
	members   []*member // not empty
	origin    origin
	log       *slog.Logger
	responses responseTimes

	// implicitNamespace is the client's namespace, or empty if the program has named it.
	implicitNamespace string

	mu         sync.Mutex
	current    int                // the index of the member in use
	id         string             // the first cluster that responded, or one recovered from it
	version    int                // the cluster version in the latest welcome
	isUnit     bool               // the latest welcome was for the credential of a unit
	verified   map[*member]bool   // members that have named id since their last failure
	holder     string             // the default holder; set once, with the first id
	reported   map[*member]string // other clusters that the log has reported
	quietUntil clock.Instant      // when the log may report an outage again

	// foreign has the members whose latest response named another cluster, with its id. It is cleared
	// by every sign of the client's own cluster.
	foreign map[*member]string
}

func newCluster(members []*member, log *slog.Logger) *cluster {
	return &cluster{
		members: members, log: log,
		verified: map[*member]bool{}, reported: map[*member]string{}, foreign: map[*member]string{},
	}
}

// defaultHolder is empty until a member has responded.
func (c *cluster) defaultHolder() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.holder
}

func (c *cluster) hasVersion(version int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version >= version
}

// allowsDirect reports whether an acquire may ask for a grant that needs no confirmation. A unit
// cannot list leases, so it could not find the slot of a cancelled call.
func (c *cluster) allowsDirect(isPool bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version >= directVersion && !(isPool && c.isUnit)
}

func (c *cluster) isConnected() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.verified[c.members[c.current]]
}

func (c *cluster) isForeign(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.foreign[m] != ""
}

// otherCluster returns an error if every endpoint belongs to another cluster.
func (c *cluster) otherCluster() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.foreign) < len(c.members) {
		return nil
	}
	ids := strings.Join(slices.Compact(slices.Sorted(maps.Values(c.foreign))), " or ")
	return &Error{Kind: ErrOtherCluster, cause: fmt.Errorf("this client uses cluster %s, but its endpoints now "+
		"belong to cluster %s, as after a restore. A client never switches clusters: restart the program", c.id, ids)}
}

// awaitOtherCluster returns the error of otherCluster as soon as there is one. It returns nil at end,
// or when ctx ends.
func (c *cluster) awaitOtherCluster(ctx context.Context, end clock.Instant) error {
	for ctx.Err() == nil {
		if err := c.otherCluster(); err != nil || clock.Now() >= end {
			return err
		}
		clock.SleepUntil(ctx, min(end, clock.Now()+backoffMin))
	}
	return nil
}

// reportOutage logs why a call still waits, because a wrong address or CA looks like an outage.
func (c *cluster) reportOutage(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := clock.Now(); now >= c.quietUntil {
		c.quietUntil = now + outageLogInterval
		go c.log.Warn("tenure: the cluster does not respond; still trying", "error", err)
	}
}

func (c *cluster) pick() *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[c.current]
}

// avoid moves on to the next member, unless another call has already done so. address is the
// address of m that has failed.
func (c *cluster) avoid(m *member, address string) {
	c.mu.Lock()
	if c.verified[m] {
		clear(c.foreign) // The client's cluster may have responded until now.
	}
	delete(c.verified, m)
	if c.members[c.current] == m {
		c.current = (c.current + 1) % len(c.members)
	}
	c.mu.Unlock()
	m.dialer.Avoid(address)
	m.transport.CloseIdleConnections()
}

func (c *cluster) hasID(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id == id
}

// verify checks that m belongs to the client's cluster, and returns the cluster's id.
func (c *cluster) verify(ctx context.Context, m *member) (string, error) {
	c.mu.Lock()
	id, verified := c.id, c.verified[m]
	c.mu.Unlock()
	if err := c.checkIsolation(m, id); err != nil {
		return "", err
	}
	if verified {
		return id, nil
	}
	w, err := m.hello(ctx, connectTimeout)
	if err != nil && ctx.Err() == nil {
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

func (c *cluster) bind(m *member, w welcome) error {
	if w.Cluster == "" {
		return errors.New("the response names no cluster: check that this is a Tenure server")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.id == "" || slices.Contains(w.Predecessors, c.id) {
		c.id, c.holder = w.Cluster, cmp.Or(c.holder, w.Holder, generateHolder())
		clear(c.verified)
	}
	if w.Cluster == c.id {
		c.verified[m] = true
		c.version = w.ClusterVersion
		c.isUnit = w.Holder != ""
		clear(c.foreign)
		return nil
	}
	c.foreign[m] = w.Cluster
	err := fmt.Errorf("it belongs to cluster %s, but this client uses cluster %s: "+
		"list only members of one cluster, and connect again after a restore", w.Cluster, c.id)
	if c.reported[m] != w.Cluster {
		c.reported[m] = w.Cluster
		// A blocked log must not delay extends.
		go c.log.Warn("tenure: ignoring an endpoint", "endpoint", m.url, "error", err)
	}
	return err
}

// backoff returns the pause after a number of consecutive failures.
func (c *cluster) backoff(failures int, wasConnected bool) time.Duration {
	if wasConnected && failures == 1 {
		// Many clients may have lost this member at the same moment.
		return rand.N(backoffMin)
	}
	if failures%len(c.members) != 0 {
		return 0
	}
	pause := min(backoffMin<<min(failures/len(c.members)-1, 6), backoffMax)
	return pause - rand.N(pause/2)
}
