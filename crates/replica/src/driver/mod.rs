//! The driver: the single task that handles all requests of a member.
//!
//! ```text
//!  leader:    inbox ─▶ unchecked ─▶ check ─▶ batcher ─▶ sealed ─▶ in flight ─────▶ answered
//!                  would be refused │         ▲   ▲                  │
//!                                   ▼  passes │   └── not appended ──┘
//!                                barrier ─▶ check again ─▶ refused
//!
//!  follower:  inbox ─▶ unchecked ─▶ batcher ─▶ frames to the leader (4 a lane) ─▶ answered
//!             reads and waits ─▶ barrier: the leader's read index is applied here
//! ```
//!
//! Each [`Driver::step`] empties the inbox, advances every request as far as it can, and returns
//! the time of the next step. The driver only moves requests along: the table decides about leases,
//! `clock` about time, and `batch` about batches.
//!
//! These types own parts of the state, and never call the driver:
//!
//! | type | state |
//! |---|---|
//! | [`Role`] | who leads; a leader's lease clock |
//! | [`QuorumContact`] | how long this member has been without a quorum |
//! | [`ProposedBatches`] | batches in flight, and their results |
//! | [`Barriers`] | requests that wait for a read barrier |
//! | [`ReadyReads`] | reads that can be served |
//! | [`reclaim::Reclaimer`] | unused namespaces and keyspaces |
//!
//! These modules move requests between them:
//!
//! | module | job |
//! |---|---|
//! | [`admit`] | checks commands, so that a refusal costs no log entry; read barriers |
//! | [`acquires`] | starts acquires |
//! | [`seal`] | seals and proposes batches, including ticks |
//! | [`answer`] | delivers outcomes |
//! | [`timeouts`] | ends requests at their deadline or at shutdown |
//! | [`leadership`] | reacts to leader changes and to loss of quorum |
//! | [`forward`] | forwards commands to the leader |
//! | [`waiters`] | syncs waiters between followers and the leader |
//! | [`handover`] | passes the places of waiters to the next leader |
//! | [`members`] | drives membership changes |
//! | [`cluster_version`] | initializes a new cluster |
//! | [`credentials`] | rejects the requests of revoked credentials |
//! | [`sleep`] | waits between steps |

mod acquires;
mod admit;
mod answer;
mod barriers;
mod cluster_version;
mod credentials;
mod forward;
mod handover;
mod leadership;
mod members;
mod proposed;
mod quorum_contact;
mod reads;
mod reclaim;
mod role;
mod seal;
mod sleep;
mod snapshot_trigger;
mod task;
mod timeouts;
mod waiters;

use std::sync::Arc;

use lease::batches::{Command, Request};
use lease::{BATCH_COMMANDS_MAX, DEADLINE_DEFAULT, Outcome, Refusal, Ttl};
use openraft_rt::AsyncRuntime;

use barriers::{BarrierWaiter, Barriers};
use forward::Forwarding;
use handover::Handovers;
use members::Changes;
use proposed::{CompletedBatch, ProposedBatches};
use quorum_contact::QuorumContact;
use reads::ReadyReads;
use timeouts::TimeoutScan;
use waiters::Waiters;

use role::Role;
pub(crate) use snapshot_trigger::SnapshotTrigger;
pub(crate) use task::DriverTask;

use crate::batching::batch::{Batcher, Origin, PendingCommand};
use crate::clock::{Mono, duration, ttl};
use crate::engine::{Engine, Leadership, ProposeResult};
use crate::inbox::{InboundRequest, OutboundFrame, Stage};
use crate::queue::Queue;
use crate::relay::Answers;
use crate::request::TransferPolicy;
use crate::response::{Answer, Reading, Unavailable};
use crate::shared::Shared;
use crate::timing::Timing;

/// The pause after a rejected append or a failed barrier. A new leader's first attempts may fail
/// until a quorum has responded.
const RETRY_DELAY: Ttl = Ttl::from_millis(5);
/// How long a stopping member waits for commands in flight.
const STOP_WITHIN: Ttl = Ttl::from_millis(2_000);

/// The state of the driver task.
///
/// Between steps, each unanswered command is in exactly one of `unchecked`, `barriers`, `batcher`,
/// `proposed` and `forwarding`. Answering it consumes it.
pub(crate) struct Driver<E: Engine> {
    /// The inbox and the applied state. None of their locks is held across an `await`.
    shared: Arc<Shared>,
    /// The consensus engine. Only the driver proposes batches to it.
    engine: E,
    /// When the next snapshot is due. Checked once in each step.
    snapshots: SnapshotTrigger,
    /// This member's id. It never changes.
    me: u64,

