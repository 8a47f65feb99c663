//go:build !linux && !darwin && !windows

package clock

import "time"

var origin = time.Now()

// The wall clock is the only portable clock that counts during a suspend. Setting it forward ends
// leases early. Setting it back has no effect, because the monotonic clock then advances more.
func read() (sample, bool) {
	before := time.Now()
	now := time.Now()
	return sample{boot: now.Round(0).Sub(origin), raw: now.Sub(origin), cost: time.Since(before)}, true
}
