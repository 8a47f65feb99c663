//! Formats times of the wall clock.

use time::OffsetDateTime;

use crate::output::{cell, format_seconds};

/// The age of a time in its two largest units, such as `9h12m ago`.
pub(crate) fn ago(at_ms: u64, now_ms: u64) -> String {
    let seconds = now_ms.saturating_sub(at_ms) / 1_000;
    let (minutes, hours) = (seconds / 60, seconds / 3_600);
    match hours {
        48.. => format!("{}d{}h ago", hours / 24, hours % 24),
        1.. => format!("{hours}h{}m ago", minutes % 60),
        0 => format!("{} ago", format_seconds(seconds * 1_000)),
    }
}

/// A time as in RFC 3339, or a dash if it is beyond the calendar.
pub(crate) fn utc(unix_ms: u64) -> String {
    let time = OffsetDateTime::from_unix_timestamp((unix_ms / 1_000).cast_signed()).ok();
    cell(time.map(|it| format!("{}T{:02}:{:02}:{:02}Z", it.date(), it.hour(), it.minute(), it.second())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ages_have_at_most_two_units() {
        let now_ms = 1_000_000_000;
        let ages = [61_900, 26 * 3_600_000 + 61_000, 50 * 3_600_000].map(|age| ago(now_ms - age, now_ms));
        assert_eq!(ages, ["1m1s ago", "26h1m ago", "2d2h ago"]);
        assert_eq!(ago(now_ms + 5_000, now_ms), "0s ago");
    }

    #[test]
    fn any_reported_time_can_be_shown() {
        assert_eq!([1_709_175_845_999, u64::MAX].map(utc), ["2024-02-29T03:04:05Z", "-"]);
    }
}
