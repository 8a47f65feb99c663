//! The batcher: groups waiting commands into log entries.
//!
//! One entry carries up to 1,024 commands or about 64 KiB, and only a few entries are in flight.
//! `batch_delay` decides how long commands collect for the next one.
//!
//! Commands are served by class: first extends, then releases, then acquires and operators'
//! commands, then claims. A flood of claims therefore cannot cost a holder its lease. A
//! transaction counts as a claim if it can put a key or scans a range, and otherwise as a release.
//! Within a class, commands are served in the order of their arrival. The queue of each class is
//! bounded: a command that does not fit, or that cannot be done in time, is refused at once
//! (`admission`). Otherwise its caller would wait behind the whole backlog, only to be refused.
//!
//! The claims of followers have a queue of their own, and get two thirds of the claims' room. In
//! one queue, the leader's own clients would crowd them out, because a follower has few frames in
//! flight.
//!
//! This module reads no clock and sends nothing: it returns the batches to its caller.

use std::collections::VecDeque;

use lease::batches::{Batch, Command, Request};
use lease::{
    BATCH_BYTES_SEAL, BATCH_COMMANDS_MAX, Claim, CredentialId, GrantNext, Key, QUEUE_MAX, Time, Ttl,
};

use super::admission::{Admission, Load, claims_in_batch, sheds};
use super::frame_answers::AnswerSlot;
use crate::clock::Mono;
use crate::request::{GrantIdentity, Proposal, TransferPolicy};
use crate::response::{Answer, ReplyFn};

/// The longest time between the arrivals of the claims in one frame, while the queue is long. The
/// leader answers a frame as a whole, so a newer claim could delay the answers to older ones past
/// their deadlines.
const FRAME_SPAN_MAX: Ttl = Ttl::from_millis(250);

/// While both queues of claims have some, this many forwarded ones are served for each local one.
const FORWARDED_PER_LOCAL: usize = 2;

/// A command that has not been answered yet.
pub(crate) struct PendingCommand {
    pub(crate) request: Request,
    pub(crate) expected_grant: Option<GrantIdentity>,
    pub(crate) transfer_policy: TransferPolicy,
    pub(crate) credential: Option<CredentialId>,
    /// When this member received the command.
    pub(crate) received: Mono,
    /// When the caller stops waiting.
    pub(crate) due: Mono,
    /// An earlier attempt has an unknown outcome. Set only if [`PendingCommand::may_repeat`].
    pub(crate) is_repeat: bool,
    pub(crate) origin: Origin,
}

impl PendingCommand {
    /// The command of a local client, which arrived at `now`.
    pub(crate) fn new(proposal: Proposal, now: Mono) -> PendingCommand {
        let Proposal { command, expected_grant, transfer_policy, credential, deadline, reply, .. } = proposal;
        let (request, due) = (Request::new(None, command), now.after(deadline));
        let origin = Origin::Client(reply);
        PendingCommand {
            request,
            expected_grant,
            transfer_policy,
            credential,
            received: now,
            due,
            is_repeat: false,
            origin,
        }
    }

    /// Marks the command for another attempt after an unknown outcome.
    pub(crate) fn into_repeat(self) -> PendingCommand {
        PendingCommand { is_repeat: true, ..self }
    }

    /// Pairs an answer with its destination. The rejection of a repeat becomes *unknown*, because
    /// the earlier attempt may have been applied.
    pub(crate) fn conclude(self, answer: Answer) -> (Origin, Answer) {
        let is_unknown = self.is_repeat && matches!(answer, Answer::Unavailable(_) | Answer::Unauthenticated);
        (self.origin, if is_unknown { Answer::Unknown } else { answer })
    }

    /// Whether a follower forwarded the command. It is never forwarded again.
    pub(crate) fn is_forwarded(&self) -> bool {
        matches!(self.origin, Origin::Follower(_))
    }

    /// Whether a client of this member sent the command. Only such commands are forwarded.
    pub(crate) fn is_own(&self) -> bool {
        matches!(self.origin, Origin::Client(_))
    }

