//! The first-come, first-served queues of waiters, one for each lease and each pool.
//!
//! An *acquire* is a request that claims a lease or waits for it. A *waiter* is identified by key,
//! holder and instance, and its *ticket* is its position.
//!
//! ```text
//!            join            lease is free, waiter is first
//! acquire ─────────▶ queued ───────────────────────────────▶ GrantNext in flight ──▶ granted
//!                    ▲  │  ▲                                        │
//!   returns with the │  │  └─────────────── refused ────────────────┘
//!   same ticket      │  ▼
//!                   absent: its request has ended; skipped or awaited, and dropped after a timeout
//!                   silent: its follower is silent; skipped until the follower is heard again
//! ```
//!
//! Granting is level-triggered: a key with a live waiter becomes `ready` whenever it may have
//! become free, and stays so until it is checked. A waiter leaves the queue when a grant is
//! applied, never when one is only proposed. The grant may come from a `GrantNext`, a transfer or a
//! revoke. For a recent waiter, a claim replaces the `GrantNext` (`direct`).
//!
//! Guarantees:
//! * Each acquire is answered at most once. A cancelled acquire gets `NotGranted` only if it can no
//!   longer be granted.
//! * Waiters that are connected or awaited are granted in ticket order. A ticket outlasts its
//!   acquire and its leader for a while (`places`).
//! * A free key with a live waiter is `ready`, has a `GrantNext` in flight, or is delayed for an
//!   awaited waiter.
//! * A pool's waiter has at most one `GrantNext`, transfer or revoke in flight.
//! * A waiter whose size is not its pool's gets nothing, and no other waiter stays behind it.
//! * No acquire waits for a key that was released with a cooldown. A pool skips such a slot.
//!
//! Only the leader serves queues. A follower sends its acquires to the leader (`waiter_sync`), and
//! the leader tracks them by follower (`waiter_sessions`).

mod cancellation;
mod direct;
mod grants;
mod lease_queue;
mod places;
mod queues;
mod successors;
mod views;

use std::collections::{BTreeMap, BTreeSet};

use lease::{Claim, CredentialId, GrantInfo, Key, Refusal, Table, Token, Ttl};

use crate::clock::Mono;
use crate::request::PoolRequest;
use crate::response::{Answer, Reading, ReplyFn, Unavailable};
use grants::unconfirmed;
pub use lease_queue::{Absence, Arrival};
use lease_queue::{LeaseQueue, Presence, Retention, Waiter};
use places::HandoverWindow;
use queues::{QueueId, Queues};
pub use views::{Contention, PoolView, QueueView, WaiterView};

pub(crate) use lease_queue::{Ticket, confirm};
pub(crate) use places::Place;
pub(crate) use successors::names_successor;

/// How long a disconnected waiter keeps its position: long enough to reconnect.
pub const TICKET_RETENTION: Ttl = Ttl::from_millis(5_000);

/// The follower that an acquire came through, and the acquire's id there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RemoteAcquire {
    pub(crate) member: u64,
    pub(crate) id: u64,
}

/// A change of an acquire that must be sent to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AcquireChange {
    Added(u64),
    GivenUp(u64),
    Left(u64),
    KeepsPlace(u64, Absence),
}

/// All acquires of one member and, on the leader, the queue of each lease.
pub(crate) struct Queue {
    /// The unanswered acquires, by id.
    acquires: BTreeMap<u64, Acquire>,
    /// The number of `acquires` with a ticket. Every read asks for it, so it is not counted anew.
    placed: usize,
    /// The queues of leases and pools. A follower has only absent waiters, from a handover.
    queues: Queues,
    /// The acquires of pools that do not want to wait. Some may have been answered since.
    arrivals: Vec<u64>,
    /// The grants and slots of the transfers and revokes in flight that count as offers.
    successions: Vec<(Token, Key)>,
    /// When each absent waiter expires, in order of time.
    absent: BTreeSet<(Mono, QueueId, Ticket)>,
    /// `Some` only at the start of a term that this member leads.
    handover_window: Option<HandoverWindow>,
    /// The number of the last ticket that this member issued.
    last_ticket: u64,
    /// The changes not yet sent to the leader; `None` while this member leads.
    changed: Option<Vec<AcquireChange>>,
    /// Acquires that were cancelled before their outcome was known. Some may have been answered
    /// since.
    given_up: Vec<u64>,
}

