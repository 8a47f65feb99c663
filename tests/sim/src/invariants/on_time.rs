//! An unpinned grant expires on time: within ttl / (1 - rho) of its last applied claim or extend.
//! The bound also allows for a tick, a commit and any time of disruption.
// promise:late-expiry promise:leader-changes

use std::collections::BTreeMap;

use lease::{EventKind, Table, Token};

use super::{CheckResult, CommittedEntry};
use crate::clock::Seconds;
use crate::rng::MILLI;

/// Allowance for a tick, a commit, and the lag of the lease clock on an idle leader.
const SLACK: u64 = 600 * MILLI;

struct ExpiryBound {
    by: u64,
    disruption: u64,
}

#[derive(Default)]
pub(crate) struct LateExpiryCheck {
    due: BTreeMap<Token, ExpiryBound>,
}

impl LateExpiryCheck {
    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) -> CheckResult {
        for event in &entry.applied.events {
            match &event.what {
                EventKind::Granted { token, .. } => self.set(entry, *token),
                EventKind::Ended { end, .. } => {
                    if let Some(due) = self.due.remove(&end.token) {
                        check(end.token, &due, entry.at, entry.disruption)?;
                    }
                }
                // Stop tracking a grant once its pins change.
                EventKind::Pinned { key, .. } | EventKind::Unpinned { key, .. } => {
                    let grant = entry.table.get(key).and_then(|view| view.grant);
                    if let Some(grant) = grant {
                        self.due.remove(&grant.token);
                    }
                }
                _ => {}
            }
        }
        entry.moved().for_each(|token| self.set(entry, token));
        Ok(())
    }

    /// Checks for overdue grants.
    pub(crate) fn check_overdue(&self, now: u64, disruption: u64) -> CheckResult {
        self.due.iter().try_for_each(|(token, due)| check(*token, due, now, disruption))
    }

    fn set(&mut self, entry: &CommittedEntry<'_>, token: Token) {
        self.track(entry.table, token, entry.at, entry.disruption);
    }

    /// Bounds the end of a grant by its deadline in `table`, which is the state at time `at`.
    pub(super) fn track(&mut self, table: &Table, token: Token, at: u64, disruption: u64) {
        self.due.remove(&token);
        let Some((key, grant)) = table.grant(token) else { return };
        if table.get(&key).is_some_and(|view| !view.pins.is_empty()) {
            return;
        }
        let left = table.now().until(grant.deadline).as_nanos();
        let most = u128::from(left) * 1_000 / u128::from(1_000 - lease::RHO_PER_MILLE);
        self.due.insert(token, ExpiryBound { by: at + most as u64 + SLACK, disruption });
    }
}

fn check(token: Token, due: &ExpiryBound, now: u64, disruption: u64) -> CheckResult {
    let by = due.by + (disruption - due.disruption);
    if now > by {
        Err(format!(
            "the grant of token {token} lasted until {}, but was due to end by {}",
            Seconds(now),
            Seconds(by)
        ))
    } else {
        Ok(())
    }
}
