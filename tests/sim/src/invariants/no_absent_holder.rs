//! An acquire of a free lease is first granted for at most the confirmation timeout. It gets the
//! full ttl only after its member has seen that the caller is still there. Direct acquires are exempt.

use std::collections::BTreeSet;

use lease::batches::Command;
use lease::{CONFIRM_MAX, Claim, EventKind, Holder, Instance, Outcome, Seq};

use super::{CheckResult, CommittedEntry};

/// The claims that belong to acquires.
#[derive(Default)]
pub(crate) struct NoAbsentHolder(BTreeSet<(Holder, Instance, Seq)>);

impl NoAbsentHolder {
    /// Records the claim of an acquire.
    pub(crate) fn acquires(&mut self, claim: &Claim) {
        self.0.insert((claim.holder.clone(), claim.instance, claim.seq));
    }

    pub(super) fn committed(&self, entry: &CommittedEntry<'_>) -> CheckResult {
        for (request, outcome) in entry.outcomes() {
            let (Command::Claim(claim), Outcome::Granted(granted)) = (&request.command, outcome) else {
                continue;
            };
            let by_acquire = self.0.contains(&(claim.holder.clone(), claim.instance, claim.seq));
            let is_new = |what: &EventKind| matches!(what, EventKind::Granted { token, .. } if *token == granted.token);
            let is_new = entry.applied.events.iter().any(|event| is_new(&event.what));
            if by_acquire && is_new && granted.ttl > CONFIRM_MAX {
                return Err(format!(
                    "{}: an acquire of {} was granted token {} for {}, and its caller may be gone",
                    claim.key, claim.holder, granted.token, granted.ttl
                ));
            }
        }
        Ok(())
    }
}
