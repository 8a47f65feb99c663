//! Builds and proposes batches from waiting commands, due ticks, and grants to waiters.
//!
//! A batch that frees a lease also grants it to the next waiter. The `GrantNext` follows the
//! release; if the lease expires in the batch's sweep, it precedes all commands except extends.
//! This is a fast path: the queue's level-triggered rule would make the grant in a later batch
//! anyway.
//!
//! A claim never overtakes the queue, even if its lease was freed after the check, because a
//! `GrantNext` is placed before it.

use std::collections::BTreeSet;
use std::sync::Arc;

use lease::batches::Command;
use lease::{BATCH_BYTES_SEAL, BATCH_COMMANDS_MAX, Key, RevokeWhen, SWEEP_MAX, Table, Token};

use super::Driver;
use super::admit::first_claim_ttl;
use crate::batching::batch::{GrantPlacement, Origin, PendingCommand, SealedBatch, size_of_command};
use crate::clock::{Mono, TICK};
use crate::engine::Engine;
use crate::queue::{Queue, names_successor};
use crate::request::TransferPolicy;
use crate::response::{Answer, send_all};
use crate::shared::State;

/// The grants of leases that are already free or that the batch's sweep frees. They
/// fill at most half of the batch.
#[derive(Default)]
struct WaiterGrants {
    grants: Vec<Command>,
    bytes: usize,
}

impl WaiterGrants {
    fn has_room(&self) -> bool {
        self.grants.len() < BATCH_COMMANDS_MAX / 2 && self.bytes < BATCH_BYTES_SEAL / 2
    }

    fn push(&mut self, grant: Command) {
        self.bytes += size_of_command(&grant);
        self.grants.push(grant);
    }
}

impl<E: Engine> Driver<E> {
    /// Seals and proposes all batches that are due, including ticks. Returns the time at which the
    /// next one is due.
    pub(super) async fn propose_batches(&mut self, now: Mono) -> Option<Mono> {
        while self.proposed.has_room(&self.shared.timing, now) {
            self.dismiss_revoked_waiters();
            let tick_at = self.tick_at();
            let grants = self.grants(now);
            if self.batcher.len() == 0 && grants.grants.is_empty() && tick_at.is_none_or(|at| at > now) {
                return tick_at;
            }
            if let Some(at) = self.delayed_until(&grants, tick_at).filter(|at| *at > now) {
                return Some(at);
            }
            let Some((sealed, sealed_at)) = self.seal(grants) else { return tick_at };
            self.propose(sealed, sealed_at).await;
        }
        // No timer is needed, because a completed batch wakes the driver.
        None
    }

    /// Returns the earliest time for the next log entry, or `None` if it may be proposed at once.
    /// The delay holds back neither a grant to the next waiter nor a tick.
    fn delayed_until(&self, grants: &WaiterGrants, tick_at: Option<Mono>) -> Option<Mono> {
        if !grants.grants.is_empty() {
            return None;
        }
        let at = if self.proposed.is_idle() {
            self.proposed.delay.not_before(self.batcher.len())?
        } else {
            self.proposed.delay.overlap_not_before(self.batcher.len())?
        };
        Some(tick_at.map_or(at, |tick_at| tick_at.min(at)))
    }

    /// The end of the grace. No waiter is granted a lease before it, because followers are still
    /// registering their waiters.
    pub(crate) fn grace_ends(&self) -> Option<Mono> {
        self.role.active_leader().map(|leader| leader.clock.grace_ends())
    }

    fn grants(&self, now: Mono) -> WaiterGrants {
        let over = self.grace_ends().is_some_and(|at| at <= now);
        let mut state = self.shared.state();
        let at = state.reading();
        let State { table, queue, .. } = &mut *state;
        let mut due = queue.settle_successions(|token| self.proposed.may_end(token), table, at);
        let mut grants = WaiterGrants::default();
        while over && grants.has_room() {
            let Some(grant) = queue.next_ready_grant(table) else { break };
            grants.push(queue.command_for(grant, table, now));
        }
        due.extend(queue.settle_arrivals(at));
        drop(state);
        send_all(due);
        grants
    }

    /// Seals a batch, and returns it with the time. No command joins it after the clock is read.
    fn seal(&mut self, mut grants: WaiterGrants) -> Option<(SealedBatch, Mono)> {
        let leader = self.role.active_leader_mut()?;
        let clock = &mut leader.clock;
        let mut state = self.shared.state();
        let State { table, queue, .. } = &mut *state;
        let mono = self.shared.clock.now();
        if !table.needs_ticks() && self.proposed.is_idle() {
            clock.rest(table.now(), mono);
        }
        let mut read = mono;
        lease::planted!(StampBeforeLastCommand => read = self.opened);
        let stamp = clock.stamp(table.now(), read);
        leader.last_stamp = stamp;
        leader.last_sealed = mono;
        let mut sweep = SWEEP_MAX;
        let serves_queue = queue.has_queues() && clock.grace_ends() <= mono;
        if serves_queue {
            for (swept, freed) in table.sweep_ahead(stamp, SWEEP_MAX).into_iter().enumerate() {
                if !grants.has_room() {
                    sweep = swept as u32;
                    break;
                }
                if let Some(grant) = freed.and_then(|key| queue.grant_next(&key)) {
                    grants.push(queue.command_for(grant, table, mono));
                }
            }
        }
        let placement = |pending: &mut PendingCommand| match &pending.request.command {
            command if names_successor(command) => choose_successor(queue, table, pending),
            _ if !serves_queue => GrantPlacement::None,
            // The claim was checked against an older table. Its holder may have had the grant then,
            // and lost it since.
            command @ (Command::Claim(_) | Command::ClaimAll(_) | Command::StartRun(_)) => {
                queue.grants_before(command.claims()).map_or(GrantPlacement::Defer, GrantPlacement::Before)
            }
            command => {
                let freed = frees(table, command).and_then(|key| queue.grant_next(&key));
                let grant = freed.map(|grant| queue.command_for(grant, table, mono));
                grant.map_or(GrantPlacement::None, GrantPlacement::After)
            }
        };
        let sealed = self.batcher.seal(clock.term(), stamp, sweep, mono, grants.grants, placement);
        Some((sealed, mono))
    }

