//! H11, sets of leases.

use std::collections::BTreeMap;

use super::evidence::{Lifetime, Op};
use super::{Evidence, Finding, Part};

/// **H11.** A call for several leases succeeds only if all its grants were live at one revision. A
/// claim of several leases grants all of them in one step, or none, whatever its response is.
///
/// Needs the log and calls, and a client of its own for each claim of several leases. Exception:
/// the watches have missed changes next to the claim's grants.
pub(crate) fn sets(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    let mut sets: BTreeMap<u64, Vec<&Op<'_>>> = BTreeMap::new();
    for op in &evidence.ops {
        if let Some(set) = op.invoke.set {
            sets.entry(set).or_default().push(op);
        }
    }
    let mut tokens: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (token, grant) in &evidence.grants {
        tokens.entry(grant.holder).or_default().push(*token);
    }
    for set in sets.values() {
        together(evidence, set, &mut finding);
        if let Some(tokens) = tokens.get(set[0].invoke.client.as_str()).filter(|_| !set[0].waits()) {
            one_step(evidence, set, tokens, &mut finding);
        }
    }
    finding
}

fn together(evidence: &Evidence<'_>, set: &[&Op<'_>], finding: &mut Finding) {
    let grants: Option<Vec<&Lifetime<'_>>> =
        set.iter().map(|op| evidence.grants.get(&op.granted()?)).collect();
    let Some(grants) = grants else { return };
    let client = &set[0].invoke.client;
    finding.count_for(client);
    let last_start = grants.iter().map(|grant| grant.granted).max();
    let first_end = grants.iter().filter_map(|grant| grant.ended).map(|(ended, _)| ended).min();
    if let Some((end, start)) = first_end.zip(last_start).filter(|(end, start)| end < start) {
        let (end, start) = (evidence.log[end], evidence.log[start]);
        let (lost, won) = (&end.event.lease, &start.event.lease);
        let message = format!("{client} got {lost} and {won} from one call, but never held both at once");
        finding.broken(end.index, start.index, message);
    }
}

/// Checks the client's grants. `tokens` are all of its tokens, in order, and at least one.
fn one_step(evidence: &Evidence<'_>, set: &[&Op<'_>], tokens: &[u64], finding: &mut Finding) {
    let (lowest, highest) = (tokens[0], tokens[tokens.len() - 1]);
    let [first, last] = [lowest, highest].map(|token| evidence.log[evidence.grants[&token].granted]);
    if !evidence.is_complete(first.event.revision.saturating_sub(1).max(1), last.event.revision + 1) {
        return finding.excuse();
    }
    finding.count_in(Part::Atomic);
    let has_all = set.iter().all(|op| tokens.iter().any(|token| evidence.grants[token].lease == op.lease));
    // Tokens are counted cluster-wide, so the tokens of one step are consecutive.
    if !has_all || highest - lowest + 1 != set.len() as u64 {
        let (client, count) = (&set[0].invoke.client, set.len());
        let message =
            format!("{client} claimed {count} leases in one step, but was granted the tokens {tokens:?}");
        finding.broken(set[0].invoked, last.index, message);
    }
}
