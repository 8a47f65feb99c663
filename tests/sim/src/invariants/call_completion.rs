//! Every client call, including waits and acquires, completes exactly once and on time.

use std::collections::BTreeMap;

use super::CheckResult;
use crate::clock::Seconds;
use crate::rng::MILLI;

/// Allowed lateness of a completion.
const SLACK: u64 = 20 * MILLI;

#[derive(Default)]
pub(crate) struct CallCompletion {
    /// The deadline of each pending call in true time, by client and call.
    open: BTreeMap<(usize, u64), u64>,
}

impl CallCompletion {
    pub(crate) fn record_request(&mut self, client: usize, op: u64, ends: u64) {
        self.open.insert((client, op), ends);
    }

    /// Records that the caller abandoned a call. It must not complete afterwards.
    pub(crate) fn abandoned(&mut self, client: usize, op: u64) {
        self.open.remove(&(client, op));
    }

    pub(crate) fn ended(&mut self, client: usize, op: u64) -> CheckResult {
        match self.open.remove(&(client, op)) {
            Some(_) => Ok(()),
            None => Err(format!("call {op} of client {client} completed, but was not pending")),
        }
    }

    /// Checks a running client for overdue calls.
    pub(crate) fn check_overdue(&self, client: usize, now: u64) -> CheckResult {
        for ((_, op), ends) in self.open.range((client, 0)..(client + 1, 0)) {
            if *ends + SLACK < now {
                return Err(format!("call {op} of client {client} did not complete by {}", Seconds(*ends)));
            }
        }
        Ok(())
    }
}
