// Package transport sends HTTP/1.1 requests over a pool of connections to one member.
//
// The transport of net/http dials once for each request that finds no idle connection. In a burst,
// the handshakes then use up the processor, and extends fail. This pool dials only a few connections
// at a time, and a waiting request takes the first that is free. It has no limit on open
// connections, because waiting acquires would then block the releases that they wait for.
//
// A balancer can send one dial to a dead member, and the next to a live one. So the pool dials again
// while an urgent request waits, and the first connection serves it.
package transport

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"tenure/internal/clock"
)

const (
	dialsMax = 4
	// How long an urgent request waits for the newest dial before the pool starts another.
	redialAfter = 500 * time.Millisecond
	// How long after a failure HasFailed is true.
	failureKept = 10 * time.Second
)

// Priority orders the requests that wait for a connection. The lowest value goes first.
type Priority int

const (
	Extend     Priority = iota // also a hello, for which an extend may wait
	Release                    // also a report
	UnderLease                 // the caller holds a lease, which needs extends until it has finished
	Ordinary
)

// Need says which connections suit a request.
type Need struct {
	Priority     Priority
	IsLong       bool // the request is a wait or a watch, and may keep its connection for hours
	AcceptsStale bool // see staleAfter
	IsRetry      bool // an earlier attempt has failed
}

// Pool has the connections to one member.
type Pool struct {
	dial func(context.Context) (net.Conn, error) // must have a timeout

	mu          sync.Mutex
	idle        idleSet
	queues      map[Need]*list.List // of *waiter, oldest first; no idle connection suits any of them
	waiters     int                 // in all queues
	arrivals    uint64              // the number of the newest waiter
	dials       int                 // in progress; at most dialsMax, and above 0 if waiters is
	servedAt    clock.Instant       // when a waiter last got a connection
	dialedAt    clock.Instant       // when the newest dial began
	waryUntil   clock.Instant       // until when HasFailed is true
	isRedialing bool                // scheduleRedial has set a timer
	isTrimming  bool                // a call of trim is scheduled
	isClosed    bool
}

type waiter struct {
	Need
	ctx    context.Context
	number uint64
	place  *list.Element // nil once the waiter has left its queue
	done   chan struct{} // closed when conn or err is set
	conn   *Conn
	err    error
}

// NewPool returns a pool that keeps one connection from long requests while isHolder returns true.
func NewPool(dial func(context.Context) (net.Conn, error), isHolder func() bool) *Pool {
	return &Pool{dial: dial, idle: idleSet{isHolder: isHolder}, queues: map[Need]*list.List{}}
}

// Get waits for a connection. The caller must call its RoundTrip or Return.
func (p *Pool) Get(ctx context.Context, need Need) (*Conn, error) {
	p.mu.Lock()
	now := clock.Now()
	if conn := p.idle.take(need, now); conn != nil {
		p.mu.Unlock()
		return conn, nil
	}
	p.idle.closeStale(now)
	w := p.enqueue(ctx, need)
	p.startDial(w)
	p.scheduleRedial(now)
	p.mu.Unlock()
	select {
	case <-w.done:
	case <-ctx.Done():
		p.mu.Lock()
		p.finish(w, nil, context.Cause(ctx))
		p.mu.Unlock()
	}
	return w.conn, w.err
}

// ServedAt returns when the queue last moved.
func (p *Pool) ServedAt() clock.Instant {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.servedAt
}

// Suspect notes that the idle connections may be dead. They stay open, because a timeout can also
// mean that this process is overloaded, and new handshakes would add to the load.
func (p *Pool) Suspect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waryUntil = clock.Now() + failureKept
	for _, conn := range p.idle.conns {
		conn.isSuspect = true
	}
}

// HasFailed reports whether Suspect was called recently, so that a dial may reach a dead member.
func (p *Pool) HasFailed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return clock.Now() < p.waryUntil
}

// CloseIdle closes the connections that carry no request.
func (p *Pool) CloseIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle.closeIf(func(*Conn) bool { return true })
}

// Close closes each connection as soon as it is idle.
func (p *Pool) Close() {
	p.mu.Lock()
	p.isClosed = true
	p.mu.Unlock()
	p.CloseIdle()
}

