package tenure_test

// These tests are not parallel, because they advance the clock of the process.

import (
	"fmt"
	"testing"
	"time"

	"tenure"
	"tenure/internal/clock"
)

// suspend advances the clock. A call that starts at once gets no deadline from before the suspend.
func suspend(d time.Duration) {
	clock.SimulateSuspend(d)
	clock.Exact()
}

func TestEachViewOfALeaseShowsASuspendAtOnce(t *testing.T) {
	f := shared.connect(t)
	for i, believes := range []func(*tenure.Lease) bool{
		(*tenure.Lease).Held,
		func(lease *tenure.Lease) bool { return lease.Remaining() > 0 },
		func(lease *tenure.Lease) bool { return lease.Context().Err() == nil },
	} {
		lease := must(f.Lock(ctx, fmt.Sprint(i), longTTL))
		equal(t, believes(lease), true)
		clock.SimulateSuspend(time.Hour)
		equal(t, believes(lease), false)
	}
}

func TestOtherReadingsOfTheClockAreShared(t *testing.T) {
	// Only a reading of the system clocks shows a suspend.
	until(t, func() bool {
		before := clock.Now()
		clock.SimulateSuspend(time.Second)
		return clock.Now()-before < time.Second/2
	})
	clock.Exact()
}
