//! The polls of the workers of [shards](crate::shards). A follower asks the leader.

use std::sync::Arc;

use api::calls::{GetShards, ShardAdvice, ShardMove};
use api::wire::Problem;
use auth::identity::{Caller, Operation, Scope, authorize};
use lease::{Holder, Key};
use os::clock::wall_millis;

use super::queues::no_leader;
use crate::service::peer_query::PeerQuery;
use crate::service::{Service, parse};
use crate::shards::{Plan, Slot, Snapshot, Waiter};

/// The time between a worker's polls while slots move, and at rest.
const CHANGING_MS: u64 = 100;
const RESTING_MS: u64 = 1_000;
/// The most waiters that a plan reads. That is enough for 4,096 workers.
const WAITERS_MAX: usize = 8_192;

impl Service {
    /// The advice for one worker.
    pub(crate) async fn shards(&self, caller: &Caller, request: GetShards) -> Result<ShardAdvice, Problem> {
        let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
        let _permit = self.permit(caller, Operation::Get, scope)?;
        let (key, _) = validate(&request)?;
        let holder = Some(request.holder.as_str());
        let own = Scope::Lease { namespace: &request.namespace, name: &request.name, holder };
        let may_work = authorize(&caller.principal, Operation::Claim, own).is_ok();
        let query = PeerQuery::Shards { request: request.clone(), may_work };
        let (advice, is_worker) =
            self.at_leader(&self.peers.shard_polls, &query, || self.local_shards(&request, may_work)).await?;
        if is_worker {
            self.shards.remember(&key, self.size_in_use(&key).unwrap_or(request.slots), wall_millis());
        }
        Ok(advice)
    }

    /// [`Service::shards`], if this member leads. The caller must have been authorized.
    ///
    /// Also returns whether the caller is a worker: it `may_work` as this holder, which waits in the
    /// pool. A mere reader must not cause an alert, or slow the workers' polls.
    pub(crate) fn local_shards(
        &self,
        request: &GetShards,
        may_work: bool,
    ) -> Result<(ShardAdvice, bool), Problem> {
        let (key, holder) = validate(request)?;
        if !self.status().leads {
            return Err(no_leader());
        }
        let now_ms = wall_millis();
        let served = self.size_in_use(&key).or_else(|| Some(self.backend.pool_queue(&key, 0)?.slots));
        let size = served.unwrap_or(request.slots);
        let recent = self.shards.recent_plan(&key, size, now_ms);
        let current = recent.clone().unwrap_or_else(|| Arc::new(Plan::new(&self.snapshot(&key, size))));
        let plan =
            if size == request.slots { Arc::clone(&current) } else { self.next_plan(&key, request.slots) };
        let is_worker = may_work && plan.shares.contains_key(holder.as_str());
        if is_worker {
            self.shards.remember(&key, size, now_ms);
        }
        if is_worker && recent.is_none() {
            self.shards.record_plan(&key, &current, now_ms);
        }

        let mut advice = ShardAdvice::default();
        advice.share = plan.share_of(holder.as_str()) as u32;
        for own in plan.moves.iter().filter(|it| it.from == holder.as_str()) {
            let mut advised = ShardMove::default();
            advised.slot = own.slot;
            advised.token = own.token;
            advised.to.clone_from(&own.to);
            advice.moves.push(advised);
        }
        let interval_ms = if plan.is_changing { CHANGING_MS } else { RESTING_MS };
        advice.wait_ms =
            if is_worker { interval_ms.max(self.shards.pace(&key.namespace, now_ms)) } else { interval_ms };
        advice.warnings = self.warnings(&key, &current, request.slots);
        Ok((advice, is_worker))
    }

    pub(super) fn size_in_use(&self, pool: &Key) -> Option<u32> {
        let mut size = None;
        self.backend.peek(&mut |table, _| size = table.pool_size(pool));
        size
    }

    /// The shares of the workers that wait for the pool to take their size. With those, they keep
    /// enough waiters to take all slots at once.
    fn next_plan(&self, pool: &Key, slots: u32) -> Arc<Plan> {
        let (waiters, slots) = (self.waiters_of(pool), vec![Slot::Free; slots as usize]);
        Arc::new(Plan::new(&Snapshot { slots, waiters, is_paused: true }))
    }

    /// The first `slots` slots of a pool, in this member's table.
    pub(in crate::service) fn slots_of(&self, pool: &Key, slots: u32) -> Vec<Slot> {
        let keys: Vec<_> = (0..slots).filter_map(|slot| pool.pool_slot(slot)).collect();
        self.map_in_table(&keys, |table, now, key| {
            let Some(lease) = table.get(key) else { return Some(Slot::Free) };
            Some(match lease.grant {
                Some(grant) => Slot::Held {
                    holder: grant.holder.as_str().to_owned(),
                    token: grant.token.as_u64(),
                    age_ms: grant.since.map(|since| since.until(now).as_millis()),
                    value: grant.value.map(|value| value.as_str().to_owned()),
                },
                None if table.is_free(key) => Slot::Free,
                None => Slot::Cooldown,
            })
        })
    }

    fn snapshot(&self, pool: &Key, slots: u32) -> Snapshot {
        let mut is_paused = false;
        self.backend.peek(&mut |table, _| is_paused = table.pause_left().is_some());
        let waiters = self.waiters_of(pool);
        Snapshot { slots: self.slots_of(pool, slots), waiters, is_paused }
    }

    fn waiters_of(&self, pool: &Key) -> Vec<Waiter> {
        let waiters = self.backend.pool_queue(pool, WAITERS_MAX).map(|view| view.waiters).unwrap_or_default();
        self.map_in_table(&waiters, |_, now, waiter| {
            Some(Waiter {
                holder: waiter.holder.as_str().to_owned(),
                waited_ms: waiter.arrival.map_or(0, |arrival| arrival.at.until(now).as_millis()),
                slots: waiter.slots.filter(|_| waiter.live)?,
            })
        })
    }

    /// The warnings for a worker with `count` shards.
    fn warnings(&self, pool: &Key, plan: &Plan, count: u32) -> Vec<String> {
        let name = pool.name.as_str();
        let size = (count != plan.slots).then(|| {
            format!(
                "{name:?} has {count} shards here, but runs with {0}, so this worker gets none until the workers \
                 with {0} have stopped. Unless a deployment changes it, give all workers the same count",
                plan.slots
            )
        });
        let stuck = self.shards.stuck_holder(pool).map(|holder| {
            format!(
                "the shards of {name:?} are not balanced, because {holder:?} has not given up a shard \
                 for a minute: end that process, or revoke its shards"
            )
        });
        size.into_iter().chain(stuck).collect()
    }
}

fn validate(request: &GetShards) -> Result<(Key, Holder), Problem> {
    let key = parse::key(&request.namespace, &request.name)?;
    parse::slots(&key, request.slots)?;
    Ok((key, parse::holder(&request.holder)?))
}
