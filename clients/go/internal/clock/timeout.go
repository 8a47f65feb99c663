package clock

import (
	"context"
	"time"
)

const tick = 100 * time.Millisecond

// WithRunningTimeout returns a context that ends with cause when this process has run for d. A pause
// counts as one tick, so a paused or starved process does not blame its peer for the delay.
func WithRunningTimeout(parent context.Context, d time.Duration, cause error) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		ticker := time.NewTicker(tick)
		defer ticker.Stop()
		for left := d; left > 0; left -= tick {
			select {
			case <-ticker.C:
			case <-ctx.Done():
				return
			}
		}
		cancel(cause)
	}()
	return ctx, func() { cancel(nil) }
}
