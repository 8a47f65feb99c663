//! Draws instances, and chooses the one that [`Session::instance`](crate::Session::instance) returns.

use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use rand::Rng as _;
use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;

use crate::machine::OpId;
use crate::small_map::SmallMap;
use crate::warning::warn_once;

/// Asks the kernel, because a fork or a snapshot copies any generator in the process. Both copies
/// would then draw the same instance, and share their grants.
pub(crate) fn draw() -> u64 {
    // The cluster reserves instance 0 for the grant of a forced transfer.
    UnwrapErr(SysRng).next_u64().max(1)
}

#[derive(Default)]
pub(crate) struct PublicInstance {
    /// Set by the program's first read, under the lock of `running`.
    fixed: OnceLock<u64>,
    /// The drawn instances of the plain calls that have no outcome yet.
    running: Mutex<SmallMap<OpId, u64>>,
}

impl PublicInstance {
    pub(crate) fn get(&self) -> Option<u64> {
        self.fixed.get().copied()
    }

    /// Chooses the instance for good. `held` lists those of the plain grants, the newest last.
    pub(crate) fn fix(&self, held: impl FnOnce() -> Vec<u64>) -> u64 {
        let running = self.running();
        let held = held();
        let newest = held.last().or(running.values().last()).copied();
        let fixed = *self.fixed.get_or_init(|| newest.unwrap_or_else(draw));
        drop(running);
        if held.iter().any(|instance| *instance != fixed) {
            warn_once(
                "Session::instance was first read while leases were held under several instances. Outside \
                 this session, it is valid only for the newest of them; use Grant::instance",
            );
        }
        fixed
    }

    pub(crate) fn begin_call(&self, op: OpId, drawn: u64) {
        self.running().insert(op, drawn);
    }

    /// If the call was plain, runs `record` before any read can miss its grants.
    pub(crate) fn end_call(&self, op: OpId, record: impl FnOnce()) {
        let mut running = self.running();
        if running.remove(&op).is_some() {
            record();
        }
    }

    fn running(&self) -> MutexGuard<'_, SmallMap<OpId, u64>> {
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
