//! H5: the delay of an expiry is bounded.
// promise:late-expiry

use std::collections::{BTreeMap, BTreeSet};

use super::{Evidence, Finding, MS};
use crate::history::{Call, Fact, Nanos};

/// The longest time that a waiter has to confirm its grant.
const CONFIRM: Nanos = 2_000 * MS;

/// **H5.** A grant that is no longer extended ends within ttl / (1 - rho) of the last response to
/// its holder. The bound allows extra time for a tick, a commit and a watch. Each leader change
/// adds a fixed allowance, and fault periods do not count. The bound also applies to grants that
/// are still live when the history ends.
///
/// Needs the log, calls, beliefs and faults. Checks only unconfirmed grants, grants named in a
/// response, and grants that a session keeps alive. For the last kind, the time counts from the end
/// of the belief. An expiry counts as checked only if no fault period has extended its bound. These
/// histories have no pins.
pub(crate) fn late(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    let last = last_extends(evidence);
    let leaders = leader_changes(evidence);
    for (token, grant) in &evidence.grants {
        let granted = evidence.seen_at(grant.granted);
        let unconfirmed =
            LastExtend { at: granted, index: evidence.log[grant.granted].index, length: CONFIRM };
        let Some(last) = last.get(token).copied().or_else(|| (!grant.confirmed).then_some(unconfirmed))
        else {
            continue;
        };
        let ended = match grant.ended {
            Some((i, "expired" | "unconfirmed")) => Some(evidence.log[i].index),
            Some(_) => continue,
            None => None,
        };
        let index = ended.unwrap_or(evidence.records.len() - 1);
        let seen = evidence.at(index);
        // The grant ended while a call that could extend it was still in flight.
        if seen <= last.at {
            finding.excuse();
            continue;
        }
        let changes =
            leaders.partition_point(|at| *at <= seen) - leaders.partition_point(|at| *at <= last.at);
        let due = last.due(evidence)
            + evidence.faults.length(last.at, seen)
            + evidence.limits.leader_change.saturating_mul(changes as u64);
        if evidence.faults.within(last.at, seen) {
            finding.excuse();
        } else if ended.is_some() {
            finding.count();
        }
        if seen > due {
            let late_ms = (seen - due) / MS;
            let lease = grant.lease;
            let message = match ended {
                Some(_) => {
                    format!("token {token} of {lease} ended {late_ms} ms too late")
                }
                None => format!(
                    "token {token} of {lease} is still live, {late_ms} ms after its latest allowed end"
                ),
            };
            finding.broken(last.index, index, message);
        }
    }
    finding
}

/// The last record that may have moved a grant's deadline.
#[derive(Clone, Copy)]
struct LastExtend {
    at: Nanos,
    index: usize,
    length: Nanos,
}

impl LastExtend {
    fn due(&self, evidence: &Evidence<'_>) -> Nanos {
        let rates = u128::from(1_000 - evidence.limits.rho_per_mille);
        let length = u64::try_from(u128::from(self.length) * 1_000 / rates).unwrap_or(Nanos::MAX);
        self.at.saturating_add(length).saturating_add(evidence.limits.late)
    }
}

fn last_extends(evidence: &Evidence<'_>) -> BTreeMap<u64, LastExtend> {
    let mut last: BTreeMap<u64, LastExtend> = BTreeMap::new();
    let mut note = |token: u64, index: usize, at: Nanos, ttl_ms: u64| {
        let news = LastExtend { at, index, length: ttl_ms.saturating_mul(MS) };
        let known = last.entry(token).or_insert(news);
        *known = LastExtend {
            length: known.length.max(news.length),
            ..if news.at >= known.at { news } else { *known }
        };
    };
    for op in &evidence.ops {
        let token = match op.invoke.call {
            Call::Extend { token, .. } => Some(token),
            _ => op.granted(),
        };
        let (Some(token), Some(ttl_ms)) = (token, op.ttl_ms()) else { continue };
        // A call without a response may take effect at any later time.
        let (index, at) = op.returned().map_or((op.invoked, Nanos::MAX), |index| (index, evidence.at(index)));
        note(token, index, at, ttl_ms);
    }
    let mut kept = BTreeSet::new();
    for (index, record) in evidence.records.iter().enumerate() {
        match &record.what {
            // The session may extend the grant for as long as the belief lasts.
            Fact::Believe(news) if news.kept => {
                kept.insert(news.token);
                note(news.token, index, record.at.max(news.until), news.ttl_ms);
            }
            Fact::Doubt(doubt) if kept.contains(&doubt.token) => note(doubt.token, index, record.at, 0),
            _ => {}
        }
    }
    last
}

/// The times at which the leader of a newer term was first observed.
fn leader_changes(evidence: &Evidence<'_>) -> Vec<Nanos> {
    let mut changes = Vec::new();
    let mut latest = None;
    for record in evidence.records {
        let Fact::Leader(leader) = &record.what else { continue };
        if latest.is_some_and(|term| leader.term > term) {
            changes.push(record.at);
        }
        latest = latest.max(Some(leader.term));
    }
    changes
}
