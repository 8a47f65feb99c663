//! Detects a `TZ` that chrono cannot apply. chrono then silently uses the system's zone or UTC, so
//! two machines with the same `TZ` can derive different keys.
//!
//! `TZ` is the name of a zone file, or a POSIX rule such as `CET-1CEST,M3.5.0,M10.5.0/3` (see
//! [tzset(3)](https://man7.org/linux/man-pages/man3/tzset.3.html)). The folders and limits here are
//! chrono's.

use std::fs::File;
use std::io::Read;
use std::ops::RangeInclusive;
use std::path::Path;

use api::rules::Quoted;
use chrono::Local;

const FOLDERS: [&str; 4] =
    ["/usr/share/zoneinfo", "/share/zoneinfo", "/etc/zoneinfo", "/usr/share/lib/zoneinfo"];
const UTC_NAMES: [&str; 11] =
    ["", "UTC", "UTC0", "UCT", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich", "Universal", "Zulu"];

/// Describes the fault and its remedy, if local time does not follow `TZ`.
pub(crate) fn fault() -> Option<String> {
    let zone = std::env::var_os("TZ")?;
    let zone = zone.to_string_lossy();
    let offset = *Local::now().offset();
    if (is_utc(&zone) && offset.local_minus_utc() == 0) || is_applied(&zone) {
        return None;
    }
    Some(format!(
        "TZ is {}, which is neither an installed time zone nor a supported POSIX rule. This machine uses \
         UTC{offset} instead, so it may derive another key than other machines, and run a job again; \
         install tzdata, or set TZ to an installed zone or to UTC on all machines",
        Quoted(&zone)
    ))
}

fn is_utc(zone: &str) -> bool {
    let name = zone.trim_start_matches(':').trim_start_matches("Etc/");
    UTC_NAMES.iter().any(|utc| utc.eq_ignore_ascii_case(name))
}

fn is_applied(zone: &str) -> bool {
    let name = if zone == "localtime" { "/etc/localtime" } else { zone.strip_prefix(':').unwrap_or(zone) };
    // An absolute path replaces the folder.
    let file = FOLDERS.iter().find_map(|folder| File::open(Path::new(folder).join(name)).ok());
    let Some(mut file) = file else { return is_rule(zone.trim_ascii()) };
    let mut magic = [0; 4];
    file.read_exact(&mut magic).is_ok() && magic == *b"TZif"
}

/// Matches `NAME OFFSET`, or `NAME OFFSET NAME [OFFSET],START,END`.
fn is_rule(rule: &str) -> bool {
    let Some(rest) = after_name(rule).and_then(after_offset) else { return false };
    let Some(summer) = after_name(rest) else { return rest.is_empty() };
    let changes: Vec<&str> = after_offset(summer).unwrap_or(summer).split(',').collect();
    matches!(changes[..], ["", start, end] if is_change(start) && is_change(end))
}

/// Skips a name such as `CET` or `<+03>`.
fn after_name(text: &str) -> Option<&str> {
    let (name, rest) = match text.strip_prefix('<') {
        Some(quoted) => quoted.split_once('>')?,
        None => text.split_at(text.bytes().take_while(u8::is_ascii_alphabetic).count()),
    };
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-".contains(&byte));
    (is_plain && (3..=7).contains(&name.len())).then_some(rest)
}

/// Skips an offset such as `-5:30`.
fn after_offset(text: &str) -> Option<&str> {
    let text = text.strip_prefix(['+', '-']).unwrap_or(text);
    let length = text.bytes().take_while(|byte| byte.is_ascii_digit() || *byte == b':').count();
    is_time(&text[..length], 23).then_some(&text[length..])
}

/// Matches the start or end of summer time, such as `M10.5.0/3`, `J60` or `59`.
fn is_change(text: &str) -> bool {
    let (date, time) = text.split_once('/').unwrap_or((text, "2"));
    let is_date = match date.split_at_checked(1) {
        Some(("M", fields)) => matches!(
            fields.split('.').collect::<Vec<_>>()[..],
            [month, week, day] if is_in(month, 1..=12) && is_in(week, 1..=5) && is_in(day, 0..=6)
        ),
        Some(("J", day)) => is_in(day, 1..=365),
        _ => is_in(date, 0..=365),
    };
    is_date && is_time(time, 24)
}

fn is_time(text: &str, hours_max: u16) -> bool {
    text.splitn(3, ':').zip([hours_max, 59, 59]).all(|(field, max)| is_in(field, 0..=max))
}

fn is_in(digits: &str, range: RangeInclusive<u16>) -> bool {
    !digits.starts_with('+') && digits.parse().is_ok_and(|number| range.contains(&number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_utc_needs_no_file() {
        assert_eq!(["", ":UTC", "Etc/UTC", "GMT", "Etc/GMT+0"].map(is_utc), [true; 5]);
        for zone in ["Etc/GMT+12", "EST5EDT", "Europe/London"] {
            assert!(!is_utc(zone) && !is_rule(zone), "{zone}");
        }
    }
}
