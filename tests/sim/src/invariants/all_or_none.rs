//! A claim of several names gets a grant for each of them, or none at all.

use lease::{EventKind, Outcome};

use super::{CheckResult, CommittedEntry};

pub(super) fn committed(entry: &CommittedEntry<'_>) -> CheckResult {
    for (request, outcome) in entry.outcomes() {
        let Outcome::GrantedAll(grants) = outcome else { continue };
        for (at, claim) in request.command.claims().iter().enumerate() {
            let owner = grants.get(at).and_then(|grant| entry.table.grant_owner(grant.token));
            if !owner.is_some_and(|owner| owner.is_of(&claim.key) && owner.instance == claim.instance) {
                return Err(format!("{:?} succeeded without a grant of {}", request.command, claim.key));
            }
        }
    }
    // Only a claim makes a grant that starts confirmed.
    for event in &entry.applied.events {
        if let EventKind::Granted { key, token, confirmed: true, .. } = &event.what
            && entry.moved().all(|reported| reported != *token)
        {
            return Err(format!("{key} was granted under token {token}, but no claim of it succeeded"));
        }
    }
    Ok(())
}
