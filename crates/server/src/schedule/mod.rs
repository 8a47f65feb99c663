//! The schedules of jobs (docs/internals/adr/0035). This module is pure.
//!
//! An *occurrence* is one scheduled time, and its *gap* is the time until the next one.
//!
//! | module | job |
//! |---|---|
//! | `expression`, `calendar` | parse a schedule, and find its occurrences |
//! | `state` | how far each occurrence has come |
//! | `plan`, `offers` | tell a runner which one to run |
//! | `attempts` | whether it may start, once it has the leases |
//! | `run_now`, `health` | what an operator can request, and sees |

mod attempts;
mod calendar;
mod expression;
mod health;
mod offers;
mod plan;
mod run_now;
mod state;
#[cfg(test)]
mod tests;

use api::wire::Span;
pub(crate) use attempts::may_start;
pub use calendar::Schedule;
pub(crate) use calendar::is_key_of_unit;
pub(crate) use plan::{plan, wrong_clock};
pub(crate) use state::JobState;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// How far a caller's clock may be from a member's.
pub(crate) const SKEW_MAX_MS: u64 = 5 * MINUTE_MS;
/// A sleeping caller asks again at least this often, because its timer may miss a suspend or a
/// step of the clock.
pub(crate) const POLL_MAX_MS: u64 = 5 * MINUTE_MS;
const CATCH_UP_DEFAULT_MS: u64 = HOUR_MS;
const REMEMBER_MIN_MS: u64 = 2 * HOUR_MS;

/// The member's clock, unless it is far from the caller's. The member may have the wrong one.
pub(crate) fn cluster_time(caller_ms: u64, member_ms: u64) -> u64 {
    if caller_ms.abs_diff(member_ms) <= SKEW_MAX_MS { member_ms } else { caller_ms }
}

fn seconds(millis: u64) -> Span {
    Span(millis / 1_000 * 1_000)
}

/// How late a run may start before that is reported. Timers often add a random delay.
fn grace_ms(gap_ms: u64) -> u64 {
    (gap_ms / 10).clamp(5 * MINUTE_MS, HOUR_MS)
}
