//! The leader's side of waiter sync: one *session* for each follower that has waiters.
//! `waiter_sync` is the follower's side.
//!
//! ```text
//!  follower                                                 leader
//!  waiter_sync ──request: changes from number n───────────▶ session ──new changes──▶ queue
//!              ◀─response: acknowledgement, updates from m─ (long poll: held until an update)
//! ```
//!
//! Changes and updates are numbered, so each takes effect once even if messages are lost,
//! duplicated or late. A request that does not match its session is rejected, and the follower
//! registers again.
//!
//! Requests are also heartbeats. The waiters of a silent follower are skipped after
//! [`SILENT_AFTER`], and dropped after [`PLACE_KEPT`].
//!
//! This module reads no clock and does not touch the queue: it returns commands for the queue.

use std::collections::{BTreeMap, VecDeque};

use lease::{Claim, Ttl};

use crate::clock::Mono;
use crate::peer_messages::{Change, Heard, News, Roll};
use crate::queue::{PLACE_KEPT, Ticket, Via};
use crate::response::{Answer, ReplyFn};

/// How long a request is held while there is no update. The follower then sends the next one.
pub(crate) const HELD: Ttl = Ttl::from_millis(100);
/// A follower's waiters are skipped after this long without a request.
pub(crate) const SILENT_AFTER: Ttl = Ttl::from_millis(500);

const _: () =
    assert!(3 * HELD.as_nanos() < SILENT_AFTER.as_nanos(), "a sync request may be late, or lost once");

/// The sessions of one leader's term, by member id.
#[derive(Default)]
pub(crate) struct Desks {
    desks: BTreeMap<u64, Desk>,
    opened: u64,
}

struct Desk {
    registration: Registration,
    /// The session's serial number on this leader.
    opened: u64,
    /// All changes before this number have been handled.
    taken: u64,
    /// Maps the follower's acquire ids to the leader's.
    asks: BTreeMap<u64, u64>,
    /// The updates that the follower has not acknowledged.
    news: VecDeque<News>,
    /// The sequence number of the first element of `news`.
    first: u64,
    /// When the last request arrived.
    heard: Mono,
    silent: bool,
    /// The open long poll, and when it arrived.
    held: Option<(Mono, ReplyFn<Heard>)>,
}

/// Identifies one registration of a follower: its incarnation, and a counter within it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Registration {
    pub(crate) incarnation: u64,
    pub(crate) number: u32,
}

/// A change that the driver must make to the queue.
#[derive(Debug, PartialEq)]
pub(crate) enum Errand {
    /// A new acquire, whose answer goes to [`Desks::answered`].
    Acquire {
        id: u64,
        via: Via,
        registration: Registration,
        claim: Claim,
        ticket: Option<Ticket>,
    },
    GiveUp(u64),
    Leave(u64),
    /// Starts or stops skipping the waiters of this member.
    Silent(u64, bool),
}

impl Desks {
    /// Handles a sync request. Calls `reply` now, or when the long poll ends.
    pub(crate) fn take(
        &mut self,
        roll: Roll,
        now: Mono,
        mut new_id: impl FnMut() -> u64,
        reply: ReplyFn<Heard>,
    ) -> Vec<Errand> {
        let registration = Registration { incarnation: roll.incarnation, number: roll.desk };
        let mut errands = Vec::new();
        match self.desks.get(&roll.member).map(|desk| desk.registration) {
            Some(known) if known == registration => {}
            // A delayed request from an older registration of the same incarnation.
            Some(known) if known.incarnation == registration.incarnation && registration < known => {
                reply(Heard::default());
                return errands;
            }
            // The follower continues a dropped session. It must register again, because responses
            // of that session may still be in flight.
            _ if roll.opened > 0 || roll.from > 0 => {
                reply(Heard::default());
                return errands;
            }
            _ => {
                self.opened += 1;
                let before = self.desks.insert(roll.member, Desk::new(registration, self.opened, now));
                errands.extend(before.into_iter().flat_map(Desk::close).map(Errand::Leave));
            }
        }
        let Some(desk) = self.desks.get_mut(&roll.member) else { return errands };
        if roll.from > desk.taken || (roll.opened > 0 && roll.opened != desk.opened) {
            reply(Heard::default());
            return errands;
        }
        desk.heard = now;
        if std::mem::take(&mut desk.silent) {
            errands.push(Errand::Silent(roll.member, false));
        }
        let new = roll.changes.into_iter().zip(roll.from..).filter(|(_, number)| *number >= desk.taken);
        for (change, number) in new.collect::<Vec<_>>() {
            desk.taken = number + 1;
            errands.extend(desk.change(roll.member, change, &mut new_id));
        }
        desk.forget_heard(roll.heard);
        if let Some((_, held)) = desk.held.take() {
            held(desk.say());
        }
        desk.held = Some((now, reply));
        desk.say_news();
        errands
    }

