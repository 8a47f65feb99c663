//! The requests that wait for a read barrier.
//!
//! A *barrier* is one round of ReadIndex (section 6.4 of [Ongaro's dissertation]). It serves all
//! requests that arrived before it started. On a follower, it passes once the leader's read index
//! is applied locally.
//!
//! [Ongaro's dissertation]: https://github.com/ongardie/dissertation

use std::pin::Pin;
use std::task::{Context, Poll};

use super::RETRY_DELAY;
use super::reads::ReadyReads;
use crate::batching::batch::PendingCommand;
use crate::clock::Mono;
use crate::events::WatchError;
use crate::inbox::PendingWatch;
use crate::request::Read;
use crate::response::{ReplyFn, Unavailable, WaitOutcome};
use crate::shared::{Shared, State};

pub(super) type IndexFuture = Pin<Box<dyn Future<Output = Option<u64>> + Send>>;

/// The current barrier, and the requests for the next.
#[derive(Default)]
pub(super) struct Barriers {
    /// The single barrier in progress. No request joins it after it has started.
    current: Option<Barrier>,
    /// Requests that wait for the next barrier, which takes all of them.
    waiting: Vec<BarrierWaiter>,
    /// No barrier starts before this time: [`RETRY_DELAY`] after a failed one.
    not_before: Mono,
    /// The state's `rewinds` at the last [`Barriers::repeat_after_rewind`].
    rewinds: u64,
}

/// A ReadIndex round in progress, and the requests that wait for it.
struct Barrier {
    /// The leader that was asked; `None` if this member leads.
    of: Option<u64>,
    /// The last batch sealed before the barrier started. The waiting requests must see its effects.
    sealed: u64,
    /// Resolves to the index that this member must apply, or to `None` if the barrier failed.
    passed: IndexFuture,
    /// The output of `passed`, once it has resolved.
    done: Option<Option<u64>>,
    /// The requests that arrived before the barrier started.
    waiters: Vec<BarrierWaiter>,
}

/// A request that waits for a barrier.
pub(super) enum BarrierWaiter {
    Read(Read, Mono),
    Refusal(PendingCommand),
    /// The pool acquire with this id, which the applied table refuses.
    PoolRefusal(u64),
    Wait(u64),
    Watch(PendingWatch),
    /// A follower's ReadIndex request.
    Index(ReplyFn<Option<u64>>, Mono),
}

impl Barriers {
    /// Adds a request to the next barrier.
    pub(super) fn push(&mut self, waiter: BarrierWaiter) {
        self.waiting.push(waiter);
    }

    pub(super) fn extend(&mut self, waiters: impl IntoIterator<Item = BarrierWaiter>) {
        self.waiting.extend(waiters);
    }

    pub(super) fn is_idle(&self) -> bool {
        self.current.is_none() && self.waiting.is_empty()
    }

    /// Whether the next barrier should start.
    pub(super) fn is_due(&self, now: Mono) -> bool {
        now >= self.not_before && self.current.is_none() && !self.waiting.is_empty()
    }

    /// When the pause after a failed barrier ends.
    pub(super) fn retry_at(&self, now: Mono) -> Option<Mono> {
        Some(self.not_before).filter(|at| now < *at)
    }

    /// Starts the barrier that is due. [`Barrier`] describes the arguments.
    pub(super) fn start(&mut self, of: Option<u64>, sealed: u64, passed: IndexFuture) {
        let waiters = std::mem::take(&mut self.waiting);
        self.current = Some(Barrier { of, sealed, passed, done: None, waiters });
    }

