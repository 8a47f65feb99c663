//! The replica's responses to requests.

use lease::{GrantInfo, Holder, Name, Outcome, Revision, Time, Token, Ttl};

/// Called exactly once, usually on the replica's thread or in the relay task: it must not block.
pub type ReplyFn<T> = Box<dyn FnOnce(T) + Send>;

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
    /// The acquire got a slot of its pool.
    Slot {
        /// The slot's number.
        slot: u32,
        /// The grant of the slot's lease. Only a direct acquire can get it confirmed.
        grant: GrantInfo,
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The token belongs to another lease or instance than the caller named.
    NotYours {
        /// Which of the two differs.
        mismatch: TokenMismatch,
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
    /// A claim of several names granted none, because one of them is free but has waiters.
    OneQueued {
        /// The first such name.
        name: Name,
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The successor of a transfer is not waiting for the lease.
    NotWaiting {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The acquire will not be granted: it was cancelled, or did not want to wait for a slot.
    NotGranted {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// A newer acquire of the same holder and instance took over this one's position.
    Replaced {
        /// The state that the answer is based on.
        at: Reading,
    },
    /// The request's credential was revoked. The command was not executed.
    Unauthenticated,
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
pub enum TokenMismatch {
    /// The token belongs to another lease.
    OtherLease,
    /// The token belongs to another instance on the same lease.
    OtherInstance,
    /// The caller names no instance, but only a release with the holder's instance may end this grant.
    NoInstance,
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
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// The queue is full, or the deadline came first.
    #[error("overloaded, try again in {retry_after}")]
    Overloaded {
        /// The suggested pause before a retry.
        retry_after: Ttl,
    },
    /// This member knows of no leader that has contact with the store (Raft quorum or database).
    #[error("no leader has contact with the store (Raft quorum or database)")]
    NoLeader,
    /// This member has no contact with a quorum: it is cut off, or has not heard a leader for 3 s.
    #[error("this member has no contact with the store (Raft quorum or database)")]
    Behind,
    /// This member hears the leader, but its own requests do not reach the leader.
    #[error("this member receives the leader's heartbeats, but no responses to its requests")]
    Unanswered,
    /// The member is stopping.
    #[error("stopping")]
    Stopping,
    /// The member's disk is full.
    #[error("the log's disk (the member's or the database's) is full")]
    DiskFull,
    /// The member's disk has not synced for 3 s.
    #[error("the log (on the member's disk or in the database) has not synced for 3 s")]
    DiskStalled,
}

/// The outcome of a wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitOutcome {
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

/// Sends responses that were collected under a lock. The caller must have released that lock.
pub(crate) fn send_all<T>(due: impl IntoIterator<Item = (ReplyFn<T>, T)>) {
    for (reply, response) in due {
        reply(response);
    }
}
