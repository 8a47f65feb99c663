package clock

import (
	"syscall"
	"time"
	"unsafe"
)

var (
	kernel       = syscall.NewLazyDLL("kernel32.dll")
	queryCounter = kernel.NewProc("QueryPerformanceCounter")
	frequency, _ = query(kernel.NewProc("QueryPerformanceFrequency"))
)

func query(function *syscall.LazyProc) (value time.Duration, ok bool) {
	result, _, _ := function.Call(uintptr(unsafe.Pointer(&value)))
	return value, result != 0
}

// The performance counter runs during sleep and hibernation, and nothing adjusts it, so it serves
// as both clocks. Go's own clock can lag by a timer tick of 16 ms.
func read() (sample, bool) {
	ticks, ok := query(queryCounter)
	if !ok || frequency <= 0 {
		return sample{}, false
	}
	// At the usual 10 MHz, ticks*time.Second would overflow after 15 minutes.
	now := ticks/frequency*time.Second + ticks%frequency*time.Second/frequency
	return sample{boot: now, raw: now}, true
}