    /// The engine's view of leadership, as of the start of the step.
    leadership: Leadership,
    /// Follows from `leadership`. It owns the state that ends with a leader's term.
    role: Role,
    /// The lease time that the clocks of earlier terms skipped. It never decreases.
    skipped_before: Ttl,
    /// The last contact with the leader, or as leader with a quorum.
    contact: QuorumContact,

    /// Commands that have yet to be checked or, on a follower, admitted. They accumulate only on a
    /// leader that does not serve yet.
    unchecked: Vec<PendingCommand>,
    /// Admitted commands that wait for a batch or a frame. They return to `unchecked` when this
    /// member gains or loses leadership.
    batcher: Batcher,
    /// Proposed batches. They outlive their term, because each still gets a result.
    proposed: ProposedBatches<E::ProposeFuture>,
    /// Answers for local clients. Empty between steps.
    answers: Answers,
    /// Requests that wait for a read barrier.
    barriers: Barriers,
    /// Reads that can be served. The driver does not sleep while there are any.
    reads: ReadyReads,

    /// Frames in flight to the leader or a former leader. They hold only local clients' commands.
    forwarding: Forwarding,
    /// Both sides of waiter sync. It has sessions of followers only while this member leads.
    waiters: Waiters,
    /// The places of waiters on their way to the next leader.
    handovers: Handovers,
    /// All unanswered membership changes.
    changes: Changes,

    /// No automatic leadership transfer is attempted before this time, even in a later term.
    transfer_not_before: Mono,
    /// When to scan for timeouts.
    scan: TimeoutScan,

    /// The deadline of the shutdown. Set once, when the driver sees the request to stop.
    stop_by: Option<Mono>,
    /// The engine has ended, so the current step is the last. Never reset.
    ended: bool,
    /// When the batcher was last empty. Only the planted bug `StampBeforeLastCommand` uses it.
    opened: Mono,
}

/// Identifies one run of a member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MemberIdentity {
    /// The member's id.
    pub(crate) member: u64,
    /// A random number, drawn at each start.
    pub(crate) incarnation: u64,
}

impl<E: Engine> Driver<E> {
    pub(crate) fn new(
        shared: Arc<Shared>,
        engine: E,
        me: MemberIdentity,
        snapshots: SnapshotTrigger,
    ) -> Driver<E> {
        let contact = QuorumContact::new(shared.clock.now());
        let batcher = Batcher::new(shared.capacity());
        Driver {
            shared,
            engine,
            snapshots,
            me: me.member,
            leadership: Leadership::default(),
            role: Role::Leaderless,
            skipped_before: Ttl::ZERO,
            contact,
            unchecked: Vec::new(),
            batcher,
            proposed: ProposedBatches::new(E::ENTRY_DELAY),
            answers: Vec::new(),
            barriers: Barriers::default(),
            reads: ReadyReads::default(),
            forwarding: Forwarding::default(),
            waiters: Waiters::new(me),
            handovers: Handovers::default(),
            changes: Changes::default(),
            scan: TimeoutScan::default(),
            transfer_not_before: Mono(0),
            stop_by: None,
            ended: false,
            opened: Mono(0),
        }
    }

    /// Runs until the replica is asked to stop, or its engine ends.
    pub(crate) async fn run<R: AsyncRuntime>(mut self) {
        loop {
            let wake_at = self.step().await;
            if self.is_finished() {
                break;
            }
            self.set_wake_thresholds(wake_at);
            self.sleep::<R>(wake_at).await;
        }
        self.finish();
    }

