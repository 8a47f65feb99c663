//! Reads of queues. Only the leader has them, so a follower asks the leader.

use std::sync::Arc;

use api::calls::SHARD_FAILURE_PREFIX;
use api::wire::{
    Code, Contention, GetQueue, GrantAge, HeldSlot, LeaseQueue, ListQueues, PoolQueue, Problem, QueueSummary,
    QueuedWaiter,
};
use auth::identity::{Caller, Operation, Scope};
use lease::{Filter, Key, LeaseView, POOL_SLOTS_MAX, Table, Time};
use member::connection_limit::ConcurrencyLimit;
use replica::{PoolView, QueueView, Unavailable, WaiterView};
use serde::de::DeserializeOwned;

use crate::service::peer_query::{PeerQuery, QueuesQuery, admit};
use crate::service::replies::{page, unavailable};
use crate::service::{Service, parse, rights};

/// The most slots that are looked up under one hold of the table's lock.
const LOOKUPS_MAX: u32 = 2 * POOL_SLOTS_MAX;

impl Service {
    /// The queue of a lease, and that of the pool with the same name.
    pub(crate) async fn queue(&self, caller: &Caller, request: GetQueue) -> Result<LeaseQueue, Problem> {
        let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
        let _permit = self.permit(caller, Operation::Get, scope)?;
        validate(&request)?;
        let query = PeerQuery::Queue(request.clone());
        self.at_leader(&self.peers.queue_reads, &query, || self.local_queue(&request)).await
    }

    /// The leases and pools that have waiters, as far as the caller may list them.
    pub(crate) async fn queues(&self, caller: &Caller, request: ListQueues) -> Result<Contention, Problem> {
        let namespace = caller.principal.narrowed(request.namespace);
        let scope = rights::many(namespace.as_deref(), request.prefix.as_deref());
        let _permit = self.permit(caller, Operation::List, scope)?;
        let filter =
            rights::visible(caller, parse::filter(namespace.as_deref(), request.prefix.as_deref(), None)?);
        let limit = page::newest(request.limit)?;
        let query = QueuesQuery { namespace, prefix: filter.prefix, roots: filter.roots, limit };
        let mut found = self
            .at_leader(&self.peers.queue_reads, &PeerQuery::Queues(query.clone()), || {
                self.local_queues(query)
            })
            .await?;
        if request.standbys && !found.queues.is_empty() {
            self.count_standbys(&mut found.queues).await?;
        }
        Ok(found)
    }

    pub(in crate::service) async fn count_standbys(
        &self,
        queues: &mut [QueueSummary],
    ) -> Result<(), Problem> {
        let _query = admit(&self.peers.queue_reads)?;
        let leases: Vec<_> =
            queues.iter().map(|queue| (queue.namespace.clone(), queue.name.clone())).collect();
        let mut by_member = vec![self.standbys.of(&leases)];
        by_member.extend(self.ask_others::<Vec<u64>>(&PeerQuery::Standbys(leases)).await);
        for (index, queue) in queues.iter_mut().enumerate() {
            let standbys = by_member.iter().filter_map(|counts| counts.get(index)).sum();
            queue.standbys = Some(queue.waiters.min(standbys));
        }
        Ok(())
    }

    /// Returns the result of `local` if this member leads, and otherwise the leader's response to
    /// `query`.
    pub(super) async fn at_leader<T: DeserializeOwned>(
        &self,
        limit: &Arc<ConcurrencyLimit>,
        query: &PeerQuery,
        local: impl FnOnce() -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        // The barrier applies the admission control of reads, and rules out a deposed leader.
        self.barrier().await?;
        let leader = self.status().leader.ok_or_else(no_leader)?;
        if leader == self.welcome.member {
            return local();
        }
        let _query = admit(limit)?;
        self.peers.query(leader, query).await.unwrap_or_else(|error| {
            Err(Problem::new(
                Code::NoLeader,
                format!("the queue is at the leader, member {leader}, but {error}"),
            ))
        })
    }

