//! The batches that this member has proposed, from their proposal to their result.

use std::collections::BTreeSet;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lease::{BATCH_COMMANDS_MAX, Token, Ttl};

use super::RETRY_DELAY;
use crate::batching::batch::PendingCommand;
use crate::batching::batch_delay::{BatchDelay, DelayRule};
use crate::clock::Mono;
use crate::engine::ProposeResult;
use crate::timing::Timing;

/// The most batches in flight while the members are near each other.
const IN_FLIGHT_NEAR: usize = 2;
/// The round trip to the quorum, divided by this time, is the number of extra batches in flight.
const ROUND_TRIP_PER_BATCH: Duration = Duration::from_millis(10);
/// The most batches in flight at any distance.
const IN_FLIGHT_MAX: usize = 16;

/// Proposed batches. `P` is the engine's future of a result.
pub(super) struct ProposedBatches<P> {
    /// The number of the last proposed batch. No batch in `in_flight` has a higher one.
    last_number: u64,
    /// Batches without a result, oldest first. At most [`IN_FLIGHT_MAX`].
    in_flight: Vec<InFlight<P>>,
    /// Batches with a result. Polling moves them here, and the next step answers them all.
    completed: Vec<CompletedBatch>,
    /// No batch is proposed before this time: [`RETRY_DELAY`] after a rejected append.
    not_before: Mono,
    /// Delays the next log entry, but never a tick or a grant to a waiter.
    pub(super) delay: BatchDelay,
}

struct InFlight<P> {
    /// Batches are numbered as they are sealed.
    number: u64,
    /// When it was sealed.
    sealed_at: Mono,
    /// Resolves to the engine's result.
    outcome: P,
    /// One slot for each command of the batch; `None` once it has timed out.
    pending: Vec<Option<PendingCommand>>,
    /// The grants that the batch's commands may end.
    ending: BTreeSet<Token>,
    /// Whether the batch revokes a credential.
    revokes: bool,
}

/// A batch with the engine's result.
pub(super) struct CompletedBatch {
    pub(super) pending: Vec<Option<PendingCommand>>,
    pub(super) result: ProposeResult,
    pub(super) sealed_at: Mono,
}

impl<P: Future<Output = ProposeResult> + Unpin> ProposedBatches<P> {
    pub(super) fn new(rule: DelayRule) -> ProposedBatches<P> {
        ProposedBatches {
            last_number: 0,
            in_flight: Vec::new(),
            completed: Vec::new(),
            not_before: Mono(0),
            delay: BatchDelay::new(rule),
        }
    }

    /// Whether another batch may be proposed.
    pub(super) fn has_room(&self, timing: &Timing, now: Mono) -> bool {
        self.in_flight.len() < self.limit(timing) && now >= self.not_before && !self.has_revocation()
    }

    /// How many batches may be in flight now.
    fn limit(&self, timing: &Timing) -> usize {
        // Writes do not overlap. If they are slow, a second batch only makes later commands wait for
        // one more write.
        if timing.has_slow_writes() {
            return 1;
        }
        // An extend waits for all commands in flight, so distance must not raise their number.
        if self.in_flight.iter().map(|batch| batch.pending.len()).sum::<usize>() > BATCH_COMMANDS_MAX {
            return IN_FLIGHT_NEAR;
        }
        let extra = timing.commit_round_trip().as_millis() / ROUND_TRIP_PER_BATCH.as_millis();
        IN_FLIGHT_MAX.min(IN_FLIGHT_NEAR + extra as usize)
    }

    /// Adds a proposed batch. [`InFlight`] describes the arguments.
    pub(super) fn push(
        &mut self,
        outcome: P,
        pending: Vec<PendingCommand>,
        sealed_at: Mono,
        ending: BTreeSet<Token>,
        revokes: bool,
    ) {
        self.last_number += 1;
        let number = self.last_number;
        let pending = pending.into_iter().map(Some).collect();
        self.in_flight.push(InFlight { number, sealed_at, outcome, pending, ending, revokes });
    }

    /// Collects the completed batches, and returns whether there are new ones.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> bool {
        let before = self.completed.len();
        self.in_flight.retain_mut(|batch| {
            let Poll::Ready(result) = Pin::new(&mut batch.outcome).poll(cx) else { return true };
            let pending = std::mem::take(&mut batch.pending);
            self.completed.push(CompletedBatch { pending, result, sealed_at: batch.sealed_at });
            false
        });
        self.completed.len() > before
    }

    pub(super) fn take_completed(&mut self) -> Vec<CompletedBatch> {
        std::mem::take(&mut self.completed)
    }

    /// Pauses after a rejected append.
    pub(super) fn back_off(&mut self, now: Mono) {
        self.not_before = now.after(RETRY_DELAY);
    }

    /// When the pause after a rejected append ends.
    pub(super) fn retry_at(&self, now: Mono) -> Option<Mono> {
        Some(self.not_before).filter(|at| now < *at)
    }

    /// Whether no batch is in flight.
    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Whether no batch is in flight, and all results are taken.
    pub(super) fn is_drained(&self) -> bool {
        self.is_idle() && self.completed.is_empty()
    }

    pub(super) fn last_number(&self) -> u64 {
        self.last_number
    }

    /// The number of the oldest batch in flight.
    pub(super) fn oldest_number(&self) -> Option<u64> {
        self.in_flight.first().map(|batch| batch.number)
    }

    /// How long the oldest batch has been in flight.
    pub(super) fn longest_wait(&self, now: Mono) -> Ttl {
        self.in_flight.first().map_or(Ttl::ZERO, |batch| now.since(batch.sealed_at))
    }

    /// Whether a batch in flight revokes a credential.
    pub(super) fn has_revocation(&self) -> bool {
        self.in_flight.iter().any(|batch| batch.revokes)
    }

    /// Whether a batch in flight may end this grant.
    pub(super) fn may_end(&self, token: Token) -> bool {
        self.in_flight.iter().any(|batch| batch.ending.contains(&token))
    }

    /// Removes the matching commands in flight. Their outcome is unknown.
    pub(super) fn take_if(&mut self, matches: impl Fn(&PendingCommand) -> bool) -> Vec<PendingCommand> {
        let slots = self.in_flight.iter_mut().flat_map(|batch| &mut batch.pending);
        slots.filter_map(|slot| slot.take_if(|pending| matches(pending))).collect()
    }

    /// Removes all batches, and returns their commands.
    pub(super) fn drain(&mut self) -> Vec<PendingCommand> {
        let in_flight = self.in_flight.drain(..).flat_map(|batch| batch.pending);
        let completed = self.completed.drain(..).flat_map(|batch| batch.pending);
        in_flight.chain(completed).flatten().collect()
    }
}
