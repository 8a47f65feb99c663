//! A *direct* acquire takes a free lease for its whole ttl in one entry.
//!
//! Any other acquire first gets a short grant, in case its caller is gone. That becomes likely once
//! a request has waited, so an acquire stops being direct when it waits for the queue or a leader.
//!
//! For a lease, the driver only leaves the first claim at its whole ttl. A pool's acquire joins the
//! queue as usual, which chooses its slot. A claim of that slot then replaces the `GrantNext`.

use lease::{Claim, Command, GrantInfo, GrantNext, Key};

use super::queues::QueueId;
use super::{DueAnswer, Queue};
use crate::response::{Answer, Reading};

impl Queue {
    /// Marks the new acquire `id` as direct, or ends that.
    pub(crate) fn set_direct(&mut self, id: u64, is_direct: bool) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            acquire.is_direct = is_direct;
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
    pub(crate) fn command_for(&mut self, grant: GrantNext) -> Command {
        let offered = self.offered_slot(&grant.key).filter(|(id, _)| self.is_direct(*id));
        let Some((acquire, slot)) = offered.and_then(|(id, slot)| Some((self.acquires.get_mut(&id)?, slot)))
        else {
            return Command::GrantNext(grant);
        };
        acquire.is_direct = false;
        acquire.claimed_slot = Some(slot);
        Command::Claim(Claim { key: grant.key, ..acquire.claim.clone() })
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
        let slot = acquire.claimed_slot.take()?;
        let grant = granted.or(acquire.won)?;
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
