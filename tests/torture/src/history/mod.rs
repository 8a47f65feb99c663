//! The history of a run: one record for each thing that happened, all timed by one clock.
//!
//! ```text
//!   client    invoke ───────────▶ return      a call and its response
//!             believe … believe ▶ doubt       an interval in which it believed it held a lease
//!   member    event                           a change of a lease, observed by a watch
//!             leader, member                  leadership and progress
//!   nemesis   fault on ─────────▶ fault off
//! ```
//!
//! The clock is *true time*: CLOCK_MONOTONIC in nanoseconds, which all processes and network
//! namespaces of a machine share. Readings of faked clocks are never recorded.
//!
//! The checker is accurate only if records follow these rules:
//! * An invoke is stamped before the call is sent, and a return after the response arrives.
//! * A belief is stamped after it was observed. Its `until` is no later than the time at which it
//!   would lapse without a renewal.
//! * A doubt is stamped when the belief was last observed, or before the release is sent. A library
//!   that releases a lapsed grant by itself does so after that time.
//! * An event is stamped after the watch delivered it.
//! * A failover is stamped after the old primary has stopped, and before the standby is promoted.
//! * A lease is identified by a single name. A client's name is also its holder name, and a
//!   restarted client gets a new one.
//! * A call for several leases has one invoke and one return for each of them.

mod client_kind;
mod lines;

use serde::{Deserialize, Serialize};

pub use client_kind::ClientKind;
pub use lines::{BadLine, read, write};

/// Nanoseconds of true time.
pub type Nanos = u64;

/// The kind of the [`Fault`] that the rig records, but does not inject, when its machine stalls.
pub const HOST_STALL: &str = "stood-still";

/// The watch of an [`Event`] that all watches missed. The rig adds it with an estimated revision.
pub const NO_WATCH: u64 = 0;

/// One entry of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Its time, in nanoseconds of true time.
    pub at: Nanos,
    /// Its contents.
    #[serde(flatten)]
    pub what: Fact,
}

/// The kinds of record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    /// A client makes a call.
    Invoke(Invoke),
    /// A client receives a call's outcome.
    Return(Return),
    /// A client starts or renews its belief that it holds a lease.
    Believe(BeliefUpdate),
    /// A client's belief ends before its last recorded `until`.
    Doubt(Doubt),
    /// A client's process has ended. Its open calls get no response.
    Gone(ClientExit),
    /// A watch saw a change.
    Event(Event),
    /// A client wrote to a fenced resource.
    Fenced(FencedWrite),
    /// A member leads.
    Leader(Leader),
    /// A member's state.
    Member(Member),
    /// A fault begins or ends.
    Fault(Fault),
    /// An operator recovered the cluster manually, which may lose grants.
    Recovered(Recovery),
    /// A standby replaces the primary of the PostgreSQL store.
    Failover(Failover),
}

/// The start of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invoke {
    /// The call's number, unique in the history.
    pub op: u64,
    /// The caller.
    pub client: String,
    /// The lease, or the pool.
    pub lease: String,
    /// The target member, if the client has only one endpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<u64>,
    /// The operation.
    pub call: Call,
    /// The value that a claim, acquire or extend sets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// In a call for several leases: the number of its first invoke.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub set: Option<u64>,
}

impl Invoke {
    /// A call for one lease through any member, without a value.
    pub fn new(op: u64, client: &str, lease: &str, call: Call) -> Invoke {
        let (client, lease) = (client.to_owned(), lease.to_owned());
        Invoke { op, client, lease, through: None, call, value: None, set: None }
    }
}

/// An operation on a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Takes the lease if it is free.
    Claim {
        /// The requested ttl.
        ttl_ms: u64,
    },
    /// Queues for the lease.
    Acquire {
        /// The requested ttl.
        ttl_ms: u64,
    },
    /// Queues for any slot of a pool.
    AcquireSlot {
        /// The requested ttl.
        ttl_ms: u64,
        /// The pool's size.
        slots: u32,
    },
    /// Extends a grant.
    Extend {
        /// The grant's token.
        token: u64,
        /// The new ttl, from now.
        ttl_ms: u64,
    },
    /// Ends a grant.
    Release {
        /// The grant's token.
        token: u64,
        /// The cooldown lasts at least this long. Zero if there is none.
        #[serde(default)]
        cooldown_ms: u64,
    },
    /// Passes the lease to a successor.
    Transfer {
        /// The grant's token.
        token: u64,
    },
    /// An operator takes a grant away.
    Revoke {
        /// The grant's token.
        token: u64,
        /// Ends the grant immediately, even if its holder still believes in it.
        now: bool,
    },
    /// Waits until the lease is free.
    Wait {
        /// The oldest revision that the response may reflect.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        after: Option<u64>,
        /// The timeout.
        timeout_ms: u64,
    },
    /// Reads the lease.
    Get,
}

