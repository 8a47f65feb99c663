//! Tracks pending waits and acquires for the liveness checks.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::executor::{Incarnation, now};

/// The pending waiters, by incarnation, lease and arrival order.
#[derive(Clone, Default)]
pub(crate) struct Waiters(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    last: u64,
    waits: BTreeMap<(Incarnation, usize, u64), Waiter>,
}

struct Waiter {
    arrived: u64,
    registered: RegisteredFlag,
}

/// Whether the member has certainly registered a wait.
type RegisteredFlag = Arc<AtomicBool>;

/// Removes a waiter from the registry when dropped.
pub(crate) struct WaiterGuard {
    waiters: Waiters,
    at: (Incarnation, usize, u64),
}

impl Waiters {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, incarnation: Incarnation, key: usize) -> WaiterGuard {
        let mut state = self.state();
        state.last += 1;
        let at = (incarnation, key, state.last);
        state.waits.insert(at, Waiter { arrived: now(), registered: RegisteredFlag::default() });
        drop(state);
        WaiterGuard { waiters: self.clone(), at }
    }

    /// The flag of the newest waiter for a lease at a member.
    pub(crate) fn newest(&self, incarnation: Incarnation, key: usize) -> Option<RegisteredFlag> {
        let state = self.state();
        state
            .waits
            .range((incarnation, key, 0)..(incarnation, key + 1, 0))
            .next_back()
            .map(|(_, it)| Arc::clone(&it.registered))
    }

    /// Counts the waiters for a lease at a member.
    pub(crate) fn count(&self, incarnation: Incarnation, key: usize) -> usize {
        self.state().waits.range((incarnation, key, 0)..(incarnation, key + 1, 0)).count()
    }

    /// The arrival time of the oldest waiter for a lease in any of these incarnations.
    pub(crate) fn oldest(&self, incarnations: &[Incarnation], key: usize) -> Option<u64> {
        let state = self.state();
        let firsts = incarnations.iter().filter_map(|incarnation| {
            state.waits.range((*incarnation, key, 0)..(*incarnation, key + 1, 0)).next()
        });
        firsts.map(|(_, waiter)| waiter.arrived).min()
    }

    /// The arrival time of the oldest wait that the member has certainly registered.
    pub(crate) fn oldest_registered(&self, incarnation: Incarnation, key: usize) -> Option<u64> {
        let state = self.state();
        let mut of = state.waits.range((incarnation, key, 0)..(incarnation, key + 1, 0));
        of.find(|(_, waiter)| waiter.registered.load(Ordering::Relaxed)).map(|(_, waiter)| waiter.arrived)
    }
}

impl Drop for WaiterGuard {
    fn drop(&mut self) {
        let gone = self.waiters.state().waits.remove(&self.at);
        drop(gone);
    }
}
