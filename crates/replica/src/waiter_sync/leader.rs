//! The leader's side of waiter sync: one *session* for each follower that has waiters.
//! `follower` is the follower's side.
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
//! [`SILENT_AFTER`], and dropped after [`TICKET_RETENTION`].
//!
//! This module reads no clock and does not touch the queue: it returns commands for the queue.

use std::collections::{BTreeMap, VecDeque};

use lease::{Claim, CredentialId, Ttl};

use crate::clock::Mono;
use crate::peer::peer_messages::{SyncRequest, SyncResponse, WaiterChange, WaiterUpdate};
use crate::queue::{Absence, RemoteAcquire, TICKET_RETENTION, Ticket};
use crate::request::PoolRequest;
use crate::response::{Answer, ReplyFn};
use crate::timing::Slowdown;

/// How long a request is held while there is no update. The follower then sends the next one.
pub(crate) const LONG_POLL: Ttl = Ttl::from_millis(100);
/// A follower's waiters are skipped after this long without a request.
pub(crate) const SILENT_AFTER: Ttl = Ttl::from_millis(500);

const _: () =
    assert!(3 * LONG_POLL.as_nanos() < SILENT_AFTER.as_nanos(), "a sync request may be late, or lost once");

/// The sessions of one leader's term, by member id.
#[derive(Default)]
pub(crate) struct WaiterSessions {
    sessions: BTreeMap<u64, Session>,
    last_session_id: u64,
    /// Stretches [`SILENT_AFTER`].
    pub(crate) slowdown: Slowdown,
}

struct Session {
    registration: Registration,
    /// The session's serial number on this leader.
    session_id: u64,
    /// All changes before this number have been handled.
    next_change: u64,
    /// Maps the follower's acquire ids to the leader's.
    acquires: BTreeMap<u64, u64>,
    /// The updates that the follower has not acknowledged.
    updates: VecDeque<WaiterUpdate>,
    /// The sequence number of the first element of `updates`.
    first: u64,
    /// When the last request arrived.
    last_request: Mono,
    silent: bool,
    /// The open long poll, and when it arrived.
    held: Option<(Mono, ReplyFn<SyncResponse>)>,
}

/// Identifies one registration of a follower: its incarnation, and a counter within it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Registration {
    pub(crate) incarnation: u64,
    pub(crate) number: u32,
}

/// A change that the driver must make to the queue.
#[derive(Debug, PartialEq)]
pub(crate) enum QueueCommand {
    /// A new acquire. Its answer goes to [`WaiterSessions::answered`].
    Acquire {
        id: u64,
        via: RemoteAcquire,
        registration: Registration,
        claim: Claim,
        pool: Option<PoolRequest>,
        ticket: Option<Ticket>,
        credential: Option<CredentialId>,
        is_direct: bool,
    },
    GiveUp(u64),
    Leave(u64),
    KeepPlace(u64, Absence),
    /// Starts or stops skipping the waiters of this member.
    Silent(u64, bool),
}

impl WaiterSessions {
    /// Handles a sync request. Calls `reply` now, or when the long poll ends.
    pub(crate) fn take(
        &mut self,
        request: SyncRequest,
        now: Mono,
        mut new_id: impl FnMut() -> u64,
        reply: ReplyFn<SyncResponse>,
    ) -> Vec<QueueCommand> {
        let registration = Registration { incarnation: request.incarnation, number: request.registration };
        let mut commands = Vec::new();
        match self.sessions.get(&request.member).map(|session| session.registration) {
            Some(known) if known == registration => {}
            // A delayed request from an older registration of the same incarnation.
            Some(known) if known.incarnation == registration.incarnation && registration < known => {
                reply(SyncResponse::default());
                return commands;
            }
            // The follower continues a dropped session. It must register again, because responses
            // of that session may still be in flight.
            _ if request.session_id > 0 || request.from > 0 => {
                reply(SyncResponse::default());
                return commands;
            }
            _ => {
                self.last_session_id += 1;
                let before = self
                    .sessions
                    .insert(request.member, Session::new(registration, self.last_session_id, now));
                commands.extend(before.into_iter().flat_map(Session::close).map(QueueCommand::Leave));
            }
        }
        let Some(session) = self.sessions.get_mut(&request.member) else { return commands };
        if request.from > session.next_change
            || (request.session_id > 0 && request.session_id != session.session_id)
        {
            reply(SyncResponse::default());
            return commands;
        }
        session.last_request = now;
        if std::mem::take(&mut session.silent) {
            commands.push(QueueCommand::Silent(request.member, false));
        }
        let new = request
            .changes
            .into_iter()
            .zip(request.from..)
            .filter(|(_, number)| *number >= session.next_change);
        for (change, number) in new.collect::<Vec<_>>() {
            session.next_change = number + 1;
            commands.extend(session.change(request.member, change, &mut new_id));
        }
        session.drop_acknowledged(request.next_update);
        if let Some((_, held)) = session.held.take() {
            held(session.response());
        }
        session.held = Some((now, reply));
        session.flush();
        commands
    }