    /// Reduces an acquire's claim to `first_claim_ttl` if the claim may create a new grant. The
    /// holder may have had a grant when the claim was checked, but that grant can end before the
    /// claim is applied. `ending` lists the grants that this batch may end.
    fn shorten_new_grants(&self, sealed: &mut SealedBatch, ending: &BTreeSet<Token>) {
        let stamp = sealed.batch.stamp;
        for (request, pending) in sealed.batch.requests.iter_mut().zip(&sealed.pending) {
            let (Command::Claim(claim), Origin::Acquire(id)) = (&mut request.command, &pending.origin) else {
                continue;
            };
            let state = self.shared.state();
            let extends = state.table.get(&claim.key).and_then(|lease| lease.grant).is_some_and(|grant| {
                grant.holder == claim.holder
                    && stamp < grant.deadline
                    && !ending.contains(&grant.token)
                    && !self.proposed.may_end(grant.token)
            });
            if !extends {
                claim.ttl = first_claim_ttl(&state, *id, claim);
            }
        }
    }

    async fn propose(&mut self, mut sealed: SealedBatch, sealed_at: Mono) {
        let revokes = self.enforce_revocations(&mut sealed);
        let ending = sealed.batch.requests.iter().filter_map(|request| may_end(&request.command)).collect();
        self.shorten_new_grants(&mut sealed, &ending);
        lease::planted!(WaiterSeqDropped => for request in &mut sealed.batch.requests {
            if let Command::GrantNext(grant) = &mut request.command { grant.seq = lease::Seq(0) }
        });
        let SealedBatch { batch, pending, later } = sealed;
        self.proposed.delay.record_batch(sealed_at, pending.len(), self.batcher.len());
        self.unchecked.extend(later);
        match self.engine.propose(Arc::new(batch)).await {
            Some(outcome) => self.proposed.push(outcome, pending, sealed_at, ending, revokes),
            None => {
                self.ended = true;
                self.answer_all(pending, &Answer::Unknown);
            }
        }
    }

    /// When the next tick is due, if anything can expire: 1 ns after the next deadline, and at
    /// least every 250 ms.
    pub(super) fn tick_at(&self) -> Option<Mono> {
        let leader = self.role.active_leader()?;
        let mut state = self.shared.state();
        if !state.table.needs_ticks() {
            return None;
        }
        let at_least = leader.last_sealed.after(TICK);
        // A batch in flight may already have swept a deadline that the applied table still shows.
        let next = state
            .table
            .upcoming_deadline()
            .filter(|deadline| self.proposed.is_idle() || leader.last_stamp <= *deadline);
        Some(next.map_or(at_least, |deadline| leader.clock.when_over(deadline).min(at_least)))
    }
}

/// Fills in the successor of a transfer or a revoke. A transfer that needs a waiter is deferred if
/// the holder has none left.
fn choose_successor(queue: &mut Queue, table: &Table, pending: &mut PendingCommand) -> GrantPlacement {
    let mut command = pending.request.command.clone();
    let needs_waiter =
        matches!(command, Command::Transfer { .. }) && pending.transfer_policy == TransferPolicy::Wait;
    match queue.resolve_successor(table, &mut command) {
        Some(choice) => queue.reserve_successor(choice),
        None if needs_waiter => return GrantPlacement::Defer,
        None => {}
    }
    pending.request.command = command;
    GrantPlacement::None
}

/// The grant that a command may end.
fn may_end(command: &Command) -> Option<Token> {
    match command {
        Command::Release { token }
        | Command::ReleaseWithCooldown { token, .. }
        | Command::Transfer { token, .. }
        | Command::Revoke { token, .. } => Some(*token),
        Command::FinishRun(finish) => Some(finish.token),
        _ => None,
    }
}

/// The key that a command frees, if it is carried out. A release with a cooldown frees nothing.
fn frees(table: &Table, command: &Command) -> Option<Key> {
    match command {
        Command::Release { token } | Command::Revoke { token, when: RevokeWhen::Now, heir: None, .. } => {
            table.grant(*token).map(|(key, _)| key)
        }
        Command::FinishRun(finish) => table.grant(finish.token).map(|(key, _)| key),
        _ => None,
    }
}