    /// Whether this is a local client's command that may be sent again after an unknown outcome.
    /// Only plain extends are safe to repeat: a repeated value could replace a newer one.
    pub(crate) fn may_repeat(&self) -> bool {
        self.is_own() && self.is_plain_extend()
    }

    /// Whether this is an extend that sets no value.
    pub(crate) fn is_plain_extend(&self) -> bool {
        matches!(self.request.command, Command::Extend { .. })
    }
}

/// The source of a command, which receives its answer.
pub(crate) enum Origin {
    /// A client of this member.
    Client(ReplyFn<Answer>),
    /// A client of a follower. The follower has set `not_after`.
    Follower(AnswerSlot),
    /// The acquire with this id. The command is its claim.
    Acquire(u64),
    /// The queue of this lease. The command is the leader's `GrantNext`.
    Queue(Key),
}

/// The commands that wait for a batch, or for a frame to the leader.
pub(crate) struct Batcher {
    classes: [VecDeque<PendingCommand>; 5],
    /// For the commands of every class except [`FORWARDED_CLAIM`].
    admission: Admission,
    forwarded_admission: Admission,
    /// The forwarded claims that were served since the last local one.
    forwarded_run: usize,
}

/// A group of command classes that are forwarded to the leader in the same frames. Separate lanes
/// keep extends and releases from waiting for the answers to other commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Extends, releases and transfers.
    Priority,
    /// All other commands.
    Others,
}

impl Default for Batcher {
    fn default() -> Batcher {
        Batcher::new(QUEUE_MAX)
    }
}

/// A batch that accepts no more commands, with its pending commands in the same order.
pub(crate) struct SealedBatch {
    pub(crate) batch: Batch,
    pub(crate) pending: Vec<PendingCommand>,
    /// Commands that were left out of this batch and must be checked again.
    pub(crate) later: Vec<PendingCommand>,
}

/// Where to insert the grant for the lease's first waiter, relative to a command in the batch.
pub(crate) enum GrantPlacement {
    /// No `GrantNext` is needed.
    None,
    /// The command frees the lease, so the grant follows it.
    After(Command),
    /// The command claims these leases. The grants precede it, in case a lease is free by then.
    Before(Vec<GrantNext>),
    /// The command must be checked again: it claims a lease that has a `GrantNext` in flight, or its
    /// successor has no waiter left.
    Defer,
}

impl Batcher {
    /// Creates a batcher in which `limit` commands of each class may wait.
    pub(crate) fn new(limit: usize) -> Batcher {
        let (admission, forwarded_admission) = (Admission::new(limit), Admission::new(limit));
        Batcher { classes: Default::default(), admission, forwarded_admission, forwarded_run: 0 }
    }

    /// The number of waiting commands.
    pub(crate) fn len(&self) -> usize {
        self.classes.iter().map(VecDeque::len).sum()
    }

    /// The number of waiting commands in `lane`.
    pub(crate) fn len_of(&self, lane: Lane) -> usize {
        lane.classes().map(|class| self.classes[class].len()).sum()
    }

    /// The number of waiting claims, local and forwarded.
    fn claims(&self) -> usize {
        self.classes[CLAIM].len() + self.classes[FORWARDED_CLAIM].len()
    }

    /// The current load level. Forwarded claims cause pressure, but never make the member full.
    pub(crate) fn load(&self) -> Load {
        let forwarded = self.forwarded_admission.load(self.classes[FORWARDED_CLAIM].len());
        self.admission.load(self.classes[CLAIM].len()).max(forwarded.min(Load::UnderPressure))
    }

    /// The retry hint for a command that is rejected now.
    pub(crate) fn retry_after(&self) -> Ttl {
        let forwarded = self.forwarded_admission.retry_after(self.classes[FORWARDED_CLAIM].len());
        self.admission.retry_after(self.classes[CLAIM].len()).max(forwarded)
    }

