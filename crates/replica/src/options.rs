//! The settings with which a member starts.

use std::collections::BTreeMap;

use crate::log::UnprovableTail;
use crate::{Peer, Window};

/// The identity and settings of a member.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster's id: random, made once.
    pub cluster: u128,
    /// The member's id within it.
    pub member: u64,
    /// How the member bootstraps. Ignored once it has a log.
    pub first: BootstrapMode,
    /// Whether [`WriteMark`](crate::WriteMark) has written the bootstrap mark. If so, the member may have voted. It
    /// must then have its log, because without it the member could vote twice.
    pub begun: bool,
    /// What to do with damage in the last batch, which may have been acknowledged.
    pub unprovable_tail: UnprovableTail,
    /// The size of a log segment in bytes; `None` for the default.
    pub segment_bytes: Option<u64>,
    /// Which events are kept for watches.
    pub window: Window,
    /// The log growth in bytes that triggers a snapshot and compaction. The first snapshot after a
    /// start comes earlier, by a different amount on each member.
    pub snapshot_log_bytes: u64,
    /// The most commands that may wait in each class, up to [`lease::QUEUE_MAX`].
    pub commands: usize,
}

/// How a member without a log bootstraps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum BootstrapMode {
    /// As a single-member cluster.
    #[default]
    Alone,
    /// As one of these initial voters. The cluster forms once all of them are running.
    With(BTreeMap<u64, Peer>),
    /// By waiting until it is added to a cluster.
    Added,
}
