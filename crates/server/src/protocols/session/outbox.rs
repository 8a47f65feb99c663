//! The in-flight calls of a session and their results, shared by the session's task and the
//! calls' responders. A responder runs in the replica's relay task or on the replica's thread.
//!
//! ```text
//! session's task ── begin ──▶ flights          responder
//!       ▲                       │  ◀── finish ──────┘
//!       └────── pop ── finished ◀
//! ```
//!
//! Each call gets exactly one response, from the side that removes it from `flights`: the replica,
//! or the session at the deadline. A later result finds no entry and is dropped.
//!
//! A call needs no task, future or channel. An idle session keeps only this struct and one slot.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Waker;
use std::time::Instant;

use api::calls::Hints;
use api::wire::{Code, Events, Problem, Push};
use lease::{
    SESSION_CALLS_MAX, SESSION_READS_MAX, SESSION_STEPS_MAX, SESSION_WAITS_MAX, SESSION_WATCHES_MAX, Ttl,
};

use crate::service::{
    CANCEL_SLACK, CallResult, PendingWait, SubscriptionHandle, WatchHandle, retry_after_ms,
};

/// Capacity that an empty queue may keep, so that a burst does not leave a session large.
const KEPT_CAPACITY: usize = 16;

/// A go-away notice: asks the client to reconnect, and gives the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum GoAway {
    /// Close the session after its in-flight calls complete.
    Graceful(Arc<str>),
    /// Close the session because its credential has expired or was revoked.
    Unauthenticated,
    /// Close the session soon. In-flight calls may never complete, so they are not awaited.
    Now(Arc<str>),
    /// Keep the session open, in case the client knows no other member.
    Advisory(Arc<str>),
}

/// The calls and results of one session.
pub(crate) struct Outbox(Mutex<Inner>);

#[derive(Default)]
struct Inner {
    /// In-flight calls, sorted by id. Clients use increasing ids, so insertions and removals happen
    /// near the ends of the deque.
    flights: VecDeque<PendingCall>,
    /// Results that await sending, with their call ids.
    finished: VecDeque<(u64, CallResult)>,
    /// The number of waits and acquires in `flights`.
    waits: usize,
    /// The total steps of the commands in `flights`.
    steps: usize,
    /// The number of reads in `flights`.
    reads: usize,
    /// Watches by the id of the call that started them. Usually empty.
    watches: BTreeMap<u64, Watch>,
    /// Ids of watches with pending events, without duplicates.
    ready: VecDeque<u64>,
    /// The last serial number issued. It distinguishes calls with the same id.
    last_serial: u64,
    going: Option<GoAway>,
    waker: Option<Waker>,
}

struct Watch {
    watching: Arc<Feed>,
    is_ready: bool,
}

struct PendingCall {
    id: u64,
    serial: u64,
    due: Option<Instant>,
    /// Whether it is a direct acquire, which is answered even after its cancel.
    is_direct: bool,
    what: CallState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum CallKind {
    Command,
    Read,
    Watch,
}

enum CallState {
    Call { kind: CallKind, steps: u32 },
    Wait(Option<Box<PendingWait>>),
}

/// The kind of a call, which selects the session quota that it counts against.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A wait or an acquire.
    Wait,
    /// A read. It has no effect, even if it times out.
    Read,
    /// The start of a watch.
    Watch,
    /// A command or a bulk call.
    Command {
        /// The number of steps; 1 unless it is a bulk call.
        steps: usize,
    },
}

/// A call that missed its deadline.
pub(super) struct OverdueCall {
    /// The call's id.
    pub(super) id: u64,
    /// The call's state at the deadline.
    pub(super) what: OverdueState,
}

/// The state of a call that missed its deadline.
pub(super) enum OverdueState {
    /// The replica has not responded.
    Call {
        /// Whether the call may have had an effect.
        is_command: bool,
    },
    /// A wait or an acquire timed out and must be cancelled. A cancelled acquire still gets a
    /// result.
    Wait(Box<PendingWait>),
    /// A cancelled acquire got no result.
    GivenUp,
}

