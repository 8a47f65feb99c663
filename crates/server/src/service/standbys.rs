//! Counts this member's waiters that call themselves standbys. The queue does not know of that, so
//! the count cannot affect a grant.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use lease::Key;

#[derive(Clone, Default)]
pub(crate) struct Standbys(Arc<Mutex<BTreeMap<Key, u64>>>);

/// Counts as one standby until it is dropped.
pub(super) struct Standby(Standbys, Key);

impl Standbys {
    pub(super) fn add(&self, key: &Key) -> Standby {
        *self.counts().entry(key.clone()).or_default() += 1;
        Standby(self.clone(), key.clone())
    }

    /// The count for each pair of a namespace and a name.
    pub(crate) fn of(&self, leases: &[(String, String)]) -> Vec<u64> {
        let count = |namespace, name| self.counts().get(&super::parse::key(namespace, name).ok()?).copied();
        leases.iter().map(|(namespace, name)| count(namespace, name).unwrap_or(0)).collect()
    }

    fn counts(&self) -> MutexGuard<'_, BTreeMap<Key, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Standby {
    fn drop(&mut self) {
        let mut counts = self.0.counts();
        match counts.get_mut(&self.1) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(counts.remove(&self.1)),
        }
    }
}
