//! Durations in Go's notation, for flags, files and messages.
//!
//! ```text
//! 0s   47ms   1.652s   30s   1m30s   1m31.99s   11m39s   1h0m0s   1.5µs   -2m0s
//! ```
//!
//! The rules are those of Go's package `time`:
//! * Below one second, the unit is the largest of ns, µs and ms that leaves a non-zero whole part.
//! * From one second on, hours, minutes and seconds follow each other without gaps (`1h0m0s`).
//! * Trailing zeros of a fraction are omitted.
//! * The parser accepts a sequence of decimal numbers, each with a unit. Only `0` needs no unit.
//!
//! Unlike Go's, the parser also accepts `d` for 24 hours, and `w` for 7 of these days.

use std::fmt;
use std::time::Duration;

const MICROSECOND: u64 = 1_000;
const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000_000_000;
const MINUTE: u64 = 60 * SECOND;
const HOUR: u64 = 60 * MINUTE;

/// A length of time in nanoseconds, positive or negative, up to about 292 years: Go's
/// `time.Duration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct GoDuration(i64);

impl GoDuration {
    /// A length of `nanos` nanoseconds.
    pub const fn from_nanos(nanos: i64) -> GoDuration {
        GoDuration(nanos)
    }

    /// The length in nanoseconds.
    pub const fn as_nanos(self) -> i64 {
        self.0
    }

    /// Converts to a [`Duration`]. Returns `None` if the duration is negative.
    pub fn unsigned(self) -> Option<Duration> {
        u64::try_from(self.0).ok().map(Duration::from_nanos)
    }

    /// Rounded to the nearest whole `unit`, halves away from zero.
    pub fn round(self, unit: Duration) -> GoDuration {
        let unit = unit.as_nanos().max(1);
        let magnitude = u128::from(self.0.unsigned_abs());
        let rounded = i64::try_from((magnitude + unit / 2) / unit * unit).unwrap_or(i64::MAX);
        GoDuration(if self.0 < 0 { -rounded } else { rounded })
    }

    /// Rounds to whole milliseconds, for printing measurements.
    pub fn to_millis(self) -> GoDuration {
        self.round(Duration::from_millis(1))
    }

    /// Rounds to whole seconds, for printing how long a lease was held.
    pub fn to_secs(self) -> GoDuration {
        self.round(Duration::from_secs(1))
    }

    /// Parses a duration such as `15s`, `1m30s`, `200ms`, `1.5h` or `-2m`.
    ///
    /// # Errors
    /// A number or unit is missing, a unit is unknown, or the value is out of range.
    pub fn parse(text: &str) -> Result<GoDuration, InvalidDuration> {
        let (negative, mut rest) = match text.as_bytes().first() {
            Some(b'-') => (true, &text[1..]),
            Some(b'+') => (false, &text[1..]),
            _ => (false, text),
        };
        if rest == "0" {
            return Ok(GoDuration(0));
        }
        if rest.is_empty() {
            return Err(InvalidDuration::NoNumber);
        }
        let mut nanos = 0_u64;
        while !rest.is_empty() {
            let (part, behind) = leading_part(rest)?;
            nanos = nanos.checked_add(part).ok_or(InvalidDuration::OutOfRange)?;
            rest = behind;
        }
        signed(nanos, negative).map(GoDuration)
    }
}

impl From<Duration> for GoDuration {
    fn from(length: Duration) -> GoDuration {
        GoDuration(i64::try_from(length.as_nanos()).unwrap_or(i64::MAX))
    }
}

/// Why a string is not a valid duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidDuration {
    /// A number is missing.
    #[error("a number is missing")]
    NoNumber,
    /// A number without a unit.
    #[error("its number has no unit")]
    NoUnit,
    /// A unit other than ns, us, µs, ms, s, m, h, d and w.
    #[error("its unit {} is not one of ns, us, ms, s, m, h, d, w", lease::Quoted(_0))]
    UnknownUnit(String),
    /// More than about 292 years.
    #[error("it is longer than the maximum (292 years)")]
    OutOfRange,
}

