//! The arithmetic of a job that keeps a minimum spacing between its runs.
//!
//! A scheduler's next tick often comes slightly early. If a run blocked other runs for the whole
//! period, that tick would be refused, and a whole period would pass without a run. So a successful
//! run blocks other runs for 90 % of the period, measured from its start. A client waits if at most
//! 10 % of the period remains.

use std::time::Duration;

use api::wire::Code;
use api::wire::{self, Problem, Span};

use crate::clock::millis;
use crate::stop_margin::StopMargin;

const PERIOD_MIN: Duration = Duration::from_secs(1);
const PERIOD_MAX: Duration = Duration::from_millis(api::rules::RELEASE_COOLDOWN_MAX.as_millis());
/// A success leaves a cooldown of at least a tenth of the period, or this time if that is less.
const COOLDOWN_LEAST: Duration = Duration::from_secs(10);

/// The time between two runs of a job. See [`Session::once`](crate::Session::once).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    length: Duration,
    pub(crate) margin: StopMargin,
}

/// A period is too short or too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the period {} is out of range; use {} to {} days",
    Span(millis(*_0)), Span(millis(PERIOD_MIN)), PERIOD_MAX.as_secs() / 86_400
)]
pub struct InvalidPeriod(Duration);

impl Period {
    /// Creates a period.
    ///
    /// # Errors
    /// `length` is less than a second, or more than 366 days.
    pub fn new(length: Duration) -> Result<Period, InvalidPeriod> {
        if (PERIOD_MIN..=PERIOD_MAX).contains(&length) {
            Ok(Period { length, margin: StopMargin::default() })
        } else {
            Err(InvalidPeriod(length))
        }
    }

    /// Sets the job's stop margin, like [`OnceOptions::stop_margin`](crate::OnceOptions::stop_margin).
    #[must_use]
    pub fn stop_margin(self, margin: Duration) -> Period {
        Period { margin: StopMargin(margin), ..self }
    }

    /// How long after the start of a successful run no other run starts: 90 % of the period.
    pub fn counted(self) -> Duration {
        self.length - self.tolerance()
    }

    /// The cooldown after a run that took `ran_for`. It is at least a tenth of the period or 10 s,
    /// whichever is less, so that the waiters of a long run learn of its success.
    pub fn cooldown(self, ran_for: Duration) -> Duration {
        self.counted().saturating_sub(ran_for).max(self.tolerance().min(COOLDOWN_LEAST))
    }

    /// How long to wait before trying again, if `refusal` reports a cooldown that is nearly over.
    pub fn retry_after(self, refusal: &Problem) -> Option<Duration> {
        let remaining = Duration::from_millis(refusal.remaining_ms?);
        (is_done(refusal) && remaining <= self.tolerance()).then_some(remaining)
    }

    /// Whether skipping the job because of `refusal` probably drops a scheduled run: the last
    /// success ended more than a tenth of the period ago, so it belongs to an earlier tick.
    pub fn may_drop_run(self, refusal: &Problem) -> bool {
        is_done(refusal) && !is_done_within(refusal, self.tolerance())
    }

    /// Refuses a period above the limit that the namespace of `lease` has for a release's cooldown.
    pub(crate) fn check_limit(self, lease: &wire::Lease) -> Result<(), Problem> {
        let period = millis(self.length);
        let Some(limit) = lease.release_cooldown_ms_max.filter(|limit| period > *limit) else {
            return Ok(());
        };
        let (namespace, period, limit) = (&lease.namespace, Span(period), Span(limit));
        let message = format!(
            "the period {period} exceeds {limit}, the longest cooldown in namespace {namespace:?}. The job was \
             not started; use a shorter period, or have an operator raise the limit with `tenure namespace \
             set {namespace} --release-cooldown-max {period}`"
        );
        Err(Problem::new(Code::BadTtl, message))
    }

    fn tolerance(self) -> Duration {
        self.length / 10
    }
}

/// Whether a refusal reports a finished job. A cooldown can also follow an expiry or a restore.
pub(crate) fn is_done(refusal: &Problem) -> bool {
    refusal.code == Code::Cooldown && refusal.end.as_ref().is_some_and(|end| end.why == "released")
}

/// Whether a refusal reports a job that finished at most `length` ago.
pub(crate) fn is_done_within(refusal: &Problem, length: Duration) -> bool {
    is_done(refusal) && refusal.end.as_ref().is_some_and(|end| end.ago_ms <= millis(length))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn run_counts_for_nine_tenths_from_its_start() {
        let day = Period::new(Duration::from_hours(24)).unwrap();
        assert_eq!(day.cooldown(Duration::from_secs(1)), Duration::from_millis(77_759_000));
    }

    #[test]
    fn long_run_leaves_a_short_cooldown() {
        let cooldown =
            |seconds| Period::new(Duration::from_secs(seconds)).unwrap().cooldown(Duration::from_hours(22));
        assert_eq!([20, 86_400].map(cooldown), [2, 10].map(Duration::from_secs));
    }

    #[test]
    fn period_is_one_second_to_366_days() {
        let year = 366 * 86_400_000;
        let is_valid = |ms| Period::new(Duration::from_millis(ms)).is_ok();
        assert_eq!([999, 1_000, year, year + 1].map(is_valid), [false, true, true, false]);
    }
}
