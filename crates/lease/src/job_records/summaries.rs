//! Sums up the attempts of each occurrence, and chooses which summaries to keep.

use super::JobRecord;
use crate::{Attempt, AttemptOutcome, JOB_OCCURRENCES_MAX, Name};

/// In a full record of a scheduled job, this many summaries may have keys that are no scheduled times.
const MANUAL_MAX: usize = JOB_OCCURRENCES_MAX / 4;

/// The attempts of one occurrence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OccurrenceSummary {
    /// How many have begun.
    pub attempts: u32,
    /// How many of them have failed or timed out.
    pub failures: u32,
    /// Whether any has succeeded.
    pub has_succeeded: bool,
    /// The newest. It is a wait that timed out only if no attempt has begun.
    pub last: Attempt,
}

/// Bounds the scheduled times whose summaries were dropped.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Forgotten {
    /// Their highest key.
    pub key: Name,
    /// Their latest start. Keys go backwards if a job moves to another zone, so they are not enough.
    pub started_at_ms: u64,
}

impl OccurrenceSummary {
    /// The occurrence's key.
    pub fn key(&self) -> &str {
        self.last.report.occurrence.as_str()
    }

    /// Whether the key has the form of a scheduled time, such as `2026-12-26T03:00`.
    fn is_scheduled(&self) -> bool {
        let time = self.key().strip_suffix("_2").unwrap_or(self.key());
        time.bytes().map(|it| if it.is_ascii_digit() { b'0' } else { it }).eq(*b"0000-00-00T00:00")
    }
}

impl JobRecord {
    /// The summary of an occurrence, if it has reports that are recent enough.
    pub fn summary(&self, key: &str) -> Option<&OccurrenceSummary> {
        self.occurrences.iter().find(|it| it.key() == key)
    }

    /// Counts a report, which is not a repeat. `is_first` is false for the end of a counted start.
    pub(crate) fn count(&mut self, attempt: &Attempt, is_first: bool) {
        let report = &attempt.report;
        let mut summary = match self.occurrences.iter().position(|it| it.key() == report.occurrence.as_str())
        {
            Some(at) => self.occurrences.remove(at),
            None => {
                OccurrenceSummary { attempts: 0, failures: 0, has_succeeded: false, last: attempt.clone() }
            }
        };
        if !report.is_under_marker() {
            if summary.attempts == 0 || attempt.token >= summary.last.token {
                summary.last = attempt.clone();
            }
            let outcome = report.end.map(|end| end.outcome);
            let has_failed = matches!(outcome, Some(AttemptOutcome::Failed | AttemptOutcome::TimedOut));
            summary.attempts = summary.attempts.saturating_add(is_first.into()).max(1);
            summary.failures = summary.failures.saturating_add(has_failed.into());
            summary.has_succeeded |= attempt.has_succeeded();
        }
        if self.occurrences.len() >= JOB_OCCURRENCES_MAX {
            self.drop_summary();
        }
        self.occurrences.insert(0, summary);
    }

    /// Backfills must not displace the latest scheduled times, or a dead job would look healthy.
    fn drop_summary(&mut self) {
        let requested = self.request.as_ref().map(|it| it.occurrence.as_str());
        let all = || self.occurrences.iter().enumerate().filter(|(_, it)| Some(it.key()) != requested);
        let manual = || all().filter(|(_, it)| !it.is_scheduled());
        let chosen = if self.registration.is_none() {
            all().next_back()
        } else if manual().count() >= MANUAL_MAX {
            manual().next_back()
        } else {
            all().filter(|(_, it)| it.is_scheduled()).min_by_key(|(_, it)| it.key())
        };
        let dropped = self.occurrences.remove(chosen.map_or(0, |(at, _)| at));
        if dropped.is_scheduled() {
            let report = dropped.last.report;
            let mut forgotten = Forgotten { key: report.occurrence, started_at_ms: report.started_at_ms };
            if let Some(earlier) = self.forgotten.take() {
                forgotten.key = forgotten.key.max(earlier.key);
                forgotten.started_at_ms = forgotten.started_at_ms.max(earlier.started_at_ms);
            }
            self.forgotten = Some(forgotten);
        }
    }
}
