//! openraft's network, over links that carry opaque frames.
//!
//! ```text
//!   openraft ──▶ remote ──frame──▶ Link ┄┄┄┄┄┄┄┄┄▶ Connection ──▶ incoming ──▶ the peer's openraft
//!                   ▲                                                 │
//!                   └────────────────── reply ◀───────────────────────┘
//! ```
//!
//! [`wire`] encodes frames, [`remote`] sends requests and [`incoming`] handles them.
//! [`snapshot_receiver`] receives snapshots, and [`acknowledgements`] detects members that have
//! lost entries.
//!
//! * Appends are pipelined: up to 32 are in flight to a member, which handles them in order.
//! * The commit index of extends travels with the next entry or heartbeat ([`commit_notices`]).
//! * A member that the quorum does not need gets fewer, larger appends ([`pacing`]).
//! * Heartbeats have their own lane, and their replies wait for no sync.
//! * [`tie_break`] keeps two members from becoming candidates together.
//! * A failed link fails all its requests, and openraft retries. Any request may therefore arrive
//!   twice.

mod acknowledgements;
mod commit_notices;
mod incoming;
mod pacing;
#[cfg(any(test, feature = "parsers"))]
pub(crate) mod parsers;
mod remote;
mod snapshot_receiver;
mod tie_break;
mod wire;

pub use incoming::{Connection, Peers};
pub(crate) use remote::Remotes;
pub(crate) use tie_break::TieBreak;
pub use wire::asks_for_vote;
