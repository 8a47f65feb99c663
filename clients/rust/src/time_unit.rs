//! The unit of a schedule, and the *key* that names each of its occurrences.
//!
//! The wall clock only names an occurrence. It decides nothing about leases.

use std::str::FromStr;
use std::time::Duration;

use api::rules::Quoted;
use chrono::{DateTime, Local, NaiveDateTime, TimeZone, Utc};
use input::duration::GoDuration;

use crate::{time_zone, warning};

/// The formats of an interval's key.
const MINUTE_KEY: &str = "%Y-%m-%dT%H:%MZ";
const SECOND_KEY: &str = "%Y-%m-%dT%H:%M:%SZ";

const DAY: Duration = Duration::from_hours(24);
/// Timers can fire early, so the clock is read 1 % of the unit ahead, but at most this much.
const LOOK_AHEAD_MAX: Duration = Duration::from_secs(2);
/// By default, the cluster remembers this many occurrences, and at least [`REMEMBER_LEAST`].
const REMEMBERED_UNITS: u32 = 10;
const REMEMBER_LEAST: Duration = Duration::from_hours(1);

/// How often a job of [`Session::once_each`](crate::Session::once_each) runs.
///
/// It can be parsed from `day`, `week`, `month`, or a duration such as `15m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeUnit(Kind);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Day,
    Week,
    Month,
    /// Whole seconds that divide a day.
    Every(Duration),
}

/// A text or duration is not the unit of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} is not the unit of a schedule; use minute, hour, day, week, month, or whole seconds that divide \
     24h, such as 15m or 1h",
    Quoted(_0)
)]
pub struct InvalidTimeUnit(String);

impl TimeUnit {
    /// A calendar day in local time (`TZ`), with a key such as `2026-12-26`.
    pub const DAY: TimeUnit = TimeUnit(Kind::Day);
    /// An ISO week in local time, with a key such as `2026-W52`. It starts on Monday.
    pub const WEEK: TimeUnit = TimeUnit(Kind::Week);
    /// A calendar month in local time, with a key such as `2026-12`.
    pub const MONTH: TimeUnit = TimeUnit(Kind::Month);

    /// Intervals of this length from midnight UTC, with keys such as `2026-12-26T03:15Z`. The keys
    /// include seconds unless `length` is whole minutes.
    ///
    /// # Errors
    /// `length` is not whole seconds, or does not divide 24 hours.
    pub fn every(length: Duration) -> Result<TimeUnit, InvalidTimeUnit> {
        if length.subsec_nanos() == 0 && DAY.as_secs().is_multiple_of(length.as_secs()) {
            Ok(TimeUnit(Kind::Every(length)))
        } else {
            Err(InvalidTimeUnit(GoDuration::from(length).to_string()))
        }
    }

    /// The nominal length. A day counts as 24 hours, and a month as 31 days.
    pub fn length(self) -> Duration {
        match self.0 {
            Kind::Day => DAY,
            Kind::Week => 7 * DAY,
            Kind::Month => 31 * DAY,
            Kind::Every(length) => length,
        }
    }

    /// Whether the keys depend on the local time zone.
    pub fn is_local(self) -> bool {
        !matches!(self.0, Kind::Every(_))
    }

    /// The default of [`OnceOptions::remember`](crate::OnceOptions::remember): ten units, and at
    /// least an hour.
    pub fn default_remember(self) -> Duration {
        (REMEMBERED_UNITS * self.length()).max(REMEMBER_LEAST)
    }

    /// The key of a run that starts now.
    pub fn current_key(self) -> String {
        self.key_at(Utc::now().timestamp_millis())
    }

    /// The key of a run that starts at this Unix time. A run that is early by at most 1 % of the
    /// unit, and at most 2 s, gets the next key. Warns once if the key needs `TZ`, and this machine
    /// cannot apply it.
    pub fn key_at(self, unix_ms: i64) -> String {
        if let Some(fault) = self.zone_fault() {
            warning::warn_once(&fault);
        }
        self.key_in(&Local, unix_ms)
    }

    /// Says why the keys do not follow `TZ`, if they should and do not.
    pub(crate) fn zone_fault(self) -> Option<String> {
        if self.is_local() { time_zone::fault() } else { None }
    }

    /// Whether `other` is the key of an interval of another length, less than one unit from `own`.
    pub(crate) fn is_foreign_neighbour(self, own: &str, other: &str) -> bool {
        let (Some(own_ms), Some(other_ms)) = (start_ms(own), start_ms(other)) else { return false };
        Duration::from_millis(own_ms.abs_diff(other_ms)) < self.length() && self.key_at(other_ms) != other
    }

