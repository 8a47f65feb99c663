//! H1, exclusive.
// promise:one-believer

use std::collections::BTreeMap;

use super::evidence::Belief;
use super::{Evidence, Finding};

/// **H1.** Two beliefs in the same lease never overlap. This includes two beliefs of one client,
/// because each part of a program that holds a grant acts as the only holder.
///
/// Needs beliefs. A belief counts for its kind of client only if it follows another client's
/// belief. Exceptions, which count as excused: an immediate revoke or a release by another client;
/// beliefs from before a manual recovery; a clock with a rate error above rho.
pub(crate) fn exclusive(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    // For each lease: the belief that began last, and all that were live when it began.
    let mut live: BTreeMap<&str, Vec<&Belief<'_>>> = BTreeMap::new();
    for belief in evidence.beliefs.iter().filter(|belief| belief.from < belief.to) {
        let rivals = live.entry(belief.lease).or_default();
        let is_handover = rivals.last().is_some_and(|previous| previous.client != belief.client);
        rivals.retain(|rival| rival.to > belief.from);
        let is_exempt = evidence.cut.contains(&belief.token) || evidence.faults.beyond_rho(belief.from);
        let conflict = rivals.iter().find(|rival| !is_exempt && !is_void(evidence, rival, belief));
        if let Some(rival) = conflict {
            finding.count();
            finding.broken(rival.renewed, belief.began, describe(rival, belief));
        } else if is_exempt || !rivals.is_empty() {
            finding.excuse();
        } else if is_handover {
            finding.count_for(belief.client);
        } else {
            finding.count();
        }
        rivals.push(belief);
    }
    finding
}

/// Whether an operator may have ended the grant of `old` before `new` began.
fn is_void(evidence: &Evidence<'_>, old: &Belief<'_>, new: &Belief<'_>) -> bool {
    evidence.cut.contains(&old.token)
        || evidence.recovered.iter().any(|at| (old.from..=new.from).contains(at))
}

fn describe(old: &Belief<'_>, new: &Belief<'_>) -> String {
    let overlap_us = (old.to.min(new.to) - new.from) / 1_000;
    format!(
        "{} believed that it held {} under token {}, and {} under token {}, both for {overlap_us} us",
        old.client, new.lease, old.token, new.client, new.token
    )
}
