//! All queues of the leader, and the choice of the waiter that gets a lease next.
//!
//! The lease `gpu/1` can be granted from two queues: its own, and that of the pool `gpu`. Tickets
//! are numbered across all queues, so the eligible waiter with the lowest ticket in either queue is
//! served first. A pool's waiter is eligible if it has the pool's size, and no other slot is in
//! flight for it.
//!
//! A pool has one size at a time. That is the size which its held slots record. While none is held,
//! the pool keeps its size as long as a waiter of that size is in line, and then takes that of the
//! first waiter.
//!
//! Each pool tracks its *candidates*, the slots that may be free. Every free slot is a candidate,
//! has a `GrantNext` in flight, or is delayed for an awaited waiter. So a pool never has to scan
//! its slots again.

use std::collections::{BTreeMap, BTreeSet};

use lease::{Filter, GrantNext, GrantOptions, Key, Table};

use super::lease_queue::{LeaseQueue, Ticket, Waiter};
use crate::request::PoolRequest;

/// Names a queue. The pool `gpu` and the lease `gpu` have separate queues.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum QueueId {
    // Pools sort first. Serving a slot's own queue first could give that slot to a pool's waiter
    // although a lower slot is free.
    Pool(Key),
    Lease(Key),
}

impl QueueId {
    pub(super) fn new(key: &Key, pool: Option<PoolRequest>) -> QueueId {
        if pool.is_some() { QueueId::Pool(key.clone()) } else { QueueId::Lease(key.clone()) }
    }
}

/// The queues that have waiters or a `GrantNext` in flight.
#[derive(Default)]
pub(super) struct Queues {
    leases: BTreeMap<Key, LeaseQueue>,
    pools: BTreeMap<Key, Pool>,
    /// The queues that must be checked for a grant.
    ready: BTreeSet<QueueId>,
    /// Whether the cluster version allows options in a grant, as of the last search for ready grants.
    has_options: bool,
}

struct Pool {
    queue: LeaseQueue,
    /// The size whose waiters are served. It changes only while no offer is in flight.
    size: u32,
    /// The largest size that a waiter has had since the queue was created. An earlier leader's grant
    /// can still give a slot of that size to its waiter.
    largest: u32,
    /// The slots that may be free. All are below `size`.
    candidates: BTreeSet<u32>,
}

impl Pool {
    fn new(size: u32) -> Pool {
        Pool { queue: LeaseQueue::default(), size, largest: size, candidates: (0..size).collect() }
    }

    /// Adopts the size that is due. Returns false if that must wait for the offers in flight.
    fn resize(&mut self, in_use: Option<u32>) -> bool {
        let line = || self.queue.waiters.values().filter(|it| it.is_in_line()).filter_map(Waiter::size);
        let wanted = || line().find(|size| *size == self.size).or_else(|| line().next());
        let Some(size) = in_use.or_else(wanted).filter(|size| *size != self.size) else { return true };
        lease::planted!(PoolKeepsSize if in_use.is_none() => return true);
        if !self.queue.offers.is_empty() {
            return false;
        }
        self.size = size;
        self.largest = self.largest.max(size);
        self.candidates = (0..size).collect();
        true
    }
}

impl Queues {
    pub(super) fn is_empty(&self) -> bool {
        self.leases.is_empty() && self.pools.is_empty()
    }

    pub(super) fn get(&self, id: &QueueId) -> Option<&LeaseQueue> {
        match id {
            QueueId::Pool(key) => self.pools.get(key).map(|pool| &pool.queue),
            QueueId::Lease(key) => self.leases.get(key),
        }
    }

    pub(super) fn get_mut(&mut self, id: &QueueId) -> Option<&mut LeaseQueue> {
        match id {
            QueueId::Pool(key) => self.pools.get_mut(key).map(|pool| &mut pool.queue),
            QueueId::Lease(key) => self.leases.get_mut(key),
        }
    }

    /// The waiters of all queues, each with the key of its lease or pool.
    pub(super) fn all(&self) -> impl Iterator<Item = (Ticket, &Key, &Waiter)> {
        let queues = self.leases.iter().chain(self.pools.iter().map(|(key, pool)| (key, &pool.queue)));
        queues
            .flat_map(|(key, queue)| queue.waiters.iter().map(move |(ticket, waiter)| (*ticket, key, waiter)))
    }

