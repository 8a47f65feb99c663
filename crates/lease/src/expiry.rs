//! Ends grants and cooldowns. This is the only place where a lease expires.
//!
//! A grant is *over* if its deadline is before the lease clock and it is unpinned, unconfirmed or
//! ending. A cooldown is over if its end is before the lease clock.
//!
//! Each batch starts with a *sweep*, which ends at most N such grants and cooldowns in (deadline,
//! token) order. A cooldown sorts by the token of the preceding grant. Anything that the sweep
//! leaves ends when a command touches its lease, so no outcome depends on N. The exception is a
//! transaction, which sees the [keys](crate::keys) of an overdue grant until that grant ends.
//!
//! * An expired grant ends at the time of the batch that ends it, not at its deadline, because
//!   readers saw it as held until then. Its cooldown starts at the same time.
//! * Only a confirmed, unrevoked grant ends as expired and starts a cooldown. The others end as
//!   revoked or unconfirmed.
//! * Ending a cooldown, including that of a restore, counts towards N. It produces no event, but
//!   adds the key to [`BatchResult::freed`](crate::BatchResult::freed).

use crate::record::{Expiry, Slot};
use crate::table::BatchState;
use crate::tokens::TokenState;
use crate::{EndReason, EventKind, Holder, Key, Successor, Table, Time, Ttl, planted};

/// How far beyond the lease clock a deadline counts as upcoming. The leader ticks far more often.
const LOOKAHEAD: Ttl = Ttl::from_millis(2_000);

impl Table {
    /// Ends at most `limit` grants and cooldowns that are over.
    pub(crate) fn sweep(&mut self, limit: u32, step: &mut BatchState) {
        for _ in 0..limit {
            let Some((_, slot)) = self.first_due(self.horizon()).filter(|(due, _)| due.at < self.now) else {
                return;
            };
            self.settle(slot, step);
            if let Some(slot) = step.maybe_unused.take() {
                self.collect_garbage(slot);
            }
        }
    }

    /// The earliest deadline of any cooldown, or of any grant that can expire. May reorganize the
    /// index, which affects no outcome.
    pub fn next_deadline(&mut self) -> Option<Time> {
        self.first_due(Time::from_nanos(u64::MAX)).map(|(due, _)| due.at)
    }

    /// [`Table::next_deadline`], if it is at most 2 s after the lease clock. This is cheaper, because
    /// it does not sort later deadlines, most of which an extend will move again.
    pub fn upcoming_deadline(&mut self) -> Option<Time> {
        self.first_due(self.horizon()).map(|(due, _)| due.at)
    }

    fn horizon(&self) -> Time {
        self.now.after(LOOKAHEAD)
    }

    /// Predicts the sweep of the next batch, given its stamp and limit, so that the leader can
    /// grant the freed keys to waiters in the same batch.
    ///
    /// Returns one item per swept lease, in sweep order: its key if it becomes free, and `None`
    /// otherwise.
    pub fn sweep_ahead(&self, now: Time, limit: u32) -> Vec<Option<Key>> {
        let due = self.deadlines.before(now, limit as usize, |slot| self.slab.get(slot)?.due());
        let freed = |slot: Slot| {
            let lease = self.lease(slot);
            let cools = self.spaces.get(lease.space).settings.cooldown > Ttl::ZERO;
            let goes_on = match (&lease.grant, lease.revoked()) {
                (Some(_), Some(revoked)) => revoked.heir.is_some(),
                (Some(_), None) => lease.confirmed && cools,
                (None, _) => false,
            };
            (!goes_on && self.pause_left_at(now).is_none()).then(|| self.key(slot))
        };
        due.into_iter().map(|(_, slot)| freed(slot)).collect()
    }

    fn first_due(&mut self, horizon: Time) -> Option<(Expiry, Slot)> {
        let slab = &self.slab;
        self.deadlines.first(horizon, |slot| slab.get(slot)?.due())
    }

    /// Ends the lease's grant or cooldown if it is over.
    pub(crate) fn settle(&mut self, slot: Slot, step: &mut BatchState) {
        let lease = self.lease(slot);
        if !lease.is_over(self.now) {
            return;
        }
        if lease.grant.is_some() {
            let why = lease.why_over();
            return self.end(slot, why, None, step);
        }
        step.applied.freed.push(self.key(slot));
        self.edit(slot, |lease| lease.end_cooldown());
        step.maybe_unused = Some(slot);
    }

    /// Ends the live grant of `slot`, and deletes its [keys](crate::keys). In the same step, grants
    /// the lease to `heir`, or else to the successor that a revoke named.
    pub(crate) fn end(&mut self, slot: Slot, why: EndReason, heir: Option<Successor>, step: &mut BatchState) {
        let (now, next, key) = (self.now, self.next_token, self.key(slot));
        if why == EndReason::Expired {
            self.note_expiry(slot, &key);
        }
        let lease = self.lease(slot);
        let before = lease.last_end().map(|end| end.token);
        let cooldown = self.spaces.get(lease.space).settings.cooldown;
        let space = lease.space;
        let held = lease.grant.as_ref().and_then(|grant| grant.since.get()).map(|since| since.until(now));
        let Some(end) = self.edit(slot, |lease| lease.finish(now, why, heir, cooldown, next)) else { return };
        if let Some(before) =
            before.filter(|token| self.tokens.get(*token) == Some((slot, TokenState::LastEnd)))
        {
            self.tokens.remove(before);
        }
        self.tokens.set(end.token, slot, TokenState::InHistory);
        self.spaces.get_mut(space).push_end(slot, end.clone(), held);
        if !(planted!(KeysOutliveGrant) && end.why == EndReason::Expired) {
            self.keys.end_grant(&key.namespace, end.token, &mut step.applied.changed_keys);
        }
        step.maybe_unused = Some(slot);
        // If this batch made the grant, its key was free before the batch or is already in `freed`.
        if end.token < step.first {
            step.applied.freed.push(key.clone());
        }
        self.emit(EventKind::Ended { key: key.clone(), end: (*end).clone() }, step);
        if self.lease(slot).grant.is_some() {
            self.mint(slot);
            let holder = Holder::unchecked(self.lease(slot).holder());
            self.begin_grant(slot, key, holder, step);
        }
    }
}