    fn key_in(self, zone: &impl TimeZone, unix_ms: i64) -> String {
        let ahead = (self.length() / 100).min(LOOK_AHEAD_MAX);
        let seconds = unix_ms.saturating_add(ahead.as_millis() as i64).div_euclid(1_000);
        let date = || utc(seconds).with_timezone(zone).date_naive();
        let key = match self.0 {
            Kind::Day => date().format("%Y-%m-%d"),
            Kind::Week => date().format("%G-W%V"),
            Kind::Month => date().format("%Y-%m"),
            Kind::Every(length) => {
                let length = length.as_secs() as i64;
                let format = if length % 60 == 0 { MINUTE_KEY } else { SECOND_KEY };
                utc(seconds - seconds.rem_euclid(length)).format(format)
            }
        };
        key.to_string()
    }
}

/// The Unix time at which the interval with this key starts.
fn start_ms(key: &str) -> Option<i64> {
    let parse = |format| NaiveDateTime::parse_from_str(key, format).ok();
    Some(parse(MINUTE_KEY).or_else(|| parse(SECOND_KEY))?.and_utc().timestamp_millis())
}

/// Limits the time to the years 0 to 9999, in which every conversion succeeds.
fn utc(unix_seconds: i64) -> DateTime<Utc> {
    DateTime::from_timestamp(unix_seconds.clamp(-62_167_219_200, 253_402_300_799), 0).unwrap_or_default()
}

impl FromStr for TimeUnit {
    type Err = InvalidTimeUnit;

    fn from_str(text: &str) -> Result<TimeUnit, InvalidTimeUnit> {
        match text.to_ascii_lowercase().as_str() {
            "minute" => "1m".parse(),
            "hour" => "1h".parse(),
            "day" => Ok(TimeUnit::DAY),
            "week" => Ok(TimeUnit::WEEK),
            "month" => Ok(TimeUnit::MONTH),
            _ => GoDuration::parse(text)
                .ok()
                .and_then(|length| TimeUnit::every(length.unsigned()?).ok())
                .ok_or_else(|| InvalidTimeUnit(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use chrono::FixedOffset;

    use super::*;

    #[test]
    fn unit_is_a_word_or_divides_a_day() {
        for text in ["Hour", "minute", "day", "Week", "MONTH", "1s", "90s", "15m", "1h30m", "24h"] {
            assert!(text.parse::<TimeUnit>().is_ok(), "{text}");
        }
        for text in ["", "daily", "0", "0s", "-1h", "500ms", "1500ms", "7m", "5h", "48h", "15"] {
            assert!(text.parse::<TimeUnit>().is_err(), "{text}");
        }
    }

    #[test]
    fn calendar_units_are_local_and_durations_are_utc() {
        // 2026-12-31T23:00Z.
        let key = |unit: &str| {
            let zone = FixedOffset::east_opt(3_600).unwrap();
            unit.parse::<TimeUnit>().unwrap().key_in(&zone, 1_798_758_000_000)
        };
        assert_eq!(
            ["day", "week", "month", "24h"].map(key),
            ["2027-01-01", "2026-W53", "2027-01", "2026-12-31T00:00Z"]
        );
    }

    #[test]
    fn foreign_neighbour_is_less_than_one_unit_away() {
        let unit = TimeUnit::every(DAY).unwrap();
        let is_foreign = |end| unit.is_foreign_neighbour("2026-12-26T00:00Z", &format!("2026-12-{end}"));
        assert_eq!(["25T01:00Z", "26T23:00Z", "26T00:00:20Z"].map(is_foreign), [true; 3]);
        assert_eq!(["26T00:00Z", "25T00:00Z", "24T23:00Z", "27T01:00Z", "26"].map(is_foreign), [false; 5]);
    }

    #[test]
    fn extreme_times_have_keys() {
        for unit in [TimeUnit::WEEK, TimeUnit::every(DAY).unwrap()] {
            assert_ne!(unit.key_at(i64::MIN), unit.key_at(i64::MAX));
        }
    }

    #[test]
    fn ten_units_are_remembered_and_at_least_an_hour() {
        let hours = |unit: &str| unit.parse::<TimeUnit>().unwrap().default_remember().as_secs() / 3_600;
        assert_eq!(["1s", "1h", "day", "month"].map(hours), [1, 10, 240, 7_440]);
    }
}
