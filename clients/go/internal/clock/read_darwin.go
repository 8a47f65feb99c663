package clock

import (
	"syscall"
	"time"
)

var (
	origin    = time.Now()
	sinceBoot = uptime{now: time.Now, sysctl: syscall.Sysctl}
)

// Go's own clock is mach_absolute_time, which is not slewed, but stops during sleep.
func read() (sample, bool) {
	start := time.Now()
	boot := sinceBoot.read()
	return sample{boot: boot, raw: start.Sub(origin), cost: time.Since(start)}, true
}
