//! If an extend reaches the leader with more than 1 s of its grant left, the grant does not expire
//! first. This holds however long the log or the leader stalls.
// promise:late-expiry

use std::collections::BTreeMap;

use lease::batches::Command;
use lease::{End, EndReason, Outcome, Refusal, Token};

use super::{CheckResult, CommittedEntry};

#[derive(Default)]
pub(crate) struct TimelyExtend {
    /// For each token, the leader and term that received its latest extend, if more than 1 s was
    /// left.
    tried: BTreeMap<Token, (usize, u64)>,
}

impl TimelyExtend {
    /// Records the arrival of an extend. `leads` is the receiving member and its term, if it is the
    /// leader.
    pub(crate) fn tried(&mut self, token: Token, leads: Option<(usize, u64)>, left_ns: u64) {
        match leads.filter(|_| left_ns > 1_000_000_000) {
            Some(leader) => drop(self.tried.insert(token, leader)),
            None => drop(self.tried.remove(&token)),
        }
    }

    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        for (request, outcome) in entry.outcomes() {
            let (
                Command::Extend { token, .. },
                Outcome::Refused(Refusal::Lost { end: Some(End { why: EndReason::Expired, .. }) }),
            ) = (&request.command, outcome)
            else {
                continue;
            };
            if self.tried.get(token) == Some(&(entry.by, entry.term)) {
                return Err(format!(
                    "the grant of token {token} expired although an extend arrived with more than 1 s \
                     left"
                ));
            }
        }
        Ok(())
    }
}
