//! The first-come, first-served queues of waiters, one for each lease.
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
//!                   absent: its connection is gone; skipped, and dropped after a timeout
//!                   silent: its follower is silent; skipped until the follower is heard again
//! ```
//!
//! Granting is level-triggered: a key with a live waiter becomes `ready` whenever it may have
//! become free, and stays so until it is checked. A waiter leaves the queue when a grant is
//! applied, never when one is only proposed. The grant may come from a `GrantNext`, a transfer or a
//! revoke.
//!
//! Guarantees:
//! * Each acquire is answered at most once. A cancelled acquire gets `NotItsTurn` only if it can no
//!   longer be granted.
//! * Within one term, waiters that stay connected are granted in ticket order.
//! * A free key with a live waiter is in `ready`, or has a `GrantNext` in flight.
//!
//! Only the leader keeps queues. A follower sends its acquires to the leader (`waiter_sync`), and
//! the leader tracks them by follower (`waiter_sessions`).

mod cancellation;
mod lease_queue;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use lease::{
    BatchResult, CONFIRM_MAX, CONFIRM_MIN, Claim, EventKind, GrantInfo, GrantNext, GrantView, Holder,
    Instance, Key, Refusal, Successor, Table, Token, Ttl,
};

use crate::clock::Mono;
use crate::response::{Answer, Reading, ReplyFn, Unavailable};
pub use lease_queue::WaiterView;

pub(crate) use lease_queue::Ticket;
use lease_queue::{LeaseQueue, Presence, Waiter};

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
}

/// All acquires of one member and, on the leader, the queue of each lease.
pub(crate) struct Queue {
    /// The unanswered acquires, by id.
    acquires: BTreeMap<u64, Acquire>,
    /// The queue of each lease that has waiters or a `GrantNext` in flight. Empty on a follower.
    queues: BTreeMap<Key, LeaseQueue>,
    /// The keys that must be checked for a grant.
    ready: BTreeSet<Key>,
    /// When each absent waiter expires, in order of time.
    absent: VecDeque<(Mono, Key, Ticket)>,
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
    reply: ReplyFn<Answer>,
    /// The position in this member's queue, or in the leader's.
    place: Option<Ticket>,
    via: Option<RemoteAcquire>,
    /// The caller has cancelled. It gets `NotItsTurn` once no grant is possible.
    given_up: bool,
    /// The acquire may take effect: a claim was made for it, or another member may know of it.
    is_begun: bool,
    /// The grant of the short first claim, while the claim for the full ttl is pending.
    won: Option<GrantInfo>,
}

impl Acquire {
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
            queues: BTreeMap::new(),
            ready: BTreeSet::new(),
            absent: VecDeque::new(),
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

    /// Whether any lease has a queue on this member.
    pub(crate) fn has_queues(&self) -> bool {
        !self.queues.is_empty()
    }

    /// Adds an acquire without queueing it yet. `place` is its ticket from an earlier leader.
    pub(crate) fn add(
        &mut self,
        id: u64,
        claim: Claim,
        via: Option<RemoteAcquire>,
        place: Option<Ticket>,
        reply: ReplyFn<Answer>,
    ) {
        let (given_up, is_begun, won) = (false, false, None);
        self.acquires.insert(id, Acquire { claim, reply, place, via, given_up, is_begun, won });
        self.note(AcquireChange::Added(id));
    }

    fn note(&mut self, changed: AcquireChange) {
        if let Some(list) = &mut self.changed {
            list.push(changed);
        }
    }

    /// Drops the queues after a loss of leadership. Local acquires will be sent to the next leader.
    /// Followers resend their own.
    pub(crate) fn follow(&mut self) -> Vec<DueAnswer> {
        self.queues.clear();
        self.ready.clear();
        self.absent.clear();
        self.acquires.retain(|_, acquire| acquire.via.is_none());
        self.resend_all()
    }

