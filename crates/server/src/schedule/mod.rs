//! The schedules of jobs (docs/internals/adr/0035). This module is pure.
//!
//! An *occurrence* is one scheduled time, and its *gap* is the time until the next one. `calendar`
//! finds occurrences, `plan` tells a runner which one to run, and `health` finds the missed ones.

mod calendar;
mod health;
mod plan;
#[cfg(test)]
mod tests;

pub use calendar::Schedule;
pub(crate) use health::view;
pub(crate) use plan::{plan, wrong_clock};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// How far a caller's clock may be from a member's.
pub(crate) const SKEW_MAX_MS: u64 = 5 * MINUTE_MS;

/// How late a run may start before that is reported. Timers often add a random delay.
fn grace_ms(gap_ms: u64) -> u64 {
    (gap_ms / 10).clamp(5 * MINUTE_MS, HOUR_MS)
}
