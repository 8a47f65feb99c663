//! What a member reports about itself.

use lease::Ttl;

use crate::response::{Reading, Unavailable};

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
    /// The number of times that a failover of the database has undone applied entries.
    pub rewinds: u64,
}

/// How stale a member's local state may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Age {
    /// The member.
    pub member: u64,
    /// The time since this member last heard from the leader or, if it leads, from a quorum. The
    /// local state may lack changes made since then or shortly before. `None` if there was no
    /// contact since the start.
    pub heard_ago: Option<Ttl>,
}
