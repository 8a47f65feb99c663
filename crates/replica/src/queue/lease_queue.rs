//! The leader's queue of waiters for one lease or one pool.

use std::collections::{BTreeMap, BTreeSet};

use lease::{
    CONFIRM_MAX, CONFIRM_MIN, GrantNext, GrantOptions, Holder, Instance, Key, Seq, Successor, Time, Token,
    Ttl,
};

use crate::clock::Mono;
use crate::request::PoolRequest;

/// A waiter's position: the leader's term, and a sequence number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket {
    pub(crate) term: u64,
    pub(crate) number: u64,
}

pub(super) type WaiterId = (Holder, Instance);

#[derive(Default)]
pub(super) struct LeaseQueue {
    pub(super) waiters: BTreeMap<Ticket, Waiter>,
    pub(super) tickets: BTreeMap<WaiterId, Ticket>,
    /// The waiters that have a `GrantNext` in flight, by slot; in a pool, also a transfer or a revoke.
    /// A lease has only slot 0. An entry stays if its waiter leaves.
    pub(super) offers: Vec<(u32, WaiterId)>,
    /// The leases that were not granted because an awaited waiter of this queue is first. Empty
    /// unless the queue has such a waiter.
    pub(super) delayed: BTreeSet<Key>,
}

pub(super) struct Waiter {
    pub(super) identity: WaiterId,
    pub(super) seq: Seq,
    pub(super) ttl: Ttl,
    pub(super) presence: Presence,
    /// See [`GrantOptions::needs_instance`].
    pub(super) needs_instance: bool,
    /// `None` in a lease's queue.
    pub(super) pool: Option<PoolRequest>,
    /// Whether the queue's `offers` name this waiter.
    pub(super) has_offer: bool,
    /// The grant whose transfer or revoke has last chosen this waiter of a pool.
    pub(super) heir_of: Option<Token>,
    /// For display only. `None` until a waiter from a handover has returned.
    pub(super) arrival: Option<Arrival>,
}

/// When a waiter joined this leader's queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Arrival {
    /// The time on the lease clock.
    pub at: Time,
    /// If false, the waiter had its place before, for an unknown time.
    pub is_exact: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// The waiter is connected, and has the acquire with this id.
    Connected(u64),
    /// The follower that it came through is silent.
    Silent(u64),
    /// It has cancelled while a `GrantNext` is in flight for it.
    GivenUp(u64),
    /// It has no acquire, but may return.
    Absent(Retention),
}

/// How the queue treats a waiter while it is absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absence {
    /// Later waiters pass it. Its client ended the request, and may be gone for good.
    Skipped,
    /// A free lease waits for it. A stopping member ended the request, so its client will return.
    Awaited,
}

/// How long, and how, the place of an absent waiter is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Retention {
    pub(super) until: Mono,
    pub(super) absence: Absence,
}

impl Waiter {
    pub(super) fn acquire_id(&self) -> Option<u64> {
        match self.presence {
            Presence::Connected(id) | Presence::Silent(id) | Presence::GivenUp(id) => Some(id),
            Presence::Absent(_) => None,
        }
    }

    /// Whether `slot` is within this waiter's pool size.
    pub(super) fn accepts(&self, slot: u32) -> bool {
        self.pool.is_none_or(|pool| slot < pool.slots || lease::planted!(PoolSizeIgnored))
    }

    /// Whether the waiter may be served from a pool of `size`, or from a lease's queue.
    pub(super) fn fits(&self, size: Option<u32>) -> bool {
        self.size() == size || lease::planted!(PoolSizeIgnored)
    }

    pub(super) fn size(&self) -> Option<u32> {
        self.pool.map(|pool| pool.slots)
    }

    /// What its grant records, if the cluster version allows that.
    pub(super) fn options(&self) -> GrantOptions {
        GrantOptions { pool_size: self.size(), needs_instance: self.needs_instance }
    }

    pub(super) fn is_live(&self) -> bool {
        matches!(self.presence, Presence::Connected(_))
    }

    pub(super) fn is_awaited(&self) -> bool {
        lease::planted!(AwaitedWaiterSkipped => return false);
        matches!(self.presence, Presence::Absent(Retention { absence: Absence::Awaited, .. }))
    }

    /// Whether later waiters and claims must stay behind it.
    pub(super) fn is_in_line(&self) -> bool {
        self.is_live() || self.is_awaited()
    }
}

impl LeaseQueue {
    /// Whether the queue has neither waiters nor a `GrantNext` in flight.
    pub(super) fn is_unused(&self) -> bool {
        self.waiters.is_empty() && self.offers.is_empty()
    }

    pub(super) fn waiter(&self, identity: &WaiterId) -> Option<&Waiter> {
        self.waiters.get(self.tickets.get(identity)?)
    }

    /// Whether a `GrantNext` of `slot` is in flight for a waiter of this queue.
    pub(super) fn is_offered(&self, slot: u32) -> bool {
        self.offers.iter().any(|(offered, _)| *offered == slot)
    }

    /// Returns the grant of `slot`, whose lease is `key`, and records it as in flight.
    pub(super) fn offer(&mut self, ticket: Ticket, slot: u32, key: &Key) -> Option<GrantNext> {
        let waiter = self.waiters.get_mut(&ticket)?;
        waiter.has_offer = true;
        lease::planted!(SlotOfferNotMarked => waiter.has_offer = waiter.pool.is_none());
        self.offers.push((slot, waiter.identity.clone()));
        let ((holder, instance), ttl) = (waiter.identity.clone(), waiter.ttl);
        let to = Successor { holder, instance, ttl, confirm: confirm(ttl), options: waiter.options() };
        Some(GrantNext { key: key.clone(), to, seq: waiter.seq })
    }

    /// Records that the grant of `slot` is no longer in flight. Returns its waiter, if still
    /// queued.
    pub(super) fn end_offer(&mut self, slot: u32) -> Option<&Waiter> {
        let at = self.offers.iter().position(|(offered, _)| *offered == slot)?;
        let (_, identity) = self.offers.swap_remove(at);
        let waiter = self.waiters.get_mut(self.tickets.get(&identity)?)?;
        waiter.has_offer = false;
        lease::planted!(SlotOfferNotCleared => waiter.has_offer = waiter.pool.is_some());
        Some(waiter)
    }

    pub(super) fn remove(&mut self, ticket: Ticket) -> Option<Waiter> {
        let waiter = self.waiters.remove(&ticket)?;
        self.tickets.remove(&waiter.identity);
        Some(waiter)
    }
}

/// The confirmation timeout of a grant with this ttl. A holder must confirm a grant if it cannot
/// know when the grant started.
pub(crate) fn confirm(ttl: Ttl) -> Ttl {
    ttl.min(CONFIRM_MAX).max(CONFIRM_MIN)
}
