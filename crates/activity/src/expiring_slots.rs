//! Notices pools whose slots keep expiring, as when one shard's work kills each worker that takes it.
//!
//! A crash expires many slots, so expiries are counted in *rounds*. An expiry begins a round only if
//! its grant was made after the previous round began. Every member tracks every pool.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use lease::{End, Holder, Key, Token};

use crate::locked;

/// This many rounds are a problem.
const ROUNDS_MAX: u32 = 3;
/// This time without a round clears a pool.
pub const EXPIRIES_QUIET_MS: u64 = 10 * 60_000;
const POOLS_MAX: usize = 1_000;

/// The recent expiries in one pool.
#[derive(Clone, Debug)]
pub struct Expiries {
    /// How often a slot has expired that was granted after the previous round began.
    pub rounds: u32,
    /// The slot that began the last round.
    pub slot: u32,
    /// That slot's holder.
    pub holder: Holder,
    at_ms: u64,
    /// The newest token at that time.
    horizon: u64,
}

#[derive(Debug, Default)]
pub struct ExpiringSlots {
    pools: Mutex<BTreeMap<Key, Expiries>>,
    newest_token: AtomicU64,
}

impl ExpiringSlots {
    pub(super) fn on_grant(&self, token: Token) {
        self.newest_token.store(token.as_u64(), Relaxed);
    }

    pub(super) fn on_expiry(&self, key: &Key, end: &End, now_ms: u64) {
        let Some((pool, slot)) = key.pool() else { return };
        let mut pools = locked(&self.pools);
        let rounds = match pools.get(&pool) {
            Some(earlier) if end.token.as_u64() <= earlier.horizon => return,
            Some(earlier) => earlier.rounds + 1,
            None if pools.len() < POOLS_MAX => 1,
            None => return,
        };
        let horizon = self.newest_token.load(Relaxed);
        pools.insert(pool, Expiries { rounds, slot, holder: end.holder.clone(), at_ms: now_ms, horizon });
    }

    /// Forgets the pools that have been quiet.
    pub fn sweep(&self, now_ms: u64, quiet_ms: u64) {
        locked(&self.pools).retain(|_, it| it.at_ms.abs_diff(now_ms) < quiet_ms);
    }

    pub fn troubled(&self) -> Vec<(Key, Expiries)> {
        let pools = locked(&self.pools);
        pools
            .iter()
            .filter(|(_, it)| it.rounds >= ROUNDS_MAX)
            .map(|(key, it)| (key.clone(), it.clone()))
            .collect()
    }
}