impl Outbox {
    pub(super) fn new() -> Arc<Outbox> {
        Arc::new(Outbox(Mutex::new(Inner::default())))
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        // No update can panic halfway, so a poisoned lock still guards consistent state.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Sets the waker that is notified of results, events and go-away notices. Takes the pending
    /// notice.
    pub(super) fn register(&self, waker: &Waker) -> Option<GoAway> {
        let mut inner = self.inner();
        if !inner.waker.as_ref().is_some_and(|known| known.will_wake(waker)) {
            inner.waker = Some(waker.clone());
        }
        inner.going.take()
    }

    /// Registers call `id`. Returns a serial number, which distinguishes it from later calls with
    /// the same id.
    ///
    /// # Errors
    /// The id is in use, or a session quota is used up.
    pub(super) fn begin(&self, id: u64, kind: Kind, due: Option<Instant>) -> Result<u64, Problem> {
        let mut inner = self.inner();
        let at = match inner.flights.binary_search_by_key(&id, |flight| flight.id) {
            Err(at) if !inner.watches.contains_key(&id) => at,
            _ => {
                let message =
                    format!("call {id} is still in flight on this session: use a new id for each call");
                return Err(Problem::new(Code::BadRequest, message).in_field("id"));
            }
        };
        inner.admit(kind)?;
        inner.last_serial += 1;
        let serial = inner.last_serial;
        let what = match kind {
            Kind::Wait => CallState::Wait(None),
            Kind::Read => CallState::Call { kind: CallKind::Read, steps: 0 },
            Kind::Watch => CallState::Call { kind: CallKind::Watch, steps: 0 },
            Kind::Command { steps } => CallState::Call { kind: CallKind::Command, steps: steps as u32 },
        };
        inner.flights.insert(at, PendingCall { id, serial, due, is_direct: false, what });
        Ok(serial)
    }

    /// Stores the cancellation handle and deadline of a wait, unless it has already completed.
    pub(super) fn attach(&self, id: u64, serial: u64, waiting: PendingWait, due: Option<Instant>) {
        let mut inner = self.inner();
        if let Some(flight) = inner.find(id, serial).and_then(|at| inner.flights.get_mut(at)) {
            flight.due = due;
            flight.is_direct = waiting.is_direct();
            flight.what = CallState::Wait(Some(Box::new(waiting)));
        }
    }

    /// Delivers the result of call `id`. May be called from any thread.
    pub(super) fn finish(&self, id: u64, serial: u64, done: CallResult) {
        let mut inner = self.inner();
        let Some(at) = inner.find(id, serial) else { return };
        inner.take(at);
        inner.finished.push_back((id, done));
        wake(inner);
    }

    /// Removes call `id` after it failed to start.
    pub(super) fn drop_call(&self, id: u64) {
        self.inner().take_call(id);
    }

    /// Removes wait `id`, which then gets no response. Returns `None` if there is no such wait.
    pub(super) fn cancel(&self, id: u64) -> Option<Option<Box<PendingWait>>> {
        let mut inner = self.inner();
        let at = inner.flights.binary_search_by_key(&id, |flight| flight.id).ok()?;
        match inner.flights.get(at)?.what {
            CallState::Call { .. } => None,
            CallState::Wait(_) => match inner.take(at)?.what {
                CallState::Wait(waiting) => Some(waiting),
                CallState::Call { .. } => None,
            },
        }
    }

    /// Like [`Outbox::cancel`], for a direct acquire. It stays registered until `due`, so that its
    /// client learns of a grant in flight.
    pub(super) fn cancel_direct(&self, id: u64, due: Instant) -> Option<Option<Box<PendingWait>>> {
        let mut inner = self.inner();
        let at = inner.flights.binary_search_by_key(&id, |flight| flight.id).ok()?;
        let flight = inner.flights.get_mut(at).filter(|flight| flight.is_direct)?;
        let CallState::Wait(waiting) = &mut flight.what else { return None };
        if waiting.is_some() {
            flight.due = Some(due);
        }
        Some(waiting.take())
    }

    /// Stores the watch of call `id`. It may already have been marked ready.
    pub(super) fn keep_watch(&self, id: u64, watching: Arc<Feed>) {
        let mut inner = self.inner();
        let is_ready = inner.ready.contains(&id);
        inner.watches.insert(id, Watch { watching, is_ready });
    }

    /// Marks watch `id` as having events. May be called from any thread.
    pub(super) fn ready(&self, id: u64) {
        let mut inner = self.inner();
        let Inner { watches, ready, .. } = &mut *inner;
        match watches.get_mut(&id) {
            Some(watch) if watch.is_ready => return,
            Some(watch) => watch.is_ready = true,
            // A notification can arrive before the watch is stored.
            None if ready.contains(&id) => return,
            None => {}
        }
        inner.ready.push_back(id);
        wake(inner);
    }

    /// Returns the next watch with events and clears its ready flag.
    pub(super) fn pop_ready(&self) -> Option<(u64, Arc<Feed>)> {
        let mut inner = self.inner();
        while let Some(id) = inner.ready.pop_front() {
            if let Some(watch) = inner.watches.get_mut(&id) {
                watch.is_ready = false;
                return Some((id, Arc::clone(&watch.watching)));
            }
        }
        None
    }

    /// Ends watch `id`. If it has not started yet, its call gets no response. Returns false if
    /// there is no such watch.
    pub(super) fn end_watch(&self, id: u64) -> bool {
        let watch = {
            let mut inner = self.inner();
            let watch = inner.watches.remove(&id);
            if watch.is_some() {
                inner.take_call(id);
            }
            watch
        };
        // The watch is dropped outside the lock, because dropping it takes the replica's lock.
        watch.is_some()
    }

    /// Ends all watches and returns their ids.
    pub(super) fn end_watches(&self) -> Vec<u64> {
        let watches = {
            let mut inner = self.inner();
            let watches = std::mem::take(&mut inner.watches);
            watches.keys().for_each(|id| inner.take_call(*id));
            watches
        };
        watches.into_keys().collect()
    }

    /// Returns the handles of all acquires, so that the session can cancel them. The calls stay
    /// registered until `due`, because a claim may be in flight.
    pub(super) fn give_up_acquires(&self, due: Instant) -> Vec<PendingWait> {
        let mut inner = self.inner();
        let mut given_up = Vec::new();
        for flight in &mut inner.flights {
            if let CallState::Wait(waiting) = &mut flight.what
                && let Some(waiting) = waiting.take_if(|waiting| waiting.is_acquire())
            {
                flight.due = Some(due);
                given_up.push(*waiting);
            }
        }
        given_up
    }

    /// Removes and returns all waits and acquires when the session ends. An acquire that is already
    /// cancelled stays registered, because it still awaits its result.
    pub(super) fn cancel_all(&self) -> Vec<(u64, Box<PendingWait>)> {
        let mut inner = self.inner();
        let mut waits = Vec::new();
        let mut left = VecDeque::new();
        for flight in std::mem::take(&mut inner.flights) {
            match flight.what {
                CallState::Wait(Some(waiting)) => waits.push((flight.id, waiting)),
                _ => left.push_back(flight),
            }
        }
        inner.flights = left;
        inner.waits -= waits.len();
        waits
    }

    /// The next result to send.
    pub(super) fn pop(&self) -> Option<(u64, CallResult)> {
        let mut inner = self.inner();
        let next = inner.finished.pop_front();
        if next.is_none() && inner.finished.capacity() > KEPT_CAPACITY {
            inner.finished.shrink_to(0);
        }
        next
    }

    /// Removes the calls that are overdue at `now`. Also returns the next deadline.
    pub(super) fn overdue(&self, now: Instant) -> (Vec<OverdueCall>, Option<Instant>) {
        let mut inner = self.inner();
        let is_over = |flight: &PendingCall| flight.due.is_some_and(|due| due <= now);
        let mut over = Vec::new();
        let mut at = 0;
        while at < inner.flights.len() {
            if !inner.flights.get(at).is_some_and(is_over) {
                at += 1;
                continue;
            }
            if let Some(flight) = inner.flights.get_mut(at)
                && let CallState::Wait(waiting) = &mut flight.what
                && let Some(waiting) = waiting.take_if(|waiting| waiting.is_acquire())
            {
                flight.due = Some(now + CANCEL_SLACK);
                over.push(OverdueCall { id: flight.id, what: OverdueState::Wait(waiting) });
                at += 1;
            } else if let Some(flight) = inner.take(at) {
                let what = match flight.what {
                    CallState::Call { kind, .. } => {
                        OverdueState::Call { is_command: kind == CallKind::Command }
                    }
                    CallState::Wait(Some(waiting)) => OverdueState::Wait(waiting),
                    CallState::Wait(None) => OverdueState::GivenUp,
                };
                over.push(OverdueCall { id: flight.id, what });
            }
        }
        (over, inner.flights.iter().filter_map(|flight| flight.due).min())
    }

    /// Whether only active waits remain and all results have been taken.
    pub(super) fn is_idle(&self) -> bool {
        let inner = self.inner();
        let waits = |flight: &PendingCall| matches!(flight.what, CallState::Wait(Some(_)));
        inner.finished.is_empty() && inner.flights.iter().all(waits)
    }

    /// Delivers a go-away notice.
    pub(crate) fn drain(&self, going: &GoAway) {
        let mut inner = self.inner();
        // An advisory notice never replaces a pending notice.
        if inner.going.is_none() || !matches!(going, GoAway::Advisory(_)) {
            inner.going = Some(going.clone());
        }
        wake(inner);
    }
}

/// Unlocks the outbox and then wakes the session's task, which needs the lock.
fn wake(mut inner: MutexGuard<'_, Inner>) {
    let waker = inner.waker.take();
    drop(inner);
    if let Some(waker) = waker {
        waker.wake();
    }
}

impl Inner {
    fn admit(&mut self, kind: Kind) -> Result<(), Problem> {
        let calls = self.flights.len() - self.waits;
        match kind {
            Kind::Wait if self.waits >= SESSION_WAITS_MAX => Err(quota_exceeded("waits", SESSION_WAITS_MAX)),
            Kind::Wait => {
                self.waits += 1;
                Ok(())
            }
            Kind::Read | Kind::Watch | Kind::Command { .. } if calls >= SESSION_CALLS_MAX => {
                Err(quota_exceeded("calls", SESSION_CALLS_MAX))
            }
            Kind::Read if self.reads >= SESSION_READS_MAX => Err(quota_exceeded("reads", SESSION_READS_MAX)),
            Kind::Read => {
                self.reads += 1;
                Ok(())
            }
            Kind::Watch if self.watches.len() >= SESSION_WATCHES_MAX => {
                Err(quota_exceeded("watches", SESSION_WATCHES_MAX))
            }
            Kind::Watch => Ok(()),
            Kind::Command { steps } if self.steps + steps > SESSION_STEPS_MAX => {
                Err(quota_exceeded("steps", SESSION_STEPS_MAX))
            }
            Kind::Command { steps } => {
                self.steps += steps;
                Ok(())
            }
        }
    }