// The following methods need the mutex.

func (p *Pool) enqueue(ctx context.Context, need Need) *waiter {
	if p.queues[need] == nil {
		p.queues[need] = list.New()
	}
	p.waiters++
	p.arrivals++
	w := &waiter{Need: need, ctx: ctx, number: p.arrivals, done: make(chan struct{})}
	w.place = p.queues[need].PushBack(w)
	return w
}

// finish ends a wait, unless it has already ended.
func (p *Pool) finish(w *waiter, conn *Conn, err error) {
	if w.place == nil {
		return
	}
	p.queues[w.Need].Remove(w.place)
	p.waiters--
	w.place = nil
	w.conn, w.err = conn, err
	close(w.done)
}

// heads returns the first waiter of each queue, the most urgent first.
func (p *Pool) heads() (heads []*waiter) {
	for _, queue := range p.queues {
		if first := queue.Front(); first != nil {
			heads = append(heads, first.Value.(*waiter))
		}
	}
	slices.SortFunc(heads, func(a, b *waiter) int {
		return cmp.Or(cmp.Compare(a.Priority, b.Priority), cmp.Compare(a.number, b.number))
	})
	return heads
}

// serve gives an idle connection to the first waiter that can use one, and reports whether it did.
func (p *Pool) serve(now clock.Instant) bool {
	for _, w := range p.heads() {
		if conn := p.idle.take(w.Need, now); conn != nil {
			p.servedAt = now
			p.finish(w, conn, nil)
			return true
		}
	}
	return false
}

func (p *Pool) put(conn *Conn, now clock.Instant) {
	p.idle.add(conn)
	p.serve(now)
	if p.isClosed {
		p.idle.closeIf(func(*Conn) bool { return true })
	}
	p.scheduleTrim()
}

func (p *Pool) scheduleTrim() {
	if p.isTrimming || len(p.idle.conns) <= idleKept {
		return
	}
	p.isTrimming = true
	time.AfterFunc(time.Second, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.idle.trim(clock.Now())
		p.isTrimming = false
		p.scheduleTrim()
	})
}

func (p *Pool) scheduleRedial(now clock.Instant) {
	if p.isRedialing || p.waiters == 0 {
		return
	}
	delay := p.dialedAt + redialAfter - now
	if delay <= 0 {
		delay = redialAfter
	}
	p.isRedialing = true
	time.AfterFunc(delay, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.isRedialing = false
		now := clock.Now()
		if w := p.urgentWaiter(now); w != nil && now >= p.dialedAt+redialAfter {
			p.startDial(w)
		}
		p.scheduleRedial(now)
	})
}

// urgentWaiter returns nil if no waiter is worth another dial. After a failure, each is: an acquire
// must return while the cluster keeps its place.
func (p *Pool) urgentWaiter(now clock.Instant) *waiter {
	if heads := p.heads(); len(heads) > 0 && (heads[0].Priority <= Release || now < p.waryUntil) {
		return heads[0]
	}
	return nil
}

// startDial starts a dial that outlives w, so that no handshake is wasted.
func (p *Pool) startDial(w *waiter) {
	if p.dials == dialsMax {
		return
	}
	p.dials++
	began := clock.Now()
	p.dialedAt = began
	go func() {
		socket, err := p.dial(context.WithoutCancel(w.ctx))
		p.mu.Lock()
		defer p.mu.Unlock()
		p.dials--
		if now := clock.Now(); err == nil {
			p.put(newConn(p, socket, now), now)
		} else {
			p.onDialFailure(w, err, began)
		}
		if p.waiters > p.dials {
			p.startDial(p.heads()[0])
		}
	}()
}

func (p *Pool) onDialFailure(w *waiter, err error, began clock.Instant) {
	var failure net.Error
	isTimeout := errors.As(err, &failure) && failure.Timeout()
	if isTimeout && p.servedAt > began {
		return // The member is only slow, and the other connections serve the queue.
	}
	if !isTimeout {
		p.idle.isRefused = true
		p.serve(clock.Now())
	}
	p.finish(w, nil, err)
}
