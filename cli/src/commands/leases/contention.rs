//! The additional reads with which `get` and `list` show waiters and pools.
//!
//! Only the leader has the queues, so these reads never fail a command: after an error, or after
//! half of `--patience`, the waiters are unknown. They avoid calls that the server is sure to
//! refuse, because `tenure status` would count those as errors.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use api::calls::{Call, Reply};
use api::rules::{PAGE_LEASES_MAX, slot_number};
use api::wire::{
    GetQueue, HeldSlot, Hello, Lease, LeaseQueue, List, ListQueues, PoolQueue, QueuedWaiter, Welcome,
};
use serde::Serialize;
use tenure_client::Session;
use tokio::time::Instant;

/// The most queues, or waiters of one queue, that one call returns.
pub(crate) const LIMIT_MAX: u64 = PAGE_LEASES_MAX as u64;
/// How many waiters of a queue `get` shows.
const WAITERS_SHOWN: u64 = 10;

/// The first waiters of a lease or pool.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Waiters {
    pub(crate) waiters: Vec<QueuedWaiter>,
    /// The number of all waiters.
    pub(crate) total: u64,
}

/// What is known of a pool.
#[derive(Debug, Serialize)]
pub(crate) struct Pool {
    /// Its size, which only its waiters know.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) slots: Option<u32>,
    /// The held slots, in order.
    pub(crate) held: Vec<HeldSlot>,
    /// `None` if the queue is unknown.
    #[serde(flatten)]
    pub(crate) queue: Option<Waiters>,
}

impl Pool {
    /// Whether some holder has several slots, as a worker of shards does.
    pub(crate) fn has_shares(&self) -> bool {
        let mut holders = BTreeSet::new();
        !self.held.iter().all(|held| holders.insert(&held.holder))
    }
}

impl From<PoolQueue> for Pool {
    fn from(PoolQueue { slots, held, waiters, total, .. }: PoolQueue) -> Pool {
        Pool { slots, held, queue: Some(Waiters { waiters, total }) }
    }
}

/// What `get` shows beside a lease.
#[derive(Debug, Default)]
pub(crate) struct LeaseContention {
    /// `None` if the queue is unknown.
    pub(crate) queue: Option<Waiters>,
    /// The pool with the lease's name.
    pub(crate) pool: Option<Pool>,
}

/// The number of waiters of the leases and pools in a list.
#[derive(Debug, Default)]
pub(crate) struct WaiterCounts {
    /// By namespace, name, and whether the queue is a pool's.
    counts: BTreeMap<(String, String, bool), u64>,
    /// Whether a lease that is not in `counts` has no waiters.
    is_complete: bool,
}

impl WaiterCounts {
    /// The waiters of a lease, together with those of its pool if it is a slot. `None` if unknown.
    pub(crate) fn of(&self, lease: &Lease) -> Option<u64> {
        let count = |name: &str, is_pool| self.counts.get(&(lease.namespace.clone(), name.into(), is_pool));
        let pool = slot_of(&lease.name).and_then(|(pool, _)| count(pool, true));
        let total: u64 = count(&lease.name, false).into_iter().chain(pool).sum();
        (total > 0 || self.is_complete).then_some(total)
    }
}

/// Makes reads that share one deadline.
pub(crate) struct Reader<'a> {
    session: &'a Session,
    deadline: Instant,
}

