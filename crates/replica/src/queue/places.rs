//! Keeps the places of absent waiters, and moves places from one leader to the next.
//!
//! A waiter is *absent* from the end of its acquire until the same holder and instance acquire
//! again, for at most [`TICKET_RETENTION`]. A client presents no ticket, so it can only take a
//! place that it had.
//!
//! In a *handover*, each waiter of the old leader becomes an absent waiter of the new one. A member
//! that does not lead has only absent waiters, which it keeps for the next leader
//! (`driver::handover`). A handover may arrive late, or several times:
//!
//! | at the new leader, the waiter | its old place |
//! |---|---|
//! | has not returned | is kept for the rest of its retention |
//! | has returned | replaces the newer one |
//! | has returned, and has since been served or has cancelled | is ignored |

use std::collections::BTreeSet;

use lease::{ACQUIRES_MAX, Claim, GrantOptions, Ttl};

use super::lease_queue::{Absence, Presence, Retention, Ticket, Waiter, WaiterId};
use super::queues::{QueueId, Queues};
use super::{Acquire, AcquireChange, Queue, TICKET_RETENTION};
use crate::clock::Mono;
use crate::request::PoolRequest;

/// The most places in a handover. They fit into one frame, even with the longest names.
const HANDOVER_MAX: usize = 50_000;

/// A waiter's place, as one member passes it to another.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Place {
    /// Names the waiter and its lease or pool.
    pub(crate) claim: Claim,
    pub(crate) pool: Option<PoolRequest>,
    pub(crate) ticket: Ticket,
    pub(crate) absence: Absence,
    /// How much longer the place is kept.
    pub(crate) remaining: Ttl,
}

/// The start of a leader's term, during which it accepts handovers.
pub(super) struct HandoverWindow {
    until: Mono,
    /// The waiters that have used or given up their place in this term.
    finished: BTreeSet<(QueueId, WaiterId)>,
}

impl Retention {
    pub(super) fn new(absence: Absence, now: Mono) -> Retention {
        Retention { until: now.after(TICKET_RETENTION), absence }
    }
}

impl Queue {
    /// Keeps the place of acquire `id` beyond the acquire's end. Has no effect if the acquire is
    /// cancelled, or already keeps its place.
    pub(crate) fn keep_place(&mut self, id: u64, absence: Absence, now: Mono) {
        let is_open = |acquire: &&mut Acquire| !acquire.given_up && acquire.retention.is_none();
        if let Some(acquire) = self.acquires.get_mut(&id).filter(is_open) {
            acquire.retention = Some(Retention::new(absence, now));
            self.note(AcquireChange::KeepsPlace(id, absence));
        }
    }

    /// Keeps the places of all acquires beyond their end.
    pub(crate) fn keep_all_places(&mut self, now: Mono) {
        for id in self.acquires.keys().copied().collect::<Vec<_>>() {
            self.keep_place(id, Absence::Skipped, now);
        }
    }

    /// Frees or keeps the place of acquire `id`, which has ended. At most [`ACQUIRES_MAX`] are kept.
    pub(super) fn vacate(&mut self, id: u64, acquire: &Acquire) {
        let queue_id = acquire.queue_id();
        if let Some(window) = self.handover_window.as_mut().filter(|_| acquire.retention.is_none()) {
            window
                .finished
                .insert((queue_id.clone(), (acquire.claim.holder.clone(), acquire.claim.instance)));
        }
        let Some(ticket) = acquire.place else { return };
        let waiter = self.queues.get_mut(&queue_id).and_then(|queue| queue.waiters.get_mut(&ticket));
        // A later acquire of the same holder and instance may have taken over the place.
        let Some(waiter) = waiter.filter(|waiter| waiter.acquire_id() == Some(id)) else { return };
        match acquire.retention.filter(|_| self.absent.len() < ACQUIRES_MAX) {
            Some(retention) => {
                waiter.presence = Presence::Absent(retention);
                self.absent.insert((retention.until, queue_id.clone(), ticket));
            }
            None => self.queues.remove_waiter(&queue_id, ticket),
        }
        // It may have been the last waiter of the pool's size.
        if acquire.pool.is_some() && self.queues.get(&queue_id).is_some() {
            self.queues.mark_ready(queue_id);
        }
    }

    /// Lets others pass an awaited waiter that was granted a lease in its absence. It has the
    /// confirmation timeout to return, like any waiter.
    pub(super) fn stop_awaiting(&mut self, id: &QueueId, identity: &WaiterId) {
        if let Some(queue) = self.queues.get_mut(id)
            && let Some(waiter) = queue.tickets.get(identity).and_then(|ticket| queue.waiters.get_mut(ticket))
            && let Presence::Absent(retention) = &mut waiter.presence
        {
            retention.absence = Absence::Skipped;
            self.queues.mark_ready(id.clone());
        }
    }

    /// Drops the place of an absent waiter. A waiter with an acquire loses its place at the end of
    /// that acquire.
    pub(super) fn drop_place(&mut self, id: QueueId, identity: WaiterId) {
        let Some(queue) = self.queues.get(&id) else { return };
        let Some(&ticket) = queue.tickets.get(&identity) else { return };
        let acquire_id = queue.waiters.get(&ticket).and_then(Waiter::acquire_id);
        if let Some(acquire) = acquire_id.and_then(|id| self.acquires.get_mut(&id)) {
            acquire.retention = None;
            return;
        }
        self.queues.remove_waiter(&id, ticket);
        if let Some(window) = &mut self.handover_window {
            window.finished.insert((id, identity));
        }
    }

