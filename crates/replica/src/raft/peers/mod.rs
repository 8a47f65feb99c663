//! openraft's network, over links that carry opaque frames.
//!
//! ```text
//!   openraft ──▶ remote ──frame──▶ Link ┄┄┄┄┄┄┄┄┄▶ Connection ──▶ incoming ──▶ the peer's openraft
//!                   ▲                                                 │
//!                   └────────────────── reply ◀───────────────────────┘
//! ```
//!
//! [`wire`] encodes frames, [`remote`] sends requests and [`incoming`] handles them.
//! [`acknowledgements`] detects members that have lost entries.
//!
//! * Appends are pipelined: up to 32 are in flight to a member, which handles them in order.
//! * The commit index of extends travels with the next entry or heartbeat ([`commit_notices`]).
//! * A member that the quorum does not need gets fewer, larger appends ([`pacing`]).
//! * Heartbeats have their own lane, and their replies wait for no sync.
//! * A tie-break keeps two members from becoming candidates together.
//! * A failed link fails all its requests, and openraft retries. Any request may therefore arrive
//!   twice.

mod acknowledgements;
mod commit_notices;
mod incoming;
mod pacing;
#[cfg(any(test, feature = "parsers"))]
pub(crate) mod parsers;
mod remote;
mod wire;

pub use incoming::{Connection, Peers};
pub(crate) use remote::Remotes;
use std::sync::atomic::{AtomicU64, Ordering};
pub use wire::asks_for_vote;

// Prevents split votes between far members.
//
// Two followers whose timers fire within half a round trip both win their pre-votes, and then each
// votes for itself. The one with the higher id therefore gives way: it ignores the answers to its
// pre-vote if it has granted one to a lower id in the meantime.

/// Counts the pre-votes that this member has granted to members with a lower id.
#[derive(Default)]
pub(crate) struct TieBreak(AtomicU64);

impl TieBreak {
    fn record_grant(&self, me: u64, candidate: u64) {
        self.0.fetch_add(u64::from(candidate < me), Ordering::Relaxed);
    }

    /// Awaits the answer to a pre-vote. Also returns whether this member must give way.
    async fn watch<T>(&self, answer: impl Future<Output = T>) -> (T, bool) {
        let before = self.0.load(Ordering::Relaxed);
        let answer = answer.await;
        (answer, self.0.load(Ordering::Relaxed) != before)
    }
}
