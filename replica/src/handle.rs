//! The interface through which front ends send requests to the replica.
//!
//! ```text
//! front end ──submit──▶ inbox ──▶ driver ──▶ batch ──▶ log ──▶ table
//!     ◀─────────────────────────── Answer ◀──────────────────────┘
//! ```
//!
//! A [`Handle`] never blocks on a disk or a peer: it puts the request into the inbox and wakes the
//! driver. Every request is answered exactly once, at its deadline at the latest. A stopped replica
//! answers `Stopping`.

use std::fmt;
use std::sync::Arc;

use lease::{Claim, Command, Holder, Instance, Key, Outcome, Revision, Table, Time, Token, Ttl};

use crate::events::{Led, Pulled, Unwatchable, Wake, Watched};
use crate::members::{MemberChange, MemberView, Unchanged};
use crate::shared::Shared;

/// Sends requests to one replica. It is cheap to clone, and any thread may use it.
#[derive(Clone)]
pub struct Handle {
    pub(crate) shared: Arc<Shared>,
}

/// Called exactly once, on the replica's thread: it must not block.
pub type ReplyFn<T> = Box<dyn FnOnce(T) + Send>;

/// Called exactly once, with the table or with an error. It runs under the table's lock and must be
/// quick.
pub type LookFn = Box<dyn FnOnce(Result<(&Table, Reading), Unavailable>) + Send>;

/// A command to be proposed.
pub struct Proposal {
    /// The command. An extend with a ttl of zero uses the grant's own ttl.
    pub command: Command,
    /// The caller's description of the grant, if `command` names one by its token.
    pub named: Option<Named>,
    /// Whether the successor of a transfer must be waiting. The successor of a revoke never has to.
    pub heir: TransferPolicy,
    /// The timeout for the answer. The command has no effect once the lease clock passes its
    /// arrival time + this timeout + 500 ms.
    pub deadline: Ttl,
    /// Where the answer goes.
    pub reply: ReplyFn<Answer>,
}

/// The condition on the successor of a transfer.
///
/// The leader takes the successor's instance from the queue, and also its ttl if the command's is
/// zero. It ignores the instance and the confirmation timeout in the command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransferPolicy {
    /// The successor must be waiting for the lease.
    #[default]
    Wait,
    /// The successor need not be waiting: the grant is reserved for its first claim.
    Claim,
}

/// The lease and instance that the caller says a token belongs to. The leader checks it before it
/// proposes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The lease.
    pub key: Key,
    /// The instance; `None` for an operator.
    pub instance: Option<Instance>,
    /// The holder, if the caller may act only for that one.
    pub holder: Option<Holder>,
}

/// The response to a proposal or an acquire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The table executed or refused the command.
    Decided {
        /// The table's decision.
        outcome: Outcome,
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The token belongs to another lease or instance than the caller named.
    NotYours {
        /// Which of the two differs.
        whose: Whose,
        /// The current holder and token of the lease that the caller named.
        held: Option<(Holder, Token)>,
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The lease is free, but it has waiters.
    Queued {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The successor of a transfer is not waiting for the lease.
    NotWaiting {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The acquire was cancelled and will not be granted.
    NotItsTurn {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// A newer acquire of the same holder and instance took over this one's position.
    Replaced {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The command was not executed. Exception: an acquire that was already queued may still be
    /// granted.
    Unavailable(Unavailable),
    /// The acquire had no effect: no claim was made for it, and no other member knows of it.
    NotBegun(Unavailable),
    /// The command may have been executed, or may still be until its `not_after`.
    Unknown,
}

/// How a token differs from the grant that the caller named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whose {
    /// The token belongs to another lease.
    AnotherLeases,
    /// The token belongs to another instance on the same lease.
    AnotherInstances,
}

/// Identifies the state that an answer is based on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The revision of its last event.
    pub revision: Revision,
    /// Its lease clock.
    pub now: Time,
}

/// Why this member cannot serve a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unavailable {
    /// The queue is full, or the deadline came first.
    Overloaded {
        /// The suggested pause before a retry.
        retry_after: Ttl,
    },
    /// This member knows of no leader with a quorum.
    NoLeader,
    /// This member has no contact with a quorum: it is cut off, or has not heard a leader for 3 s.
    Behind,
    /// This member hears the leader, but its own requests do not reach the leader.
    Unanswered,
    /// The member is stopping.
    Stopping,
    /// The member's disk is full.
    DiskFull,
    /// The member's disk has not synced for 3 s.
    DiskStalled,
}

impl fmt::Display for Unavailable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unavailable::Overloaded { retry_after } => write!(f, "overloaded, try again in {retry_after}"),
            Unavailable::NoLeader => f.write_str("no leader with a quorum"),
            Unavailable::Behind => f.write_str("this member has no contact with a quorum"),
            Unavailable::Unanswered => {
                f.write_str("this member hears the leader, and gets no answers from it")
            }
            Unavailable::Stopping => f.write_str("stopping"),
            Unavailable::DiskFull => f.write_str("the disk is full"),
            Unavailable::DiskStalled => f.write_str("the disk has not synced for 3 s"),
        }
    }
}

