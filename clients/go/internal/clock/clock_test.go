package clock

import (
	"encoding/binary"
	"os"
	"testing"
	"time"
)

func (s sample) read() (sample, bool) { return s, true }

func TestCounterFollowsTheFasterClock(t *testing.T) {
	c := newCounter(sample{})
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
		got := c.advance(sample{boot: step.boot * time.Second, raw: step.raw * time.Second}.read)
		if got != step.want*time.Second {
			t.Errorf("%s: got %v, want %d s", step.name, got, step.want)
		}
	}
}

func TestPreemptionIsNotCountedTwice(t *testing.T) {
	c := newCounter(sample{})
	c.advance(sample{boot: 2 * time.Second, raw: time.Second, cost: time.Second}.read)
	if got := c.advance(sample{boot: 3 * time.Second, raw: 3 * time.Second}.read); got != 3*time.Second {
		t.Errorf("got %v, want 3s", got)
	}
}

func TestOvertakenReadingDoesNotJump(t *testing.T) {
	c := newCounter(sample{})
	got := c.advance(func() (sample, bool) {
		c.advance(sample{boot: 6 * time.Second, raw: 11 * time.Second}.read) // The date is set back.
		return sample{boot: 10 * time.Second, raw: 10 * time.Second}, true
	})
	if got != 11*time.Second {
		t.Errorf("got %v, want 11s", got)
	}
}

func TestPausedReadingIsNotShared(t *testing.T) {
	const pause = 10 * readingAgeMax
	before := share(func() Instant {
		defer time.Sleep(pause)
		return Exact()
	})
	if got := Now() - before; got < pause/2 {
		t.Errorf("the clock has counted %v of a pause of %v", got, pause)
	}
}

func TestUptimeCountsSleepAndIgnoresTheDate(t *testing.T) {
	boot := time.Unix(1_800_000_000, 250_000_000)
	var elapsed, dateStep time.Duration
	var denial error
	clock := uptime{
		now: func() time.Time {
			boot, dateStep = boot.Add(dateStep), 0 // The date is set in the middle of a reading.
			return boot.Add(elapsed)
		},
		sysctl: func(string) (string, error) {
			if denial != nil {
				return "", denial
			}
			value := binary.LittleEndian.AppendUint64(nil, uint64(boot.Unix()))
			return string(binary.LittleEndian.AppendUint64(value, uint64(boot.Nanosecond()/1000))[:15]), nil
		},
	}
	for _, step := range []struct {
		date   time.Duration
		denial error
	}{{0, nil}, {-time.Hour, nil}, {time.Hour, nil}, {0, os.ErrPermission}} {
		elapsed += time.Hour
		dateStep, denial = step.date, step.denial
		if got := clock.read(); got != elapsed {
			t.Errorf("%+v: got %v, want %v", step, got, elapsed)
		}
	}
}
