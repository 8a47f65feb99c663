// Package clock measures time as the holder of a lease must: it counts during a suspend, and a
// time daemon cannot slow it down.
//
// No single system clock does both. This clock divides time into intervals, and adds the larger
// advance of two system clocks in each. A new interval starts when the two have drifted apart.
package clock

import (
	"context"
	"sync/atomic"
	"time"
)

// Instant is the time since the process started.
type Instant = time.Duration

const (
	// Never is later than every reading. Adding a timeout to it does not overflow.
	Never Instant = 1 << 62

	driftMax = 100 * time.Microsecond
	// Now reads the system clocks again if its last reading is this old.
	readingAgeMax = time.Millisecond
	// Go's timers stop during a suspend, so a sleeper reads the clock at least this often.
	pollInterval = 250 * time.Millisecond
	// DozeInterval replaces pollInterval where no lease depends on the sleeper.
	DozeInterval = 5 * time.Second
)

type sample struct {
	boot time.Duration // counts during a suspend
	raw  time.Duration // is not slewed
	cost time.Duration // the time that it took to read both
}

type interval struct {
	start  sample
	before Instant // the sum of the previous intervals
}

// counter has no mutex. Under a CPU limit, an extend would queue for it behind all other requests.
type counter struct {
	current atomic.Pointer[interval]
	elapsed atomic.Int64 // the latest reading; never decreases
}

func newCounter(start sample) *counter {
	var c counter
	c.current.Store(&interval{start: start})
	return &c
}

// advance takes a sample, and returns the reading.
func (c *counter) advance(read func() (sample, bool)) Instant {
	// The interval must be older than the sample. A system clock may be set back between the two.
	current := c.current.Load()
	s, ok := read()
	if !ok {
		return c.raise(Never)
	}
	s.boot += time.Duration(suspended.Load())
	boot, raw := s.boot-current.start.boot, s.raw-current.start.raw
	length := max(boot, raw)
	now := c.raise(current.before + length)
	// Preemption between the two reads looks like drift, and would be counted twice.
	if (boot-raw).Abs() > driftMax && s.cost <= length/1000 {
		c.current.CompareAndSwap(current, &interval{start: s, before: now})
	}
	return now
}

func (c *counter) raise(now Instant) Instant {
	for {
		latest := Instant(c.elapsed.Load())
		if now <= latest || c.elapsed.CompareAndSwap(int64(latest), int64(now)) {
			return max(now, latest)
		}
	}
}

// reading is a result of Exact, and Go's time just after it.
type reading struct {
	instant Instant
	at      time.Time
}

var (
	recent    atomic.Pointer[reading]
	process   *counter
	suspended atomic.Int64
)

func init() {
	start, _ := read() // Exact handles a clock that cannot be read.
	process = newCounter(start)
}

// Exact reads the system clocks, which costs two system calls on Linux. If one of them fails, Exact
// returns Never, which expires every lease.
func Exact() Instant { return process.advance(read) }

// Now continues a recent reading with Go's own clock, and is never behind an earlier Exact. It can
// miss a suspend for readingAgeMax, so use Exact to check belief, and to compare with an age that
// the cluster has reported.
func Now() Instant {
	if r := recent.Load(); r != nil {
		if age := time.Since(r.at); age >= 0 && age < readingAgeMax {
			return process.raise(r.instant + age)
		}
	}
	return share(Exact)
}

// share takes a reading, and lets Now continue it.
func share(exact func() Instant) Instant {
	began := time.Now()
	now := exact()
	at := time.Now()
	// After a pause, the reading is already old. If no time has passed, Go's clock is coarse or is
	// the fake one of testing/synctest, and could move this clock ahead.
	if cost := at.Sub(began); cost > 0 && cost < driftMax {
		recent.Store(&reading{instant: now, at: at})
	}
	return now
}

// SimulateSuspend has the effect of a suspend of the machine. The conformance driver uses it.
func SimulateSuspend(d time.Duration) { suspended.Add(int64(d)) }

// Wake returns a channel that fires at t or earlier. The caller must read the clock again.
func Wake(t Instant) <-chan time.Time { return WakeAfter(t - Now()) }

// WakeAfter is Wake for a caller that has just read the clock.
func WakeAfter(d time.Duration) <-chan time.Time { return time.After(min(d, pollInterval)) }

// SleepUntil waits until t, and returns false if ctx ends first.
func SleepUntil(ctx context.Context, t Instant) bool { return sleep(ctx, t, pollInterval) }

// Doze is SleepUntil for a sleeper that may wake a few seconds late after a suspend. Thousands of
// other sleepers would keep a processor busy.
func Doze(ctx context.Context, t Instant) bool { return sleep(ctx, t, DozeInterval) }

func sleep(ctx context.Context, t Instant, interval time.Duration) bool {
	for ctx.Err() == nil {
		left := t - Now()
		if left <= 0 {
			break
		}
		select {
		case <-ctx.Done():
		case <-time.After(min(left, interval)):
		}
	}
	return ctx.Err() == nil
}
