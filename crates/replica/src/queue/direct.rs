//! A *direct* acquire takes a free lease for its whole ttl in one entry.
//!
//! Any other acquire first gets a short grant, in case its caller is gone. That becomes likely once
//! a request has waited, so an acquire stops being direct when it waits for the queue or a leader.
//!
//! For a lease, the driver only leaves the first claim at its whole ttl. A pool's acquire joins the
//! queue as usual, which chooses its slot. A claim of that slot then replaces the `GrantNext`.

use lease::batches::Command;
use lease::{Claim, GrantInfo, GrantNext, Key, Table};

use super::queues::QueueId;
use super::{DueAnswer, Queue};
use crate::response::{Answer, Reading};

/// A claim in flight, which takes a slot for a direct acquire.
pub(super) struct SlotClaim {
    slot: u32,
    /// A grant to its waiter that was applied meanwhile. A transfer can add a second one.
    applied: Option<(u32, GrantInfo)>,
}

impl SlotClaim {
    /// Prefers the claim's own slot, because any other ends at its confirmation timeout.
    pub(super) fn note_applied(&mut self, slot: u32, grant: GrantInfo) {
        if slot == self.slot || self.applied.is_none() {
            self.applied = Some((slot, grant));
        }
    }
}

impl Queue {
    /// Sets whether acquire `id` is direct.
    pub(crate) fn set_direct(&mut self, id: u64, is_direct: bool) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            acquire.is_direct = is_direct;
            acquire.was_direct |= is_direct;
        }
    }

    /// Whether acquire `id` is direct, and its caller still waits.
    pub(crate) fn is_direct(&self, id: u64) -> bool {
        self.acquires.get(&id).is_some_and(|acquire| acquire.is_direct && !acquire.given_up)
    }

    /// Records that all acquires have had to wait for a leader.
    pub(crate) fn end_direct(&mut self) {
        for acquire in self.acquires.values_mut() {
            acquire.is_direct = false;
        }
    }

    /// The command that makes `grant`, which the queue has just offered.
    pub(crate) fn command_for(&mut self, grant: GrantNext, table: &Table) -> Command {
        // A confirmed grant of a pinned slot would never end if its response were lost.
        if let Some((id, slot)) = self.offered_slot(&grant.key)
            && self.is_direct(id)
            && table.get(&grant.key).is_none_or(|lease| lease.pins.is_empty())
            && let Some(acquire) = self.acquires.get_mut(&id)
        {
            acquire.is_direct = false;
            acquire.slot_claim = Some(Box::new(SlotClaim { slot, applied: None }));
            return Command::Claim(Claim {
                key: grant.key,
                options: grant.to.options,
                ..acquire.claim.clone()
            });
        }
        Command::GrantNext(grant)
    }

    /// Completes the claim of the slot `key`, if one is in flight. Call it before [`Queue::settle`].
    ///
    /// Only the claim's own outcome proves that the ttl began after the acquire was sent. Without
    /// one, a grant that was applied meanwhile is reported as unconfirmed.
    pub(crate) fn settle_claim(
        &mut self,
        key: &Key,
        granted: Option<GrantInfo>,
        at: Reading,
    ) -> Option<DueAnswer> {
        let (id, _) = self.offered_slot(key)?;
        let acquire = self.acquires.get_mut(&id)?;
        let claim = acquire.slot_claim.take()?;
        let (slot, grant) = granted.map(|grant| (claim.slot, grant)).or(claim.applied)?;
        Some((self.take(id)?, Answer::Slot { slot, grant, at }))
    }

    /// The pool's acquire to which the lease `key` is offered, and the number of that slot.
    fn offered_slot(&self, key: &Key) -> Option<(u64, u32)> {
        let (id @ QueueId::Pool(_), slot) = self.queues.offering(key)? else { return None };
        let queue = self.queues.get(&id)?;
        let (_, identity) = queue.offers.iter().find(|(offered, _)| *offered == slot)?;
        Some((queue.waiter(identity)?.acquire_id()?, slot))
    }
}
