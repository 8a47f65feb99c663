//! The index of the pools that are in use.

use std::collections::{BTreeMap, BTreeSet};

use crate::record::{Lease, Slot};

/// For each pool of a namespace, the records that give it a size.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Pools(BTreeMap<String, BTreeSet<Slot>>);

impl Pools {
    /// Adds or removes the record.
    pub(crate) fn update(&mut self, slot: Slot, lease: &Lease) {
        let (pool, _) = lease.name().rsplit_once('/').unwrap_or_default();
        if lease.pool_size().is_some() {
            self.0.entry(pool.to_owned()).or_default().insert(slot);
        } else if self.0.get_mut(pool).is_some_and(|slots| slots.remove(&slot) && slots.is_empty()) {
            self.0.remove(pool);
        }
    }

    /// The records that give the pool `name` a size.
    pub(crate) fn slots(&self, name: &str) -> Option<&BTreeSet<Slot>> {
        self.0.get(name)
    }
}
