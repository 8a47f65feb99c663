//! The events that holders observe. Output lines, latencies and the verdict are all derived from
//! them.
//!
//! All processes of a run are on one machine and read `CLOCK_BOOTTIME`. Timestamps of different
//! processes are therefore directly comparable.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A timestamp, in nanoseconds since boot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Nanos(pub u64);

impl Nanos {
    /// The time since `earlier`, or zero if that is later.
    pub fn since(self, earlier: Nanos) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// The timestamp `length` later.
    pub fn plus(self, length: Duration) -> Nanos {
        Nanos(self.0.saturating_add(u64::try_from(length.as_nanos()).unwrap_or(u64::MAX)))
    }
}

/// One observation of a holder.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// When the holder observed it.
    pub at: Nanos,
    /// The holder's index in the workload.
    pub holder: u32,
    /// What happened.
    pub kind: EventKind,
}

/// The kinds of events. `took` runs from just before a request is sent until its response is read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// The holder has connected.
    Connected {
        /// How long connecting took.
        took: Duration,
        /// The holder's process.
        pid: u32,
        /// The connection's number in that process, starting at 1.
        number: u32,
    },
    /// A connection attempt failed and will be retried.
    ConnectFailed {
        /// The endpoint.
        to: String,
        /// The error message.
        why: String,
    },
    /// The connection broke. The holder will reconnect.
    Disconnected,
    /// A claim was granted.
    Claimed {
        /// The grant's token.
        token: u64,
        /// When the holder's belief ends.
        until: Nanos,
        /// How long the call took.
        took: Duration,
    },
    /// An extend succeeded.
    Extended {
        /// The grant's token.
        token: u64,
        /// When the holder's belief ends.
        until: Nanos,
        /// How long it has held the lease.
        held: Duration,
        /// How long the call took.
        took: Duration,
    },
    /// An extend found that the grant had ended.
    Lost {
        /// How long it had held the lease.
        held: Duration,
        /// How long the call took.
        took: Duration,
    },
    /// A claim was denied because the lease is held.
    Denied {
        /// How long the call took.
        took: Duration,
    },
    /// A wait returned because the lease was free.
    Waited {
        /// How long it waited.
        took: Duration,
    },
    /// A call failed without effect and will be retried.
    Failed {
        /// Which call.
        call: Call,
        /// How long the call took.
        took: Duration,
        /// The error message.
        why: String,
    },
    /// A call is invalid, which ends the run.
    Invalid {
        /// The error message.
        why: String,
    },
    /// A call has an unknown outcome and will be retried.
    TimedOut {
        /// Which call.
        call: Call,
        /// How long the holder waited.
        took: Duration,
        /// The error message.
        why: String,
    },
}

/// The calls of a holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Claim a free lease.
    Claim,
    /// Extend a grant.
    Extend,
    /// Wait until the lease is free.
    Wait,
}
