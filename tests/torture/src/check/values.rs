//! H12, values.

use std::collections::BTreeMap;

use super::evidence::{LogEntry, Op};
use super::{Evidence, Finding, Part};
use crate::history::{Answer, Change};

/// The changes that set the value of each grant, by token and in the order of the log.
type Values<'a> = BTreeMap<u64, Vec<(&'a str, LogEntry<'a>)>>;

/// **H12.** A grant has only values that its holder sent, and each acknowledged value is in the
/// log. A read returns the value at its revision, and misses no value that was acknowledged before
/// the read began.
///
/// Needs the log and calls. Exception: the watches have missed changes during the grant.
pub(crate) fn values(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    let mut values = Values::new();
    for entry in &evidence.log {
        if let Change::Granted { token, value: Some(value), .. } | Change::Valued { token, value } =
            &entry.event.change
        {
            values.entry(*token).or_default().push((value, *entry));
        }
    }
    let mut calls: BTreeMap<&str, Vec<&Op<'_>>> = BTreeMap::new();
    for op in &evidence.ops {
        calls.entry(&op.invoke.client).or_default().extend(op.invoke.value.is_some().then_some(op));
    }
    for (token, grant) in &evidence.grants {
        // The rig's own clients record no calls.
        let Some(calls) = calls.get(grant.holder) else { continue };
        for (value, entry) in values.get(token).into_iter().flatten() {
            let is_sent =
                |op: &&Op<'_>| op.invoke.value.as_deref() == Some(*value) && op.invoked < entry.index;
            if !calls.iter().any(is_sent) {
                let message =
                    format!("token {token} got the value {value:?}, which {} had not sent", grant.holder);
                finding.broken(evidence.log[grant.granted].index, entry.index, message);
            }
        }
    }
    // For each token: the responses that acknowledged a value, and the revision of that value.
    let mut acknowledged: BTreeMap<u64, Vec<(usize, u64)>> = BTreeMap::new();
    for op in &evidence.ops {
        if let Some((token, returned, revision)) = written(evidence, &values, op, &mut finding) {
            acknowledged.entry(token).or_default().push((returned, revision));
        }
    }
    for op in &evidence.ops {
        read(evidence, &values, &acknowledged, op, &mut finding);
    }
    finding
}

/// Checks a call that set a value. Returns its token, its response, and the value's revision.
fn written(
    evidence: &Evidence<'_>,
    values: &Values<'_>,
    op: &Op<'_>,
    finding: &mut Finding,
) -> Option<(u64, usize, u64)> {
    let (sent, token, returned) = (op.invoke.value.as_deref()?, op.granted()?, op.returned()?);
    if let Some((_, entry)) = values.get(&token).into_iter().flatten().find(|(value, _)| *value == sent) {
        finding.count_for(&op.invoke.client);
        return Some((token, returned, entry.event.revision));
    }
    let grant = evidence.grants.get(&token)?;
    let (start, end) = (evidence.log[grant.granted], evidence.log[grant.ended?.0]);
    if evidence.is_complete(start.event.revision, end.event.revision) {
        let message = format!("the value {sent:?} was acknowledged, but token {token} never had it");
        finding.broken(returned, end.index, message);
    } else {
        finding.excuse();
    }
    None
}

fn read(
    evidence: &Evidence<'_>,
    values: &Values<'_>,
    acknowledged: &BTreeMap<u64, Vec<(usize, u64)>>,
    op: &Op<'_>,
    finding: &mut Finding,
) {
    let Some((Answer::Seen { token: Some(token), revision, value: seen }, returned)) = op.answer else {
        return;
    };
    let Some(grant) = evidence.grants.get(token) else { return };
    let changes = values.get(token).map_or(&[][..], Vec::as_slice);
    if seen.is_none() && changes.is_empty() {
        return;
    }
    let start = evidence.log[grant.granted];
    if !evidence.is_complete(start.event.revision, *revision) {
        return finding.excuse();
    }
    finding.count_in(Part::Read);
    let current = changes.iter().rfind(|(_, entry)| entry.event.revision <= *revision);
    let logged = current.map(|(value, _)| *value);
    if seen.as_deref() != logged {
        let message =
            format!("{} had the value {logged:?} at revision {revision}, but a read saw {seen:?}", op.lease);
        finding.broken(current.map_or(start.index, |(_, entry)| entry.index), returned, message);
    }
    let mut earlier = acknowledged.get(token).into_iter().flatten().filter(|(index, _)| *index < op.invoked);
    if let Some((index, _)) = earlier.find(|(_, set_at)| set_at > revision) {
        let message = format!("a read of {} missed a value that was acknowledged before it began", op.lease);
        finding.broken(*index, returned, message);
    }
}
