//! The leader's queue of waiters for one lease.

use std::collections::BTreeMap;

use lease::{Holder, Instance, Seq, Ttl};

use crate::clock::Mono;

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
    /// The waiter that has a `GrantNext` in flight.
    pub(super) grant_in_flight: Option<WaiterId>,
}

pub(super) struct Waiter {
    pub(super) identity: WaiterId,
    pub(super) seq: Seq,
    pub(super) ttl: Ttl,
    pub(super) presence: Presence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Presence {
    /// The waiter is connected, and has the acquire with this id.
    Connected(u64),
    /// The follower that it came through is silent.
    Silent(u64),
    /// It has cancelled while a `GrantNext` is in flight for it.
    GivenUp(u64),
    /// Its connection is gone.
    Absent { until: Mono },
}

impl Waiter {
    pub(super) fn acquire_id(&self) -> Option<u64> {
        match self.presence {
            Presence::Connected(id) | Presence::Silent(id) | Presence::GivenUp(id) => Some(id),
            Presence::Absent { .. } => None,
        }
    }

    pub(super) fn is_live(&self) -> bool {
        matches!(self.presence, Presence::Connected(_))
    }
}

impl LeaseQueue {
    pub(super) fn live(&self) -> impl Iterator<Item = (&Ticket, &Waiter)> {
        self.waiters.iter().filter(|(_, waiter)| waiter.is_live())
    }

    pub(super) fn first(&self) -> Option<(&Ticket, &Waiter)> {
        self.live().next()
    }

    pub(super) fn remove(&mut self, ticket: Ticket) {
        if let Some(waiter) = self.waiters.remove(&ticket) {
            self.tickets.remove(&waiter.identity);
        }
    }
}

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
}