    /// Sends the answer to an acquire to the follower that it came through.
    pub(crate) fn answered(&mut self, via: Via, registration: Registration, answer: Answer) {
        let desk = self.desks.get_mut(&via.member).filter(|desk| desk.registration == registration);
        if let Some(desk) = desk.filter(|desk| desk.asks.contains_key(&via.id)) {
            desk.asks.remove(&via.id);
            desk.tell(News::Answer(via.id, answer));
        }
    }

    /// Sends the ticket of a queued acquire to the follower that it came through.
    pub(crate) fn placed(&mut self, via: Via, ticket: Ticket) {
        let desk = self.desks.get_mut(&via.member);
        if let Some(desk) = desk.filter(|desk| desk.asks.contains_key(&via.id)) {
            desk.tell(News::Ticket(via.id, ticket));
        }
    }

    /// Handles timeouts: ends long polls, marks followers as silent, and drops dead sessions.
    pub(crate) fn look(&mut self, now: Mono) -> Vec<Errand> {
        let mut errands = Vec::new();
        for (member, desk) in &mut self.desks {
            if let Some((_, reply)) = desk.held.take_if(|(since, _)| since.after(HELD) <= now) {
                reply(desk.say());
            }
            if !desk.silent && desk.heard.after(SILENT_AFTER) <= now {
                desk.silent = true;
                errands.push(Errand::Silent(*member, true));
            }
        }
        let dead = self.desks.extract_if(.., |_, desk| desk.heard.after(PLACE_KEPT) <= now);
        errands.extend(dead.flat_map(|(_, desk)| desk.close()).map(Errand::GiveUp));
        errands
    }

    /// Whether any follower is silent.
    pub(crate) fn has_silent(&self) -> bool {
        self.desks.values().any(|desk| desk.silent)
    }

    /// When the next timeout is due.
    pub(crate) fn next_look(&self) -> Option<Mono> {
        self.desks.values().map(Desk::next_look).min()
    }

    /// Closes all sessions after a loss of leadership, so that the followers register with the next
    /// leader.
    pub(crate) fn close(&mut self) {
        std::mem::take(&mut self.desks).into_values().for_each(|desk| drop(desk.close()));
    }
}

impl Desk {
    fn new(registration: Registration, opened: u64, now: Mono) -> Desk {
        Desk {
            registration,
            opened,
            taken: 0,
            asks: BTreeMap::new(),
            news: VecDeque::new(),
            first: 0,
            heard: now,
            silent: false,
            held: None,
        }
    }

    fn change(&mut self, member: u64, change: Change, new_id: impl FnOnce() -> u64) -> Option<Errand> {
        match change {
            Change::Joins { id, claim, ticket } => {
                let ours = new_id();
                self.asks.insert(id, ours);
                let via = Via { member, id };
                Some(Errand::Acquire { id: ours, via, registration: self.registration, claim, ticket })
            }
            // Keep the id: the acquire will still be answered.
            Change::GivenUp(id) => self.asks.get(&id).copied().map(Errand::GiveUp),
            Change::Left(id) => self.asks.remove(&id).map(Errand::Leave),
        }
    }

    /// Drops the updates that the follower has acknowledged.
    fn forget_heard(&mut self, heard: u64) {
        let known = heard.saturating_sub(self.first).min(self.news.len() as u64);
        self.news.drain(..known as usize);
        self.first += known;
    }

    fn tell(&mut self, news: News) {
        self.news.push_back(news);
        self.say_news();
    }

    fn say_news(&mut self) {
        if !self.news.is_empty()
            && let Some((_, reply)) = self.held.take()
        {
            reply(self.say());
        }
    }

    fn say(&self) -> Heard {
        let news = self.news.iter().take(NEWS_MAX).cloned().collect();
        Heard { known: true, opened: self.opened, taken: self.taken, from: self.first, news }
    }

    fn next_look(&self) -> Mono {
        let held = self.held.as_ref().map(|(since, _)| since.after(HELD));
        let next = self.heard.after(if self.silent { PLACE_KEPT } else { SILENT_AFTER });
        held.map_or(next, |held| held.min(next))
    }

    /// Rejects the held request, if any, and returns the leader's ids of the session's acquires.
    fn close(mut self) -> Vec<u64> {
        if let Some((_, reply)) = self.held.take() {
            reply(Heard::default());
        }
        self.asks.into_values().collect()
    }
}

/// The most updates in one response.
const NEWS_MAX: usize = 1_024;

#[cfg(test)]
mod tests;
