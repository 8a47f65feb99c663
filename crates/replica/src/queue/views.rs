//! Reads of the leader's queues. They run under the state's lock, so each has a bounded cost.

use lease::{Filter, Holder, Instance, Key, Table};

use super::Queue;
use super::lease_queue::{Arrival, Ticket, Waiter};
use super::queues::QueueId;
use crate::shares::with_reserve;

/// The most queues that one read examines. That takes about a millisecond.
const QUEUE_VISITS_MAX: usize = 16_384;
/// A name prefix with this many waiters gets no more from the reserve.
const RESERVE_WAITERS_MAX: usize = 256;

/// A waiter in the leader's queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaiterView {
    /// The term in which it joined, and its sequence number.
    pub ticket: (u64, u64),
    /// The waiting holder.
    pub holder: Holder,
    /// The holder's instance.
    pub instance: Instance,
    /// Whether it is connected, and can therefore be granted the lease.
    pub live: bool,
    /// Its pool size, if it waits for any slot of a pool.
    pub slots: Option<u32>,
    /// When it joined the queue, if that is known.
    pub arrival: Option<Arrival>,
}

impl WaiterView {
    fn new(ticket: Ticket, waiter: &Waiter) -> WaiterView {
        WaiterView {
            ticket: (ticket.term, ticket.number),
            holder: waiter.identity.0.clone(),
            instance: waiter.identity.1,
            live: waiter.is_live(),
            slots: waiter.pool.map(|pool| pool.slots),
            arrival: waiter.arrival,
        }
    }
}

/// The queue of a pool.
#[derive(Clone, Debug)]
pub struct PoolView {
    /// The size whose waiters are served.
    pub slots: u32,
    /// The first waiters, in order.
    pub waiters: Vec<WaiterView>,
    /// The number of all waiters.
    pub total: usize,
}

/// The summary of one queue.
#[derive(Clone, Debug)]
pub struct QueueView {
    /// The key of its lease or pool.
    pub key: Key,
    /// As [`PoolView::slots`]; `None` for a lease.
    pub slots: Option<u32>,
    /// Its first waiter.
    pub first: WaiterView,
    /// The number of its waiters.
    pub waiters: usize,
}

/// The queues that match a filter.
#[derive(Clone, Debug, Default)]
pub struct Contention {
    /// The first queues, in the order in which their first waiters arrived.
    pub queues: Vec<QueueView>,
    /// The number of all queues that were found.
    pub total: usize,
    /// Whether some queues were not examined.
    pub is_truncated: bool,
}

impl Queue {
    /// Whether an acquire of `key` fits into `limit` or its reserve.
    ///
    /// One application can fill the leader's queue through several members, within the limit of each.
    /// The leader does not know their callers, so it counts waiters by name prefix.
    pub(crate) fn has_room(&self, table: &Table, key: &Key, limit: usize) -> bool {
        if self.len() < limit {
            return true;
        }
        let prefix = Some(table.application(key));
        let filter = Filter { namespace: Some(key.namespace.clone()), prefix, ..Filter::default() };
        let queues = self.queues.range(&filter).take(RESERVE_WAITERS_MAX);
        let waiters: usize = queues.map(|(.., queue)| queue.waiters.len().max(1)).sum();
        // The prefix `app/` does not cover the lease `app` itself.
        let own = self.queues.get(&QueueId::Lease(key.clone())).map_or(0, |queue| queue.waiters.len());
        let pool = self.queues.pool(key).map_or(0, |(_, queue)| queue.waiters.len());
        waiters.max(own + pool) < RESERVE_WAITERS_MAX && self.len() < with_reserve(limit)
    }

    /// The number of waiters that may get the lease `key`.
    pub(crate) fn waiter_count(&self, key: &Key) -> usize {
        let count = |(id, slot)| match id {
            QueueId::Lease(_) => self.queues.get(&id).map_or(0, |queue| queue.waiters.len()),
            QueueId::Pool(_) => self.queues.waiters(&id, slot).count(),
        };
        self.queues.of(key).map(count).sum()
    }

    /// The first `limit` waiters that may get the lease `key`, in order.
    pub(crate) fn waiters(&self, key: &Key, limit: usize) -> Vec<WaiterView> {
        let mut waiters: Vec<_> =
            self.queues.of(key).flat_map(|(id, slot)| self.queues.waiters(&id, slot).take(limit)).collect();
        waiters.sort_by_key(|(ticket, _)| *ticket);
        waiters.into_iter().take(limit).map(|(ticket, waiter)| WaiterView::new(ticket, waiter)).collect()
    }

    /// The queue of the pool `key` with its first `limit` waiters, if it has any.
    pub(crate) fn pool_view(&self, key: &Key, limit: usize) -> Option<PoolView> {
        let (slots, queue) = self.queues.pool(key).filter(|(_, queue)| !queue.waiters.is_empty())?;
        let waiters =
            queue.waiters.iter().take(limit).map(|(ticket, waiter)| WaiterView::new(*ticket, waiter));
        Some(PoolView { slots, waiters: waiters.collect(), total: queue.waiters.len() })
    }

    /// The `limit` matching queues whose first waiters arrived first.
    pub(crate) fn contention(&self, filter: &Filter, limit: usize) -> Contention {
        let mut candidates = self.queues.range(filter);
        let matching = candidates.by_ref().take(QUEUE_VISITS_MAX).filter(|(key, ..)| filter.has_key(key));
        let mut found: Vec<_> = matching
            .filter_map(|(key, slots, queue)| {
                let (ticket, first) = queue.waiters.first_key_value()?;
                Some((*ticket, first, key, slots, queue.waiters.len()))
            })
            .collect();
        let total = found.len();
        if total > limit {
            found.select_nth_unstable_by_key(limit, |(ticket, ..)| *ticket);
            found.truncate(limit);
        }
        // Tickets are numbered across all queues and leaders, so they give the order of arrival.
        found.sort_unstable_by_key(|(ticket, ..)| *ticket);
        let queues = found.into_iter().map(|(ticket, first, key, slots, waiters)| QueueView {
            key: key.clone(),
            slots,
            first: WaiterView::new(ticket, first),
            waiters,
        });
        Contention { queues: queues.collect(), total, is_truncated: candidates.next().is_some() }
    }
}