    /// Returns whether the current barrier's response has just arrived.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        let Some(barrier) = self.current.as_mut().filter(|barrier| barrier.done.is_none()) else {
            return false;
        };
        let Poll::Ready(passed) = barrier.passed.as_mut().poll(cx) else { return false };
        barrier.done = Some(passed);
        true
    }

    /// Returns the current barrier's requests once it has passed. `applied` is the applied index,
    /// and `oldest` is the number of the oldest batch in flight.
    pub(super) fn take_passed(&mut self, applied: u64, oldest: Option<u64>, now: Mono) -> Vec<BarrierWaiter> {
        let Some(Barrier { done: Some(index), sealed, .. }) = self.current else { return Vec::new() };
        let Some(index) = index else {
            // Leadership could not be confirmed. Retry with the next barrier.
            self.not_before = now.after(RETRY_DELAY);
            self.cancel();
            return Vec::new();
        };
        // With a single voter, ReadIndex ignores entries that are appended but not yet synced. Wait
        // for them too, or a read could report a lease as free that a claim in flight is about to
        // take.
        let has_passed = index <= applied && oldest.is_none_or(|oldest| oldest > sealed);
        self.current.take_if(|_| has_passed).map(|barrier| barrier.waiters).unwrap_or_default()
    }

    /// Ends the current barrier. Its requests wait for the next.
    pub(super) fn cancel(&mut self) {
        if let Some(barrier) = self.current.take() {
            self.waiting.extend(barrier.waiters);
        }
    }

    /// Cancels the current barrier if it awaits the response of a leader that is gone.
    pub(super) fn give_up(&mut self, is_gone: impl Fn(u64) -> bool) {
        if matches!(self.current, Some(Barrier { of: Some(leader), done: None, .. }) if is_gone(leader)) {
            self.cancel();
        }
    }

    /// Makes requests wait for a new barrier if the log has lost entries. Their read index may be
    /// among those, and the log could take minutes to reach it again.
    pub(super) fn repeat_after_rewind(&mut self, rewinds: u64, reads: &mut ReadyReads) {
        if std::mem::replace(&mut self.rewinds, rewinds) != rewinds {
            self.cancel();
            for (read, due) in reads.take_linearizable() {
                self.push(BarrierWaiter::Read(read, due));
            }
        }
    }

    pub(super) fn waiters(&self) -> impl Iterator<Item = &BarrierWaiter> {
        self.current.iter().flat_map(|barrier| &barrier.waiters).chain(&self.waiting)
    }

    fn lists(&mut self) -> impl Iterator<Item = &mut Vec<BarrierWaiter>> {
        self.current.iter_mut().map(|barrier| &mut barrier.waiters).chain([&mut self.waiting])
    }

    /// Removes all requests. The current barrier continues without any.
    pub(super) fn take_waiters(&mut self) -> Vec<BarrierWaiter> {
        self.lists().flat_map(std::mem::take).collect()
    }

    /// Removes the requests that have timed out or were cancelled.
    pub(super) fn take_overdue(&mut self, state: &State, now: Mono) -> Vec<BarrierWaiter> {
        let is_over = |waiter: &mut BarrierWaiter| waiter.is_overdue(now) || waiter.is_given_up(state);
        self.lists().flat_map(|list| list.extract_if(.., is_over)).collect()
    }

    /// Rejects the requests that wait for a barrier, except commands and acquires.
    pub(super) fn refuse_reads(&mut self, shared: &Shared, why: Unavailable) {
        for waiter in self.take_waiters() {
            match waiter {
                BarrierWaiter::Read(read, _) => (read.reply)(Err(why)),
                BarrierWaiter::Watch(watch) => (watch.reply)(Err(WatchError::Unavailable(why))),
                BarrierWaiter::Index(reply, _) => reply(None),
                BarrierWaiter::Wait(id) => {
                    let reply = shared.state().waits.take(id);
                    if let Some(reply) = reply {
                        reply(WaitOutcome::Unavailable(why));
                    }
                }
                BarrierWaiter::Refusal(_) | BarrierWaiter::PoolRefusal(_) => self.push(waiter),
            }
        }
    }
}

impl BarrierWaiter {
    fn is_given_up(&self, state: &State) -> bool {
        match self {
            BarrierWaiter::Wait(id) => !state.waits.contains(*id),
            BarrierWaiter::PoolRefusal(id) => state.queue.claim(*id).is_none(),
            _ => false,
        }
    }

    // A wait or an acquire has no deadline here: the front end cancels it.
    fn is_overdue(&self, now: Mono) -> bool {
        match self {
            BarrierWaiter::Read(_, due) | BarrierWaiter::Index(_, due) => *due <= now,
            BarrierWaiter::Refusal(pending) => pending.due <= now,
            BarrierWaiter::Watch(watch) => watch.due <= now,
            BarrierWaiter::Wait(_) | BarrierWaiter::PoolRefusal(_) => false,
        }
    }
}