    /// [`Service::queue`], if this member leads. The caller must have been authorized.
    pub(crate) fn local_queue(&self, request: &GetQueue) -> Result<LeaseQueue, Problem> {
        let (key, limit) = validate(request)?;
        if !self.status().leads {
            return Err(no_leader());
        }
        let (waiters, total) = self.backend.waiters(&key, limit);
        let pool_view = self.backend.pool_queue(&key, limit);
        let shard_count = self.shards.known(&key).map(|(slots, _)| slots);
        let shards = shard_count.is_some();
        let (mut grant, mut held, mut now) = (None, Vec::new(), Time::ZERO);
        self.backend.peek(&mut |table, at| {
            now = at.now;
            grant = table.get(&key).and_then(|lease| lease.grant);
            if pool_view.is_some() || shards || may_be_pool(table, &key) {
                held = held_slots(table, &key, POOL_SLOTS_MAX).collect();
            }
        });
        let grant = grant.and_then(|grant| {
            let (age, exact) = match grant.since {
                Some(since) => (since.until(now), true),
                None => self.backend.grant_age(grant.token).map(|known| (known.age, known.is_exact))?,
            };
            Some(GrantAge { token: grant.token.as_u64(), held_for_ms: age.as_millis(), exact })
        });
        let waiters_of = |waiters: &[WaiterView]| waiters.iter().map(|it| waiter_of(it, now)).collect();
        let pool = match pool_view {
            Some(PoolView { slots, waiters, total }) => Some(PoolQueue {
                slots: Some(slots),
                shards,
                held,
                waiters: waiters_of(&waiters),
                total: total as u64,
            }),
            None => (shards || !held.is_empty()).then(|| PoolQueue {
                slots: shard_count,
                shards,
                held,
                ..PoolQueue::default()
            }),
        };
        Ok(LeaseQueue { waiters: waiters_of(&waiters), total: total as u64, grant, pool })
    }

    /// [`Service::queues`], if this member leads. The caller must have been authorized.
    pub(crate) fn local_queues(&self, query: QueuesQuery) -> Result<Contention, Problem> {
        let QueuesQuery { namespace, prefix, roots, limit } = query;
        let filter = Filter { roots, ..parse::filter(namespace.as_deref(), prefix.as_deref(), None)? };
        if !self.status().leads {
            return Err(no_leader());
        }
        let found = self.backend.contention(&filter, limit);
        let mut queues = Vec::new();
        while queues.len() < found.queues.len() {
            let mut lookups = 0;
            self.backend.peek(&mut |table, at| {
                while let Some(view) = found.queues.get(queues.len()).filter(|_| lookups < LOOKUPS_MAX) {
                    lookups += view.slots.unwrap_or(1);
                    queues.push(self.summary(table, view, at.now));
                }
            });
        }
        for (queue, view) in queues.iter_mut().zip(&found.queues) {
            queue.shards = view.slots.is_some() && self.shards.known(&view.key).is_some();
        }
        Ok(Contention { queues, total: found.total as u64, truncated: found.is_truncated })
    }

    fn summary(&self, table: &Table, view: &QueueView, now: Time) -> QueueSummary {
        let (held, holder) = match view.slots {
            Some(slots) => (held_slots(table, &view.key, slots).count() as u64, None),
            None => {
                let grant = table.get(&view.key).and_then(|lease| lease.grant);
                (u64::from(grant.is_some()), grant.map(|grant| grant.holder.as_str().to_owned()))
            }
        };
        QueueSummary {
            namespace: view.key.namespace.as_str().to_owned(),
            name: view.key.name.as_str().to_owned(),
            slots: view.slots,
            shards: false,
            held,
            holder,
            waiters: view.waiters as u64,
            standbys: None,
            first: waiter_of(&view.first, now),
        }
    }
}

/// Whether one of the first leases under `key` is named like a slot. Digits sort before letters, so
/// this saves most reads of a queue the lookup of every slot.
fn may_be_pool(table: &Table, key: &Key) -> bool {
    let prefix = Some(format!("{}/", key.name));
    let filter = Filter { namespace: Some(key.namespace.clone()), prefix, ..Filter::default() };
    let is_slot = |lease: &LeaseView| lease.key.pool().is_some_and(|(pool, _)| pool == *key);
    table.list_within(&filter, None, 4, LOOKUPS_MAX as usize).is_none_or(|first| first.iter().any(is_slot))
}

/// The held ones among the first `slots` slots of `pool`.
fn held_slots<'a>(table: &'a Table, pool: &'a Key, slots: u32) -> impl Iterator<Item = HeldSlot> + 'a {
    (0..slots).filter_map(|slot| {
        let grant = table.get(&pool.pool_slot(slot)?)?.grant?;
        let failure = grant
            .value
            .as_ref()
            .and_then(|it| Some(it.as_str().strip_prefix(SHARD_FAILURE_PREFIX)?.to_owned()));
        Some(HeldSlot {
            slot,
            holder: grant.holder.as_str().to_owned(),
            token: grant.token.as_u64(),
            failure,
        })
    })
}

fn waiter_of(waiter: &WaiterView, now: Time) -> QueuedWaiter {
    QueuedWaiter {
        holder: waiter.holder.as_str().to_owned(),
        connected: waiter.live,
        waited_ms: waiter.arrival.map(|arrival| arrival.at.until(now).as_millis()),
        exact: waiter.arrival.map(|arrival| arrival.is_exact),
        slots: waiter.slots,
    }
}

fn validate(request: &GetQueue) -> Result<(Key, usize), Problem> {
    Ok((parse::key(&request.namespace, &request.name)?, page::newest(request.limit)?))
}

pub(super) fn no_leader() -> Problem {
    unavailable::unavailable(Unavailable::NoLeader, rand::random())
}