/// An acquire that is not answered yet.
struct Acquire {
    claim: Claim,
    /// Set if `claim.key` names a pool.
    pool: Option<PoolRequest>,
    reply: ReplyFn<Answer>,
    /// The position in this member's queue, or in the leader's.
    place: Option<Ticket>,
    /// Set if the position outlasts the acquire.
    retention: Option<Retention>,
    via: Option<RemoteAcquire>,
    /// The caller has cancelled. It gets `NotGranted` once no grant is possible.
    given_up: bool,
    /// The acquire may take effect: a claim was made for it, or another member may know of it.
    is_begun: bool,
    /// When it reached this member, as long as it is direct. See `direct`.
    direct_since: Option<Mono>,
    /// Whether it arrived as direct, so that a leader may have claimed a lease for it.
    was_direct: bool,
    /// Set only on the leader, while the waiter has an offer.
    waiter_claim: Option<Box<direct::WaiterClaim>>,
    /// The grant of the short first claim, while the claim for the full ttl is pending.
    won: Option<GrantInfo>,
    /// The credential that authorized the acquire.
    credential: Option<CredentialId>,
}

impl Acquire {
    fn queue_id(&self) -> QueueId {
        QueueId::new(&self.claim.key, self.pool)
    }

    /// Whether the acquire may take effect.
    fn is_known(&self) -> bool {
        self.is_begun || self.place.is_some()
    }
}

/// An answer to send once the lock is released.
pub(crate) type DueAnswer = (ReplyFn<Answer>, Answer);

impl Default for Queue {
    // Record changes from the start, so that they can be sent once a leader is known.
    fn default() -> Queue {
        Queue {
            acquires: BTreeMap::new(),
            placed: 0,
            queues: Queues::default(),
            arrivals: Vec::new(),
            successions: Vec::new(),
            absent: BTreeSet::new(),
            handover_window: None,
            last_ticket: 0,
            changed: Some(Vec::new()),
            given_up: Vec::new(),
        }
    }
}

impl Queue {
    /// The number of unanswered acquires.
    pub(crate) fn len(&self) -> usize {
        self.acquires.len()
    }

    /// Whether any lease or pool has a queue on this member.
    pub(crate) fn has_queues(&self) -> bool {
        !self.queues.is_empty()
    }

    /// Adds an acquire without queueing it yet. `place` is its ticket from an earlier leader.
    pub(crate) fn add(
        &mut self,
        id: u64,
        claim: Claim,
        pool: Option<PoolRequest>,
        via: Option<RemoteAcquire>,
        place: Option<Ticket>,
        reply: ReplyFn<Answer>,
    ) {
        let (given_up, is_begun, won, retention) = (false, false, None, None);
        self.placed += usize::from(place.is_some());
        let replaced = self.acquires.insert(
            id,
            Acquire {
                claim,
                pool,
                reply,
                place,
                retention,
                via,
                given_up,
                is_begun,
                direct_since: None,
                was_direct: false,
                waiter_claim: None,
                won,
                credential: None,
            },
        );
        debug_assert!(replaced.is_none(), "acquire {id} was added twice");
        self.note(AcquireChange::Added(id));
    }

    fn note(&mut self, changed: AcquireChange) {
        if let Some(list) = &mut self.changed {
            list.push(changed);
        }
    }

    /// Ends the queues after a loss of leadership. Local acquires will be sent to the next leader.
    /// Followers resend their own.
    ///
    /// All waiters count as absent since `led_at`, the last time at which this member certainly led.
    /// So a leader that was deposed long ago has no outdated places to hand over.
    pub(crate) fn follow(&mut self, led_at: Mono) -> Vec<DueAnswer> {
        let places = self.places(led_at);
        self.forget_places();
        self.arrivals.clear();
        self.acquires.retain(|_, acquire| acquire.via.is_none());
        for acquire in self.acquires.values_mut() {
            acquire.waiter_claim = None;
        }
        let due = self.resend_all();
        self.restore_places(places, led_at);
        due
    }

    /// Whether this member serves the queues, as the leader.
    pub(crate) fn leads(&self) -> bool {
        self.changed.is_none()
    }

