package tenure

import (
	"time"

	"tenure/internal/clock"
)

// belief is the time in which the client may act as the holder. The zero value has expired.
type belief struct {
	safeUntil clock.Instant
	extendAt  clock.Instant
}

// newBelief counts from sentAt, because the grant may have started as soon as the request arrived.
func newBelief(grant reply, sentAt clock.Instant, stopMargin time.Duration) belief {
	if !grant.Confirmed {
		return belief{}
	}
	ttl := min(grant.TTL.Duration(), ttlMax)
	hold := min(grant.Hold.Duration(), discountDrift(ttl))
	extendAfter := grant.ExtendAfter.Duration()
	if extendAfter <= 0 || extendAfter > hold*2/3 {
		extendAfter = ttl / 3
	}
	if stopMargin > 0 {
		// Leave time for a slow extend, or a change of member, before the margin cancels the work.
		extendAfter = min(extendAfter, (hold-stopMargin)/2)
	}
	return belief{safeUntil: sentAt + hold, extendAt: sentAt + extendAfter}
}

func (b belief) isValid() bool { return clock.Exact() < b.safeUntil }