    /// The queues that may match `filter`, pools first. A pool's queue comes with its size.
    pub(super) fn range<'a>(
        &'a self,
        filter: &'a Filter,
    ) -> impl Iterator<Item = (&'a Key, Option<u32>, &'a LeaseQueue)> {
        let pools = filter.range(&self.pools).map(|(key, pool)| (key, Some(pool.size), &pool.queue));
        pools.chain(filter.range(&self.leases).map(|(key, queue)| (key, None, queue)))
    }

    /// The size and the queue of the pool `key`.
    pub(super) fn pool(&self, key: &Key) -> Option<(u32, &LeaseQueue)> {
        self.pools.get(key).map(|pool| (pool.size, &pool.queue))
    }

    /// Returns the queue for a new waiter, and creates it if necessary.
    pub(super) fn open(&mut self, key: &Key, request: Option<PoolRequest>) -> &mut LeaseQueue {
        let Some(PoolRequest { slots, .. }) = request else {
            return self.leases.entry(key.clone()).or_default();
        };
        let pool = self.pools.entry(key.clone()).or_insert_with(|| Pool::new(slots));
        pool.largest = pool.largest.max(slots);
        &mut pool.queue
    }

    /// Removes a waiter, and its queue if that is then unused.
    pub(super) fn remove_waiter(&mut self, id: &QueueId, ticket: Ticket) {
        if self.get_mut(id).and_then(|queue| queue.remove(ticket)).is_some_and(|waiter| waiter.is_awaited()) {
            self.mark_ready(id.clone());
        }
        self.remove_if_unused(id);
    }

    pub(super) fn remove_if_unused(&mut self, id: &QueueId) {
        if self.get(id).is_some_and(LeaseQueue::is_unused) {
            self.ready.remove(id);
            match id {
                QueueId::Pool(key) => drop(self.pools.remove(key)),
                QueueId::Lease(key) => drop(self.leases.remove(key)),
            }
        }
    }

    /// The existing queues from which the lease `key` can be granted, each with the lease's slot
    /// number in that queue.
    pub(super) fn of(&self, key: &Key) -> impl Iterator<Item = (QueueId, u32)> + use<> {
        let own = self.leases.contains_key(key).then(|| (QueueId::Lease(key.clone()), 0));
        let pool = if self.pools.is_empty() { None } else { key.pool() };
        let pool = pool.filter(|(pool, slot)| self.pools.get(pool).is_some_and(|pool| *slot < pool.largest));
        own.into_iter().chain(pool.map(|(pool, slot)| (QueueId::Pool(pool), slot)))
    }

    /// The waiters of one queue that have its size and accept `slot`, in order.
    pub(super) fn waiters<'a>(
        &'a self,
        id: &QueueId,
        slot: u32,
    ) -> impl Iterator<Item = (Ticket, &'a Waiter)> + use<'a> {
        let waiters = self.get(id).into_iter().flat_map(|queue| &queue.waiters);
        let size = if let QueueId::Pool(key) = id { self.pool(key).map(|(size, _)| size) } else { None };
        waiters
            .filter(move |(_, waiter)| waiter.fits(size) && waiter.accepts(slot))
            .map(|(ticket, waiter)| (*ticket, waiter))
    }

    /// The first live or awaited waiter for the lease `key` that `is_wanted`.
    pub(super) fn first(&self, key: &Key, is_wanted: impl Fn(&Waiter) -> bool) -> Option<(Ticket, &Waiter)> {
        let mut firsts = self.of(key).filter_map(|(id, slot)| {
            self.waiters(&id, slot).find(|(_, waiter)| waiter.is_in_line() && is_wanted(waiter))
        });
        lease::planted!(PoolServedLast => return firsts.next());
        firsts.min_by_key(|(ticket, _)| *ticket)
    }

    /// The queue that has a `GrantNext` of the lease `key` in flight, and the slot number there.
    pub(super) fn offering(&self, key: &Key) -> Option<(QueueId, u32)> {
        self.of(key).find(|(id, slot)| self.get(id).is_some_and(|queue| queue.is_offered(*slot)))
    }

    /// Returns the grant of `key` to its first eligible waiter, unless one is already in flight. If
    /// that waiter is awaited, the lease is delayed until the waiter returns or expires.
    pub(super) fn grant_next(&mut self, key: &Key) -> Option<GrantNext> {
        let (queue, slot, ticket) = self.next_turn(key)?;
        if queue.waiters.get(&ticket)?.is_awaited() {
            queue.delayed.insert(key.clone());
            return None;
        }
        let grant = queue.offer(ticket, slot, key)?;
        Some(self.supported(grant))
    }

    /// Like [`Queues::grant_next`], but also grants to an awaited waiter.
    pub(super) fn grant_without_delay(&mut self, key: &Key) -> Option<GrantNext> {
        let (queue, slot, ticket) = self.next_turn(key)?;
        let grant = queue.offer(ticket, slot, key)?;
        Some(self.supported(grant))
    }

    fn supported(&self, mut grant: GrantNext) -> GrantNext {
        if !self.has_options {
            grant.to.options = GrantOptions::default();
        }
        grant
    }

    /// The queue, slot and ticket of the first eligible waiter of `key`. `None` while a grant of
    /// `key` is in flight.
    fn next_turn(&mut self, key: &Key) -> Option<(&mut LeaseQueue, u32, Ticket)> {
        if self.offering(key).is_some() {
            return None;
        }
        let (ticket, waiter) = self.first(key, |waiter| !waiter.has_offer)?;
        let (id, slot) =
            self.of(key).find(|(id, _)| matches!(id, QueueId::Pool(_)) == waiter.pool.is_some())?;
        Some((self.get_mut(&id)?, slot, ticket))
    }

    /// Schedules a queue to be checked for a grant, and the leases that it has delayed.
    pub(super) fn mark_ready(&mut self, id: QueueId) {
        let delayed = self.get_mut(&id).map(|queue| std::mem::take(&mut queue.delayed));
        delayed.iter().flatten().for_each(|key| self.mark_freed(key));
        self.ready.insert(id);
    }

    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Records that the lease `key` may have become free.
    pub(super) fn mark_freed(&mut self, key: &Key) {
        for (id, slot) in self.of(key) {
            if let QueueId::Pool(pool) = &id
                && let Some(pool) = self.pools.get_mut(pool)
            {
                lease::planted!(FreedSlotForgotten => continue);
                pool.candidates.extend((slot < pool.size).then_some(slot));
            }
            self.ready.insert(id);
        }
    }

    /// Records that the pool of the slot `key` may no longer be in use, although no slot is free.
    pub(super) fn mark_released(&mut self, key: &Key) {
        self.ready.extend(self.of(key).map(|(id, _)| id).filter(|id| matches!(id, QueueId::Pool(_))));
    }

    /// Records that any lease may have become free.
    pub(super) fn mark_all_freed(&mut self) {
        self.ready.extend(self.leases.keys().cloned().map(QueueId::Lease));
        for (key, pool) in &mut self.pools {
            pool.candidates.extend(0..pool.size);
            self.ready.insert(QueueId::Pool(key.clone()));
        }
    }

    /// Returns the next grant of a free lease. `None` means that no queue is ready any more.
    pub(super) fn next_ready_grant(&mut self, table: &Table) -> Option<GrantNext> {
        self.has_options = table.settings().has_grant_options();
        loop {
            let key = match self.ready.pop_first()? {
                QueueId::Lease(key) => Some(key),
                QueueId::Pool(pool) => self.take_candidate(pool, table),
            };
            if let Some(grant) = key.filter(|key| table.is_free(key)).and_then(|key| self.grant_next(&key)) {
                return Some(grant);
            }
        }
    }

    /// Removes the pool's lowest candidate if a waiter is eligible for it, and keeps the pool
    /// ready. Otherwise no waiter is eligible for a higher slot either.
    fn take_candidate(&mut self, key: Key, table: &Table) -> Option<Key> {
        let pool = self.pools.get_mut(&key)?;
        // The end of each offer makes the pool ready again.
        if !pool.resize(table.pool_size(&key)) {
            return None;
        }
        let slot = *pool.candidates.first()?;
        let is_eligible =
            |waiter: &&Waiter| waiter.is_live() && !waiter.has_offer && waiter.fits(Some(pool.size));
        pool.queue.waiters.values().find(is_eligible)?;
        pool.candidates.remove(&slot);
        let candidate = key.pool_slot(slot);
        self.ready.insert(QueueId::Pool(key));
        candidate
    }
}