    /// Starts leading. Returns the ids of all acquires, which the driver must check.
    pub(crate) fn lead(&mut self) -> Vec<u64> {
        self.changed = None;
        self.acquires.keys().copied().collect()
    }

    /// Schedules all acquires to be sent to the leader again, except cancelled ones. A cancelled
    /// acquire is answered `Unknown` if an earlier leader may have acted on it, and `NotBegun`
    /// otherwise.
    pub(crate) fn resend_all(&mut self) -> Vec<DueAnswer> {
        let given_up = self.acquires.extract_if(.., |_, acquire| acquire.given_up);
        let due = given_up.map(|(_, acquire)| {
            if acquire.is_known() {
                (acquire.reply, Answer::Unknown)
            } else {
                (acquire.reply, Answer::NotBegun(Unavailable::NoLeader))
            }
        });
        let due = due.collect();
        self.placed = self.count_placed();
        self.changed = Some(self.acquires.keys().map(|id| AcquireChange::Added(*id)).collect());
        due
    }

    /// Schedules acquire `id` to be sent to the leader again, or answers it as unknown if it is
    /// cancelled.
    pub(crate) fn resend(&mut self, id: u64) -> Option<DueAnswer> {
        if self.acquires.get(&id)?.given_up {
            return self.take(id).map(|reply| (reply, Answer::Unknown));
        }
        self.end_direct(id);
        self.note(AcquireChange::Added(id));
        None
    }

