//! A pool's waiter gets only a slot within its own size. The queue grants it no second slot, and it
//! never has two confirmed ones. All clients that hold slots have asked for the same size. Together
//! with `one_believer`, at most N clients believe that they hold a slot of a pool of N.

use std::collections::{BTreeMap, BTreeSet};

use lease::batches::Command;
use lease::{Change, GrantNext, Instance, Key, Outcome, Token};
use replica::Handle;

use super::{CheckResult, CommittedEntry, Ledger};

#[derive(Default)]
pub(crate) struct PoolSlots {
    /// The pool size of each acquire. Each has its own instance.
    pub(super) sizes: BTreeMap<Instance, u32>,
    /// The last slot that the queue granted to each of them.
    pub(super) granted: BTreeMap<Instance, Token>,
    /// Whether the run has had a cluster version whose grants record no size.
    has_older_grants: bool,
    /// Whether an entry was committed.
    has_entry: bool,
}

/// The size whose waiters are owed the pool's free slots: that of the held slots, or else the only
/// size that waits.
pub(crate) fn owed_size(leader: &Handle, pool: &Key) -> Option<u32> {
    leader.peek(|table, _| table.pool_size(pool)).or_else(|| {
        let waiters = leader.pool_queue(pool, usize::MAX)?.waiters;
        let size = waiters.first()?.slots;
        size.filter(|_| waiters.iter().all(|waiter| waiter.slots == size))
    })
}

impl PoolSlots {
    pub(super) fn committed(&mut self, ledger: &Ledger, entry: &CommittedEntry<'_>) -> CheckResult {
        self.has_older_grants |= entry.table.settings().cluster_version == lease::CLUSTER_VERSION_SERVED;
        // The first entry can raise the version after its grants, so no table shows the older one.
        if !std::mem::replace(&mut self.has_entry, true) {
            self.has_older_grants |= entry.outcomes().any(|(request, outcome)| {
                matches!((&request.command, outcome), (Command::Set { changes, .. }, Outcome::Set { .. })
                    if changes.iter().any(|change| matches!(change, Change::ClusterVersion(_))))
            });
        }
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
        let mut first = None;
        for (key, grant) in ledger.deadlines.keys().filter_map(|token| entry.table.grant(*token)) {
            let Some(size) = self.sizes.get(&grant.instance) else { continue };
            if key.pool().is_none_or(|(_, slot)| slot >= *size) {
                return Err(format!("{} has {key}, but its pool has {size} slots", grant.holder));
            }
            let is_current = !self.has_older_grants && entry.table.now() <= grant.deadline;
            if is_current && *first.get_or_insert(size) != size {
                return Err(format!(
                    "{} has {key} of {size} slots, beside a holder with another size",
                    grant.holder
                ));
            }
            if grant.confirmed && !confirmed.insert(grant.instance) {
                return Err(format!("{} has confirmed {key} and another slot", grant.holder));
            }
        }
        Ok(())
    }
}
