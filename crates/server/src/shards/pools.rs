//! The pools that workers have polled at this member. The queue forgets a pool with its last waiter,
//! so only this memory can tell that its shards have no owner. Times are in Unix milliseconds.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use activity::{FailingShard, TroubledShards};
use api::calls::SHARD_FAILURE_PREFIX;
use lease::{Key, Namespace};

use super::plan::{Plan, Slot};

/// A pool is forgotten after this time without a poll.
const REMEMBER_MS: u64 = 24 * 3_600_000;
/// The maximum number of pools. A new pool evicts the least recently polled one.
const POOLS_MAX: usize = 10_000;
/// The most slots that one upkeep examines.
const CHECKED_SLOTS_MAX: u32 = 32_768;
/// The polls of a large fleet share a plan for this long.
const PLAN_SHARED_MS: u64 = 50;
/// A holder that should give up a slot is named after this time. Before that, it is slow or dead.
const STUCK_AFTER_MS: u64 = 60_000;
/// The leader aims at one poll in this time, for each namespace.
const POLL_SPACING_MS: u64 = 2;
/// The longest time between a worker's polls.
const POLL_MAX_MS: u64 = 10_000;

/// A holder without a waiter, or else the oldest grant that should move.
#[derive(Debug, PartialEq, Eq)]
struct Obstacle {
    holder: String,
    token: Option<u64>,
}

impl Obstacle {
    fn of(plan: &Plan) -> Option<Obstacle> {
        if let Some(holder) = plan.absent_holder.clone() {
            return Some(Obstacle { holder, token: None });
        }
        let oldest = plan.moves.iter().min_by_key(|it| it.token)?;
        Some(Obstacle { holder: oldest.from.clone(), token: Some(oldest.token) })
    }
}

#[derive(Debug, Default)]
struct Pool {
    summary: TroubledShards,
    /// The latest plan and its time. Only the leader makes plans.
    plan: Option<(Arc<Plan>, u64)>,
    /// What all plans since that time have waited for.
    obstacle: Option<(Obstacle, u64)>,
    checked_ms: u64,
    /// The free slots at that check. A slot is often free for a moment, so it counts at the next.
    free: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Pools {
    pools: Mutex<BTreeMap<Key, Pool>>,
    /// When the polls so far would end, if they had come at the intended rate.
    booked_until_ms: Mutex<BTreeMap<Namespace, u64>>,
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
        let obstacle = Obstacle::of(plan);
        if pool.obstacle.as_ref().map(|(known, _)| known) != obstacle.as_ref() {
            pool.obstacle = obstacle.map(|obstacle| (obstacle, now_ms));
        }
        let stuck = pool.obstacle.as_ref().filter(|(_, since_ms)| now_ms >= since_ms + STUCK_AFTER_MS);
        pool.summary.stuck_holder = stuck.map(|(obstacle, _)| obstacle.holder.clone());
        pool.summary.other_slots = plan.other_size.as_ref().map(|waiter| waiter.slots);
        pool.summary.holder = plan.same_size.as_ref().map(|waiter| waiter.holder.clone());
        pool.summary.other_holder = plan.other_size.as_ref().map(|waiter| waiter.holder.clone());
    }

    /// The number of a remembered pool's shards, and when a worker last polled.
    pub(crate) fn known(&self, key: &Key) -> Option<(u32, u64)> {
        locked(&self.pools).get(key).map(|pool| (pool.summary.slots, pool.summary.last_poll_ms))
    }

    pub(crate) fn stuck_holder(&self, key: &Key) -> Option<String> {
        locked(&self.pools).get(key)?.summary.stuck_holder.clone()
    }

    /// Counts a poll, and returns the shortest time until the next. It rises with their rate.
    pub(crate) fn pace(&self, namespace: &Namespace, now_ms: u64) -> u64 {
        let mut booked = locked(&self.booked_until_ms);
        let until_ms = booked.entry(namespace.clone()).or_default();
        *until_ms = (now_ms.max(*until_ms) + POLL_SPACING_MS).min(now_ms + POLL_MAX_MS);
        *until_ms - now_ms
    }

    /// Examines the pools whose last check is oldest. `read` runs without a lock.
    pub(crate) fn run_upkeep(&self, now_ms: u64, read: impl Fn(&Key, u32) -> Vec<Slot>) {
        locked(&self.booked_until_ms).retain(|_, until_ms| *until_ms > now_ms);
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
        summaries
            .filter(|it| it.unowned + it.failing > 0 || it.stuck_holder.is_some() || it.other_slots.is_some())
            .cloned()
            .collect()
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
            self.obstacle = None;
            self.summary.other_slots = None;
            self.summary.other_holder = None;
            self.summary.holder = None;
            self.summary.stuck_holder = None;
        }
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
