//! The driver's interface to consensus: proposals, leadership, and the health of the log.
//!
//! `raft` implements it with openraft, `postgres` with a database, and the simulator with a log of
//! its own. An implementation must guarantee:
//! * A batch is appended only as an entry of its own term.
//! * [`ProposeResult::Applied`] is reported after the entry was applied locally.
//!   [`ProposeResult::NotAppended`] is reported only if it will never be applied.
//! * A barrier passes only after a quorum has confirmed the leader since it was requested, and
//!   every command answered earlier is applied locally.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use lease::batches::Batch;
use lease::{Outcome, Ttl};

pub use crate::batching::batch_delay::DelayRule;
use crate::log::DiskFull;
use crate::membership::members::{MemberChange, MemberChangeError, MemberView};
use crate::network::ResponseFuture;
use crate::response::Reading;

/// The consensus engine of one group.
pub trait Engine: Send + Sync + 'static {
    /// A proposal in flight.
    type ProposeFuture: Future<Output = ProposeResult> + Send + Unpin;

    /// Delays log entries. The default suits Raft.
    const ENTRY_DELAY: DelayRule =
        DelayRule { large_size: 64, ready_size: 256, percent: 300, max_delay: Ttl::from_millis(10) };

    /// This member's current view of leadership.
    fn leadership(&self) -> Leadership;

    /// Proposes `batch`, for its own term only. Returns `None` if the engine has ended.
    fn propose(&self, batch: Arc<Batch>) -> impl Future<Output = Option<Self::ProposeFuture>> + Send;

    /// Resolves to true once every command answered before this call is applied here, or to false
    /// if leadership cannot be confirmed.
    fn read_barrier(&self) -> Pin<Box<dyn Future<Output = bool> + Send>>;

    /// Starts a snapshot in the background.
    fn snapshot(&self) -> impl Future<Output = ()> + Send;

    /// How long the log's oldest record has waited for its sync.
    fn oldest_unsynced(&self) -> Option<Duration>;

    /// How long the latest syncs took, if another member may have a faster disk.
    fn sync_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Why the log accepts no more records, if its disk is full.
    fn disk_full(&self) -> Option<DiskFull>;

    /// The index of the last log entry, if the engine reports it.
    fn last_index(&self) -> Option<u64> {
        None
    }

    /// Sends a frame to another member's [`Peers`](crate::Peers). Fails if no response arrives
    /// within `timeout`, to which the engine adds time for the measured round trip.
    fn ask(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture;

    /// Like [`Engine::ask`], for a frame of plain extends. No client of this member needs their
    /// entry to be applied here.
    fn forward_extends(&self, leader: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        self.ask(leader, frame, timeout)
    }

    /// Like [`Engine::ask`], for a frame that the embedding program's transport handles itself. The
    /// engine must send it unchanged.
    fn ask_transport(&self, member: u64, frame: Vec<u8>, timeout: Duration) -> ResponseFuture {
        self.ask(member, frame, timeout)
    }

    /// Whether this member is draining, according to the newest membership in its log.
    fn drains(&self) -> bool;

    /// The time since a follower heard the leader, or since a quorum acknowledged the leader.
    /// `None` if that has not happened in the current role.
    fn quorum_contact_age(&self) -> Option<Duration>;

    /// Executes a membership change on the leader, and returns the resulting members.
    fn change(
        &self,
        change: MemberChange,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<MemberView>, MemberChangeError>> + Send>>;

    /// If this member leads and another voter is eligible, starts a leadership transfer and returns
    /// true. [`Engine::leadership`] shows the result later.
    fn transfer_leadership(&self) -> impl Future<Output = bool> + Send;
}

/// This member's view of leadership.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The newest term that this member has heard of.
    pub term: u64,
    /// The leader of that term, if known.
    pub leader: Option<u64>,
    /// Whether this member is the leader.
    pub leads: bool,
}

/// The result of proposing a batch.
#[derive(Debug)]
pub enum ProposeResult {
    /// It was applied.
    Applied(EntryResult),
    /// It was certainly not appended, and may be retried.
    NotAppended,
    /// It may have been appended, and may yet be applied.
    Unknown,
    /// The engine has ended.
    Ended,
}

/// The result of applying an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryResult {
    /// One outcome for each command, in order.
    pub outcomes: Vec<Outcome>,
    /// The state after the entry.
    pub reading: Reading,
}
