//! H8, liveness.
// promise:automatic-recovery

use std::collections::{BTreeMap, BTreeSet};

use super::evidence::Op;
use super::{Evidence, Finding, MS, Part, SECOND};
use crate::history::{Answer, Call, Fact};

/// **H8.** Soon after the last fault, every member is ready, has caught up, and can serve a claim
/// and its release. Outside fault periods, a session never loses its lease, provided that the ttl
/// leaves two seconds for each extend.
///
/// Needs faults, member states, calls that name their member, and beliefs. Exceptions: a revoke, or
/// a release by another client. In a history without faults, only the second part is checked. It
/// counts one fact for each whole ttl that a belief lasted outside the fault periods, because a
/// shorter belief needs no extend.
pub(crate) fn liveness(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    if let Some(open) = evidence.faults.open() {
        finding.broken(open, evidence.records.len() - 1, "a fault was never healed".to_owned());
    } else if let Some((_, index)) = evidence.faults.last_end() {
        healed(evidence, index, &mut finding);
    }
    kept(evidence, &mut finding);
    finding
}

fn healed(evidence: &Evidence<'_>, lifted: usize, finding: &mut Finding) {
    let from = evidence.at(lifted);
    let by = from.saturating_add(evidence.limits.heal);
    let before = evidence.records[..lifted].iter();
    let wanted = before.filter_map(|record| match &record.what {
        Fact::Event(event) => Some(event.revision),
        _ => None,
    });
    let wanted = wanted.max().unwrap_or(0);
    let in_time = evidence.records[lifted..].iter().take_while(|record| record.at <= by);
    let well: BTreeSet<u64> = in_time
        .filter_map(|record| match &record.what {
            Fact::Member(state) if state.ready && state.revision >= wanted => Some(state.member),
            _ => None,
        })
        .collect();
    let probes = probes(evidence, lifted, by);
    let last = evidence.records.len() - 1;
    let seconds = evidence.limits.heal / SECOND;
    for member in members(evidence) {
        finding.count_in(Part::Recovery);
        if !well.contains(&member) {
            let message = format!(
                "member {member} was not ready and at revision {wanted} within {seconds} s of the last fault"
            );
            finding.broken(lifted, last, message);
        }
        if !probes.get(&member).is_some_and(|done| done.0 && done.1) {
            let message = format!(
                "no claim and release through member {member} succeeded within {seconds} s of the \
                 last fault"
            );
            finding.broken(lifted, last, message);
        }
    }
}

fn members(evidence: &Evidence<'_>) -> BTreeSet<u64> {
    let named = evidence.records.iter().filter_map(|record| match &record.what {
        Fact::Event(event) => Some(event.member),
        Fact::Member(member) => Some(member.member),
        Fact::Invoke(invoke) => invoke.through,
        _ => None,
    });
    named.collect()
}

/// For each member, whether a claim and a release succeeded through it in time.
fn probes(evidence: &Evidence<'_>, lifted: usize, by: u64) -> BTreeMap<u64, (bool, bool)> {
    let mut done: BTreeMap<u64, (bool, bool)> = BTreeMap::new();
    let in_time =
        |op: &&Op<'_>| op.invoked > lifted && op.returned().is_some_and(|index| evidence.at(index) <= by);
    for op in evidence.ops.iter().filter(in_time) {
        let Some(member) = op.invoke.through else { continue };
        let of = done.entry(member).or_default();
        match (&op.invoke.call, op.answer) {
            (Call::Claim { .. }, Some((Answer::Granted { .. }, _))) => of.0 = true,
            (Call::Release { .. }, Some((Answer::Done, _))) => of.1 = true,
            _ => {}
        }
    }
    done
}

/// The time that the ttl must leave for an extend. A session sends the extend after a third of the
/// ttl.
const ENOUGH: u64 = 2 * SECOND;

/// A fault that begins this soon after the last observation of a belief may have ended it.
const UNOBSERVED: u64 = SECOND;

fn kept(evidence: &Evidence<'_>, finding: &mut Finding) {
    for belief in &evidence.beliefs {
        let Fact::Believe(news) = &evidence.records[belief.renewed].what else { continue };
        let ttl = news.ttl_ms.saturating_mul(MS);
        if !news.kept || ttl / 3 * 2 < ENOUGH {
            continue;
        }
        for _ in 0..evidence.faults.calm_stretches(belief.from, belief.to.min(evidence.end()), ttl) {
            finding.count_for(belief.client);
        }
        let end = belief.doubted.unwrap_or(belief.renewed);
        let given_up = match &evidence.records[end].what {
            Fact::Doubt(doubt) => doubt.why == "released",
            _ => belief.to >= evidence.end(),
        };
        if given_up {
            continue;
        }
        // The last successful extend was sent less than a ttl before the belief's deadline.
        let is_disturbed =
            evidence.faults.within(news.until.saturating_sub(ttl), news.until.saturating_add(UNOBSERVED));
        let is_taken = evidence.cut.contains(&belief.token) || revoked(evidence, belief.token);
        if is_disturbed || is_taken || evidence.gone.contains_key(belief.client) {
            finding.excuse();
            continue;
        }
        let message = format!(
            "{} lost {} although it kept extending it and there was no fault",
            belief.client, belief.lease
        );
        finding.broken(belief.renewed, end, message);
    }
}

fn revoked(evidence: &Evidence<'_>, token: u64) -> bool {
    evidence.grants.get(&token).and_then(|grant| grant.ended).is_some_and(|(_, why)| why == "revoked")
}
