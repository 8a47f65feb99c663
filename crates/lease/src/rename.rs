//! Moves a lease to another key, with its token, deadline, pins, cooldown and history.
//!
//! The table knows nothing of Unicode. The server's migration finds the texts that are not
//! normalized, and sends a [`Rename`] for each such lease. If the new key has a record too, only
//! one record stays, and it gets the pins of both:
//!
//! * If clients may believe in both, both grants are revoked. The key then refuses all claims until
//!   the later deadline. Keeping one grant would be unsafe, because its holder could release it early.
//! * Otherwise the record that protects more stays: a grant, then the longer cooldown, then the
//!   newer history.
//!
//! A rename emits no event unless it ends a grant, so no watch may be open.

use crate::history::Item;
use crate::record::{Lease, Slot};
use crate::table::BatchState;
use crate::tokens::TokenState;
use crate::{
    EndReason, Entity, Holder, Key, NAMESPACES_MAX, Outcome, PINS_MAX, Reason, Refusal, Rename, Resource,
    Table, Time, Token,
};

/// The reason with which a rename revokes a grant.
const HELD_TWICE: &str = "the name was held in two Unicode spellings";

impl Table {
    pub(crate) fn validate_rename(&self, rename: &Rename) -> Result<(), Refusal> {
        let Some(source) = self.slot(&rename.from) else { return Ok(()) };
        if self.has_keys(source) {
            return Err(Refusal::Settings("a lease with etcd's keys cannot be renamed".to_owned()));
        }
        if self.spaces.len() >= NAMESPACES_MAX && self.spaces.find(&rename.to.namespace).is_none() {
            return Err(Refusal::Full { what: Resource::Namespaces, limit: NAMESPACES_MAX as u64 });
        }
        Ok(())
    }

    pub(crate) fn rename(&mut self, source: Option<Slot>, rename: &Rename, step: &mut BatchState) -> Outcome {
        let Some(source) = source else { return Outcome::Done };
        self.edit(source, |lease| respell(lease, &rename.spellings));
        if rename.from == rename.to {
            return Outcome::Done;
        }
        let old_space = self.lease(source).space;
        let was_taken = !self.lease(source).is_free();
        let survivor = match self.slot(&rename.to) {
            Some(target) => self.merge(source, target, step),
            None => source,
        };
        if was_taken && !step.applied.freed.contains(&rename.from) {
            step.applied.freed.push(rename.from.clone());
        }
        let slot = if survivor == source { self.move_record(source, &rename.to) } else { survivor };
        step.maybe_unused = Some(slot);
        if old_space != self.lease(slot).space {
            self.trim(old_space);
        }
        Outcome::Done
    }

    /// Removes one of two records, and returns the other.
    fn merge(&mut self, source: Slot, target: Slot, step: &mut BatchState) -> Slot {
        self.settle(target, step);
        if may_be_believed(self.lease(source)) && may_be_believed(self.lease(target)) {
            self.block_until_deadline(source, step);
            self.block_until_deadline(target, step);
        }
        let keeps_source = protection(self.lease(source)) > protection(self.lease(target));
        let (survivor, other) = if keeps_source { (source, target) } else { (target, source) };
        let (removed, _) = self.take_record(other);
        self.edit(survivor, |lease| set_pins(lease, [lease.pins(), removed.pins()].concat()));
        survivor
    }

    /// Replaces the grant, if there is one, by a cooldown that lasts as long as its holder's belief.
    fn block_until_deadline(&mut self, slot: Slot, step: &mut BatchState) {
        let Some(grant) = self.lease(slot).grant.clone() else { return };
        let why = EndReason::Revoked(Reason::unchecked(HELD_TWICE));
        self.edit(slot, Lease::forget_revoke);
        self.end(slot, why.clone(), None, step);
        self.edit(slot, |lease| lease.block(grant.deadline, why, grant.token));
    }