/// A request to read the table.
pub struct Read {
    /// If true, reads the local state, which may be old. Otherwise the read is linearizable, which
    /// needs a leader with a quorum.
    pub stale: bool,
    /// How long the caller waits.
    pub deadline: Ttl,
    /// Receives the table.
    pub reply: LookFn,
}

/// The outcome of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Waited {
    /// The lease was free at the end of a batch.
    Free(Reading),
    /// A barrier showed that the requested revision does not exist yet.
    Ahead {
        /// The requested revision.
        after: Revision,
        /// The newest revision.
        newest: Revision,
    },
    /// This member cannot serve the wait.
    Unavailable(Unavailable),
}

/// Identifies a wait, an acquire or a watch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaitId(pub(crate) u64);

/// The status of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The member's id.
    pub member: u64,
    /// Raft's term.
    pub term: u64,
    /// The leader, if it is confirmed: by a recent heartbeat on a follower, or by a responding
    /// quorum on the leader.
    pub leader: Option<u64>,
    /// Whether this member leads, has anchored the lease clock, and is confirmed by a quorum.
    pub leads: bool,
    /// Whether this member serves requests, as the leader or through a known leader.
    pub serving: bool,
    /// The last applied entry's index.
    pub applied: u64,
    /// The index of the last log entry, as of the driver's last step.
    pub last: u64,
    /// The revision and time of the applied state.
    pub reading: Reading,
    /// Live grants.
    pub held: u64,
    /// Waits registered here.
    pub waits: u64,
    /// Active watches.
    pub watches: u64,
    /// Unanswered acquires.
    pub acquires: u64,
    /// Acquires with a known position in a queue, here or at the leader.
    pub in_line: u64,
    /// Linearizable reads since the start, each of which needs a ReadIndex round. A read is counted
    /// before it is answered.
    pub reads: u64,
    /// Commands that are not yet in a batch.
    pub queued: u64,
    /// How much lease time was not counted, because of stalls.
    pub lease_clock_skipped: Ttl,
    /// How long the oldest record has waited for its sync.
    pub unsynced_for: Ttl,
    /// Why this member does not serve; `None` if it does.
    pub trouble: Option<Unavailable>,
    /// Whether this member is draining. It still serves requests.
    pub drains: bool,
}

/// How stale a member's local state may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Age {
    /// The member.
    pub member: u64,
    /// The time since a follower heard the leader, or the leader a quorum. Changes since then, or
    /// shortly before, may be missing. `None` if there was no contact since the start.
    pub heard_ago: Option<Ttl>,
}

impl Handle {
    /// Proposes one command.
    pub fn propose(&self, proposal: Proposal) {
        self.shared.submit([proposal]);
    }

    /// Proposes several commands. Each is answered separately.
    pub fn propose_all(&self, proposals: impl IntoIterator<Item = Proposal>) {
        self.shared.submit(proposals);
    }

    /// Reads the table.
    pub fn read(&self, read: Read) {
        self.shared.read(read);
    }

    /// Reads the local table at once. `look` runs under the table's lock and must be quick.
    pub fn peek<T>(&self, look: impl FnOnce(&Table, Reading) -> T) -> T {
        self.shared.peek(look)
    }

