//! The members of a cluster, as the applied state records them for any engine.

use std::collections::{BTreeMap, BTreeSet};

use crate::log::LogId;

/// The members of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Roster {
    /// The entry that set it; `None` if no entry did.
    pub(crate) entry: Option<LogId>,
    /// The members that may lead: one set, or two during a change by joint consensus. No set is
    /// empty, and every id is in `peers`.
    pub(crate) voters: Vec<BTreeSet<u64>>,
    /// All members, by id.
    pub(crate) peers: BTreeMap<u64, Peer>,
}

/// A member's record in the membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// Host and port of its peer listener; empty if it has no peers.
    pub address: String,
    /// Whether it is draining: it leads only if no other voter can, and its clients move to other
    /// members.
    pub drains: bool,
}

impl Peer {
    /// A member at `address` that is not draining.
    pub fn at(address: impl Into<String>) -> Peer {
        Peer { address: address.into(), drains: false }
    }
}
