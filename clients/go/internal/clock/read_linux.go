package clock

import (
	"syscall"
	"time"
	"unsafe"
)

// Clock ids of clock_gettime(2).
const (
	monotonicRaw = 4
	boottime     = 7
)

func read() (sample, bool) {
	ok := true
	// The standard library has no wrapper for this system call.
	get := func(id uintptr) time.Duration {
		var t syscall.Timespec
		_, _, errno := syscall.RawSyscall(syscall.SYS_CLOCK_GETTIME, id, uintptr(unsafe.Pointer(&t)), 0)
		ok = ok && errno == 0
		return time.Duration(t.Nano())
	}
	start := time.Now() // Go's own clock needs no system call.
	raw, boot := get(monotonicRaw), get(boottime)
	return sample{boot: boot, raw: raw, cost: time.Since(start)}, ok
}