/// The end of a call, as its caller saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Return {
    /// The call's number.
    pub op: u64,
    /// The outcome.
    pub answer: Answer,
    /// The lease that the response names, such as a slot. `None` means the lease of the call.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
}

/// The outcome of a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// A claim, acquire or extend succeeded.
    Granted {
        /// The grant's token.
        token: u64,
    },
    /// A release, transfer or revoke succeeded.
    Done,
    /// A wait found the lease free.
    Free {
        /// The revision at which it was free.
        revision: u64,
    },
    /// The result of a get.
    Seen {
        /// The token of the live grant, or `None` if the lease was free.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<u64>,
        /// The revision that was read.
        revision: u64,
        /// The value of the live grant.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        value: Option<String>,
    },
    /// The cluster refused the call.
    Refused {
        /// The error code, such as `held`, `lost` or `still_held`.
        code: String,
        /// The token of the conflicting live grant.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        token: Option<u64>,
    },
    /// The call certainly had no effect.
    Unavailable {
        /// A human-readable reason.
        why: String,
    },
    /// The call may have taken effect, or may still do so.
    Unknown,
}

/// From the record's time on, a client believes that it holds a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeliefUpdate {
    /// The client.
    pub client: String,
    /// The lease.
    pub lease: String,
    /// The grant's token.
    pub token: u64,
    /// When the belief lapses unless it is renewed, in nanoseconds of true time.
    pub until: Nanos,
    /// How long the grant lasts.
    pub ttl_ms: u64,
    /// Whether the client's session extends the grant automatically.
    pub kept: bool,
}

/// From the record's time on, a client no longer believes that it holds a lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    /// The client.
    pub client: String,
    /// The lease.
    pub lease: String,
    /// The grant's token.
    pub token: u64,
    /// The reason: `released` by the client, `expired` without a renewal, or `ended` by the
    /// cluster.
    pub why: String,
}

/// The end of a client's process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientExit {
    /// The client.
    pub client: String,
}

/// A change of a lease in the cluster's log, as one member showed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// The member that delivered it.
    pub member: u64,
    /// The watch at that member. A resumed watch keeps its number, unless it was `compacted`.
    pub watch: u64,
    /// The change's revision.
    pub revision: u64,
    /// The lease.
    pub lease: String,
    /// The change.
    pub change: Change,
}

/// How a lease changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    /// It was granted.
    Granted {
        /// The grant's token.
        token: u64,
        /// The client that holds it.
        holder: String,
        /// Whether its holder may believe in it yet.
        confirmed: bool,
        /// The value that it starts with.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        value: Option<String>,
    },
    /// A holder changed its value.
    Valued {
        /// The grant's token.
        token: u64,
        /// The new value.
        value: String,
    },
    /// A waiter confirmed its grant.
    Confirmed {
        /// The grant's token.
        token: u64,
    },
    /// A grant ended.
    Ended {
        /// The grant's token.
        token: u64,
        /// How: `expired`, `unconfirmed`, `released`, `transferred`, `revoked` or `restored`.
        why: String,
    },
    /// A change that does not affect who holds the lease.
    Other,
}

/// A write to a resource that checks fencing tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencedWrite {
    /// The writer.
    pub client: String,
    /// The lease that protects the resource.
    pub lease: String,
    /// The token sent with the write.
    pub token: u64,
    /// Whether the resource accepted the write.
    pub accepted: bool,
}

/// An observed leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leader {
    /// The member.
    pub member: u64,
    /// Its term.
    pub term: u64,
}

/// The observed state of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The member.
    pub member: u64,
    /// Whether it says that it serves and votes.
    pub ready: bool,
    /// The revision of its applied state.
    pub revision: u64,
}

/// A fault that begins or ends.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// Its number, unique in the history.
    pub fault: u64,
    /// The name of the nemesis.
    pub kind: String,
    /// A human-readable description of its target.
    pub target: String,
    /// True at its start, false at its end.
    pub on: bool,
    /// Whether it causes a clock rate error above rho. Beliefs may then overlap.
    #[serde(default, skip_serializing_if = "is_false")]
    pub beyond_rho: bool,
}

/// A manual recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    /// Its kind: `restore`, `sole_survivor` or `torn_tail`.
    pub how: String,
}

/// A failover of the database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failover {
    /// The commits that the standby lacks. A synchronous standby lacks none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<LostCommits>,
}

/// The point at which a standby stopped receiving commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LostCommits {
    /// The standby has every commit from before this time, and no later one.
    pub since: Nanos,
    /// The last revision that the standby has.
    pub after: u64,
}

fn is_false(flag: &bool) -> bool {
    !flag
}
