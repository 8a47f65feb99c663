//! H1, exclusive.

use std::collections::BTreeMap;

use super::evidence::Belief;
use super::{Evidence, Finding};

/// **H1.** Two clients never believe at the same instant that they hold the same lease. The rule
/// compares clients and not tokens, because one client with two overlapping beliefs is harmless.
///
/// Needs beliefs. Exceptions, which count as excused: an immediate revoke or a release by another
/// client; beliefs from before a manual recovery; a clock with a rate error above rho.
pub(crate) fn exclusive(evidence: &Evidence<'_>) -> Finding {
    let mut finding = Finding::default();
    // For each lease, keep the two beliefs that end last and belong to different clients.
    let mut last: BTreeMap<&str, (Belief<'_>, Option<Belief<'_>>)> = BTreeMap::new();
    for belief in &evidence.beliefs {
        finding.count();
        let Some((longest, other)) = last.get_mut(belief.lease) else {
            last.insert(belief.lease, (*belief, None));
            continue;
        };
        let rival = if longest.client == belief.client { other.as_ref() } else { Some(&*longest) };
        if let Some(rival) = rival.filter(|rival| rival.to > belief.from && belief.to > belief.from) {
            judge(evidence, rival, belief, &mut finding);
        }
        if belief.client == longest.client {
            *longest = if belief.to > longest.to { *belief } else { *longest };
        } else if belief.to > longest.to {
            *other = Some(std::mem::replace(longest, *belief));
        } else if other.is_none_or(|other| belief.to > other.to) {
            *other = Some(*belief);
        }
    }
    finding
}

fn judge(evidence: &Evidence<'_>, old: &Belief<'_>, new: &Belief<'_>, finding: &mut Finding) {
    let cut = [old, new].iter().any(|belief| evidence.cut.contains(&belief.token));
    let forgotten = evidence.recovered.iter().any(|at| old.from <= *at && *at <= new.from);
    if cut || forgotten || evidence.faults.beyond_rho(new.from) {
        finding.excused += 1;
        return;
    }
    let overlap_us = (old.to.min(new.to) - new.from) / 1_000;
    let message = format!(
        "{} and {} both believed that they held {}, under tokens {} and {}, for {overlap_us} us",
        old.client, new.client, new.lease, old.token, new.token
    );
    finding.broken(old.renewed, new.began, message);
}
