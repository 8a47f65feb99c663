// Package refresh keeps the last good result of a source that can fail or hang, such as a name
// server or a file system. A holder must be able to reconnect without that source.
package refresh

import (
	"context"
	"sync"
	"time"
)

const (
	// Timeout is how long Get prefers a fresh result to the last good one.
	Timeout = 250 * time.Millisecond
	// If a load is overdue by this long, another one starts beside it.
	overdueMax = 2 * time.Second
	// loadsMax limits the loads that hang, because each can occupy a thread.
	loadsMax = 16
)

// Value is the result of a source. The zero value has no result yet.
type Value[T any] struct {
	mu      sync.Mutex
	last    *T          // the last good result
	loading *loading[T] // the newest load, while it runs
	loads   int         // all loads that run
	started uint64      // the number of the newest load
	stored  uint64      // the number of the load that has set last
}

type loading[T any] struct {
	number  uint64
	overdue time.Time
	done    chan struct{} // closed when result and err are set
	result  T
	err     error
}

// Of returns a Value whose last good result is first.
func Of[T any](first T) *Value[T] { return &Value[T]{last: &first} }

// Get calls load in the background, unless an earlier load still runs, and returns its result. If
// the load fails or is overdue, or ctx ends, Get returns the last good result. Without one, it waits
// until ctx ends. The result of an overdue load serves later calls.
func (v *Value[T]) Get(ctx context.Context, load func() (T, error)) (T, error) {
	return v.GetWithin(ctx, Timeout, load)
}

// GetWithin is Get for a caller that lets a load take this long.
func (v *Value[T]) GetWithin(ctx context.Context, timeout time.Duration, load func() (T, error)) (T, error) {
	v.mu.Lock()
	if v.loading == nil || time.Since(v.loading.overdue) > overdueMax && v.loads < loadsMax {
		v.loads++
		v.started++
		v.loading = &loading[T]{number: v.started, overdue: time.Now().Add(Timeout), done: make(chan struct{})}
		go v.run(v.loading, load)
	}
	current, last := v.loading, v.last
	v.mu.Unlock()
	var overdue <-chan time.Time
	if last != nil {
		overdue = time.After(time.Until(current.overdue) + timeout - Timeout)
	}
	select {
	case <-current.done:
		if current.err == nil || last == nil {
			return current.result, current.err
		}
	case <-overdue:
	case <-ctx.Done():
		if last == nil {
			var none T
			return none, ctx.Err()
		}
	}
	return v.Last(), nil
}

// Last returns the last good result, which must exist.
func (v *Value[T]) Last() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	return *v.last
}

func (v *Value[T]) run(current *loading[T], load func() (T, error)) {
	current.result, current.err = load()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.loads--
	close(current.done)
	if v.loading == current {
		v.loading = nil
	}
	if current.err == nil && current.number > v.stored {
		v.last, v.stored = &current.result, current.number
	}
}
