//! The calendars of jobs, and the rules for when a job is tried (docs/internals/adr/0043). This
//! crate is pure: the server passes it a job from the table, and the time.
//!
//! An *occurrence* is one scheduled time, and its *gap* is the time until the next one. A *runner*
//! is a process that may start a job. It is a *scheduler* if it stays and gets hints; otherwise cron
//! or a program has started it for one occurrence.
//!
//! ```text
//!                                       ┌─▶ verdict ─┬─▶ advice   what should this scheduler run?
//! table ─▶ state ─▶ progress ─▶ limits ─┤            └─▶ start    may this runner start now?
//!                                       └─▶ health                what does an operator see?
//! ```
//!
//! | module | job |
//! |---|---|
//! | `expression`, `calendar` | parse a schedule, and find its occurrences |
//! | `state`, `ending` | read a job from the table, and how each attempt has ended |
//! | `progress` | folds an occurrence's attempts into its state |
//! | `limits` | when its next attempt may start, and whether it gets one |
//! | `verdict` | whether one runner may try an occurrence, and when |
//! | `advice`, `start`, `health` | answer the three questions above |
//! | `plan` | the first two answers, for runners that poll |
//! | `registration` | which schedule a job has, and since when |
//! | `requests`, `run_now` | how long a request for a run lasts, and whether one is accepted |
//! | `planted` | wrong rules that only the tests can enable |
//!
//! The tests in `tests::explorer` check the promises of docs/reference/contract.md on random nights.

#![allow(
    clippy::result_large_err,
    reason = "a Problem is created once per rejected call, and boxing it costs more than moving it"
)]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

mod advice;
mod calendar;
mod ending;
mod expression;
mod health;
mod limits;
mod plan;
mod planted;
mod progress;
mod registration;
mod requests;
mod run_now;
mod start;
mod state;
#[cfg(test)]
mod tests;
mod verdict;

pub use advice::{Advice, HINT_AGAIN_MS};
use api::calls::Runner;
use api::wire::Span;
pub use calendar::Schedule;
use lease::Quoted;
pub use plan::POLL_MS;
pub use run_now::{RunDecision, RunOrder};
pub use start::{START_AGAIN_MS, occurrence_of_cron};
pub use state::{JobState, Ledger};
pub use verdict::RunnerRules;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;
/// How far a caller's clock may be from a member's.
pub const SKEW_MAX_MS: u64 = 5 * MINUTE_MS;
const CATCH_UP_DEFAULT_MS: u64 = HOUR_MS;
/// Every timer fires a little late, so a shorter limit for catching up counts as this one.
const CATCH_UP_MIN_MS: u64 = MINUTE_MS;
const REMEMBER_MIN_MS: u64 = 2 * HOUR_MS;

/// The member's clock, unless it is far from the caller's. The member may have the wrong one.
pub fn cluster_time(caller_ms: u64, member_ms: u64) -> u64 {
    if caller_ms.abs_diff(member_ms) <= SKEW_MAX_MS { member_ms } else { caller_ms }
}

/// The message for a runner whose clock no member confirms.
pub fn wrong_clock(runner: &Runner, member_ms: u64) -> String {
    format!(
        "this machine's clock is {} {} the cluster's, and the limit is {}. Job {} was not started; correct the clock",
        seconds(runner.now_ms.abs_diff(member_ms)),
        if runner.now_ms > member_ms { "ahead of" } else { "behind" },
        Span(SKEW_MAX_MS),
        Quoted(&runner.name)
    )
}

fn seconds(millis: u64) -> Span {
    Span(millis / 1_000 * 1_000)
}

/// How late a run may start before that is reported. Timers often add a random delay.
fn grace_ms(gap_ms: u64) -> u64 {
    (gap_ms / 10).clamp(5 * MINUTE_MS, HOUR_MS)
}