    /// Gives the record the key `to`, which has none. Returns its new slot.
    fn move_record(&mut self, source: Slot, to: &Key) -> Slot {
        let (old, ends) = self.take_record(source);
        let slot = self.create_record(to, None);
        self.edit(slot, |lease| {
            lease.confirmed = old.confirmed;
            lease.needs_instance = old.needs_instance;
            lease.extras.clone_from(&old.extras);
            if let Some(grant) = &old.grant {
                lease.hold(old.holder(), grant.clone());
            }
        });
        if let Some(grant) = &old.grant {
            self.tokens.set(grant.token, slot, TokenState::Live);
        }
        if let Some(end) = old.last_end() {
            self.tokens.set(end.token, slot, TokenState::LastEnd);
        }
        let space = self.lease(slot).space;
        for item in ends {
            self.tokens.set(item.token, slot, TokenState::InHistory);
            self.spaces.get_mut(space).insert_end(Item { slot, ..item });
        }
        slot
    }

    /// Removes a record from the table and all its indexes. Returns it, with its part of the history.
    fn take_record(&mut self, slot: Slot) -> (Lease, Vec<Item>) {
        let lease = self.lease(slot).clone();
        let has_ends = lease.last_end().is_some();
        let ends = if has_ends { self.spaces.get_mut(lease.space).take_ends(slot) } else { Vec::new() };
        let own = [lease.grant.as_ref().map(|grant| grant.token), lease.last_end().map(|end| end.token)];
        for token in ends.iter().map(|item| item.token).chain(own.into_iter().flatten()) {
            self.tokens.remove(token);
        }
        // This updates the counters.
        self.edit(slot, |lease| (lease.grant, lease.extras) = (None, None));
        self.forget_record(slot);
        (lease, ends)
    }
}

/// Whether a client may believe in the lease, or the lease refuses all claims for another reason.
fn may_be_believed(lease: &Lease) -> bool {
    lease.grant.is_some() || lease.cooldown().is_some_and(|cooldown| cooldown.admitted.is_none())
}

/// Orders two records of one name by what their loss would risk.
fn protection(lease: &Lease) -> (bool, Option<Time>, Option<Token>) {
    let until = lease.cooldown().map(|cooldown| cooldown.until);
    (may_be_believed(lease), until, lease.last_end().map(|end| end.token))
}

/// Replaces the spellings of the holder, the successor, the cooldown's holder, and the pins' owners.
fn respell(lease: &mut Lease, spellings: &[(Holder, Holder)]) {
    let new = |text: &str| spellings.iter().find(|(old, _)| old.as_str() == text).map(|(_, new)| new);
    if let Some((holder, grant)) = new(lease.holder()).zip(lease.grant.clone()) {
        lease.hold(holder.as_str(), grant);
    }
    let Some(extras) = &mut lease.extras else { return };
    let heir = extras.revoked.as_mut().and_then(|it| it.heir.as_mut()).map(|heir| &mut heir.holder);
    let admitted = extras.cooldown.as_mut().and_then(|it| it.admitted.as_mut());
    for holder in heir.into_iter().chain(admitted) {
        if let Some(respelt) = new(holder.as_str()) {
            holder.clone_from(respelt);
        }
    }
    let mut pins = std::mem::take(&mut extras.pins);
    for (entity, _) in &mut pins {
        if let Some(respelt) = new(entity.as_str()) {
            *entity = Entity::unchecked(respelt.as_str());
        }
    }
    set_pins(lease, pins);
}

/// Keeps each owner's first pin, up to the limit.
fn set_pins(lease: &mut Lease, mut pins: Vec<(Entity, Reason)>) {
    pins.sort_by(|one, other| one.0.cmp(&other.0));
    pins.dedup_by(|later, earlier| later.0 == earlier.0);
    pins.truncate(PINS_MAX);
    if !pins.is_empty() {
        lease.extras_mut().pins = pins;
    }
}