    /// Enqueues a command. Returns it if its class is full, or if it is a claim that could not be
    /// served in time.
    #[must_use]
    pub(crate) fn push(&mut self, pending: PendingCommand, now: Mono) -> Option<PendingCommand> {
        let class = class_of(&pending);
        let waiting = self.classes[class].len();
        if waiting == 0 {
            self.admission.expire_rate(now);
            self.forwarded_admission.expire_rate(now);
        }
        let room = match class {
            CLAIM => self.admission.admits(waiting, pending.due.since(now)),
            FORWARDED_CLAIM => self.forwarded_admission.admits(waiting, pending.due.since(now)),
            _ => waiting < self.admission.limit(),
        };
        if room {
            self.classes[class].push_back(pending);
            None
        } else {
            Some(pending)
        }
    }

    /// Returns commands to the front of their queues, in order, for another attempt.
    pub(crate) fn put_back(&mut self, pending: Vec<PendingCommand>) {
        for pending in pending.into_iter().rev() {
            self.classes[class_of(&pending)].push_front(pending);
        }
    }

    /// Seals the next batch. An empty batch is a tick. `stamp` must have been read after the last
    /// command was enqueued.
    ///
    /// `grants` are placed after the extends. For each further command, `placement` says whether a
    /// `GrantNext` goes beside it. It may also complete the command.
    pub(crate) fn seal(
        &mut self,
        term: u64,
        stamp: Time,
        sweep: u32,
        mono: Mono,
        grants: Vec<Command>,
        mut placement: impl FnMut(&mut PendingCommand) -> GrantPlacement,
    ) -> SealedBatch {
        let mut later = Vec::new();
        let mut builder = BatchBuilder::new(self.len() + grants.len());
        let room = BATCH_COMMANDS_MAX.saturating_sub(grants.len());
        while builder.has_room(room) {
            let Some(extend) = self.classes[EXTEND].pop_front() else { break };
            builder.push(extend);
        }
        let claims = self.claims();
        // Claims are served last, so only claims remain once the length falls to this number.
        let held_back = claims - claims_in_batch(self.load(), claims, builder.pending.len());
        grants.into_iter().map(pending_grant).for_each(|grant| builder.push(grant));
        // Keep one slot free, because a command and its `GrantNext` must share an entry.
        while builder.has_room(BATCH_COMMANDS_MAX - 1) && self.len() > held_back {
            let Some(mut next) = self.pop() else { break };
            // A claim of several names may need a `GrantNext` for each.
            if !builder.has_room(BATCH_COMMANDS_MAX - next.request.command.claims().len()) {
                self.put_back(vec![next]);
                break;
            }
            match placement(&mut next) {
                GrantPlacement::None => builder.push(next),
                GrantPlacement::After(grant) => {
                    builder.push(next);
                    builder.push(pending_grant(grant));
                }
                GrantPlacement::Before(grants) => {
                    for grant in grants {
                        builder.push(pending_grant(Command::GrantNext(grant)));
                    }
                    builder.push(next);
                }
                GrantPlacement::Defer => later.push(next),
            }
        }
        let pending = builder.pending;
        self.record_batch(mono, &pending);
        let requests = pending.iter().map(|pending| pending.request.clone()).collect();
        SealedBatch { batch: Batch::new(term, stamp, sweep, requests), pending, later }
    }

    /// Removes the command that is served next.
    fn pop(&mut self) -> Option<PendingCommand> {
        let is_local_turn = self.forwarded_run >= FORWARDED_PER_LOCAL;
        let [first, second] = if is_local_turn { [CLAIM, FORWARDED_CLAIM] } else { [FORWARDED_CLAIM, CLAIM] };
        let order = [EXTEND, RELEASE, WAIT, first, second];
        let class = order.into_iter().find(|class| !self.classes[*class].is_empty())?;
        match class {
            CLAIM => self.forwarded_run = 0,
            FORWARDED_CLAIM => self.forwarded_run += 1,
            _ => {}
        }
        self.classes[class].pop_front()
    }

    /// Whether more claims wait than one batch or frame can take.
    fn has_long_queue(&self) -> bool {
        self.claims() > BATCH_COMMANDS_MAX
    }

