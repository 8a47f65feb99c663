//! Cluster membership, and the rules for changing it.
//!
//! ```text
//!                  add                 promote, replace
//!  (non-member) ────────▶ observer ───────────────────────▶ voter
//!                            │ remove                         │ remove, replace
//!                            ▼                                ▼
//!                         removed ◀───────────────────────────┘
//! ```
//!
//! A new member starts as an *observer* (a Raft learner): it replicates the log and serves clients,
//! but does not vote. Voters change through joint consensus, one change at a time. Their number
//! stays odd, because one more voter tolerates no additional failure and can itself fail.
//!
//! This module is pure: [`plan`] returns the step that Raft must execute.

mod address;
mod plan;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use lease::Ttl;

pub use address::is_address;
pub(crate) use plan::plan;

/// The most voters in a cluster.
pub const VOTERS_MAX: usize = 7;
/// The most members in a cluster.
pub const MEMBERS_MAX: usize = 64;
/// The refusal message while another change is in progress.
pub(crate) const UNDER_WAY: &str = "another membership change is under way: wait until it has finished";
/// A candidate for a leadership transfer must have responded within this time.
pub(crate) const HEARD_LATELY: Duration = Duration::from_millis(500);
/// The most log entries that an observer may lag at its promotion.
const LAG_MAX: u64 = 4_096;

/// One member, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    /// Its id.
    pub id: u64,
    /// Where the others reach it.
    pub address: String,
    /// Whether it has a vote.
    pub is_voter: bool,
    /// Whether it leads.
    pub leads: bool,
    /// Whether it is draining.
    pub drains: bool,
    /// Its replication lag in entries; `None` if it has not responded to the leader.
    pub lacks: Option<u64>,
    /// The time since it last responded to the leader; `None` if it never has, or is the leader.
    pub heard_ago: Option<Ttl>,
}

/// An operator's membership request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MemberChange {
    /// Lists the members.
    List,
    /// Adds an observer.
    Add {
        /// An id that was never used.
        id: u64,
        /// Where the others reach it.
        address: String,
    },
    /// Adds an observer at its own request, authorized by a single-use join token.
    Join {
        /// An id that was never used.
        id: u64,
        /// Where the others reach it.
        address: String,
    },
    /// Adds an observer that will replace a voter, and may have its address.
    AddSuccessor {
        /// An id that was never used.
        id: u64,
        /// Where the others reach it.
        address: String,
        /// The voter.
        old: u64,
    },
    /// Promotes observers to voters.
    Promote(BTreeSet<u64>),
    /// Removes members.
    Remove(BTreeSet<u64>),
    /// Removes a voter and promotes an observer in one change.
    Replace {
        /// The voter.
        old: u64,
        /// The observer.
        new: u64,
    },
    /// Changes a member's address, once it responds there. The leader's own address cannot be
    /// verified, and is changed only if no other voter could lead.
    Move {
        /// The member.
        id: u64,
        /// Its new peer address.
        address: String,
    },
    /// Starts or ends draining, which moves clients and leadership away from a member.
    Drain {
        /// The member.
        id: u64,
        /// True to start draining, false to end it.
        on: bool,
    },
    /// Transfers leadership to this voter, or by default to the most up-to-date one.
    Lead(Option<u64>),
    /// Checks that every member supports this cluster version. Changes nothing.
    Knows(u32),
}

/// Why a membership change did not succeed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MemberChangeError {
    /// No leader was found in time. Nothing was changed.
    #[error("no leader was found in time; nothing was changed")]
    NoLeader,
    /// The change may have been made, or may still be. List the members to find out.
    #[error("the request timed out: the change may have been made, or may still be made")]
    Unknown,
    /// The request's credential was revoked. Nothing was changed.
    #[error("the credential was revoked; nothing was changed")]
    Unauthenticated,
    /// The change would break a rule. The message names the rule and the remedy.
    #[error("{0}")]
    Refused(String),
}

impl MemberChangeError {
    /// Whether another change was in the way. Between members, a refusal has only its text.
    pub fn is_busy(&self) -> bool {
        matches!(self, MemberChangeError::Refused(why) if why == UNDER_WAY)
    }
}

/// The Raft operation that implements a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// Nothing.
    Nothing,
    /// Adds a learner at this address.
    Add(u64, String),
    /// Changes an address, once the member responds there.
    Move(u64, String),
    /// Starts or ends draining.
    Drain(u64, bool),
    /// Promotes and removes members in one change.
    Change { promote: BTreeSet<u64>, remove: BTreeSet<u64> },
    /// Transfers leadership.
    Lead(Option<u64>),
}

/// The membership at the time of a request.
#[derive(Clone, Debug, Default)]
pub(crate) struct MembershipState {
    /// The members, by id.
    pub(crate) members: BTreeMap<u64, MemberView>,
    /// The ids of removed members.
    pub(crate) removed: BTreeSet<u64>,
    /// A change is under way.
    pub(crate) changing: bool,
}

/// The members after a change, or why it failed.
pub(crate) type ChangeResult = Result<Vec<MemberView>, MemberChangeError>;
