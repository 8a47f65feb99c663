package tenure

// This file finds mistakes that make a job of OnceEach run twice, or not at all.

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// utcSpelling matches the names of UTC, and POSIX rules with an offset of 0 and no summer time.
var utcSpelling = regexp.MustCompile(`(?i)^((.*/)?(UTC|UCT|GMT([+-]?0)?|Universal|Zulu|Greenwich)|` +
	`([a-z]{3,}|<[^>]+>)[+-]?00?(:00){0,2})?$`)

// runtimeZone differs from time.Local if the program has chosen a zone of its own.
var runtimeZone = time.Local

// zoneFault describes why the key for this instant ignores TZ, or returns "".
func zoneFault(unit Unit, at time.Time) string {
	value := os.Getenv("TZ")
	name := strings.TrimPrefix(value, ":")
	zone := at.Location()
	if !unit.isCalendar() || zone != runtimeZone || utcSpelling.MatchString(name) {
		return ""
	}
	if zone.String() == name || zone.String() == "Local" && name == "/etc/localtime" {
		return ""
	}
	// Go ignores TZ on Windows, and after its first use of local time. The zones may still agree.
	if wanted, err := time.LoadLocation(name); err == nil && at.In(wanted).Format("-0700") == at.Format("-0700") {
		return ""
	}
	return fmt.Sprintf("TZ is %q, but this process cannot apply it and uses %s, so another machine may run the job "+
		"again under another key. Start the program with a zone name such as TZ=Europe/Berlin, and install tzdata "+
		"or import time/tzdata", value, at.Format("MST"))
}

// checkSchedule warns of settings that can repeat a job. With AtMostOnce, it rejects a wrong zone.
func (c *Client) checkSchedule(name string, unit Unit, at time.Time, opts []Option) error {
	o, err := c.options([]string{name}, opts)
	if err != nil {
		return err
	}
	if fault := zoneFault(unit, at); fault != "" && o.atMostOnce {
		return invalid("bad_request", "the job has not started: %s", fault)
	} else if fault != "" {
		warnOnce(c.log, "%s", fault)
	}
	if length, _ := unit.length(); *o.remember < length {
		warnOnce(c.log, "job %q can run twice in one unit (%s), because the cluster will remember a run for only %v: "+
			"give WithRemember at least %v", name, unit, *o.remember, length)
	}
	return nil
}

// warnOfOtherUnit reads the job's reports after the interval that begins at start was found done.
// Units share a key where their intervals begin together, as 1h and 24h do at midnight.
func (c *Client) warnOfOtherUnit(ctx context.Context, name string, start time.Time, length time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, reportsWaitMax)
	defer cancel()
	var reports struct {
		Jobs []struct{ Attempts []struct{ Occurrence string } }
	}
	if c.read(ctx, "/v1/jobs?"+c.query("name", name).Encode(), &reports) != nil || len(reports.Jobs) == 0 {
		return
	}
	for _, attempt := range reports.Jobs[0].Attempts {
		at, isInterval := parseInterval(attempt.Occurrence)
		if isInterval && intervalKey(at, length) != attempt.Occurrence && at.Sub(start).Abs() < length {
			warnOnce(c.log, "job %q was skipped as done, but it also runs with another unit than %v, which may have "+
				"used the same key: give each schedule its own name", name, length)
		}
	}
}
