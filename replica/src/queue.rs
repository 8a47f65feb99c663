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
//! Only the leader keeps queues. A follower sends it its acquires (`waiter_sync`), and the leader
//! tracks them by follower (`waiter_sessions`).

mod leaving;
mod line;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use lease::{
    Applied, CONFIRM_MAX, CONFIRM_MIN, Claim, GrantNext, GrantView, Granted, Holder, Instance, Key, Refusal,
    Successor, Table, Token, Ttl, What,
};

use crate::clock::Mono;
use crate::response::{Answer, Reading, ReplyFn, Unavailable};
pub use line::InLine;

pub(crate) use line::Ticket;
use line::{Line, Presence, Waiter};

/// How long a disconnected waiter keeps its position: long enough to reconnect.
pub const PLACE_KEPT: Ttl = Ttl::from_millis(5_000);

/// The follower that an acquire came through, and the acquire's id there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Via {
    pub(crate) member: u64,
    pub(crate) id: u64,
}

/// A change of an acquire that must be sent to the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Changed {
    Asked(u64),
    GivenUp(u64),
    Left(u64),
}

/// All acquires of one member and, on the leader, the queue of each lease.
pub(crate) struct Queue {
    /// The unanswered acquires, by id.
    asks: BTreeMap<u64, Acquire>,
    /// The queue of each lease that has waiters or a `GrantNext` in flight. Empty on a follower.
    lines: BTreeMap<Key, Line>,
    /// The keys that must be checked for a grant.
    ready: BTreeSet<Key>,
    /// When each absent waiter expires, in order of time.
    absent: VecDeque<(Mono, Key, Ticket)>,
    /// The number of the last ticket that this member issued.
    last_ticket: u64,
    /// The changes not yet sent to the leader; `None` while this member leads.
    changed: Option<Vec<Changed>>,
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
    via: Option<Via>,
    /// The caller has cancelled. It gets `NotItsTurn` once no grant is possible.
    given_up: bool,
    /// The acquire may take effect: a claim was made for it, or another member may know of it.
    is_begun: bool,
    /// The grant of the short first claim, while the claim for the full ttl is pending.
    won: Option<Granted>,
}

impl Acquire {
    /// Whether the acquire may take effect.
    fn is_known(&self) -> bool {
        self.is_begun || self.place.is_some()
    }
}

/// An answer to send once the lock is released.
pub(crate) type Due = (ReplyFn<Answer>, Answer);