    /// Takes the changes that have not been sent to the leader.
    pub(crate) fn take_changed(&mut self) -> Vec<AcquireChange> {
        self.changed.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Whether any change has yet to be sent to the leader.
    pub(crate) fn has_changed(&self) -> bool {
        self.changed.as_ref().is_some_and(|changed| !changed.is_empty())
    }

    /// The ticket of acquire `id`, from the last leader that issued one.
    pub(crate) fn ticket(&self, id: u64) -> Option<Ticket> {
        self.acquires.get(&id)?.place
    }

    /// Whether acquire `id` has a ticket from an earlier leader, or one is kept for its holder and
    /// instance.
    pub(crate) fn has_ticket(&self, id: u64) -> bool {
        self.acquires.get(&id).is_some_and(|acquire @ Acquire { claim, place, .. }| {
            let kept =
                |queue: &LeaseQueue| queue.tickets.contains_key(&(claim.holder.clone(), claim.instance));
            place.is_some() || self.queues.get(&acquire.queue_id()).is_some_and(kept)
        })
    }

    /// The follower that acquire `id` came through; `None` for a local acquire.
    pub(crate) fn via(&self, id: u64) -> Option<RemoteAcquire> {
        self.acquires.get(&id)?.via
    }

    /// The number of acquires with a ticket.
    pub(crate) fn placed_count(&self) -> usize {
        debug_assert_eq!(self.placed, self.count_placed());
        self.placed
    }

    fn count_placed(&self) -> usize {
        self.acquires.values().filter(|acquire| acquire.place.is_some()).count()
    }

    /// Records the ticket that the leader issued for acquire `id`.
    pub(crate) fn placed(&mut self, id: u64, ticket: Ticket) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            self.placed += usize::from(acquire.place.replace(ticket).is_none());
            acquire.direct_since = None;
        }
    }

    /// Starts or stops skipping the waiters that came through `member`.
    pub(crate) fn set_silent(&mut self, member: u64, silent: bool) {
        let Queue { acquires, queues, .. } = self;
        for (id, acquire) in
            acquires.iter().filter(|(_, acquire)| acquire.via.is_some_and(|via| via.member == member))
        {
            let queue = queues.get_mut(&acquire.queue_id());
            let waiter = queue.zip(acquire.place).and_then(|(queue, place)| queue.waiters.get_mut(&place));
            let is_it = |waiter: &&mut Waiter| waiter.acquire_id() == Some(*id) && !acquire.given_up;
            let Some(waiter) = waiter.filter(is_it) else { continue };
            waiter.presence = if silent { Presence::Silent(*id) } else { Presence::Connected(*id) };
            queues.mark_ready(acquire.queue_id());
        }
    }

    /// Records that acquire `id` may now take effect, through a claim or through another member.
    pub(crate) fn begin(&mut self, id: u64) -> Option<&Claim> {
        let acquire = self.acquires.get_mut(&id)?;
        acquire.is_begun = true;
        Some(&acquire.claim)
    }

    /// The claim of acquire `id`, until it is answered.
    pub(crate) fn claim(&self, id: u64) -> Option<&Claim> {
        self.acquires.get(&id).map(|acquire| &acquire.claim)
    }

    /// Removes acquire `id`. The caller must answer it.
    pub(crate) fn take(&mut self, id: u64) -> Option<ReplyFn<Answer>> {
        self.remove(id).map(|acquire| acquire.reply)
    }

    /// Queues acquire `id`. If its holder and instance already have a position, it takes that
    /// position. If a waiter then has two acquires, the newer one stays and the older one is
    /// answered.
    pub(crate) fn join(&mut self, id: u64, term: u64, at: Reading) -> Option<DueAnswer> {
        if self.acquires.get(&id)?.given_up {
            return self.take(id).map(|reply| (reply, Answer::NotGranted { at }));
        }
        let Queue { acquires, placed, queues, last_ticket, .. } = self;
        let queue_id = acquires.get(&id)?.queue_id();
        let Acquire { claim, pool, place, is_begun, direct_since, .. } = acquires.get_mut(&id)?;
        *is_begun = true;
        let identity = (claim.holder.clone(), claim.instance);
        let queue = queues.open(&claim.key, *pool);
        let kept = place.filter(|place| !queue.waiters.contains_key(place));
        let is_new = place.is_none() && !queue.tickets.contains_key(&identity);
        *direct_since = direct_since.filter(|_| is_new);
        let ticket = *queue.tickets.entry(identity.clone()).or_insert_with(|| {
            kept.unwrap_or_else(|| {
                *last_ticket += 1;
                Ticket { term, number: *last_ticket }
            })
        });
        let before = queue.waiters.get(&ticket).map(|waiter| (waiter.acquire_id(), waiter.seq));
        if let Some((other, seq)) = before
            && (other == Some(id) || claim.seq < seq)
        {
            let late = Answer::Decided { outcome: lease::Outcome::Refused(Refusal::Late), at };
            return (other != Some(id)).then(|| self.take(id).map(|reply| (reply, late))).flatten();
        }
        let has_offer = queue.offers.iter().any(|(_, waiter)| *waiter == identity);
        let heir_of = queue.waiters.get(&ticket).and_then(|waiter| waiter.heir_of);
        let arrival = queue.waiters.get(&ticket).and_then(|waiter| waiter.arrival);
        let arrival = arrival.or(Some(Arrival { at: at.now, is_exact: is_new }));
        queue.waiters.insert(
            ticket,
            Waiter {
                identity,
                seq: claim.seq,
                ttl: claim.ttl,
                needs_instance: claim.options.needs_instance,
                presence: Presence::Connected(id),
                pool: *pool,
                has_offer,
                heir_of,
                arrival,
            },
        );
        *placed += usize::from(place.replace(ticket).is_none());
        queues.mark_ready(queue_id);
        let replaced =
            before.and_then(|(acquire, _)| acquire).and_then(|acquire| acquires.remove(&acquire))?;
        *placed -= usize::from(replaced.place.is_some());
        Some((replaced.reply, Answer::Replaced { at }))
    }

    /// Whether a claim of a free lease would overtake a waiter.
    pub(crate) fn would_overtake(&self, claim: &Claim) -> bool {
        lease::planted!(ClaimPastQueue => return false);
        let first = self.queues.first(&claim.key, |_| true);
        first.is_some_and(|(_, waiter)| {
            waiter.identity.0 != claim.holder || waiter.identity.1 != claim.instance
        })
    }

    /// The waiter of acquire `id`, if it is queued here.
    fn waiter_mut(&mut self, id: u64) -> Option<&mut Waiter> {
        let acquire = self.acquires.get(&id)?;
        let waiter = self.queues.get_mut(&acquire.queue_id())?.waiters.get_mut(&acquire.place?);
        waiter.filter(|waiter| waiter.acquire_id() == Some(id))
    }

    fn remove(&mut self, id: u64) -> Option<Acquire> {
        let acquire = self.acquires.remove(&id)?;
        self.placed -= usize::from(acquire.place.is_some());
        self.vacate(id, &acquire);
        Some(acquire)
    }
}

