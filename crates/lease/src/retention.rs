//! Creates, updates and removes records. [`Table::edit`] keeps the counters and the deadline index
//! consistent with a record. A record is removed once it is neither in use nor in the history.

use crate::error::broken;
use crate::record::{Lease, NamespaceId, Slot};
use crate::tokens::TokenState;
use crate::{Key, Namespace, NamespaceSettings, Table};

/// A record's contribution to the counters.
#[derive(Default)]
struct Usage {
    held: bool,
    cooling: bool,
    counts: bool,
    is_sized: bool,
}

impl Usage {
    fn of(lease: &Lease) -> Usage {
        Usage {
            held: lease.grant.is_some(),
            cooling: lease.cooldown().is_some(),
            counts: lease.counts(),
            is_sized: lease.pool_size().is_some(),
        }
    }
}

impl Table {
    pub(crate) fn lease(&self, slot: Slot) -> &Lease {
        self.slab.get(slot).unwrap_or_else(|| broken("a slot is empty"))
    }

    /// Gives mutable access without updating the counters or the deadline index. Use `edit` to free
    /// or grant the key, or to make its deadline earlier.
    pub(crate) fn lease_mut(&mut self, slot: Slot) -> &mut Lease {
        self.slab.get_mut(slot).unwrap_or_else(|| broken("a slot is empty"))
    }

    /// The record of `key`.
    pub(crate) fn slot(&self, key: &Key) -> Option<Slot> {
        self.spaces.find(&key.namespace)?.names.get(key.name.as_str(), &self.slab)
    }

    pub(crate) fn key(&self, slot: Slot) -> Key {
        let lease = self.lease(slot);
        self.spaces.get(lease.space).key(lease)
    }

    pub(crate) fn settings_of(&self, namespace: &Namespace) -> NamespaceSettings {
        self.spaces.find(namespace).map_or_else(NamespaceSettings::default, |space| space.settings)
    }

    /// Changes a record, and updates the counters and the deadline index.
    pub(crate) fn edit<R>(&mut self, slot: Slot, change: impl FnOnce(&mut Lease) -> R) -> R {
        let edited = self.slab.edit(slot, |lease| (Usage::of(lease), change(lease)));
        let Some((before, result)) = edited else { broken("a slot is empty") };
        let lease = self.lease(slot);
        let (after, due, space) = (Usage::of(lease), lease.due(), lease.space);
        self.update_counters(space, &before, &after);
        if before.is_sized != after.is_sized
            && let Some(lease) = self.slab.get(slot)
        {
            self.spaces.get_mut(space).pools.update(slot, lease);
        }
        if let Some(due) = due {
            self.deadlines.place(slot, due);
        }
        result
    }

    /// Adds a record from a snapshot to the counters and to its pool.
    pub(crate) fn count_record(&mut self, slot: Slot, lease: &Lease) {
        let usage = Usage::of(lease);
        self.update_counters(lease.space, &Usage::default(), &usage);
        if usage.is_sized {
            self.spaces.get_mut(lease.space).pools.update(slot, lease);
        }
    }

    fn update_counters(&mut self, space: NamespaceId, before: &Usage, after: &Usage) {
        let space = self.spaces.get_mut(space);
        let shift = |count: &mut u64, before: bool, after: bool| {
            *count = *count + u64::from(after) - u64::from(before)
        };
        shift(&mut space.held, before.held, after.held);
        shift(&mut space.leases, before.counts, after.counts);
        shift(&mut self.held, before.held, after.held);
        shift(&mut self.cooling, before.cooling, after.cooling);
    }

    /// Creates a record without a grant. `holder` is the holder that is about to get one, if any.
    pub(crate) fn create_record(&mut self, key: &Key, holder: Option<&str>) -> Slot {
        let settings = self.settings.of(&key.namespace);
        let space = self.spaces.get_or_create(&key.namespace, settings);
        let slot = self.slab.insert(Lease::new(space, key.name.as_str(), holder));
        self.spaces.get_mut(space).names.insert(slot, &self.slab);
        slot
    }

    /// Removes the record if it is unused, and trims its namespace's history.
    pub(crate) fn collect_garbage(&mut self, slot: Slot) {
        let lease = self.lease(slot);
        let space = lease.space;
        let end = lease.last_end().map(|end| end.token);
        let in_history =
            end.and_then(|token| self.tokens.get(token)).is_some_and(|(_, it)| it == TokenState::InHistory);
        if !lease.counts() && !in_history {
            self.forget_record(slot);
            self.spaces.remove_if_unused(space);
        }
        self.trim(space);
    }

    /// Drops the oldest ended grants beyond the history limit. Removes the namespace if it is then
    /// unused.
    pub(crate) fn trim(&mut self, id: NamespaceId) {
        if self.spaces.contains(id) {
            self.trim_to(id, self.spaces.get(id).settings.history_max as usize);
        }
    }

    /// Like [`Table::trim`], but keeps at most `kept` ends.
    pub(crate) fn trim_to(&mut self, id: NamespaceId, kept: usize) {
        loop {
            let space = self.spaces.get_mut(id);
            if space.history.len() <= kept {
                break;
            }
            let Some(item) = space.pop_end() else { break };
            let lease = self.lease(item.slot);
            let is_last = lease.last_end().is_some_and(|end| end.token == item.token);
            match (is_last, lease.counts()) {
                (true, true) => self.tokens.set(item.token, item.slot, TokenState::LastEnd),
                (true, false) => self.forget_record(item.slot),
                (false, _) => self.tokens.remove(item.token),
            }
        }
        self.spaces.remove_if_unused(id);
    }

    pub(crate) fn forget_record(&mut self, slot: Slot) {
        let space = self.lease(slot).space;
        self.spaces.get_mut(space).names.remove(slot, &self.slab);
        let Some(lease) = self.slab.remove(slot) else { broken("a slot is empty") };
        self.deadlines.leave(slot);
        if let Some(end) = lease.last_end() {
            self.tokens.remove(end.token);
        }
    }
}
