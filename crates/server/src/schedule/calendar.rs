//! Parses a schedule, and finds its occurrences. Times are Unix milliseconds.
//!
//! The library parses and matches the fields. The search is ours, because it must be bounded, and
//! must give the same keys in both directions when the clocks change.

use std::iter::successors;

use api::wire::{Code, Occurrence, Problem};
use croner::parser::CronParser;
use croner::{CronPattern, Weekday};
use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, TimeZone, TimeZoneDatabase};
use jiff::{SignedDuration, Timestamp};
use lease::{Name, Quoted, RELEASE_COOLDOWN_MAX, ScheduleText};

use super::{DAY_MS, HOUR_MS, MINUTE_MS};

/// Longer than any accepted gap.
const SEARCH_MS_MAX: u64 = RELEASE_COOLDOWN_MAX.as_millis() + 2 * DAY_MS;
/// Every zone's hours begin, and its clocks change, at a multiple of this.
const QUARTER_MS: u64 = 15 * MINUTE_MS;
/// Dates and their days of the week repeat after 28 years.
const CYCLE_DAYS: u64 = 29 * 366;
/// Cron knows only the first three letters of these.
const LONG_NAMES: &str = "monday tuesday wednesday thursday friday saturday sunday tues thurs january february \
     march april june july august september october november december sept";

/// A cron expression in a time zone.
#[derive(Clone, Debug)]
pub struct Schedule {
    text: ScheduleText,
    pattern: CronPattern,
    zone: TimeZone,
    /// Whether all hours match. Such a job follows elapsed time when the clocks change.
    is_hourly: bool,
}

fn invalid(cron: &str, fault: impl std::fmt::Display) -> Problem {
    Problem::new(Code::BadRequest, format!("the cron expression {} {fault}", Quoted(cron))).in_field("cron")
}

fn unquoted(text: &str) -> &str {
    text.trim_matches(|it: char| it.is_whitespace() || "\"'‘’“”\u{feff}".contains(it))
}

impl Schedule {
    /// Parses a schedule as people type it. [`Schedule::longest_gap_ms`] checks that it fires.
    ///
    /// # Errors
    /// `bad_request`, in the field `cron` or `zone`.
    pub fn parse(cron: &str, zone: &str) -> Result<Schedule, Problem> {
        let mut normal = Vec::from_iter(unquoted(cron).split_whitespace())
            .join(" ")
            .to_ascii_lowercase()
            .replace(", ", ",")
            .replace('–', "-");
        let fields: Vec<_> = normal.split(' ').collect();
        let names = ["@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually"];
        if fields.len() != 5 && !names.contains(&&*normal) {
            let count = normal.split_whitespace().count();
            return Err(invalid(
                cron,
                format!(
                    "needs 5 fields, not {count}: minute, hour, day of month, month and day of week, in quotes and \
                     without seconds, a year or a zone. Or use one of {}",
                    names.join(", ")
                ),
            ));
        }
        // In cron, either kind of day is enough, unless one of the two fields begins with a star.
        let needs_both_days =
            [2, 4].iter().any(|at| fields.get(*at).is_some_and(|field| field.starts_with('*')));
        for name in LONG_NAMES.split(' ') {
            normal = normal.replace(name, &name[..3]);
        }
        let normal = Name::parse(&normal).map_err(|why| invalid(cron, format!("is invalid: {why}")))?;
        let parser = CronParser::builder().dom_and_dow(needs_both_days).sloppy_ranges(true).build();
        let pattern = parser.parse(normal.as_str()).map_err(|why| {
            let remedy = "use minutes 0-59, hours 0-23, days 1-31, months 1-12 and weekdays 0-7, and write a \
                          range that wraps as two, such as 22-23,0-2";
            invalid(cron, format!("is invalid ({why}): {remedy}"))
        })?.pattern;
        let found = TimeZoneDatabase::bundled().get(unquoted(zone)).ok();
        let Some((name, zone)) = found.and_then(|zone| Some((Name::parse(zone.iana_name()?).ok()?, zone)))
        else {
            let message = format!(
                "the time zone {} is unknown: give an IANA name, such as Europe/London or UTC",
                Quoted(zone)
            );
            return Err(Problem::new(Code::BadRequest, message).in_field("zone"));
        };
        let is_hourly = (0..24).all(|hour| pattern.hour_match(hour).unwrap_or(false));
        Ok(Schedule { text: ScheduleText { cron: normal, zone: name }, pattern, zone, is_hourly })
    }

    pub(crate) fn text(&self) -> &ScheduleText {
        &self.text
    }

