//! A pool's waiter gets only a slot within its own size. The queue grants it no second slot, and it
//! never has two confirmed ones. Together with `one_believer`, at most N clients of size N believe
//! that they hold a slot.

use std::collections::{BTreeMap, BTreeSet};

use lease::batches::Command;
use lease::{GrantNext, Instance, Outcome, Token};

use super::{CheckResult, CommittedEntry, Ledger};

#[derive(Default)]
pub(crate) struct PoolSlots {
    /// The pool size of each acquire. Each has its own instance.
    pub(super) sizes: BTreeMap<Instance, u32>,
    /// The last slot that the queue granted to each of them.
    pub(super) granted: BTreeMap<Instance, Token>,
}

impl PoolSlots {
    pub(super) fn committed(&mut self, ledger: &Ledger, entry: &CommittedEntry<'_>) -> CheckResult {
        if self.sizes.is_empty() {
            return Ok(());
        }
        for (request, outcome) in entry.outcomes() {
            let (holder, instance) = match &request.command {
                Command::GrantNext(GrantNext { to, .. }) => (&to.holder, to.instance),
                Command::Claim(claim) => (&claim.holder, claim.instance),
                _ => continue,
            };
            if let Outcome::Granted(grant) = outcome
                && self.sizes.contains_key(&instance)
                && let Some((key, _)) =
                    self.granted.insert(instance, grant.token).and_then(|earlier| entry.table.grant(earlier))
            {
                return Err(format!(
                    "{} has {key}, and got another slot under token {}",
                    holder, grant.token
                ));
            }
        }
        let mut confirmed = BTreeSet::new();
        for (key, grant) in ledger.deadlines.keys().filter_map(|token| entry.table.grant(*token)) {
            let Some(size) = self.sizes.get(&grant.instance) else { continue };
            if key.pool().is_none_or(|(_, slot)| slot >= *size) {
                return Err(format!("{} has {key}, but its pool has {size} slots", grant.holder));
            }
            if grant.confirmed && !confirmed.insert(grant.instance) {
                return Err(format!("{} has confirmed {key} and another slot", grant.holder));
            }
        }
        Ok(())
    }
}
