//! H2, fencing.
// promise:fencing

use std::collections::BTreeMap;

use super::{Evidence, Finding};
use crate::history::{Change, Fact};

/// **H2.** Tokens are valid fencing tokens:
/// 1. They increase with every grant, across the cluster and across restarts and restores.
/// 2. A new grant's token exceeds every token that was returned before its call started.
/// 3. A token never names two grants.
/// 4. A fenced resource never accepts a token after a higher one of the same lease.
///
/// Needs the log for 1 and 3, responses for 2, and writes for 4. There are no exceptions. Accepting
/// a torn tail may repeat tokens, so check such a history only up to that point.
pub(crate) fn fencing(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    rising_in_the_log(evidence, &mut finding);
    rising_in_time(evidence, &mut finding);
    one_grant_each(evidence, &mut finding);
    fenced(evidence, &mut finding);
    finding
}

fn rising_in_the_log(evidence: &Evidence<'_>, finding: &mut Finding) {
    let mut highest: Option<(u64, usize)> = None;
    for logged in &evidence.log {
        let Change::Granted { token, .. } = &logged.event.change else { continue };
        finding.count();
        if let Some((high, index)) = highest.filter(|(high, _)| high >= token) {
            finding.broken(index, logged.index, format!("token {token} was granted after token {high}"));
        }
        highest = Some((*token, logged.index));
    }
}

/// A new grant's token is higher than every token returned before its call was made.
fn rising_in_time(evidence: &Evidence<'_>, finding: &mut Finding) {
    // Only the first response with a token counts. Later ones are extends.
    let first = &evidence.won;
    let mut by_invoke: Vec<(usize, u64)> =
        first.iter().map(|(token, (invoked, _))| (*invoked, *token)).collect();
    let mut by_return: Vec<(usize, u64)> =
        first.iter().map(|(token, (_, returned))| (*returned, *token)).collect();
    by_invoke.sort_unstable();
    by_return.sort_unstable();
    let mut answered = by_return.into_iter().peekable();
    let mut highest: Option<(u64, usize)> = None;
    for (invoked, token) in by_invoke {
        // Only a token of the log shows that this kind of client competes with the others.
        match evidence.grants.get(&token) {
            Some(grant) => finding.count_for(grant.holder),
            None => finding.count(),
        }
        while let Some((returned, earlier)) = answered.next_if(|(returned, _)| *returned < invoked) {
            highest = highest.max(Some((earlier, returned)));
        }
        if let Some((high, returned)) = highest.filter(|(high, _)| *high > token) {
            let message = format!("token {token} was won by a call made after token {high} was answered");
            finding.broken(returned, first[&token].1, message);
        }
    }
}

fn one_grant_each(evidence: &Evidence<'_>, finding: &mut Finding) {
    let mut names: BTreeMap<u64, (&str, &str, usize)> = BTreeMap::new();
    let mut name = |token: u64, lease, holder, index, finding: &mut Finding| {
        finding.count();
        let (known, of, first) = *names.entry(token).or_insert((lease, holder, index));
        if (known, of) != (lease, holder) {
            let message = format!("token {token} names {known} held by {of}, and {lease} held by {holder}");
            finding.broken(first, index, message);
        }
    };
    for logged in &evidence.log {
        if let Change::Granted { token, holder, .. } = &logged.event.change {
            name(*token, logged.event.lease.as_str(), holder.as_str(), logged.index, finding);
        }
    }
    for op in &evidence.ops {
        if let (Some(token), Some(index)) = (op.granted(), op.returned()) {
            name(token, op.lease, &op.invoke.client, index, finding);
        }
    }
    for belief in &evidence.beliefs {
        name(belief.token, belief.lease, belief.client, belief.began, finding);
    }
}

fn fenced(evidence: &Evidence<'_>, finding: &mut Finding) {
    let mut highest: BTreeMap<&str, (u64, usize)> = BTreeMap::new();
    for (index, record) in evidence.records.iter().enumerate() {
        let Fact::Fenced(write) = &record.what else { continue };
        finding.count();
        if !write.accepted {
            continue;
        }
        let (high, first) = highest.entry(&write.lease).or_insert((write.token, index));
        if write.token < *high {
            let message =
                format!("the resource of {} accepted token {} after token {high}", write.lease, write.token);
            finding.broken(*first, index, message);
        } else {
            (*high, *first) = (write.token, index);
        }
    }
}