    /// The longest gap in local time.
    ///
    /// # Errors
    /// The schedule never fires, or no marker could outlast its gaps.
    pub fn longest_gap_ms(&self) -> Result<u64, Problem> {
        let cycle = if self.text.cron.as_str().ends_with(" * * *") { 2 } else { CYCLE_DAYS };
        let dates = (0..cycle).zip(successors(Some(Date::constant(2024, 1, 1)), |date| date.tomorrow().ok()));
        let days: Vec<u64> =
            dates.filter(|(_, date)| self.has_day(*date)).map(|(day, _)| day * DAY_MS).collect();
        let minutes =
            (0..24 * 60).filter(|it| self.has_hour((it / 60) as i8) && self.has_minute((it % 60) as i8));
        let times: Vec<u64> = minutes.map(|minute| minute * MINUTE_MS).collect();
        let cron = self.text.cron.as_str();
        let (Some(first), Some(last), false) = (times.first(), times.last(), days.is_empty()) else {
            return Err(invalid(cron, "never fires: its months have no such day"));
        };
        let widest = |all: &[u64]| all.windows(2).map(|pair| pair[1] - pair[0]).max();
        let overnight = widest(&days).unwrap_or(CYCLE_DAYS * DAY_MS) - (last - first);
        let gap = overnight.max(widest(&times).unwrap_or(0));
        let limit = RELEASE_COOLDOWN_MAX.as_millis();
        if gap > limit {
            return Err(invalid(
                cron,
                format!(
                    "has gaps of {} days, and the limit is {} days: run it more often",
                    gap / DAY_MS,
                    limit / DAY_MS
                ),
            ));
        }
        Ok(gap)
    }

    /// The occurrences after a time, in order.
    pub fn after(&self, time: u64) -> impl Iterator<Item = Occurrence> {
        let mut last = time;
        std::iter::from_fn(move || {
            let step = |at: &u64| self.stride(*at).map(|stride| at - at % stride + stride);
            let first = (last - last % MINUTE_MS).checked_add(MINUTE_MS);
            let found = successors(first, step)
                .take_while(|at| at - last < SEARCH_MS_MAX)
                .find_map(|at| self.at(at))?;
            last = found.scheduled_at_ms;
            Some(found)
        })
    }

    /// The occurrences up to and including a time, newest first.
    pub(super) fn until(&self, time: u64) -> impl Iterator<Item = Occurrence> {
        let mut end = time;
        std::iter::from_fn(move || {
            let step = |at: &u64| at.checked_sub((at % self.stride(*at)?).max(MINUTE_MS));
            let first = Some(end - end % MINUTE_MS);
            let found = successors(first, step)
                .take_while(|at| end - at < SEARCH_MS_MAX)
                .find_map(|at| self.at(at))?;
            end = found.scheduled_at_ms.checked_sub(1)?;
            Some(found)
        })
    }

    /// No occurrence lies strictly between the two multiples of the result that enclose `at`.
    fn stride(&self, at: u64) -> Option<u64> {
        let local = self.zone.to_datetime(instant(at)?);
        let has_month = |days: i64| {
            let month = local.saturating_add(SignedDuration::from_hours(24 * days)).month();
            self.pattern.month_match(month as u32).unwrap_or(false)
        };
        if !has_month(-8) && !has_month(8) {
            return Some(7 * DAY_MS);
        }
        let days = [local.date().yesterday().ok()?, local.date(), local.date().tomorrow().ok()?];
        Some(match days.map(|day| self.has_day(day)) {
            [false, false, false] => 20 * HOUR_MS,
            [_, true, _] if self.has_hour(local.hour()) => MINUTE_MS,
            _ => QUARTER_MS,
        })
    }

    /// The occurrence at a whole minute. This defines the keys.
    pub(super) fn at(&self, at: u64) -> Option<Occurrence> {
        let now = instant(at)?;
        let local = self.zone.to_datetime(now);
        let is_repeated = matches!(self.zone.to_ambiguous_timestamp(local).offset(),
            AmbiguousOffset::Fold { after, .. } if after == self.zone.to_offset(now));
        let scheduled = if self.is_hourly {
            Some(local).filter(|time| self.matches(*time))?
        } else {
            // If the clocks have just gone forward, this minute also stands for the missing ones.
            let before = self.zone.to_datetime(instant(at.checked_sub(MINUTE_MS)?)?);
            let minutes = successors(Some(local), |time| time.checked_sub(SignedDuration::from_mins(1)).ok());
            minutes.take_while(|time| *time > before && !is_repeated).find(|time| self.matches(*time))?
        };
        let suffix = if is_repeated { "_2" } else { "" };
        let key = format!("{}T{:02}:{:02}{suffix}", scheduled.date(), scheduled.hour(), scheduled.minute());
        Some(Occurrence { key, scheduled_at_ms: at })
    }

    fn matches(&self, time: DateTime) -> bool {
        self.has_minute(time.minute()) && self.has_hour(time.hour()) && self.has_day(time.date())
    }

    fn has_minute(&self, minute: i8) -> bool {
        self.pattern.minute_match(minute as u32).unwrap_or(false)
    }

    fn has_hour(&self, hour: i8) -> bool {
        self.pattern.hour_match(hour as u32).unwrap_or(false)
    }

    fn has_day(&self, date: Date) -> bool {
        let month = date.month() as u32;
        let weekday = || Weekday::from_days_from_sunday(date.weekday().to_sunday_zero_offset() as u32);
        self.pattern.month_match(month).unwrap_or(false)
            && self
                .pattern
                .day_match(date.year().into(), month, date.day() as u32, weekday())
                .unwrap_or(false)
    }
}

fn instant(unix_ms: u64) -> Option<Timestamp> {
    Timestamp::from_millisecond(unix_ms.try_into().ok()?).ok()
}
