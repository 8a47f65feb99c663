package tenure

import (
	"sync"
	"time"

	"tenure/internal/clock"
)

// shutdownBudget lets Lead and Close share one request timeout for their releases. During an outage,
// two timeouts in a row would use up the 10 s that Docker allows after SIGTERM.
type shutdownBudget struct {
	mu    sync.Mutex
	waits int           // releases for which calls of Lead wait now
	since clock.Instant // the start of the latest period with waits > 0
	until clock.Instant // the end of that period, once waits is 0
}

// spend runs a release of Lead, and records the time.
func (b *shutdownBudget) spend(release func()) {
	b.mu.Lock()
	if b.waits++; b.waits == 1 {
		b.since = clock.Now()
	}
	b.mu.Unlock()
	release()
	b.mu.Lock()
	b.waits--
	b.until = clock.Now()
	b.mu.Unlock()
}

// remaining returns how long Close may wait. A wait of Lead counts only if it lies within the last
// timeout.
func (b *shutdownBudget) remaining(timeout time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	now, until := clock.Now(), b.until
	if b.waits > 0 {
		until = now
	}
	spent := until - max(b.since, now-timeout)
	// The minimum lets a cluster that has just returned receive the releases.
	return min(max(timeout-spent, releaseWaitMin), timeout)
}
