package clock

import (
	"testing"
	"time"
)

func TestCounterFollowsTheFasterClock(t *testing.T) {
	var c counter
	for _, step := range []struct {
		name            string
		boot, raw, want time.Duration
	}{
		{"both run", 10, 10, 10},
		{"suspend", 110, 10, 110},
		{"slew after the suspend", 119, 20, 120},
		{"one clock is set back", 50, 21, 121},
		{"suspend after that", 60, 21, 131},
	} {
		got := c.advance(sample{boot: step.boot * time.Second, raw: step.raw * time.Second})
		if got != step.want*time.Second {
			t.Errorf("%s: got %v, want %d s", step.name, got, step.want)
		}
	}
}

func TestPreemptionIsNotCountedTwice(t *testing.T) {
	var c counter
	c.advance(sample{boot: 2 * time.Second, raw: time.Second, cost: time.Second})
	if got := c.advance(sample{boot: 3 * time.Second, raw: 3 * time.Second}); got != 3*time.Second {
		t.Errorf("got %v, want 3s", got)
	}
}
