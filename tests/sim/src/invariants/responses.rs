//! A running member answers every request exactly once, within its deadline.

use std::collections::BTreeMap;

use api::calls::Call;

use super::CheckResult;
use crate::clock::Seconds;
use crate::rng::MILLI;

/// Allowed lateness of a response, for clock drift and a busy disk.
const SLACK: u64 = 500 * MILLI;

struct PendingRequest {
    since: u64,
    incarnation: u64,
    what: Call,
    /// The deadline, if the request has one.
    by: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Responses {
    last: u64,
    open: BTreeMap<u64, PendingRequest>,
}

impl Responses {
    /// Records a request with deadline `by`, and returns its id.
    pub(crate) fn record_request(
        &mut self,
        since: u64,
        incarnation: u64,
        what: Call,
        by: Option<u64>,
    ) -> u64 {
        self.last += 1;
        self.open.insert(self.last, PendingRequest { since, incarnation, what, by });
        self.last
    }

    /// Describes each pending request for the trace.
    pub(crate) fn lines(&self) -> impl Iterator<Item = String> {
        self.open
            .values()
            .map(|it| format!("since {}, incarnation {}: {:?}", Seconds(it.since), it.incarnation, it.what))
    }

    pub(crate) fn record_response(&mut self, request: u64) -> CheckResult {
        match self.open.remove(&request) {
            Some(_) => Ok(()),
            None => Err(format!("request {request} was answered twice")),
        }
    }

    /// Records a dropped request. This is a violation if its incarnation is still alive.
    pub(crate) fn dropped(&mut self, request: u64, is_alive: impl Fn(u64) -> bool) -> CheckResult {
        match self.open.remove(&request) {
            Some(open) if is_alive(open.incarnation) => {
                Err(format!("{:?} was dropped without a response", open.what))
            }
            _ => Ok(()),
        }
    }

    /// Checks for overdue requests. `since` returns when an incarnation last resumed, if it is
    /// running.
    pub(crate) fn check_overdue(&mut self, now: u64, since: impl Fn(u64) -> Option<u64>) -> CheckResult {
        for open in self.open.values() {
            let Some((by, since)) = open.by.zip(since(open.incarnation)) else { continue };
            if by.max(since) + SLACK < now {
                return Err(format!("{:?} was not answered by its deadline {}", open.what, Seconds(by)));
            }
        }
        Ok(())
    }
}
