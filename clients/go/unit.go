package tenure

import (
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// Unit is the interval of a schedule: [Minute], [Hour], [Day], [Week] or [Month] in any letter case,
// or a duration such as "15m". A duration has whole seconds, and divides 24 hours.
type Unit string

// These units follow the local calendar. Weeks are those of ISO 8601, and begin on Monday.
const (
	Day   Unit = "day"
	Week  Unit = "week"
	Month Unit = "month"
)

// These units equal "1m" and "1h".
const (
	Minute Unit = "minute"
	Hour   Unit = "hour"
)

var namedDurations = map[Unit]time.Duration{Minute: time.Minute, Hour: time.Hour}

const dayLength = 24 * time.Hour

// The layouts of the keys of intervals.
const (
	minuteLayout = "2006-01-02T15:04Z"
	secondLayout = "2006-01-02T15:04:05Z"
)

// calendarLengths has the nominal lengths, from which the defaults of [Client.OnceEach] derive.
var calendarLengths = map[Unit]time.Duration{Day: dayLength, Week: 7 * dayLength, Month: 31 * dayLength}

// Every returns the unit for a duration. Durations count from midnight UTC, so Every(24*time.Hour)
// is not [Day].
func Every(d time.Duration) Unit { return Unit(d.String()) }

// OccurrenceKey returns the key that [Client.OnceEach] uses if it starts at this instant, such as
// 2026-12-26, 2026-W52, 2026-12 or 2026-12-26T03:15Z. Days, weeks and months are those of the
// instant's location. It looks ahead by 1% of the unit, at most 2 s, because timers can fire early.
func OccurrenceKey(unit Unit, at time.Time) (string, error) {
	if fault := zoneFault(unit, at); fault != "" {
		warnOnce(slog.Default(), "%s", fault)
	}
	return unit.key(at)
}

func (u Unit) key(at time.Time) (string, error) {
	length, err := u.length()
	if err != nil {
		return "", err
	}
	at = at.Add(min(length/100, lookAheadMax))
	switch u.lower() {
	case Day:
		return at.Format(time.DateOnly), nil
	case Week:
		year, week := at.ISOWeek()
		return fmt.Sprintf("%04d-W%02d", year, week), nil
	case Month:
		return at.Format("2006-01"), nil
	}
	return intervalKey(at, length), nil
}

func intervalKey(at time.Time, length time.Duration) string {
	start := at.UTC().Truncate(length)
	if length%time.Minute == 0 {
		return start.Format(minuteLayout)
	}
	return start.Format(secondLayout)
}

// parseInterval returns the start of the interval that a key names, if it names one.
func parseInterval(key string) (time.Time, bool) {
	start, err := time.Parse(minuteLayout, key)
	if err != nil {
		start, err = time.Parse(secondLayout, key)
	}
	return start, err == nil
}

func (u Unit) isCalendar() bool { return calendarLengths[u.lower()] != 0 }

func (u Unit) lower() Unit { return Unit(strings.ToLower(string(u))) }

func (u Unit) length() (time.Duration, error) {
	if length := max(calendarLengths[u.lower()], namedDurations[u.lower()]); length != 0 {
		return length, nil
	}
	length, err := time.ParseDuration(string(u))
	if err != nil || length < time.Second || length%time.Second != 0 || dayLength%length != 0 {
		return 0, invalid("bad_request", "unit %q is invalid: use Minute, Hour, Day, Week, Month, or whole seconds that "+
			"divide 24 hours, as in Every(15*time.Minute). For another schedule, use Schedule", u)
	}
	return length, nil
}
