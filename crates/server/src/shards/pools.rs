//! The pools that workers have polled at this member. The queue forgets a pool with its last waiter,
//! so only this memory can tell that its shards have no owner. Times are in Unix milliseconds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use api::calls::SHARD_FAILURE_PREFIX;
use lease::Key;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::plan::{Plan, Slot};

/// A pool is forgotten after this time without a poll.
const REMEMBER_MS: u64 = 24 * 3_600_000;
/// The most pools. A new one replaces the one that has had no poll for longest.
const POOLS_MAX: usize = 10_000;
/// The most slots that one upkeep examines.
const CHECKED_SLOTS_MAX: u32 = 32_768;
/// The polls of a large fleet share a plan for this long.
const PLAN_SHARED_MS: u64 = 50;
/// A holder without a waiter is named after this time. Before that, it is probably stopping or dead.
const STUCK_AFTER_MS: u64 = 60_000;
/// A member aims at one poll in this time.
const POLL_SPACING_MS: u64 = 2;
/// The longest time between a worker's polls.
const POLL_MAX_MS: u64 = 10_000;

/// A pool of shards that needs attention.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TroubledShards {
    /// The pool's namespace.
    pub namespace: String,
    /// The pool's name.
    pub name: String,
    /// The number of its shards.
    pub slots: u32,
    /// The shards that have lacked an owner for several seconds.
    pub unowned: u32,
    /// The shards whose work has failed in the last five minutes.
    pub failing: u32,
    /// The lowest of those.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_failing: Option<FailingShard>,
    /// A holder that has had shards for a minute without waiting for more. It stops all moves.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stuck_holder: Option<String>,
    /// When a worker last polled.
    pub last_poll_ms: u64,
}

/// A shard whose work has failed.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FailingShard {
    /// The slot's number.
    pub slot: u32,
    /// Its worker.
    pub holder: String,
    /// The type of the error.
    pub error: String,
}

#[derive(Debug, Default)]
struct Pool {
    summary: TroubledShards,
    /// The latest plan and its time. Only the leader makes plans.
    plan: Option<(Arc<Plan>, u64)>,
    /// The absent holder of all plans since that time.
    absent: Option<(String, u64)>,
    checked_ms: u64,
    /// The free slots at that check. A slot is often free for a moment, so it counts at the next.
    free: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Pools {
    pools: Mutex<BTreeMap<Key, Pool>>,
    /// When the polls so far would end, if they had come at the intended rate.
    booked_until_ms: Mutex<u64>,
}

impl Pools {
    /// A worker of the pool has polled.
    pub(crate) fn remember(&self, key: &Key, slots: u32, now_ms: u64) {
        let mut pools = locked(&self.pools);
        if !pools.contains_key(key) {
            if pools.len() >= POOLS_MAX {
                let oldest = pools.iter().min_by_key(|(_, pool)| pool.summary.last_poll_ms);
                if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                    pools.remove(&oldest);
                }
            }
            let summary = &mut pools.entry(key.clone()).or_default().summary;
            summary.namespace = key.namespace.as_str().to_owned();
            summary.name = key.name.as_str().to_owned();
        }
        if let Some(pool) = pools.get_mut(key) {
            pool.summary.slots = slots;
            pool.summary.last_poll_ms = now_ms;
        }
    }

    /// The plan that another worker has just got.
    pub(crate) fn recent_plan(&self, key: &Key, slots: u32, now_ms: u64) -> Option<Arc<Plan>> {
        let (plan, at_ms) = locked(&self.pools).get(key)?.plan.clone()?;
        (plan.slots == slots && now_ms.abs_diff(at_ms) < PLAN_SHARED_MS).then_some(plan)
    }

    /// Keeps the new plan of a remembered pool.
    pub(crate) fn record_plan(&self, key: &Key, plan: &Arc<Plan>, now_ms: u64) {
        let mut pools = locked(&self.pools);
        let Some(pool) = pools.get_mut(key) else { return };
        pool.plan = Some((Arc::clone(plan), now_ms));
        if pool.absent.as_ref().map(|(holder, _)| holder) != plan.absent_holder.as_ref() {
            pool.absent = plan.absent_holder.clone().map(|holder| (holder, now_ms));
        }
        let stuck = pool.absent.clone().filter(|(_, since_ms)| now_ms >= since_ms + STUCK_AFTER_MS);
        pool.summary.stuck_holder = stuck.map(|(holder, _)| holder);
    }

    pub(crate) fn stuck_holder(&self, key: &Key) -> Option<String> {
        locked(&self.pools).get(key)?.summary.stuck_holder.clone()
    }

    /// Counts a poll, and returns the shortest time until the next. It rises at a busy member.
    pub(crate) fn pace(&self, now_ms: u64) -> u64 {
        let mut until_ms = locked(&self.booked_until_ms);
        *until_ms = (now_ms.max(*until_ms) + POLL_SPACING_MS).min(now_ms + POLL_MAX_MS);
        *until_ms - now_ms
    }

    /// Examines the pools whose last check is oldest. `read` runs without a lock.
    pub(crate) fn run_upkeep(&self, now_ms: u64, read: impl Fn(&Key, u32) -> Vec<Slot>) {
        let mut pools = locked(&self.pools);
        pools.retain(|_, pool| now_ms.abs_diff(pool.summary.last_poll_ms) < REMEMBER_MS);
        let mut due: Vec<_> =
            pools.iter().map(|(key, pool)| (pool.checked_ms, key.clone(), pool.summary.slots)).collect();
        drop(pools);
        due.sort_unstable();
        let mut checked = 0;
        for (_, key, slots) in due {
            checked += slots;
            if checked > CHECKED_SLOTS_MAX {
                break;
            }
            let found = read(&key, slots);
            if let Some(pool) = locked(&self.pools).get_mut(&key) {
                pool.check(&found, now_ms);
            }
        }
    }

    /// The pools that need attention.
    pub(crate) fn troubled(&self) -> Vec<TroubledShards> {
        let pools = locked(&self.pools);
        let summaries = pools.values().map(|pool| &pool.summary);
        summaries.filter(|it| it.unowned + it.failing > 0 || it.stuck_holder.is_some()).cloned().collect()
    }
}

impl Pool {
    fn check(&mut self, slots: &[Slot], now_ms: u64) {
        let free = slots.iter().filter(|slot| **slot == Slot::Free).count() as u32;
        let mut failures = (0..).zip(slots).filter_map(|(slot, state)| {
            let Slot::Held { holder, value, .. } = state else { return None };
            let error = value.as_ref()?.strip_prefix(SHARD_FAILURE_PREFIX)?;
            Some(FailingShard { slot, holder: holder.clone(), error: error.to_owned() })
        });
        self.summary.first_failing = failures.next();
        self.summary.failing = u32::from(self.summary.first_failing.is_some()) + failures.count() as u32;
        self.summary.unowned = free.min(self.free);
        self.free = free;
        self.checked_ms = now_ms;
        // This member has stopped leading, or the workers have gone.
        if self.plan.take_if(|(_, at_ms)| now_ms.abs_diff(*at_ms) > 2 * POLL_MAX_MS).is_some() {
            self.absent = None;
            self.summary.stuck_holder = None;
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
