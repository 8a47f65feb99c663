//! Folds the attempts of an occurrence into its state. Advice, verdicts and the job's page all start
//! from that state. A request for a run begins a new count.

use lease::Attempt;

use crate::MINUTE_MS;
use crate::ending::{Ending, Period};
use crate::planted::Bug;
use crate::state::Ledger;

/// The state of an occurrence. `limits` decides separately whether it is given up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Phase {
    /// No attempt has begun.
    #[default]
    Due,
    Running,
    Succeeded,
    /// The last attempt ended with a shutdown or a loss.
    Interrupted,
    /// It ended with a failure or an overrun.
    Failed,
    /// A wait for the job's lease has timed out, or it is unknown how the last attempt lost its grant.
    Tried,
    /// An operator has revoked the last attempt, or paused the job after it.
    Stopped,
}

/// How far an occurrence has come.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress<'a> {
    pub(crate) phase: Phase,
    /// Whether a request asks for it.
    pub(crate) is_requested: bool,
    /// The last attempt that has begun.
    pub(crate) last: Option<LastAttempt<'a>>,
    /// The failures and overruns.
    pub(crate) failures: u32,
    /// Counts a running attempt as lost.
    pub(crate) backoff: Backoff,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct LastAttempt<'a> {
    pub(crate) attempt: &'a Attempt,
    pub(crate) ending: Ending,
    pub(crate) period: Period,
}

impl<'a> Progress<'a> {
    fn add(&mut self, last: LastAttempt<'a>) {
        self.backoff.add(last.ending);
        // The summary has counted the reported failures.
        if last.ending == Ending::Overrun {
            self.failures = self.failures.saturating_add(1);
        }
        self.last = Some(last);
    }
}

impl Ledger<'_> {
    pub(crate) fn progress(&self, key: &str) -> Progress<'_> {
        let request = self.request_for(key);
        let before = self.counted_request(key).map_or((0, 0), |it| (it.attempts_before, it.failures_before));
        let mut progress = self.fold(key, before);
        progress.is_requested = request.is_some();
        let has_succeeded = match request {
            Some(request) if request.is_again => {
                self.attempts_since(key, request.attempts_before).iter().any(|it| it.has_succeeded())
            }
            _ => self.has_succeeded(key) || self.is_still_done(key),
        };
        progress.phase = match progress.last {
            _ if has_succeeded => Phase::Succeeded,
            Some(last) => self.phase_after(last),
            None if request.is_none() && self.record.summary(key).is_some() => Phase::Tried,
            None => Phase::Due,
        };
        progress
    }

    /// Skips the attempts and failures that came before a request.
    fn fold(&self, key: &str, (attempts_before, failures_before): (u32, u32)) -> Progress<'_> {
        let Some(summary) = self.record.summary(key) else { return Progress::default() };
        let attempts = self.attempts_since(key, attempts_before);
        let failures = summary.failures.saturating_sub(failures_before);
        let endings = Vec::from_iter(attempts.iter().map(|it| self.ending(it)));
        // Other attempts of the job may have displaced the oldest ones.
        let displaced =
            summary.attempts.saturating_sub(attempts_before).saturating_sub(attempts.len() as u32);
        let displaced_failures =
            failures.saturating_sub(endings.iter().filter(|it| **it == Ending::Failure).count() as u32);
        let mut progress = Progress {
            failures,
            backoff: Backoff::after_losses(displaced.saturating_sub(displaced_failures)),
            ..Progress::default()
        };
        for (attempt, ending) in attempts.into_iter().zip(endings) {
            progress.add(LastAttempt { attempt, ending, period: self.period(attempt) });
        }
        progress
    }

    /// The retained attempts of an occurrence after its first `skipped`, oldest first.
    fn attempts_since(&self, key: &str, skipped: u32) -> Vec<&Attempt> {
        let Some(summary) = self.record.summary(key) else { return Vec::new() };
        let earlier = self.state.job.recent().iter().filter(|it| {
            it.token < summary.last.token
                && it.report.occurrence.as_str() == key
                && !it.report.is_under_marker()
        });
        let count = summary.attempts.saturating_sub(skipped) as usize;
        let mut attempts = Vec::from_iter([&summary.last].into_iter().chain(earlier).take(count));
        attempts.reverse();
        attempts
    }

    fn phase_after(&self, last: LastAttempt<'_>) -> Phase {
        match last.ending {
            Ending::Success => Phase::Succeeded,
            Ending::Revoke => Phase::Stopped,
            _ if self.has_unknown_end(last.attempt) => Phase::Tried,
            _ if self.state.is_running(last.attempt) => Phase::Running,
            _ if self.was_paused_since(last.period.end_ms) && !Bug::ResumeRetries.is_planted() => {
                Phase::Stopped
            }
            Ending::Failure | Ending::Overrun => Phase::Failed,
            Ending::Shutdown | Ending::Loss => Phase::Interrupted,
        }
    }
}

// The delay between the starts of an occurrence that keeps being interrupted.
//
// The *level* is the number of losses, or a quarter of all interruptions if that is more. So a job
// that kills its process starts six times, while a deployment may stop a job on twelve replicas.

/// The least time between two starts at each level. The next level gives up.
const DELAYS_MS: [u64; 6] = [0, 0, 30_000, 2 * MINUTE_MS, 8 * MINUTE_MS, 32 * MINUTE_MS];
const INTERRUPTIONS_A_LEVEL: u32 = 4;
/// Two overruns give up.
const LOSSES_OF_OVERRUN: u32 = 3;

/// The ends that an occurrence has had so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Backoff {
    losses: u32,
    /// The ends besides successes and failures.
    interruptions: u32,
}

impl Backoff {
    /// Begins with attempts that are no longer kept, and so count as the worst.
    pub(crate) fn after_losses(losses: u32) -> Backoff {
        Backoff { losses, interruptions: 0 }
    }

    /// `None` if the occurrence is given up.
    pub(crate) fn delay_ms(self) -> Option<u64> {
        let losses = if Bug::LossesNotPaced.is_planted() { 0 } else { self.losses };
        let level = losses.max(self.interruptions / INTERRUPTIONS_A_LEVEL) as usize;
        DELAYS_MS.get(if Bug::NeverGivenUp.is_planted() { level.min(5) } else { level }).copied()
    }

    /// Counts the end of an attempt.
    pub(crate) fn add(&mut self, ending: Ending) {
        let (losses, interruptions) = match ending {
            Ending::Success | Ending::Failure => (0, 0),
            Ending::Overrun => (LOSSES_OF_OVERRUN, 0),
            Ending::Loss => (1, 1),
            Ending::Shutdown | Ending::Revoke => (0, 1),
        };
        self.losses = self.losses.saturating_add(losses);
        self.interruptions += interruptions;
    }
}