    /// Removes the commands for one frame to the leader.
    pub(crate) fn take_frame(&mut self, lane: Lane, now: Mono) -> Vec<PendingCommand> {
        let mut builder = BatchBuilder::new(self.len_of(lane));
        let first = self.classes[CLAIM].front().filter(|_| self.has_long_queue());
        let until = first.map(|claim| claim.received.after(FRAME_SPAN_MAX));
        let fits =
            |class, next: &PendingCommand| class != CLAIM || until.is_none_or(|at| next.received <= at);
        while builder.has_room(BATCH_COMMANDS_MAX) {
            let take = |class: usize| self.classes[class].pop_front_if(|next| fits(class, next));
            let Some(next) = lane.classes().find_map(take) else { break };
            builder.push(next);
        }
        if lane == Lane::Others {
            self.record_batch(now, &builder.pending);
        }
        builder.pending
    }

    fn record_batch(&mut self, at: Mono, gone: &[PendingCommand]) {
        for (class, admission) in
            [(CLAIM, &mut self.admission), (FORWARDED_CLAIM, &mut self.forwarded_admission)]
        {
            let claims = gone.iter().filter(|pending| class_of(pending) == class).count();
            admission.record_batch(at, claims, self.classes[class].len());
        }
    }

    /// Removes the commands that have timed out by `now`, and sheds claims from a long queue.
    ///
    /// `has_leader_since` is `None` while there is no leader. That time does not count as waiting,
    /// so claims are still served after an election.
    pub(crate) fn take_late(&mut self, now: Mono, has_leader_since: Option<Mono>) -> Vec<PendingCommand> {
        let shed_from = has_leader_since.filter(|_| self.has_long_queue());
        let is_shed = |claim: &PendingCommand| {
            shed_from.is_some_and(|from| sheds(now.since(from.max(claim.received)), claim.due.since(now)))
        };
        let mut late = Vec::new();
        for (class, queue) in self.classes.iter_mut().enumerate() {
            let is_late =
                |pending: &PendingCommand| pending.due <= now || (class >= CLAIM && is_shed(pending));
            // Scanning is cheap, but rebuilding a long queue every few milliseconds is not. With
            // equal timeouts, all late commands are at the front.
            late.extend(std::iter::from_fn(|| queue.pop_front_if(|pending| is_late(pending))));
            if queue.iter().any(is_late) {
                let (gone, kept): (VecDeque<_>, _) = std::mem::take(queue).into_iter().partition(is_late);
                late.extend(gone);
                *queue = kept;
            }
        }
        self.note_idle();
        late
    }

    /// Removes all commands.
    pub(crate) fn drain(&mut self) -> Vec<PendingCommand> {
        let all = self.classes.iter_mut().flat_map(std::mem::take).collect();
        self.note_idle();
        all
    }

    /// Stops measuring once no claim waits, so that idle time does not count as service time.
    fn note_idle(&mut self) {
        if self.classes[CLAIM].is_empty() {
            self.admission.record_idle();
        }
        if self.classes[FORWARDED_CLAIM].is_empty() {
            self.forwarded_admission.record_idle();
        }
    }
}

/// A batch that is being filled.
struct BatchBuilder {
    pending: Vec<PendingCommand>,
    bytes: usize,
}

impl BatchBuilder {
    fn new(waiting: usize) -> BatchBuilder {
        BatchBuilder { pending: Vec::with_capacity(waiting.min(BATCH_COMMANDS_MAX)), bytes: 0 }
    }

    fn has_room(&self, commands: usize) -> bool {
        self.pending.len() < commands && self.bytes < BATCH_BYTES_SEAL
    }

    fn push(&mut self, pending: PendingCommand) {
        self.bytes += size_of_command(&pending.request.command);
        self.pending.push(pending);
    }
}

/// Wraps the leader's own grant to a waiter, which has no caller and therefore no deadline.
fn pending_grant(command: Command) -> PendingCommand {
    let (Command::GrantNext(GrantNext { key, .. }) | Command::Claim(Claim { key, .. })) = &command else {
        unreachable!("the queue grants by no other command")
    };
    let origin = Origin::Queue(key.clone());
    let request = Request::new(None, command);
    let (received, due) = (Mono(0), Mono(u64::MAX));
    PendingCommand {
        request,
        expected_grant: None,
        transfer_policy: TransferPolicy::Wait,
        credential: None,
        received,
        due,
        is_repeat: false,
        origin,
    }
}

