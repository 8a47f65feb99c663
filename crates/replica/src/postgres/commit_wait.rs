//! Decides how long a leader waits for the database to confirm an entry.
//!
//! All servers share the database, so a slow commit is no reason to resign. An unreachable database
//! is one, because another server may reach it. The leader tells the two apart by reading the log
//! while it waits. It counts only the time in which it runs.
//!
//! This module reads no clock and runs no statement.

use std::time::Duration;

use super::election::ELECTION_TIMEOUT;
use crate::clock::{Mono, duration};
use crate::timing::{Stopwatch, Timing};

/// The floor of the timeout of a commit while the database answers reads. The commit's connection
/// may be broken without an error, or the standby may be gone.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// What the leader must do next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Wait,
    /// Read the log, and report an intact term to [`CommitWait::on_checked`].
    Check,
    Resign(&'static str),
}

/// The wait for the next confirmation.
pub(super) struct CommitWait {
    stopwatch: Stopwatch,
    /// The running time since the wait began.
    unconfirmed: Duration,
    /// The part of it since the last successful check.
    unchecked: Duration,
}

impl CommitWait {
    pub(super) fn new(now: Mono) -> CommitWait {
        let stopwatch = Stopwatch::new(Duration::from_nanos(now.0));
        CommitWait { stopwatch, unconfirmed: Duration::ZERO, unchecked: Duration::ZERO }
    }

    pub(super) fn on_checked(&mut self) {
        self.unchecked = Duration::ZERO;
    }

    /// Counts the whole time from `since` to `now`, in which the leader ran but took no verdict.
    pub(super) fn count(&mut self, since: Mono, now: Mono) {
        self.stopwatch = Stopwatch::new(Duration::from_nanos(now.0));
        self.unconfirmed += duration(now.since(since));
        self.unchecked += duration(now.since(since));
    }

    /// The running time since the wait began.
    pub(super) fn waited(mut self, now: Mono) -> Duration {
        self.unconfirmed + self.stopwatch.lap(Duration::from_nanos(now.0))
    }

    /// The time until the leader resigns, unless the database responds.
    pub(super) fn left(&self, timing: &Timing) -> Duration {
        timing.slowdown().stretch(duration(ELECTION_TIMEOUT)).saturating_sub(self.unchecked)
    }

    /// Must be called at least every [`Stopwatch::INTERVAL`].
    pub(super) fn verdict(&mut self, now: Mono, timing: &Timing) -> Verdict {
        let running = self.stopwatch.lap(Duration::from_nanos(now.0));
        self.unconfirmed += running;
        self.unchecked += running;
        let left = self.left(timing);
        if left.is_zero() {
            Verdict::Resign("the database did not respond within the election timeout")
        } else if self.unconfirmed >= timing.request_timeout(timing.write_timeout(COMMIT_TIMEOUT)) {
            Verdict::Resign("the database answers reads, but has not confirmed a commit in time")
        } else if self.unchecked * 2 >= left && !lease::planted!(SlowLeaderResigns) {
            Verdict::Check
        } else {
            Verdict::Wait
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The milliseconds until the leader resigns.
    fn resigns_after(answers_reads: bool, write_ms: u64) -> u64 {
        let (mut wait, timing) = (CommitWait::new(Mono(0)), Timing::default());
        timing.record_write(Duration::from_millis(write_ms));
        let resigns = |millis: &u64| {
            let verdict = wait.verdict(Mono(millis * 1_000_000), &timing);
            if verdict == Verdict::Check && answers_reads {
                wait.on_checked();
            }
            matches!(verdict, Verdict::Resign(_))
        };
        (0..).step_by(50).find(resigns).unwrap()
    }

    #[test]
    fn leader_waits_longer_for_a_database_that_answers_reads() {
        assert_eq!(resigns_after(false, 3_000), 1_000);
        assert_eq!(resigns_after(true, 0), 5_000);
        assert_eq!(resigns_after(true, 3_000), 14_000);
    }

    #[test]
    fn pause_is_no_reason_to_resign() {
        assert_eq!(CommitWait::new(Mono(0)).verdict(Mono(60_000_000_000), &Timing::default()), Verdict::Wait);
    }
}
