//! Keeps the requests to run a job now.
//!
//! A job has one request at a time. From cluster version 13, it also remembers the earlier ones, so
//! that a repeated call finds its request, and so that no request ends without a trace.

use super::JobRecord;
use crate::{JOB_REQUESTS_MAX, Name, Reason};

/// A request to run a job now.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RunRequest {
    /// The key to run.
    pub occurrence: Name,
    /// The scheduled time that the run gets.
    pub scheduled_at_ms: u64,
    /// The principal that asked.
    pub by: Reason,
    /// When it asked.
    pub at_ms: u64,
    /// The occurrence's attempts before the request.
    pub attempts_before: u32,
    /// Its failures before the request. They do not count against the limit on attempts.
    pub failures_before: u32,
    /// The caller's id for it.
    pub id: Option<Reason>,
    /// Whether it runs the occurrence despite an earlier success.
    pub is_again: bool,
}

/// A request that is no longer the job's current one.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct EarlierRequest {
    /// The request.
    pub request: RunRequest,
    /// Whether an attempt had begun for it, or it has joined another request.
    pub is_served: bool,
    /// When a pause withdrew it. `None` if the next request replaced it.
    pub withdrawn_at_ms: Option<u64>,
}

impl JobRecord {
    /// Whether an attempt has begun for the current request.
    pub fn has_begun(&self, request: &RunRequest) -> bool {
        self.summary(request.occurrence.as_str()).is_some_and(|it| it.attempts > request.attempts_before)
    }

    /// The request that the record would store at `at_ms`, without an id.
    pub fn new_request(&self, occurrence: Name, scheduled_at_ms: u64, by: Reason, at_ms: u64) -> RunRequest {
        let summary = self.summary(occurrence.as_str());
        RunRequest {
            attempts_before: summary.map_or(0, |it| it.attempts),
            failures_before: summary.map_or(0, |it| it.failures),
            occurrence,
            scheduled_at_ms,
            by,
            at_ms,
            id: None,
            is_again: false,
        }
    }

    pub(super) fn join_or_follow_request(&mut self, next: RunRequest) {
        match &self.request {
            Some(current) if (&current.occurrence, current.at_ms) == (&next.occurrence, next.at_ms) => {
                let request = RunRequest { id: next.id, ..current.clone() };
                self.remember(EarlierRequest { request, is_served: true, withdrawn_at_ms: None });
            }
            _ => self.follow_request(next),
        }
    }

    /// Replaces the current request, and remembers it.
    pub(super) fn follow_request(&mut self, next: RunRequest) {
        self.retire_request(None);
        self.request = Some(next);
        self.request_count = self.request_count.wrapping_add(1);
    }

    pub(super) fn retire_request(&mut self, withdrawn_at_ms: Option<u64>) {
        let Some(request) = self.request.take() else { return };
        let is_served = self.has_begun(&request);
        self.remember(EarlierRequest { request, is_served, withdrawn_at_ms });
    }

    fn remember(&mut self, earlier: EarlierRequest) {
        self.earlier_requests.insert(0, earlier);
        self.earlier_requests.truncate(JOB_REQUESTS_MAX);
    }
}