    /// Whether this member keeps the queues, as the leader.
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
        self.changed = Some(self.acquires.keys().copied().map(AcquireChange::Added).collect());
        due
    }

    /// Schedules acquire `id` to be sent to the leader again, or answers it as unknown if it is
    /// cancelled.
    pub(crate) fn resend(&mut self, id: u64) -> Option<DueAnswer> {
        if self.acquires.get(&id)?.given_up {
            return self.take(id).map(|reply| (reply, Answer::Unknown));
        }
        self.note(AcquireChange::Added(id));
        None
    }

    /// Takes the changes that have not been sent to the leader.
    pub(crate) fn take_changed(&mut self) -> Vec<AcquireChange> {
        self.changed.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The ticket of acquire `id`, from the last leader that issued one.
    pub(crate) fn ticket(&self, id: u64) -> Option<Ticket> {
        self.acquires.get(&id)?.place
    }

    /// Whether acquire `id` has a ticket from an earlier leader, or one is kept for its holder and
    /// instance.
    pub(crate) fn has_ticket(&self, id: u64) -> bool {
        self.acquires.get(&id).is_some_and(|Acquire { claim, place, .. }| {
            let kept =
                |queue: &LeaseQueue| queue.tickets.contains_key(&(claim.holder.clone(), claim.instance));
            place.is_some() || self.queues.get(&claim.key).is_some_and(kept)
        })
    }

    /// The follower that acquire `id` came through; `None` for a local acquire.
    pub(crate) fn via(&self, id: u64) -> Option<RemoteAcquire> {
        self.acquires.get(&id)?.via
    }

    /// The number of acquires with a ticket.
    pub(crate) fn placed_count(&self) -> usize {
        self.acquires.values().filter(|acquire| acquire.place.is_some()).count()
    }

    /// Records the ticket that the leader issued for acquire `id`.
    pub(crate) fn placed(&mut self, id: u64, ticket: Ticket) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            acquire.place = Some(ticket);
        }
    }

    /// Starts or stops skipping the waiters that came through `member`.
    pub(crate) fn set_silent(&mut self, member: u64, silent: bool) {
        let Queue { acquires, queues, ready, .. } = self;
        for (id, acquire) in
            acquires.iter().filter(|(_, acquire)| acquire.via.is_some_and(|via| via.member == member))
        {
            let queue = queues.get_mut(&acquire.claim.key);
            let waiter = queue.zip(acquire.place).and_then(|(queue, place)| queue.waiters.get_mut(&place));
            let is_it = |waiter: &&mut Waiter| waiter.acquire_id() == Some(*id) && !acquire.given_up;
            let Some(waiter) = waiter.filter(is_it) else { continue };
            waiter.presence = if silent { Presence::Silent(*id) } else { Presence::Connected(*id) };
            ready.insert(acquire.claim.key.clone());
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
            return self.take(id).map(|reply| (reply, Answer::NotItsTurn { at }));
        }
        let Queue { acquires, queues, ready, last_ticket, .. } = self;
        let Acquire { claim, place, is_begun, .. } = acquires.get_mut(&id)?;
        *is_begun = true;
        let identity = (claim.holder.clone(), claim.instance);
        let queue = queues.entry(claim.key.clone()).or_default();
        let kept = place.filter(|place| !queue.waiters.contains_key(place));
        let ticket = *queue.tickets.entry(identity.clone()).or_insert_with(|| {
            kept.unwrap_or_else(|| {
                *last_ticket += 1;
                Ticket { term, number: *last_ticket }
            })
        });
        let before = queue.waiters.get(&ticket).map(|waiter| (waiter.acquire_id(), waiter.seq));
        if let Some((Some(other), seq)) = before
            && (other == id || claim.seq < seq)
        {
            let late = Answer::Decided { outcome: lease::Outcome::Refused(Refusal::Late), at };
            return (other != id).then(|| self.take(id).map(|reply| (reply, late))).flatten();
        }
        queue.waiters.insert(
            ticket,
            Waiter { identity, seq: claim.seq, ttl: claim.ttl, presence: Presence::Connected(id) },
        );
        *place = Some(ticket);
        ready.insert(claim.key.clone());
        let replaced =
            before.and_then(|(acquire, _)| acquire).and_then(|acquire| acquires.remove(&acquire))?;
        Some((replaced.reply, Answer::Replaced { at }))
    }

    /// Whether a claim of a free lease would overtake a waiter.
    pub(crate) fn would_overtake(&self, claim: &Claim) -> bool {
        lease::planted!(ClaimPastQueue => return false);
        let first = self.queues.get(&claim.key).and_then(LeaseQueue::first);
        first.is_some_and(|(_, waiter)| {
            waiter.identity.0 != claim.holder || waiter.identity.1 != claim.instance
        })
    }

    /// The instance and requested ttl of the first live waiter of `holder` for `key`.
    pub(crate) fn waiter(&self, key: &Key, holder: &Holder) -> Option<(Instance, Ttl)> {
        let live = self.queues.get(key)?.live();
        live.map(|(_, waiter)| waiter)
            .find(|waiter| waiter.identity.0 == *holder)
            .map(|it| (it.identity.1, it.ttl))
    }

    /// Updates the queues after an applied batch. Returns the answers for the granted waiters.
    pub(crate) fn on_applied(&mut self, applied: &BatchResult, table: &Table, at: Reading) -> Vec<DueAnswer> {
        self.freed(&applied.freed);
        let mut due = Vec::new();
        for event in &applied.events {
            match &event.what {
                EventKind::Granted { key, token, confirmed, .. } => {
                    due.extend(self.granted(key, *token, table, at));
                    if *confirmed {
                        self.confirmed(key, *token, table);
                    }
                }
                EventKind::Confirmed { key, token } => self.confirmed(key, *token, table),
                _ => {}
            }
        }
        due
    }

    /// Marks keys that may have become free as ready.
    fn freed(&mut self, keys: &[Key]) {
        if !self.queues.is_empty() {
            self.ready.extend(keys.iter().filter(|key| self.queues.contains_key(key)).cloned());
        }
    }

    /// Answers the waiter that was granted `token`, always as unconfirmed.
    ///
    /// The grant may come from an older claim of the same instance, stamped before this acquire was
    /// sent. A client that counted the ttl from its acquire would then believe in the lease for too
    /// long.
    fn granted(&mut self, key: &Key, token: Token, table: &Table, at: Reading) -> Option<DueAnswer> {
        let queue = self.queues.get(key)?;
        let (_, GrantView { holder, instance, ttl, deadline, .. }) = table.grant(token)?;
        let place = *queue.tickets.get(&(holder, instance))?;
        let id = queue.waiters.get(&place)?.acquire_id()?;
        let acquire = self.remove(id)?;
        let outcome = lease::Outcome::Granted(GrantInfo { token, ttl, deadline, confirmed: false });
        Some((acquire.reply, Answer::Decided { outcome, at }))
    }

    /// Drops an absent waiter once its grant is confirmed. Until then it might return to confirm.
    fn confirmed(&mut self, key: &Key, token: Token, table: &Table) {
        let Some(queue) = self.queues.get_mut(key) else { return };
        let Some((_, GrantView { holder, instance, .. })) = table.grant(token) else { return };
        let place = queue.tickets.get(&(holder, instance)).copied();
        if let Some(place) =
            place.filter(|at| queue.waiters.get(at).is_some_and(|it| it.acquire_id().is_none()))
        {
            queue.remove(place);
            self.remove_if_empty(key);
        }
    }

    /// Returns the grant for the next ready key that is free and has no `GrantNext` in flight.
    pub(crate) fn next_ready_grant(&mut self, table: &Table) -> Option<GrantNext> {
        loop {
            let key = self.ready.pop_first()?;
            if let Some(turn) = table.is_free(&key).then(|| self.grant_next(&key)).flatten() {
                return Some(turn);
            }
        }
    }

    /// Whether any key needs to be checked for a grant.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns the grant for the first live waiter of `key`, unless one is already in flight.
    pub(crate) fn grant_next(&mut self, key: &Key) -> Option<GrantNext> {
        let queue = self.queues.get_mut(key).filter(|queue| queue.grant_in_flight.is_none())?;
        let (_, waiter) = queue.first()?;
        let (identity, ttl) = (waiter.identity.clone(), waiter.ttl);
        queue.grant_in_flight = Some(identity.clone());
        let to = Successor { holder: identity.0, instance: identity.1, ttl, confirm: confirm(ttl) };
        Some(GrantNext { key: key.clone(), to })
    }

    /// Completes the `GrantNext` on `key`. `refusal` is `None` if it succeeded or its outcome is
    /// unknown. Answers the waiter if it can never be granted, or has cancelled.
    pub(crate) fn settle(&mut self, key: &Key, refusal: Option<Refusal>, at: Reading) -> Option<DueAnswer> {
        let queue = self.queues.get_mut(key)?;
        let identity = queue.grant_in_flight.take()?;
        let waiter = queue.tickets.get(&identity).and_then(|ticket| queue.waiters.get(ticket));
        let id = waiter.and_then(Waiter::acquire_id);
        let given_up = waiter.is_some_and(|waiter| matches!(waiter.presence, Presence::GivenUp(_)));
        self.ready.insert(key.clone());
        self.remove_if_empty(key);
        let answer = match refusal {
            Some(refusal) if is_transient(&refusal) && given_up => Answer::NotItsTurn { at },
            Some(refusal) if is_transient(&refusal) => return None,
            Some(refusal) => Answer::Decided { outcome: lease::Outcome::Refused(refusal), at },
            None if given_up => Answer::Unknown,
            None => return None,
        };
        Some((self.take(id?)?, answer))
    }

    /// The number of waiters of `key`.
    pub(crate) fn waiter_count(&self, key: &Key) -> usize {
        self.queues.get(key).map_or(0, |queue| queue.waiters.len())
    }

    /// The first `limit` waiters of `key`, in order.
    pub(crate) fn waiters(&self, key: &Key, limit: usize) -> Vec<WaiterView> {
        let waiters = self.queues.get(key).into_iter().flat_map(|queue| &queue.waiters);
        let shown = |(ticket, waiter): (&Ticket, &Waiter)| WaiterView {
            ticket: (ticket.term, ticket.number),
            holder: waiter.identity.0.clone(),
            instance: waiter.identity.1,
            live: waiter.is_live(),
        };
        waiters.take(limit).map(shown).collect()
    }

    fn remove(&mut self, id: u64) -> Option<Acquire> {
        let acquire = self.acquires.remove(&id)?;
        // A later acquire of the same holder and instance may have taken over the position.
        let queue = self.queues.get_mut(&acquire.claim.key).zip(acquire.place);
        if let Some((queue, ticket)) = queue
            && queue.waiters.get(&ticket).is_some_and(|waiter| waiter.acquire_id() == Some(id))
        {
            queue.remove(ticket);
            self.remove_if_empty(&acquire.claim.key);
        }
        Some(acquire)
    }

    fn remove_if_empty(&mut self, key: &Key) {
        if self
            .queues
            .get(key)
            .is_some_and(|queue| queue.waiters.is_empty() && queue.grant_in_flight.is_none())
        {
            self.queues.remove(key);
            self.ready.remove(key);
        }
    }
}

/// The confirmation timeout of a grant with this ttl. A holder must confirm a grant if it cannot
/// know when the grant started.
pub(crate) fn confirm(ttl: Ttl) -> Ttl {
    ttl.min(CONFIRM_MAX).max(CONFIRM_MIN)
}

/// Whether a refused `GrantNext` or acquire can succeed once the lease is free.
pub(crate) fn is_transient(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::Held { .. } | Refusal::Cooldown { .. } | Refusal::Retry)
}

#[cfg(test)]
mod tests;