    fn find(&self, id: u64, serial: u64) -> Option<usize> {
        let at = self.flights.binary_search_by_key(&id, |flight| flight.id).ok()?;
        (self.flights.get(at)?.serial == serial).then_some(at)
    }

    fn take_call(&mut self, id: u64) {
        if let Ok(at) = self.flights.binary_search_by_key(&id, |flight| flight.id) {
            self.take(at);
        }
    }

    fn take(&mut self, at: usize) -> Option<PendingCall> {
        let flight = self.flights.remove(at)?;
        match flight.what {
            CallState::Call { steps, kind } => {
                self.steps -= steps as usize;
                self.reads -= usize::from(kind == CallKind::Read);
            }
            CallState::Wait(_) => self.waits -= 1,
        }
        if self.flights.is_empty() && self.flights.capacity() > KEPT_CAPACITY {
            self.flights.shrink_to(0);
        }
        Some(flight)
    }
}

/// The error for an exceeded session quota.
fn quota_exceeded(what: &str, limit: usize) -> Problem {
    let message = format!(
        "this session is at its limit of {limit} {what} in flight. Nothing was done; wait for some \
             responses, then retry"
    );
    Problem::new(Code::Overloaded, message)
        .retry_after_ms(retry_after_ms(Ttl::from_millis(200), rand::random()))
}

/// The most events or hints in a frame.
const ITEMS_PER_FRAME: usize = 256;

/// A call that stays open, and whose results the session pushes.
/// Dropping it ends the call. Both kinds count as watches of the session.
pub(super) enum Feed {
    Watch(WatchHandle),
    Subscription(SubscriptionHandle),
}

impl Feed {
    /// The next push of call `id`, if it has one, and whether more is ready.
    ///
    /// # Errors
    /// The call has ended.
    pub(super) fn pull(&self, id: u64) -> Result<(Option<Push>, bool), Problem> {
        Ok(match self {
            Feed::Watch(watch) => {
                let (events, more) = watch.pull(ITEMS_PER_FRAME)?;
                ((!events.is_empty()).then_some(Push::Events(Events { id, events })), more)
            }
            Feed::Subscription(subscription) => {
                let (hints, more) = subscription.pull(ITEMS_PER_FRAME)?;
                ((!hints.is_empty()).then_some(Push::Hints(Hints { id, hints })), more)
            }
        })
    }
}

#[cfg(test)]
mod tests;