    /// Calls `reply` once the lease of `key` is free, possibly before this call returns.
    ///
    /// The answer is based on a state of at least revision `after`, or by default on a state no
    /// older than this call. A revision that does not exist yet is rejected.
    pub fn wait(&self, key: Key, after: Option<Revision>, reply: ReplyFn<Waited>) -> WaitId {
        self.shared.wait(key, after, reply)
    }

    /// Cancels a wait. Returns false if it has been answered or is being answered.
    pub fn cancel(&self, wait: WaitId) -> bool {
        self.shared.cancel(wait)
    }

    /// Claims a lease, or queues for it. `reply` receives the grant, or the reason why there can be
    /// none. There is no deadline: the caller ends the wait with [`Handle::give_up`] or
    /// [`Handle::leave`].
    pub fn acquire(&self, claim: Claim, reply: ReplyFn<Answer>) -> WaitId {
        self.shared.acquire(claim, reply)
    }

    /// Cancels an acquire and frees its position. It is still answered: with the outcome of a grant
    /// in flight, or otherwise with [`Answer::NotItsTurn`] at once.
    pub fn give_up(&self, acquire: WaitId) {
        self.shared.give_up(acquire);
    }

    /// Reports that an acquire's connection is gone. Its position is kept for
    /// [`crate::PLACE_KEPT`], so that the same holder and instance can resume it.
    pub fn leave(&self, acquire: WaitId) {
        self.shared.leave(acquire);
    }

    /// Watches the events after revision `after`, by default the newest. `reply` receives that
    /// revision within [`lease::DEADLINE_DEFAULT`]; pulling earlier is harmless. After a
    /// [`Handle::pull`] has reported no more events, the next event calls `wake`.
    pub fn watch(
        &self,
        watched: Watched,
        after: Option<Revision>,
        wake: Wake,
        reply: ReplyFn<Result<Revision, Unwatchable>>,
    ) -> WaitId {
        self.shared.watch(watched, after, wake, reply)
    }

    /// Returns up to `limit` events of a watch.
    ///
    /// # Errors
    /// The watch cannot continue, and has ended.
    pub fn pull(&self, watch: WaitId, limit: usize) -> Result<Pulled, Unwatchable> {
        self.shared.state().events.pull(watch.0, limit)
    }

    /// Ends a watch.
    pub fn unwatch(&self, watch: WaitId) {
        self.shared.unwatch(watch);
    }

    /// Starts a ledger of the grants and grant ends that this member decides as leader, replacing
    /// any previous ledger. After a [`Handle::pull_ledger`] has reported no more events, the next
    /// event calls `wake`.
    pub fn keep_ledger(&self, wake: Wake) {
        self.shared.state().events.keep_ledger(wake);
    }

    /// Reads the ledger, scanning up to `limit` events. This also works after the replica has
    /// stopped.
    pub fn pull_ledger(&self, limit: usize) -> Led {
        self.shared.state().events.pull_led(limit)
    }

    /// Changes or lists the membership. `reply` receives the resulting members within `deadline`.
    pub fn change_members(
        &self,
        change: MemberChange,
        deadline: Ttl,
        reply: ReplyFn<Result<Vec<MemberView>, Unchanged>>,
    ) {
        self.shared.change_members(change, deadline, reply);
    }

    /// The members according to the locally applied entries, without their replication progress.
    pub fn members(&self) -> Vec<MemberView> {
        self.shared.members()
    }

    /// How stale the local state may be.
    pub fn age(&self) -> Age {
        self.shared.age()
    }

    /// Ids of members that were removed, as far as this member knows.
    pub fn removed(&self) -> Vec<u64> {
        self.shared.state().removed.iter().copied().collect()
    }

    /// Whether claims may soon be rejected, so that reads and new connections should be throttled.
    pub fn is_pressed(&self) -> bool {
        self.shared.is_pressed()
    }

    /// The retry hint if the claim queue is full; otherwise `None`.
    pub fn turns_claims_away(&self) -> Option<Ttl> {
        self.shared.is_full().then(|| self.shared.retry_after())
    }

    /// This member's status.
    pub fn status(&self) -> Status {
        self.shared.status()
    }
}
