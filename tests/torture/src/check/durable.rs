//! H3, durable.

use std::collections::{BTreeMap, BTreeSet};

use super::{Evidence, Finding, MS};
use crate::history::{Answer, Call, Change, What};

/// **H3.** All members show the same log, with each change once and in order. An acknowledged call
/// appears in it exactly once. A refused or unavailable call has no effect. A call with an unknown
/// outcome appears at most once.
///
/// Needs the log from several members, the calls, and one client per holder name. An acquire also
/// accounts for grants that it won and lost while waiting, unnoticed by its caller. Exception:
/// calls from before a manual recovery are not checked.
pub(crate) fn durable(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    one_log(evidence, &mut finding);
    acknowledged(evidence, &mut finding);
    attributed(evidence, &mut finding);
    finding
}

fn one_log(evidence: &Evidence<'_>, finding: &mut Finding) {
    let mut by_revision: BTreeMap<u64, usize> = BTreeMap::new();
    let mut last: BTreeMap<(u64, u64), (u64, usize)> = BTreeMap::new();
    for (place, record) in evidence.records.iter().enumerate() {
        let What::Event(event) = &record.what else { continue };
        finding.look();
        let first = *by_revision.entry(event.revision).or_insert(place);
        let What::Event(shown) = &evidence.records[first].what else { continue };
        if (&shown.lease, &shown.change) != (&event.lease, &event.change) {
            let says = format!(
                "revision {} differs between member {} and member {}",
                event.revision, shown.member, event.member
            );
            finding.broken(first, place, says);
        }
        let before = last.insert((event.member, event.watch), (event.revision, place));
        if let Some((revision, earlier)) = before.filter(|(revision, _)| *revision >= event.revision) {
            let says = format!(
                "watch {} of member {} delivered revision {} after {revision}",
                event.watch, event.member, event.revision
            );
            finding.broken(earlier, place, says);
        }
    }
}

fn acknowledged(evidence: &Evidence<'_>, finding: &mut Finding) {
    // The observed log is known to be complete only up to its last grant.
    let Some((highest, last)) = evidence.grants.last_key_value() else { return };
    let watched = evidence
        .ops
        .iter()
        .filter(|op| op.granted().is_some_and(|token| evidence.grants.contains_key(&token)));
    let watched = watched.filter(|op| op.claims()).map(|op| op.invoked).max().unwrap_or(0);
    let last = evidence.log[last.granted].place;
    let recovered = evidence.recovered.last().copied().unwrap_or(0);
    for op in evidence.ops.iter().filter(|op| evidence.at(op.invoked) >= recovered) {
        let Some((answer, returned)) = op.answer else { continue };
        match (answer, &op.invoke.call) {
            (Answer::Granted { token }, _) => {
                finding.look();
                let life = evidence.grants.get(token);
                if life.is_none_or(|life| life.lease != op.invoke.lease) && token <= highest {
                    let says = format!("token {token} was acknowledged, but is not in the observed log");
                    finding.broken(returned, last, says);
                }
            }
            (Answer::Done, Call::Release { token } | Call::Transfer { token }) if returned < watched => {
                finding.look();
                let Some(life) = evidence.grants.get(token) else { continue };
                match life.ended {
                    None => {
                        let says = format!(
                            "the release of token {token} was acknowledged, but the grant never ended"
                        );
                        finding.broken(returned, evidence.log[life.granted].place, says);
                    }
                    Some((i, why)) if !matches!(why, "released" | "transferred") => {
                        let says = format!(
                            "the release of token {token} was acknowledged, but the grant ended as \
                                 {why}"
                        );
                        finding.broken(returned, evidence.log[i].place, says);
                    }
                    Some(_) => {}
                }
            }
            _ => {}
        }
    }
}

/// Every grant has a call that won it, and no call won two.
fn attributed(evidence: &Evidence<'_>, finding: &mut Finding) {
    let answered: BTreeSet<u64> = evidence.ops.iter().filter_map(|op| op.granted()).collect();
    // The calls that may have won a grant without the caller's knowledge, by client and lease,
    // latest first.
    let mut doubtful: BTreeMap<(&str, &str), Vec<(usize, bool)>> = BTreeMap::new();
    for op in evidence.ops.iter().rev().filter(|op| op.claims()) {
        let waits = matches!(op.invoke.call, Call::Acquire { .. });
        if waits || matches!(op.answer, None | Some((Answer::Unknown, _))) {
            doubtful.entry((&op.invoke.client, &op.invoke.lease)).or_default().push((op.invoked, waits));
        }
    }
    let known: BTreeSet<&str> = evidence.ops.iter().map(|op| op.invoke.client.as_str()).collect();
    for logged in &evidence.log {
        let Change::Granted { token, holder, .. } = &logged.event.change else { continue };
        if answered.contains(token) || !known.contains(holder.as_str()) {
            continue;
        }
        finding.look();
        let calls = doubtful.get_mut(&(holder.as_str(), logged.event.lease.as_str()));
        let won = calls.and_then(|calls| {
            let i = calls.iter().rposition(|(invoked, _)| *invoked < logged.place)?;
            // An acquire may win again if its earlier grant ended unnoticed.
            Some(if calls[i].1 { calls[i] } else { calls.remove(i) })
        });
        if won.is_none() {
            let place = last_no(evidence, holder, &logged.event.lease, logged.place);
            let says =
                format!("token {token} was granted to {holder}, but none of its calls can have won it");
            finding.broken(place, logged.place, says);
        }
    }
}

/// The index of this client's last response, which the grant contradicts.
fn last_no(evidence: &Evidence<'_>, holder: &str, lease: &str, place: usize) -> usize {
    let of =
        |op: &&super::evidence::Op<'_>| op.claims() && op.invoke.client == holder && op.invoke.lease == lease;
    // A response may arrive shortly after the contradicting event was observed.
    let until = evidence.at(place) + 1_000 * MS;
    let returns = evidence.ops.iter().filter(of).filter_map(|op| op.returned());
    returns.filter(|returned| evidence.at(*returned) <= until).max().unwrap_or(place)
}