impl Default for Queue {
    // Changes are recorded from the start, for the first leader.
    fn default() -> Queue {
        Queue {
            asks: BTreeMap::new(),
            lines: BTreeMap::new(),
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
        self.asks.len()
    }

    /// Whether any lease has a queue on this member.
    pub(crate) fn has_lines(&self) -> bool {
        !self.lines.is_empty()
    }

    /// Adds an acquire without queueing it yet. `place` is its ticket from an earlier leader.
    pub(crate) fn ask(
        &mut self,
        id: u64,
        claim: Claim,
        via: Option<Via>,
        place: Option<Ticket>,
        reply: ReplyFn<Answer>,
    ) {
        let (given_up, is_begun, won) = (false, false, None);
        self.asks.insert(id, Acquire { claim, reply, place, via, given_up, is_begun, won });
        self.note(Changed::Asked(id));
    }

    fn note(&mut self, changed: Changed) {
        if let Some(list) = &mut self.changed {
            list.push(changed);
        }
    }

    /// Drops the queues after a loss of leadership. Local acquires will be sent to the next leader.
    /// Followers resend their own.
    pub(crate) fn follow(&mut self) -> Vec<Due> {
        self.lines.clear();
        self.ready.clear();
        self.absent.clear();
        self.asks.retain(|_, ask| ask.via.is_none());
        self.ask_all_again()
    }

    /// Starts leading. Returns the ids of all acquires, which the driver must check.
    pub(crate) fn lead(&mut self) -> Vec<u64> {
        self.changed = None;
        self.asks.keys().copied().collect()
    }

    /// Schedules all acquires to be sent to the leader again. Cancelled acquires are answered
    /// instead: as unknown if an earlier leader may have acted on them.
    pub(crate) fn ask_all_again(&mut self) -> Vec<Due> {
        let given_up = self.asks.extract_if(.., |_, ask| ask.given_up);
        let due = given_up.map(|(_, ask)| match ask.is_known() {
            true => (ask.reply, Answer::Unknown),
            false => (ask.reply, Answer::NotBegun(Unavailable::NoLeader)),
        });
        let due = due.collect();
        self.changed = Some(self.asks.keys().copied().map(Changed::Asked).collect());
        due
    }

    /// Schedules acquire `id` to be sent to the leader again, or answers it as unknown if it is
    /// cancelled.
    pub(crate) fn ask_again(&mut self, id: u64) -> Option<Due> {
        if self.asks.get(&id)?.given_up {
            return self.take(id).map(|reply| (reply, Answer::Unknown));
        }
        self.note(Changed::Asked(id));
        None
    }

    /// Takes the changes that have not been sent to the leader.
    pub(crate) fn take_changed(&mut self) -> Vec<Changed> {
        self.changed.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// The ticket of acquire `id`, from the last leader that issued one.
    pub(crate) fn place(&self, id: u64) -> Option<Ticket> {
        self.asks.get(&id)?.place
    }

    /// Whether acquire `id` has a ticket from an earlier leader, or one is kept for its holder and
    /// instance.
    pub(crate) fn has_place(&self, id: u64) -> bool {
        self.asks.get(&id).is_some_and(|Acquire { claim, place, .. }| {
            let kept = |line: &Line| line.places.contains_key(&(claim.holder.clone(), claim.instance));
            place.is_some() || self.lines.get(&claim.key).is_some_and(kept)
        })
    }

    /// The follower that acquire `id` came through; `None` for a local acquire.
    pub(crate) fn via(&self, id: u64) -> Option<Via> {
        self.asks.get(&id)?.via
    }

    /// The number of acquires with a ticket.
    pub(crate) fn placed_count(&self) -> usize {
        self.asks.values().filter(|ask| ask.place.is_some()).count()
    }

    /// Records the ticket that the leader issued for acquire `id`.
    pub(crate) fn placed(&mut self, id: u64, ticket: Ticket) {
        if let Some(ask) = self.asks.get_mut(&id) {
            ask.place = Some(ticket);
        }
    }

    /// Starts or stops skipping the waiters that came through `member`.
    pub(crate) fn set_silent(&mut self, member: u64, silent: bool) {
        let Queue { asks, lines, ready, .. } = self;
        for (id, ask) in asks.iter().filter(|(_, ask)| ask.via.is_some_and(|via| via.member == member)) {
            let line = lines.get_mut(&ask.claim.key);
            let waiter = line.zip(ask.place).and_then(|(line, place)| line.waiters.get_mut(&place));
            let is_it = |waiter: &&mut Waiter| waiter.ask() == Some(*id) && !ask.given_up;
            let Some(waiter) = waiter.filter(is_it) else { continue };
            waiter.presence = if silent { Presence::Silent(*id) } else { Presence::Here(*id) };
            ready.insert(ask.claim.key.clone());
        }
    }

    /// Records that acquire `id` may now take effect, through a claim or through another member.
    pub(crate) fn begin(&mut self, id: u64) -> Option<&Claim> {
        let ask = self.asks.get_mut(&id)?;
        ask.is_begun = true;
        Some(&ask.claim)
    }

    /// The claim of acquire `id`, until it is answered.
    pub(crate) fn claim(&self, id: u64) -> Option<&Claim> {
        self.asks.get(&id).map(|ask| &ask.claim)
    }

    /// Removes acquire `id`. The caller must answer it.
    pub(crate) fn take(&mut self, id: u64) -> Option<ReplyFn<Answer>> {
        self.remove(id).map(|ask| ask.reply)
    }

    /// Queues acquire `id`, at the existing position of its holder and instance if there is one.
    /// The newest acquire of a waiter wins, and the other is answered.
    pub(crate) fn join(&mut self, id: u64, term: u64, at: Reading) -> Option<Due> {
        if self.asks.get(&id)?.given_up {
            return self.take(id).map(|reply| (reply, Answer::NotItsTurn { at }));
        }
        let Queue { asks, lines, ready, last_ticket, .. } = self;
        let Acquire { claim, place, is_begun, .. } = asks.get_mut(&id)?;
        *is_begun = true;
        let who = (claim.holder.clone(), claim.instance);
        let line = lines.entry(claim.key.clone()).or_default();
        let kept = place.filter(|place| !line.waiters.contains_key(place));
        let ticket = *line.places.entry(who.clone()).or_insert_with(|| {
            kept.unwrap_or_else(|| {
                *last_ticket += 1;
                Ticket { term, number: *last_ticket }
            })
        });
        let before = line.waiters.get(&ticket).map(|waiter| (waiter.ask(), waiter.seq));
        if let Some((Some(other), seq)) = before
            && (other == id || claim.seq < seq)
        {
            let late = Answer::Decided { outcome: lease::Outcome::Refused(Refusal::Late), at };
            return (other != id).then(|| self.take(id).map(|reply| (reply, late))).flatten();
        }
        line.waiters
            .insert(ticket, Waiter { who, seq: claim.seq, ttl: claim.ttl, presence: Presence::Here(id) });
        *place = Some(ticket);
        ready.insert(claim.key.clone());
        let replaced = before.and_then(|(ask, _)| ask).and_then(|ask| asks.remove(&ask))?;
        Some((replaced.reply, Answer::Replaced { at }))
    }

    /// Whether a claim of a free lease would overtake a waiter.
    pub(crate) fn bars(&self, claim: &Claim) -> bool {
        lease::planted!(ClaimPastQueue => return false);
        let first = self.lines.get(&claim.key).and_then(Line::first);
        first.is_some_and(|(_, waiter)| waiter.who.0 != claim.holder || waiter.who.1 != claim.instance)
    }

    /// The instance and requested ttl of the first live waiter of `holder` for `key`.
    pub(crate) fn waiter(&self, key: &Key, holder: &Holder) -> Option<(Instance, Ttl)> {
        let live = self.lines.get(key)?.live();
        live.map(|(_, waiter)| waiter).find(|waiter| waiter.who.0 == *holder).map(|it| (it.who.1, it.ttl))
    }

    /// Updates the queues after an applied batch. Returns the answers for the granted waiters.
    pub(crate) fn take_in(&mut self, applied: &Applied, table: &Table, at: Reading) -> Vec<Due> {
        self.freed(&applied.freed);
        let mut due = Vec::new();
        for event in &applied.events {
            match &event.what {
                What::Granted { key, token, confirmed, .. } => {
                    due.extend(self.granted(key, *token, table, at));
                    if *confirmed {
                        self.confirmed(key, *token, table);
                    }
                }
                What::Confirmed { key, token } => self.confirmed(key, *token, table),
                _ => {}
            }
        }
        due
    }

    /// Marks keys that may have become free as ready.
    fn freed(&mut self, keys: &[Key]) {
        if !self.lines.is_empty() {
            self.ready.extend(keys.iter().filter(|key| self.lines.contains_key(key)).cloned());
        }
    }

    /// Answers the waiter that was granted `token`, always as unconfirmed.
    ///
    /// The grant may come from an older claim of the same instance, stamped before this acquire was
    /// sent. A client that counted the ttl from its acquire would then believe in the lease for too
    /// long.
    fn granted(&mut self, key: &Key, token: Token, table: &Table, at: Reading) -> Option<Due> {
        let line = self.lines.get(key)?;
        let (_, GrantView { holder, instance, ttl, deadline, .. }) = table.grant(token)?;
        let place = *line.places.get(&(holder, instance))?;
        let id = line.waiters.get(&place)?.ask()?;
        let ask = self.remove(id)?;
        let outcome = lease::Outcome::Granted(Granted { token, ttl, deadline, confirmed: false });
        Some((ask.reply, Answer::Decided { outcome, at }))
    }

    /// Drops an absent waiter once its grant is confirmed. Until then it might return to confirm.
    fn confirmed(&mut self, key: &Key, token: Token, table: &Table) {
        let Some(line) = self.lines.get_mut(key) else { return };
        let Some((_, GrantView { holder, instance, .. })) = table.grant(token) else { return };
        let place = line.places.get(&(holder, instance)).copied();
        if let Some(place) = place.filter(|at| line.waiters.get(at).is_some_and(|it| it.ask().is_none())) {
            line.remove(place);
            self.tidy(key);
        }
    }

    /// Returns the grant for the next ready key that is free and has no `GrantNext` in flight.
    pub(crate) fn turn(&mut self, table: &Table) -> Option<GrantNext> {
        loop {
            let key = self.ready.pop_first()?;
            if let Some(turn) = table.is_free(&key).then(|| self.succeed(&key)).flatten() {
                return Some(turn);
            }
        }
    }

    /// Whether any key needs to be checked for a grant.
    pub(crate) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns the grant for the first live waiter of `key`, unless one is already in flight.
    pub(crate) fn succeed(&mut self, key: &Key) -> Option<GrantNext> {
        let line = self.lines.get_mut(key).filter(|line| line.succeeding.is_none())?;
        let (_, waiter) = line.first()?;
        let (who, ttl) = (waiter.who.clone(), waiter.ttl);
        line.succeeding = Some(who.clone());
        let to = Successor { holder: who.0, instance: who.1, ttl, confirm: confirm(ttl) };
        Some(GrantNext { key: key.clone(), to })
    }

    /// Completes the `GrantNext` on `key`. `refusal` is `None` if it succeeded or its outcome is
    /// unknown. Answers the waiter if it can never be granted, or has cancelled.
    pub(crate) fn settle(&mut self, key: &Key, refusal: Option<Refusal>, at: Reading) -> Option<Due> {
        let line = self.lines.get_mut(key)?;
        let who = line.succeeding.take()?;
        let waiter = line.places.get(&who).and_then(|ticket| line.waiters.get(ticket));
        let id = waiter.and_then(Waiter::ask);
        let given_up = waiter.is_some_and(|waiter| matches!(waiter.presence, Presence::GivenUp(_)));
        self.ready.insert(key.clone());
        self.tidy(key);
        let answer = match refusal {
            Some(refusal) if comes_again(&refusal) && given_up => Answer::NotItsTurn { at },
            Some(refusal) if comes_again(&refusal) => return None,
            Some(refusal) => Answer::Decided { outcome: lease::Outcome::Refused(refusal), at },
            None if given_up => Answer::Unknown,
            None => return None,
        };
        Some((self.take(id?)?, answer))
    }

    /// The waiters of `key` in order; for simulations.
    pub(crate) fn line(&self, key: &Key) -> Vec<InLine> {
        let waiters = self.lines.get(key).into_iter().flat_map(|line| &line.waiters);
        let shown = |(ticket, waiter): (&Ticket, &Waiter)| InLine {
            ticket: (ticket.term, ticket.number),
            holder: waiter.who.0.clone(),
            instance: waiter.who.1,
            live: waiter.is_live(),
        };
        waiters.map(shown).collect()
    }

    fn remove(&mut self, id: u64) -> Option<Acquire> {
        let ask = self.asks.remove(&id)?;
        // A later acquire of the same holder and instance may have taken over the position.
        let line = self.lines.get_mut(&ask.claim.key).zip(ask.place);
        if let Some((line, ticket)) = line
            && line.waiters.get(&ticket).is_some_and(|waiter| waiter.ask() == Some(id))
        {
            line.remove(ticket);
            self.tidy(&ask.claim.key);
        }
        Some(ask)
    }

    fn tidy(&mut self, key: &Key) {
        if self.lines.get(key).is_some_and(|line| line.waiters.is_empty() && line.succeeding.is_none()) {
            self.lines.remove(key);
            self.ready.remove(key);
        }
    }
}

/// How long a holder has to confirm a grant that was made at a time unknown to it.
pub(crate) fn confirm(ttl: Ttl) -> Ttl {
    ttl.min(CONFIRM_MAX).max(CONFIRM_MIN)
}

/// Whether a refused `GrantNext` or acquire can succeed once the lease is free.
pub(crate) fn comes_again(refusal: &Refusal) -> bool {
    matches!(refusal, Refusal::Held { .. } | Refusal::Cooldown { .. } | Refusal::Retry)
}

#[cfg(test)]
mod tests;
