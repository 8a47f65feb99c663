//! Bootstrap: how a member gets from an empty data folder to its first vote.
//!
//! A voter that has lost its data folder has forgotten its votes and the entries it acknowledged.
//! If it took part again, committed entries could be lost, or one term could have two leaders. A
//! member therefore writes a *mark* to its folder before its first vote, and only if it cannot have
//! voted before. Without the mark it neither votes nor asks for votes. With the mark it refuses to
//! start if its log is missing. A member has *begun* once it may vote.
//!
//! ```text
//!  initial  forming ──no other has begun──▶ ready ──all others ready, or one begun──▶ begun
//!  voter       │       (writes the mark)                                                ▲
//!              └─ another has begun: data lost                                          │
//!  added    waiting ──caught up as an observer (writes the mark)────────────────────────┘
//!  member      └─ it is already a voter: data lost
//! ```
//!
//! * An initial voter writes the mark once every other initial voter has reported, since this
//!   process started, that it has not begun. No member starts voting before all other initial
//!   voters have the bootstrap mark. So if a member has no mark but another voter has begun, the
//!   member has lost its folder. The loss of two folders at once during formation cannot be
//!   detected.
//! * An added member writes the mark once it has applied all committed entries, including one of
//!   the current leader's term, and they show it as an observer. The leader checks for the mark
//!   before a promotion. An unmarked voter has therefore lost its folder.

use std::io;
use std::sync::Arc;

/// Writes the bootstrap mark durably, and may block. Afterwards this member may vote and must have
/// its log.
pub type WriteMark = Arc<dyn Fn() -> io::Result<()> + Send + Sync>;

/// The progress of a member's bootstrap.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BootstrapStage {
    /// The member votes.
    #[default]
    Begun,
    /// The member has the mark, and waits until all initial voters have it.
    Ready,
    /// The member waits for the other initial voters.
    Forming,
    /// The member was added, or will be, and has not caught up yet.
    Waiting,
}

impl BootstrapStage {
    const NUMBERED: [BootstrapStage; 4] =
        [BootstrapStage::Waiting, BootstrapStage::Forming, BootstrapStage::Ready, BootstrapStage::Begun];

    /// The stage's number on the wire.
    pub(crate) fn number(self) -> u8 {
        BootstrapStage::NUMBERED
            .iter()
            .zip(0..)
            .find_map(|(stage, at)| (*stage == self).then_some(at))
            .unwrap_or_default()
    }

    /// The stage with this number on the wire.
    pub(crate) fn numbered(number: u8) -> Option<BootstrapStage> {
        BootstrapStage::NUMBERED.get(usize::from(number)).copied()
    }
}

/// The fatal error of an unmarked initial voter that finds its cluster running.
pub(crate) fn lost(me: u64, other: u64, what: &str) -> String {
    format!(
        "member {me} has an empty data folder, but member {other} {what}. If member {me} never \
         belonged to that cluster, its peer.voters differ from the cluster's initial voters: join it \
         as a new member. Otherwise its data is lost, {}",
        lost_data_remedy(me)
    )
}

/// The fatal error of a forming member that receives Raft traffic from a running cluster.
pub(crate) fn lost_while_forming(me: u64, caller: u64) -> String {
    lost(me, caller, "treats it as a member of a running cluster")
}

/// The fatal error of a member that waits to be added but is already a voter.
pub(crate) fn lost_vote(me: u64) -> String {
    format!(
        "member {me} has a vote in this cluster, but its data folder has no record of voting. Its \
         data is lost, {}",
        lost_data_remedy(me)
    )
}

/// The fatal error of a single-member cluster that receives Raft traffic from another member.
pub(crate) fn another_cluster(me: u64, caller: u64) -> String {
    format!(
        "member {caller} of this cluster contacted member {me}, which knows of no member but itself: \
         it was started with an empty data folder and formed a separate cluster. The earlier data of \
         member {me} is lost, {}",
        lost_data_remedy(me)
    )
}

/// The fatal error of a member that lacks entries it has acknowledged.
pub(crate) fn lost_entries(me: u64, had: u64) -> String {
    format!(
        "member {me} has acknowledged the log up to entry {had}, but lacks some of those entries: its \
         data folder is an older copy, or was empty. Its data is lost, {}",
        lost_data_remedy(me)
    )
}

fn lost_data_remedy(me: u64) -> String {
    format!(
        "including its votes, so it must not take part again under this id. Put its original data \
         folder back, or replace it with a member that has a new id: run `tenure members invite`, then \
         `tenure members replace {me}` for a voter or `tenure members remove {me}` for an observer"
    )
}