/// Parses the first number and unit of `text`. Returns the nanoseconds and the remaining text.
fn leading_part(text: &str) -> Result<(u64, &str), InvalidDuration> {
    let (whole, rest) = split_digits(text);
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(behind) => split_digits(behind),
        None => ("", rest),
    };
    if whole.is_empty() && fraction.is_empty() {
        return Err(InvalidDuration::NoNumber);
    }
    let unit_end = rest.find(|c: char| c == '.' || c.is_ascii_digit()).unwrap_or(rest.len());
    let unit = unit_nanos(&rest[..unit_end])?;
    let nanos = whole_nanos(whole, unit)?.checked_add(fraction_nanos(fraction, unit));
    let nanos = nanos.filter(|nanos| *nanos <= 1 << 63).ok_or(InvalidDuration::OutOfRange)?;
    Ok((nanos, &rest[unit_end..]))
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()))
}

fn whole_nanos(digits: &str, unit: u64) -> Result<u64, InvalidDuration> {
    if digits.is_empty() {
        return Ok(0);
    }
    let whole: u64 = digits.parse().map_err(|_| InvalidDuration::OutOfRange)?;
    whole.checked_mul(unit).ok_or(InvalidDuration::OutOfRange)
}

/// Converts a decimal fraction of `unit` to nanoseconds, rounded down. Digits after the 18th are
/// ignored, because they add less than a nanosecond.
fn fraction_nanos(digits: &str, unit: u64) -> u64 {
    let mut value = 0_u128;
    let mut scale = 1_u128;
    for digit in digits.bytes().take(18) {
        value = value * 10 + u128::from(digit - b'0');
        scale *= 10;
    }
    u64::try_from(value * u128::from(unit) / scale).unwrap_or(0)
}

fn unit_nanos(unit: &str) -> Result<u64, InvalidDuration> {
    match unit {
        "ns" => Ok(1),
        // The micro sign and the Greek letter look the same, so accept both.
        "us" | "\u{b5}s" | "\u{3bc}s" => Ok(MICROSECOND),
        "ms" => Ok(MILLISECOND),
        "s" => Ok(SECOND),
        "m" => Ok(MINUTE),
        "h" => Ok(HOUR),
        "d" => Ok(24 * HOUR),
        "w" => Ok(7 * 24 * HOUR),
        "" => Err(InvalidDuration::NoUnit),
        other => Err(InvalidDuration::UnknownUnit(other.to_owned())),
    }
}

/// Applies the sign. A magnitude of 2^63 fits only if it is negative.
fn signed(nanos: u64, negative: bool) -> Result<i64, InvalidDuration> {
    match (i64::try_from(nanos), negative) {
        (Ok(nanos), false) => Ok(nanos),
        (Ok(nanos), true) => Ok(-nanos),
        (Err(_), true) if nanos == 1 << 63 => Ok(i64::MIN),
        (Err(_), _) => Err(InvalidDuration::OutOfRange),
    }
}

impl fmt::Display for GoDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanos = self.0.unsigned_abs();
        if self.0 < 0 {
            f.write_str("-")?;
        }
        match nanos {
            0 => f.write_str("0s"),
            1..MICROSECOND => write!(f, "{nanos}ns"),
            MICROSECOND..MILLISECOND => write_decimal(f, nanos, MICROSECOND, "µs"),
            MILLISECOND..SECOND => write_decimal(f, nanos, MILLISECOND, "ms"),
            _ => write_clock(f, nanos),
        }
    }
}

/// Writes a duration of one second or more: `1h0m0s`, `1m31.99s`, `3s`.
fn write_clock(f: &mut fmt::Formatter<'_>, nanos: u64) -> fmt::Result {
    if nanos >= HOUR {
        write!(f, "{}h", nanos / HOUR)?;
    }
    if nanos >= MINUTE {
        write!(f, "{}m", nanos % HOUR / MINUTE)?;
    }
    write_decimal(f, nanos % MINUTE, SECOND, "s")
}

/// Writes `nanos` as a decimal multiple of `unit`, without trailing zeros.
fn write_decimal(f: &mut fmt::Formatter<'_>, nanos: u64, unit: u64, name: &str) -> fmt::Result {
    let digits = unit.ilog10() as usize;
    let fraction = format!("{:0digits$}", nanos % unit);
    match fraction.trim_end_matches('0') {
        "" => write!(f, "{}{name}", nanos / unit),
        fraction => write!(f, "{}.{fraction}{name}", nanos / unit),
    }
}

#[cfg(test)]
mod tests;