    /// Sends the answer to an acquire to the follower that it came through.
    pub(crate) fn answered(&mut self, via: RemoteAcquire, registration: Registration, answer: Answer) {
        let session =
            self.sessions.get_mut(&via.member).filter(|session| session.registration == registration);
        if let Some(session) = session.filter(|session| session.acquires.contains_key(&via.id)) {
            session.acquires.remove(&via.id);
            session.push_update(WaiterUpdate::Answer(via.id, answer));
        }
    }

    /// Sends the ticket of a queued acquire to the follower that it came through.
    pub(crate) fn placed(&mut self, via: RemoteAcquire, ticket: Ticket) {
        let session = self.sessions.get_mut(&via.member);
        if let Some(session) = session.filter(|session| session.acquires.contains_key(&via.id)) {
            session.push_update(WaiterUpdate::Ticket(via.id, ticket));
        }
    }

    /// Handles timeouts: ends long polls, marks followers as silent, and drops dead sessions.
    pub(crate) fn handle_timeouts(&mut self, now: Mono) -> Vec<QueueCommand> {
        let mut commands = Vec::new();
        let silent_after = self.silent_after();
        for (member, session) in &mut self.sessions {
            if let Some((_, reply)) = session.held.take_if(|(since, _)| since.after(LONG_POLL) <= now) {
                reply(session.response());
            }
            if !session.silent && session.last_request.after(silent_after) <= now {
                session.silent = true;
                commands.push(QueueCommand::Silent(*member, true));
            }
        }
        let dead =
            self.sessions.extract_if(.., |_, session| session.last_request.after(TICKET_RETENTION) <= now);
        commands.extend(dead.flat_map(|(_, session)| session.close()).map(QueueCommand::GiveUp));
        commands
    }

    /// Whether any follower is silent.
    pub(crate) fn has_silent(&self) -> bool {
        self.sessions.values().any(|session| session.silent)
    }

    /// When the next timeout is due.
    pub(crate) fn next_timeout(&self) -> Option<Mono> {
        self.sessions.values().map(|session| session.next_timeout(self.silent_after())).min()
    }

    fn silent_after(&self) -> Ttl {
        self.slowdown.stretch_ttl(SILENT_AFTER).min(TICKET_RETENTION)
    }

    /// Closes all sessions after a loss of leadership, so that the followers register with the next
    /// leader.
    pub(crate) fn close(&mut self) {
        std::mem::take(&mut self.sessions).into_values().for_each(|session| drop(session.close()));
    }
}

impl Session {
    fn new(registration: Registration, session_id: u64, now: Mono) -> Session {
        Session {
            registration,
            session_id,
            next_change: 0,
            acquires: BTreeMap::new(),
            updates: VecDeque::new(),
            first: 0,
            last_request: now,
            silent: false,
            held: None,
        }
    }

    fn change(
        &mut self,
        member: u64,
        change: WaiterChange,
        new_id: impl FnOnce() -> u64,
    ) -> Option<QueueCommand> {
        match change {
            WaiterChange::Joins { id, claim, pool, ticket, credential, is_direct } => {
                let ours = new_id();
                self.acquires.insert(id, ours);
                let via = RemoteAcquire { member, id };
                Some(QueueCommand::Acquire {
                    id: ours,
                    via,
                    registration: self.registration,
                    claim,
                    pool,
                    ticket,
                    credential,
                    is_direct,
                })
            }
            // Keep the id: the acquire will still be answered.
            WaiterChange::GivenUp(id) => self.acquires.get(&id).copied().map(QueueCommand::GiveUp),
            WaiterChange::Left(id) => self.acquires.remove(&id).map(QueueCommand::Leave),
            WaiterChange::KeepsPlace(id, absence) => {
                self.acquires.get(&id).map(|id| QueueCommand::KeepPlace(*id, absence))
            }
        }
    }

    /// Drops the updates that the follower has acknowledged.
    fn drop_acknowledged(&mut self, next_update: u64) {
        let known = next_update.saturating_sub(self.first).min(self.updates.len() as u64);
        self.updates.drain(..known as usize);
        self.first += known;
    }

    fn push_update(&mut self, update: WaiterUpdate) {
        self.updates.push_back(update);
        self.flush();
    }

    fn flush(&mut self) {
        if !self.updates.is_empty()
            && let Some((_, reply)) = self.held.take()
        {
            reply(self.response());
        }
    }

    fn response(&self) -> SyncResponse {
        let updates = self.updates.iter().take(UPDATES_MAX).cloned().collect();
        SyncResponse {
            known: true,
            session_id: self.session_id,
            next_change: self.next_change,
            from: self.first,
            updates,
        }
    }

    fn next_timeout(&self, silent_after: Ttl) -> Mono {
        let held = self.held.as_ref().map(|(since, _)| since.after(LONG_POLL));
        let next = self.last_request.after(if self.silent { TICKET_RETENTION } else { silent_after });
        held.map_or(next, |held| held.min(next))
    }

    /// Rejects the held request, if any, and returns the leader's ids of the session's acquires.
    fn close(mut self) -> Vec<u64> {
        if let Some((_, reply)) = self.held.take() {
            reply(SyncResponse::default());
        }
        self.acquires.into_values().collect()
    }
}

/// The most updates in one response.
const UPDATES_MAX: usize = 1_024;

#[cfg(test)]
mod tests;
