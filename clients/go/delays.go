package tenure

import (
	"cmp"
	"sync"
	"time"

	"tenure/internal/clock"
)

// responseTimes has the durations of the last two successful attempts that did not wait for a lease.
type responseTimes struct {
	mu   sync.Mutex
	last [2]time.Duration
}

func (r *responseTimes) record(d time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = [2]time.Duration{r.last[1], d}
}

// usual is the faster of the two, so that one slow response does not delay a failover.
func (r *responseTimes) usual() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return min(r.last[0], r.last[1])
}

// keepAliveDelay returns how long the member may delay an attempt, so that it shares a log entry
// with others. That is at most a quarter of the hedge delay, and of the time to the deadline.
func (r request) keepAliveDelay(now clock.Instant) time.Duration {
	if !r.isKeepAlive {
		return 0
	}
	ttl := time.Duration(r.body.TTL) * time.Millisecond
	if r.deadline-now < ttl/2 {
		return 0
	}
	return min(keepAliveDelayMax, ttl/50).Truncate(time.Millisecond)
}

// nextHedgeDelay returns how long to wait for an attempt before trying another member too. rounds
// is the number of times that every endpoint has timed out in this call.
func (r request) nextHedgeDelay(usual time.Duration, rounds int) time.Duration {
	base := min(cmp.Or(r.hedgeDelay, hedgeDelayMax), hedgeDelayMax)
	slow := max(2*usual, base<<min(rounds, 16))
	return max(base, min(slow, cmp.Or(r.slowHedgeDelay, slowHedgeDelayDefault)))
}