/// Whether a refused `GrantNext` or acquire should wait until the lease is free. A waiter that
/// stayed queued after the refusal `Done` would repeat a finished job at the end of the cooldown.
pub(crate) fn is_transient(refusal: &Refusal) -> bool {
    matches!(
        refusal,
        Refusal::Held { .. }
            | Refusal::Cooldown { .. }
            | Refusal::Paused { .. }
            | Refusal::PoolSize { .. }
            | Refusal::Retry
    )
}

impl Queue {
    /// Records the credential of the new acquire `id`.
    pub(crate) fn set_credential(&mut self, id: u64, credential: Option<CredentialId>) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            acquire.credential = credential;
        }
    }

    /// The credential of acquire `id`, until it is answered.
    pub(crate) fn credential(&self, id: u64) -> Option<CredentialId> {
        self.acquires.get(&id)?.credential
    }

    /// Removes and answers the acquires whose credential `is_revoked`. They keep their places for a
    /// while, because their clients may return with a new token.
    pub(crate) fn dismiss_by_credential(
        &mut self,
        is_revoked: impl Fn(CredentialId) -> bool,
        at: Reading,
        now: Mono,
    ) -> Vec<DueAnswer> {
        let revoked = self.acquires.iter().filter(|(_, acquire)| acquire.credential.is_some_and(&is_revoked));
        let ids: Vec<u64> = revoked.map(|(id, _)| *id).collect();
        for id in &ids {
            self.keep_place(*id, Absence::Skipped, now);
        }
        ids.into_iter().filter_map(|id| self.answer(id, Answer::Unauthenticated, at)).collect()
    }
}

// Admits the acquires of pools. Unlike other acquires, they never begin with a claim: every slot
// is chosen by the queue, even if it is free.

impl Queue {
    /// The pool request of acquire `id`; `None` if it is answered or is for a single lease.
    pub(crate) fn pool_request(&self, id: u64) -> Option<PoolRequest> {
        self.acquires.get(&id)?.pool
    }

    /// Admits the pool acquire `id`. The leader of `term` queues it, or answers it with the slot
    /// that it already has. Repeated calls are harmless.
    ///
    /// # Errors
    /// The refusal according to `table`, which may be out of date. The acquire stays unanswered.
    pub(crate) fn admit_to_pool(
        &mut self,
        id: u64,
        term: u64,
        table: &Table,
        at: Reading,
    ) -> Result<Option<DueAnswer>, Refusal> {
        let leads = self.leads();
        let Some(acquire) = self.acquires.get(&id) else { return Ok(None) };
        let Some(pool) = acquire.pool else { return Ok(None) };
        if !leads {
            return Ok(None);
        }
        let claim = &acquire.claim;
        let held = table.held_pool_slot(claim, pool.slots).filter(|_| !lease::planted!(HeldSlotIgnored));
        // During a pause, the table may have a grant that a lost entry has ended.
        let held = held.filter(|_| table.pause_left().is_none());
        // The limits may have changed since the holder got its slot.
        if held.as_ref().is_none_or(|(_, grant)| grant.ttl != claim.ttl) {
            table.settings().of(&claim.key.namespace).check_ttl(claim.ttl)?;
        }
        match held {
            Some((_, grant)) if grant.ending.is_some() => Err(Refusal::Ending { deadline: grant.deadline }),
            Some((slot, grant)) => {
                Ok(self.take(id).map(|reply| (reply, Answer::Slot { slot, grant: unconfirmed(&grant), at })))
            }
            None => {
                if !pool.waits {
                    self.arrivals.push(id);
                }
                Ok(self.join(id, term, at))
            }
        }
    }

    /// Once all free slots are assigned, answers the acquires that got none and do not want to
    /// wait.
    pub(crate) fn settle_arrivals(&mut self, at: Reading) -> Vec<DueAnswer> {
        let mut due = Vec::new();
        if self.has_ready() {
            return due;
        }
        for id in std::mem::take(&mut self.arrivals) {
            if self.waiter_mut(id).is_some_and(|waiter| waiter.has_offer) {
                self.arrivals.push(id);
            } else {
                due.extend(self.take(id).map(|reply| (reply, Answer::NotGranted { at })));
            }
        }
        due
    }
}

#[cfg(test)]
mod tests;