    /// Advances every request as far as it can, and returns the time of the next step.
    pub(crate) async fn step(&mut self) -> Mono {
        let now = self.shared.clock.now();
        lease::planted!(StampBeforeLastCommand if self.batcher.len() == 0 => self.opened = now);
        self.take_inbox(now);
        self.follow_leadership(now);
        self.settle_completed(now);
        self.initialize_cluster(now);
        self.forwarding.give_up(|member| self.shared.is_silent(member));
        self.settle_forwarded(now);
        self.shared.relay.deliver(&mut self.answers);
        self.settle_barrier(now);
        self.hand_over_to_leader(now);
        self.sync_waiters(now);
        self.change_members(now);
        if self.is_stranded(now) {
            self.refuse_stranded();
        }
        // Scan first: a late command that is sent would end as unknown, instead of as not done.
        self.settle_overdue(now);
        self.reclaim_unused(now);
        self.check_new(now);
        self.forward(now);
        self.start_barrier(now);
        let tick_at = self.propose_batches(now).await;
        self.shared.relay.deliver(&mut self.answers);
        self.reads.serve(&self.shared);
        self.transfer_leadership_if_unfit(now).await;
        if self.snapshots.take_due() {
            self.engine.snapshot().await;
        }
        self.publish(now);
        let notice_at = if self.role.leads() { self.shared.commit_demand.advance(now) } else { None };
        notice_at.into_iter().fold(self.wake_at(now, tick_at), Mono::min)
    }

    fn reclaim_unused(&mut self, now: Mono) {
        let Some(leader) = self.role.active_leader_mut().filter(|_| self.stop_by.is_none()) else { return };
        let busy_since = (self.batcher.len() > 0).then(|| self.proposed.last_number());
        if let Some(proposal) = leader.reclaimer.take_due(&self.shared, busy_since, now) {
            self.unchecked.push(PendingCommand::new(proposal, now));
        }
    }

    /// Takes the proposals from the inbox, unless all are delayed and no entry is due anyway.
    fn take_proposals(&mut self, now: Mono, has_forwarded: bool) {
        let mut inbox = self.shared.inbox();
        if inbox.held_back_until().is_some_and(|until| now < until) && !has_forwarded {
            // `tick_at` locks the state, which comes first in the lock order.
            drop(inbox);
            if self.tick_at().is_none_or(|at| now < at) {
                return;
            }
            inbox = self.shared.inbox();
        }
        inbox.delayed.release(now);
        if self.unchecked.is_empty() {
            // Both buffers are reused, and no command is copied.
            self.unchecked.shrink_to(BATCH_COMMANDS_MAX);
            std::mem::swap(&mut self.unchecked, &mut inbox.proposals);
        } else {
            self.unchecked.append(&mut inbox.proposals);
        }
    }

    fn take_inbox(&mut self, now: Mono) {
        let mut inbox = self.shared.inbox();
        let reads = std::mem::take(&mut inbox.reads);
        let waits = std::mem::take(&mut inbox.waits);
        let acquires = std::mem::take(&mut inbox.acquires);
        let watches = std::mem::take(&mut inbox.watches);
        let incoming = std::mem::take(&mut inbox.incoming);
        self.changes.waiting.append(&mut inbox.changes);
        let outgoing = std::mem::take(&mut inbox.outgoing);
        let stage = inbox.stage;
        drop(inbox);
        // After `stage` was read, so that a stop leaves no proposal behind.
        self.take_proposals(now, incoming.iter().any(|it| matches!(it, InboundRequest::Commands(..))));
        for OutboundFrame { member, frame, timeout, response } in outgoing {
            drop(response.send(self.engine.ask_transport(member, frame, timeout)));
        }
        self.start_acquires(acquires, now);
        let barriers = reads.iter().filter(|(read, _)| !read.stale).count();
        if barriers > 0 {
            self.shared.publish(|status| status.reads += barriers as u64);
        }
        for (read, due) in reads {
            if read.stale {
                self.reads.push(read, due)
            } else {
                self.barriers.push(BarrierWaiter::Read(read, due))
            }
        }
        self.barriers.extend(waits.into_iter().map(BarrierWaiter::Wait));
        self.barriers.extend(watches.into_iter().map(BarrierWaiter::Watch));
        incoming.into_iter().for_each(|incoming| self.take_incoming(incoming, now));
        if stage == Stage::Stopping && self.stop_by.is_none() {
            self.stop_by = Some(now.after(STOP_WITHIN));
            self.hand_over_to_all(now);
            self.refuse_waiting(Unavailable::Stopping);
        }
    }