    /// Drops the absent waiters that have expired.
    pub(crate) fn forget_absent(&mut self, now: Mono) {
        self.handover_window.take_if(|window| window.until <= now);
        while self.next_absent().is_some_and(|at| at <= now)
            && let Some((_, id, ticket)) = self.absent.pop_first()
        {
            // The waiter may have returned and left again, with a later expiry.
            let is_over =
                |waiter: &Waiter| matches!(waiter.presence, Presence::Absent(it) if it.until <= now);
            if self.queues.get(&id).and_then(|queue| queue.waiters.get(&ticket)).is_some_and(is_over) {
                self.queues.remove_waiter(&id, ticket);
            }
        }
    }

    /// When the next absent waiter expires.
    pub(crate) fn next_absent(&self) -> Option<Mono> {
        self.absent.first().map(|(at, ..)| *at)
    }

    /// The places for a handover: those with the lowest tickets, up to [`HANDOVER_MAX`].
    pub(crate) fn places(&self, now: Mono) -> Vec<Place> {
        let kept = |(ticket, key, waiter)| {
            let retention = self.retention(waiter, now).filter(|retention| now < retention.until)?;
            Some((ticket, key, waiter, retention))
        };
        let mut kept: Vec<_> = self.queues.all().filter_map(kept).collect();
        if kept.len() > HANDOVER_MAX {
            kept.select_nth_unstable_by_key(HANDOVER_MAX, |(ticket, ..)| *ticket);
            kept.truncate(HANDOVER_MAX);
        }
        let places = kept.into_iter().map(|(ticket, key, waiter, Retention { until, absence })| {
            let Waiter { identity: (holder, instance), seq, ttl, pool, .. } = waiter;
            let (key, holder) = (key.clone(), holder.clone());
            let options = GrantOptions { pool_size: None, ..waiter.options() };
            let claim =
                Claim { key, holder, instance: *instance, seq: *seq, ttl: *ttl, value: None, options };
            Place { claim, pool: *pool, ticket, absence, remaining: until.since(now) }
        });
        places.collect()
    }

    /// How the next leader keeps the place of `waiter`; `None` if the waiter has given it up.
    fn retention(&self, waiter: &Waiter, now: Mono) -> Option<Retention> {
        let requested = || self.acquires.get(&waiter.acquire_id()?)?.retention;
        match waiter.presence {
            Presence::Absent(retention) => Some(retention),
            Presence::GivenUp(_) => requested(),
            Presence::Connected(_) | Presence::Silent(_) => {
                requested().or(Some(Retention::new(Absence::Skipped, now)))
            }
        }
    }

    /// Accepts handovers as a new leader, for as long as a place of an earlier term can last.
    pub(crate) fn expect_handover(&mut self, now: Mono) {
        let until = now.after(TICKET_RETENTION);
        self.handover_window = Some(HandoverWindow { until, finished: BTreeSet::new() });
    }

    /// Adds the places of a handover. Returns the acquires whose ticket has changed.
    pub(crate) fn restore_places(&mut self, places: Vec<Place>, now: Mono) -> Vec<u64> {
        if self.leads() && self.handover_window.as_ref().is_none_or(|window| window.until <= now) {
            return Vec::new();
        }
        places.into_iter().filter_map(|place| self.restore_place(place, now)).collect()
    }

    /// Adds one place. Returns the waiter's acquire if the waiter has returned and now moves up.
    fn restore_place(&mut self, place: Place, now: Mono) -> Option<u64> {
        let Place { claim, pool, ticket, absence, remaining } = place;
        let waiter_key = (QueueId::new(&claim.key, pool), (claim.holder, claim.instance));
        if self.handover_window.as_ref().is_some_and(|window| window.finished.contains(&waiter_key)) {
            return None;
        }
        let (id, identity) = waiter_key;
        let queue = self.queues.open(&claim.key, pool);
        let current = queue.tickets.get(&identity).copied();
        if queue.waiters.contains_key(&ticket) || current.is_some_and(|current| current < ticket) {
            return None;
        }
        let mut waiter = current.and_then(|current| queue.remove(current)).unwrap_or_else(|| Waiter {
            identity: identity.clone(),
            seq: claim.seq,
            ttl: claim.ttl,
            needs_instance: claim.options.needs_instance,
            presence: Presence::Absent(Retention { until: now.after(remaining), absence }),
            pool,
            has_offer: false,
            heir_of: None,
            arrival: None,
        });
        if let Some(arrival) = &mut waiter.arrival {
            arrival.is_exact = false;
        }
        if let Presence::Absent(retention) = waiter.presence {
            self.absent.insert((retention.until, id.clone(), ticket));
        }
        let acquire_id = waiter.acquire_id();
        queue.tickets.insert(identity, ticket);
        queue.waiters.insert(ticket, waiter);
        self.queues.mark_ready(id);
        acquire_id.inspect(|id| self.placed(*id, ticket))
    }

    /// Drops all queues. Only a member that does not lead may do so.
    pub(crate) fn forget_places(&mut self) {
        self.queues = Queues::default();
        self.successions.clear();
        self.absent.clear();
        self.handover_window = None;
    }
}