impl Reader<'_> {
    pub(crate) fn new(session: &Session, patience: Duration) -> Reader<'_> {
        Reader { session, deadline: Instant::now() + patience / 2 }
    }

    /// Reads the queue of a lease, and the pool with its name. A stale read stays at its member.
    pub(crate) async fn contention(&self, lease: &Lease, is_stale: bool) -> LeaseContention {
        let queue = if is_stale { None } else { self.queue(lease, WAITERS_SHOWN).await };
        let (queue, pool) = match queue {
            Some(LeaseQueue { waiters, total, pool, .. }) => (Some(Waiters { waiters, total }), pool),
            None => (None, None),
        };
        let pool = match pool {
            Some(pool) => Some(pool.into()),
            None if lease.held.is_none() && queue.is_none() => self.listed_pool(lease, is_stale).await,
            None => None,
        };
        LeaseContention { queue, pool }
    }

    /// Reads the further waiters of a pool with shares, so that each worker's can be counted.
    pub(crate) async fn complete_shares(&self, lease: &Lease, pool: &mut Pool) {
        let is_partial = pool.queue.as_ref().is_some_and(|queue| queue.total > WAITERS_SHOWN);
        if is_partial
            && pool.has_shares()
            && let Some(LeaseQueue { pool: Some(whole), .. }) = self.queue(lease, LIMIT_MAX).await
            && let Some(whole) = Some(Pool::from(whole)).filter(Pool::has_shares)
        {
            *pool = whole;
        }
    }

    /// Counts the waiters of the leases that `list` selects.
    pub(crate) async fn counts(&self, list: &List) -> WaiterCounts {
        if list.stale {
            return WaiterCounts::default();
        }
        let prefix = list.prefix.as_deref().map(|prefix| with_pool(prefix).to_owned());
        let call =
            ListQueues { standbys: false, namespace: list.namespace.clone(), prefix, limit: Some(LIMIT_MAX) };
        let Some(Reply::Queues(found)) = self.read(Call::Queues(call)).await else {
            return WaiterCounts::default();
        };
        let is_complete = !found.truncated && found.total <= found.queues.len() as u64;
        let counts =
            found.queues.into_iter().map(|it| ((it.namespace, it.name, it.slots.is_some()), it.waiters));
        WaiterCounts { counts: counts.collect(), is_complete }
    }

    async fn queue(&self, lease: &Lease, limit: u64) -> Option<LeaseQueue> {
        let (namespace, name) = (lease.namespace.clone(), lease.name.clone());
        let call = Call::Queue(GetQueue { namespace, name, limit: Some(limit) });
        if let Reply::Queue(queue) = self.read(call).await? { Some(queue) } else { None }
    }

    /// Finds a pool by a list of its slots, if the leader's queues are unknown.
    async fn listed_pool(&self, lease: &Lease, stale: bool) -> Option<Pool> {
        // Only a unit's credential names a holder, and a unit may not list.
        self.welcome().await.filter(|welcome| welcome.holder.is_none())?;
        let (namespace, prefix) = (Some(lease.namespace.clone()), Some(format!("{}/", lease.name)));
        let call = Call::List(List { namespace, prefix, stale, limit: Some(LIMIT_MAX), ..List::default() });
        let Reply::Page(page) = self.read(call).await? else { return None };
        let held_slot = |found: Lease| {
            let (_, slot) = slot_of(&found.name).filter(|(pool, _)| *pool == lease.name)?;
            found.held.map(|held| HeldSlot { slot, holder: held.holder, token: held.token, failure: None })
        };
        let mut held: Vec<_> = page.leases.into_iter().filter_map(held_slot).collect();
        held.sort_by_key(|held| held.slot);
        (!held.is_empty()).then_some(Pool { slots: None, held, queue: None })
    }

    async fn welcome(&self) -> Option<Welcome> {
        let hello = Call::Hello(Hello { version: api::VERSION, agent: String::new(), needs: None });
        if let Reply::Welcome(welcome) = self.read(hello).await? { Some(welcome) } else { None }
    }

    async fn read(&self, call: Call) -> Option<Reply> {
        let left = self.deadline.checked_duration_since(Instant::now())?;
        self.session.execute(call, left).await.ok()
    }
}

/// The pool and the number of a slot with this name.
fn slot_of(name: &str) -> Option<(&str, u32)> {
    let (pool, digits) = name.rsplit_once('/')?;
    Some((pool, slot_number(digits)?))
}

/// Shortens a prefix such as `gpu/` or `gpu/1`, so that it also matches the pool of its slots.
fn with_pool(prefix: &str) -> &str {
    let pool = prefix.trim_end_matches(|c: char| c.is_ascii_digit()).strip_suffix('/');
    pool.filter(|pool| !pool.is_empty()).unwrap_or(prefix)
}
