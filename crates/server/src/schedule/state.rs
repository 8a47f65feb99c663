//! What a member knows of a job, and how far each occurrence has come.

use std::borrow::Cow;

use lease::job_records::{AttemptDetails, JobRecord, OccurrenceSummary, RunRequest};
use lease::{Attempt, AttemptOutcome, Job, Token};

use super::{POLL_MAX_MS, REMEMBER_MIN_MS, SKEW_MAX_MS};

/// How long a request waits for a scheduler. It outlasts two of their longest sleeps.
const REQUEST_WAIT_MS: u64 = 3 * POLL_MAX_MS;

/// A job and its surroundings, from one read of the table.
#[derive(Clone, Debug, Default)]
pub(crate) struct JobState {
    /// Empty if the cluster does not know the job.
    pub(crate) job: std::sync::Arc<Job>,
    /// The token of the current grant of its lease.
    pub(crate) live: Option<Token>,
    /// The token of the last grant that has ended, if a revoke ended it.
    pub(crate) revoked: Option<Token>,
    /// Those of the keys in question whose markers are held or in a cooldown.
    pub(crate) taken: Vec<String>,
    /// Whether a limit on jobs refuses its reports.
    pub(crate) lacks_room: bool,
    /// The longest cooldown in its namespace.
    pub(crate) cooldown_max_ms: u64,
}

/// A [`JobState`] with its record, at one time.
pub(crate) struct Ledger<'a> {
    pub(super) state: &'a JobState,
    pub(crate) record: Cow<'a, JobRecord>,
    /// The wall clock that dates reports, requests and pauses.
    pub(super) clock_ms: u64,
}

/// What the last attempt of an occurrence has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    Untried,
    Running,
    /// It was terminated, or its runner has vanished.
    Interrupted,
    /// It failed or timed out, at this time.
    Failed(u64),
    /// An attempt has succeeded or was revoked, or a runner has given up its wait for the job's lease.
    Closed,
}

impl JobState {
    pub(crate) fn at(&self, clock_ms: u64) -> Ledger<'_> {
        Ledger { state: self, record: self.job.record(), clock_ms }
    }

    pub(super) fn is_taken(&self, key: &str) -> bool {
        self.taken.iter().any(|it| it == key)
    }

    pub(super) fn is_running(&self, attempt: &Attempt) -> bool {
        attempt.report.end.is_none() && self.live == Some(attempt.token)
    }

    /// When a request of this time expires, unless a scheduler has taken it.
    pub(super) fn request_expiry(&self, at_ms: u64) -> u64 {
        at_ms.saturating_add(REQUEST_WAIT_MS.min(self.cooldown_max_ms))
    }
}

impl Ledger<'_> {
    pub(super) fn details(&self, attempt: &Attempt) -> Option<&AttemptDetails> {
        self.record.details.get(&attempt.token)
    }

    pub(super) fn has_succeeded(&self, key: &str) -> bool {
        self.record.summary(key).is_some_and(|it| it.has_succeeded)
            || self.state.job.last_success().is_some_and(|it| it.report.occurrence.as_str() == key)
    }

    /// Whether the job was paused at a scheduled time.
    pub(super) fn was_paused(&self, at: u64) -> bool {
        // An end in the future comes from a wrong clock, and must not prolong the pause.
        let has_end_after = |until| at < until && until <= self.clock_ms + SKEW_MAX_MS;
        self.record.pauses.iter().any(|it| it.at_ms <= at && it.until_ms.is_none_or(has_end_after))
    }

    /// The request, unless it has expired. A started request lasts longer, for its retries. It
    /// still expires before the marker of its success can.
    pub(super) fn request(&self) -> Option<&RunRequest> {
        self.record.request.as_ref().filter(|it| {
            let expiry = if self.has_begun(it) {
                it.at_ms.saturating_add((REMEMBER_MIN_MS - SKEW_MAX_MS).min(self.state.cooldown_max_ms))
            } else {
                self.state.request_expiry(it.at_ms)
            };
            it.at_ms <= self.clock_ms + SKEW_MAX_MS && self.clock_ms < expiry
        })
    }

    pub(super) fn request_for(&self, key: &str) -> Option<&RunRequest> {
        self.request().filter(|it| it.occurrence.as_str() == key)
    }

    pub(super) fn has_begun(&self, request: &RunRequest) -> bool {
        self.record
            .summary(request.occurrence.as_str())
            .is_some_and(|it| it.attempts > request.attempts_before)
    }

    /// The failures that count against the limit on attempts. A request begins again at 0.
    pub(super) fn failures(&self, key: &str) -> u32 {
        let before = self.request_for(key).map_or(0, |it| it.failures_before);
        self.record.summary(key).map_or(0, |it| it.failures.saturating_sub(before))
    }

    pub(super) fn stage(&self, key: &str) -> Stage {
        if self.has_succeeded(key) {
            return Stage::Closed;
        }
        let begins_again = self.request_for(key).is_some_and(|it| !self.has_begun(it));
        let Some(OccurrenceSummary { last, .. }) = self.record.summary(key).filter(|_| !begins_again) else {
            return Stage::Untried;
        };
        let reason = self.details(last).and_then(|it| it.reason.as_ref());
        // A runner that obeys a revoke releases its grant, so only its reason tells of that.
        let is_revoked = self.state.revoked == Some(last.token)
            || reason.is_some_and(|it| it.as_str().starts_with("revoked"));
        match last.report.end.map(|end| end.outcome) {
            None if self.state.is_running(last) => Stage::Running,
            None | Some(AttemptOutcome::Terminated) if is_revoked => Stage::Closed,
            None | Some(AttemptOutcome::Terminated) => Stage::Interrupted,
            Some(AttemptOutcome::Failed | AttemptOutcome::TimedOut) => {
                Stage::Failed(self.details(last).map_or(0, |it| it.reported_at_ms))
            }
            Some(AttemptOutcome::Succeeded | AttemptOutcome::WaitTimedOut) => Stage::Closed,
        }
    }
}
