package clock

import (
	"encoding/binary"
	"sync/atomic"
	"time"
)

// uptime is the CLOCK_MONOTONIC of macOS, which Go's standard library cannot read: the date minus
// the date of the boot. It counts sleep. Setting the date moves both, and so has no effect.
//
// This file has no build constraint, so that its test runs on every system.
type uptime struct {
	now    func() time.Time
	sysctl func(name string) (string, error)
	// bootedAt is the latest boot date, as Unix time. It stays unchanged if a sandbox denies the
	// sysctl. The clock then follows the date, and still counts sleep.
	bootedAt atomic.Int64
}

func (u *uptime) read() time.Duration {
	for {
		before := u.readBootDate()
		now := time.Duration(u.now().UnixNano())
		if u.readBootDate() == before { // Otherwise the date was set between the reads.
			return now - before
		}
	}
}

func (u *uptime) readBootDate() time.Duration {
	// The value is a struct timeval. syscall.Sysctl may cut one byte off its padding.
	if value, err := u.sysctl("kern.boottime"); err == nil && len(value) >= 12 {
		seconds := binary.LittleEndian.Uint64([]byte(value))
		microseconds := binary.LittleEndian.Uint32([]byte(value[8:]))
		date := time.Duration(seconds)*time.Second + time.Duration(microseconds)*time.Microsecond
		u.bootedAt.Store(int64(date))
		return date
	}
	return time.Duration(u.bootedAt.Load())
}