const EXTEND: usize = 0;
const RELEASE: usize = 1;
const WAIT: usize = 2;
const CLAIM: usize = 3;
/// Only a leader has this class.
const FORWARDED_CLAIM: usize = 4;

impl Lane {
    fn classes(self) -> std::ops::RangeInclusive<usize> {
        match self {
            Lane::Priority => EXTEND..=RELEASE,
            Lane::Others => WAIT..=CLAIM,
        }
    }
}

fn class_of(pending: &PendingCommand) -> usize {
    let command = &pending.request.command;
    let is_claim = matches!(command, Command::Txn(_)) || !command.claims().is_empty();
    match (command, &pending.origin) {
        (Command::Extend { .. } | Command::ExtendWithValue { .. }, _) => EXTEND,
        (Command::Release { .. } | Command::ReleaseWithCooldown { .. } | Command::Transfer { .. }, _) => {
            RELEASE
        }
        (Command::FinishRun(_), _) => RELEASE,
        (Command::Txn(txn), _) if !txn.puts() && !txn.scans() => RELEASE,
        (_, Origin::Client(_)) if is_claim => CLAIM,
        (_, Origin::Follower(_)) if is_claim => FORWARDED_CLAIM,
        // Acquires of free leases and operators' commands are rare, and a caller is blocked on
        // each.
        _ => WAIT,
    }
}

/// The approximate size of a command in the log, without its strings.
const FIXED: usize = 40;
/// The most transactions in one batch that compare or delete a range.
pub(super) const SCANS_MAX: usize = 4;

/// The approximate size of a command in the log, in bytes.
pub(crate) fn size_of_command(command: &Command) -> usize {
    let strings = match command {
        Command::Claim(_) | Command::ClaimAll(_) => return command.claims().iter().map(size_of_claim).sum(),
        Command::ExtendWithValue { value, .. } => value.as_str().len(),
        Command::GrantNext(grant) => return size_of_grant_next(grant),
        Command::Transfer { to, .. } => to.holder.as_str().len(),
        Command::Revoke { why, heir, .. } => {
            why.as_str().len() + heir.as_ref().map_or(0, |heir| heir.holder.as_str().len())
        }
        Command::Pin { key, entity, why } => size_of_key(key) + entity.as_str().len() + why.as_str().len(),
        Command::Unpin { key, entity } => size_of_key(key) + entity.as_str().len(),
        Command::Report { report, .. } => {
            report.occurrence.as_str().len()
                + report.schedule.as_ref().map_or(0, |it| it.cron.as_str().len() + it.zone.as_str().len())
        }
        Command::ForgetJob { key } => size_of_key(key),
        Command::Reclaim(_) => lease::NAMESPACE_BYTES_MAX,
        Command::Set { changes, .. } => FIXED * changes.len(),
        // A scan can take milliseconds, and extends wait for the whole batch.
        Command::Txn(txn) if txn.scans() => txn.size().max(BATCH_BYTES_SEAL / SCANS_MAX),
        Command::Txn(txn) => txn.size(),
        Command::Extend { .. }
        | Command::Release { .. }
        | Command::ReleaseWithCooldown { .. }
        | Command::EndCooldown { .. }
        | Command::Initialize { .. } => 0,
        command => {
            let mut bytes = Vec::new();
            Request::new(None, command.clone()).encode(&mut bytes);
            bytes.len()
        }
    };
    FIXED + strings
}

/// The approximate size of a `GrantNext` in the log, in bytes.
fn size_of_grant_next(grant: &GrantNext) -> usize {
    FIXED + size_of::<lease::Seq>() + size_of_key(&grant.key) + grant.to.holder.as_str().len()
}

fn size_of_claim(claim: &Claim) -> usize {
    let value = claim.value.as_ref().map_or(0, |value| value.as_str().len());
    FIXED + size_of_key(&claim.key) + claim.holder.as_str().len() + value
}

fn size_of_key(key: &Key) -> usize {
    key.namespace.as_str().len() + key.name.as_str().len()
}

#[cfg(test)]
mod tests;
