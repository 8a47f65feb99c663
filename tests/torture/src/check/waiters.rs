//! H7, waiters.
// promise:waiting-in-order

use super::evidence::Op;
use super::{Evidence, Finding, MS, Part};
use crate::history::{Answer, Call, Nanos};

/// How long after its timeout a wait may stay unanswered. By then its client gives up on the
/// member.
const SLACK: Nanos = 5_000 * MS;
/// One in this many waiters may be notified late.
const OF: usize = 1_000;

/// **H7.** Each wait ends once. If it reports the lease as free at a revision, the log must agree.
/// That revision must be at least the requested one. Without a requested revision, the response
/// must not be stale. Outside fault periods, the notification is prompt.
///
/// Needs the log and waits. Exception: the wait of a crashed client need not end.
pub(crate) fn waiters(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    if let Some((first, second)) = evidence.answered_twice.first() {
        finding.broken(*first, *second, "a call was answered twice".to_owned());
    }
    let mut delays = Vec::new();
    for op in &evidence.ops {
        let Call::Wait { after, timeout_ms } = op.invoke.call else { continue };
        match op.answer {
            Some((Answer::Free { revision }, index)) => {
                notified(evidence, op, after, *revision, index, &mut finding);
                delays.extend(delay(evidence, op, *revision, index, &mut finding));
            }
            Some(_) => finding.count(),
            None => unended(evidence, op, timeout_ms, &mut finding),
        }
    }
    in_time(evidence, delays, &mut finding);
    finding
}

fn notified(
    evidence: &Evidence<'_>,
    op: &Op<'_>,
    wanted: Option<u64>,
    revision: u64,
    index: usize,
    finding: &mut Finding,
) {
    finding.count();
    let lease = &op.invoke.lease;
    if let Some(wanted) = wanted.filter(|wanted| *wanted > revision) {
        let message =
            format!("a wait for {lease} after revision {wanted} was answered from revision {revision}");
        finding.broken(op.invoked, index, message);
    }
    let (before, after) = evidence.around(lease, revision);
    if let Some((before, held)) = before.and_then(|before| Some((before, evidence.held_after(before)?))) {
        let message =
            format!("a wait reported {lease} free at revision {revision}, but token {held} held it");
        finding.broken(evidence.log[before].index, index, message);
    }
    // A wait with a revision asks whether the lease has been free since then, so a lagging member
    // may answer it.
    let after = after.filter(|_| wanted.is_none());
    if let Some(after) = after.filter(|after| evidence.seen_at(*after) < evidence.at(op.invoked)) {
        let message =
            format!("a wait reported {lease} free at revision {revision}, which was stale before the call");
        finding.broken(evidence.log[after].index, index, message);
    }
}

/// The delay from freeing the lease to notifying the waiter. `None` if the lease was already free,
/// or a fault interfered.
fn delay(
    evidence: &Evidence<'_>,
    op: &Op<'_>,
    revision: u64,
    index: usize,
    finding: &mut Finding,
) -> Option<(Nanos, usize, usize)> {
    let freed = evidence.log[evidence.around(&op.invoke.lease, revision).0?].index;
    let (asked, seen, notified) = (evidence.at(op.invoked), evidence.at(freed), evidence.at(index));
    if seen <= asked {
        return None;
    }
    if evidence.faults.within(asked, notified) {
        finding.excuse();
        return None;
    }
    finding.count_in(Part::Delay);
    Some((notified.saturating_sub(seen), freed, index))
}

fn unended(evidence: &Evidence<'_>, op: &Op<'_>, timeout_ms: u64, finding: &mut Finding) {
    let ends = evidence.at(op.invoked) + timeout_ms.saturating_mul(MS) + SLACK;
    if evidence.gone.contains_key(op.invoke.client.as_str()) {
        finding.excuse();
    } else if ends < evidence.end() {
        let lease = &op.invoke.lease;
        let message = format!("a wait for {lease} with a timeout of {timeout_ms} ms never ended");
        finding.broken(op.invoked, evidence.records.len() - 1, message);
    }
}

fn in_time(evidence: &Evidence<'_>, mut delays: Vec<(Nanos, usize, usize)>, finding: &mut Finding) {
    delays.sort_unstable();
    let allowed = delays.len() / OF;
    let Some((delay, freed, notified)) = delays.iter().rev().nth(allowed) else { return };
    if *delay > evidence.limits.notified {
        let (delay_ms, limit_ms) = (delay / MS, evidence.limits.notified / MS);
        let waits = delays.len();
        let message = format!(
            "more than one in {OF} of {waits} waiters were notified late: this one after {delay_ms} \
             ms; the limit is {limit_ms} ms"
        );
        finding.broken(*freed, *notified, message);
    }
}