    fn settle_completed(&mut self, now: Mono) {
        for CompletedBatch { pending, result, sealed_at } in self.proposed.take_completed() {
            match result {
                ProposeResult::Applied(done) => {
                    let commit_time = now.since(sealed_at);
                    if let Some(leader) = self.role.active_leader_mut() {
                        leader.commit_time = commit_time;
                    }
                    self.shared.metrics.on_committed(commit_time);
                    self.proposed.delay.record_round_trip(commit_time);
                    self.answer_outcomes(pending, done.outcomes, done.reading);
                }
                ProposeResult::NotAppended => {
                    self.proposed.back_off(now);
                    self.retry(pending.into_iter().flatten().collect());
                }
                // This member was deposed. The new leader can execute the extends.
                ProposeResult::Unknown => {
                    let (extends, others): (Vec<_>, Vec<_>) =
                        pending.into_iter().flatten().partition(PendingCommand::may_repeat);
                    self.retry(extends.into_iter().map(PendingCommand::into_repeat).collect());
                    self.answer_all(others, &Answer::Unknown);
                }
                ProposeResult::Ended => {
                    self.ended = true;
                    self.answer_all(pending.into_iter().flatten(), &Answer::Unknown);
                }
            }
        }
    }

    fn answer_outcomes(&mut self, pending: Vec<Option<PendingCommand>>, outcomes: Vec<Outcome>, at: Reading) {
        debug_assert_eq!(pending.len(), outcomes.len(), "an outcome for each command of the batch");
        let mut again = Vec::new();
        self.answers.reserve(pending.iter().flatten().filter(|pending| pending.is_own()).count());
        for (pending, outcome) in pending.into_iter().zip(outcomes) {
            match (pending, outcome) {
                (None, _) => {}
                // The batch was stamped in another term and had no effect, so the command can be
                // retried.
                (Some(pending), Outcome::Refused(Refusal::Retry)) => again.push(pending),
                (Some(pending), outcome) => self.answer(pending.origin, Answer::Decided { outcome, at }),
            }
        }
        if !again.is_empty() {
            self.retry(again);
        }
    }

    fn publish(&self, now: Mono) {
        let reads =
            self.barriers.waiters().filter(|waiter| matches!(waiter, BarrierWaiter::Read(..))).count();
        let others = self.barriers.waiters().count() - reads;
        self.shared.set_backlog(self.unchecked.len() + others, self.reads.len() + reads);
        self.shared.set_load(self.batcher.load(), self.batcher.retry_after());
        let skipped = sum(self.skipped_before, self.role.skipped());
        let unsynced = self.engine.oldest_unsynced().unwrap_or_default();
        let leader = self.known_leader(now);
        let trouble = match self.role {
            _ if self.stop_by.is_some() => Some(Unavailable::Stopping),
            _ if self.engine.disk_full().is_some() || self.shared.snapshot_waits() => {
                Some(Unavailable::DiskFull)
            }
            _ if unsynced > self.shared.timing.stall_limit() => Some(Unavailable::DiskStalled),
            _ if self.contact.is_behind() => Some(Unavailable::Behind),
            _ if self.is_unanswered() => Some(Unavailable::Unanswered),
            Role::Leader(_) if !self.role.is_serving_leader() => Some(Unavailable::NoLeader),
            _ if leader.is_none() => Some(Unavailable::NoLeader),
            _ => None,
        };
        let drains = self.engine.drains();
        let last = self.engine.last_index();
        self.shared.publish(|status| {
            status.last = last.unwrap_or_default();
            status.term = self.leadership.term;
            status.leader = leader;
            status.leads = self.role.is_serving_leader() && leader == Some(self.me);
            status.serving = trouble.is_none();
            status.queued = (self.batcher.len() + self.unchecked.len()) as u64;
            status.lease_clock_skipped = skipped;
            status.unsynced_for = Ttl::from_nanos(unsynced.as_nanos() as u64);
            status.trouble = trouble;
            status.drains = drains;
        });
    }
}

/// The claim that acquire `id` begins with; `None` if the acquire is answered.
fn claim_of_acquire(queue: &Queue, id: u64, now: Mono, timing: &Timing) -> Option<PendingCommand> {
    let request = Request::new(None, Command::Claim(queue.claim(id)?.clone()));
    let due = now.after(ttl(timing.write_timeout(duration(DEADLINE_DEFAULT))));
    let origin = Origin::Acquire(id);
    Some(PendingCommand {
        request,
        expected_grant: None,
        transfer_policy: TransferPolicy::Wait,
        credential: queue.credential(id),
        received: now,
        due,
        is_repeat: false,
        origin,
    })
}

fn sum(a: Ttl, b: Ttl) -> Ttl {
    Ttl::from_nanos(a.as_nanos().saturating_add(b.as_nanos()))
}

#[cfg(test)]
mod tests;
