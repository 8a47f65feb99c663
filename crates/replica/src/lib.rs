//! The lease table, replicated with [Raft](https://raft.github.io/raft.pdf): storage, batching,
//! time, waiters and reads. The crate has no client protocol, so that another service can embed it.
//!
//! ```text
//!   Handle ──requests──▶ driver ──batches──▶ raft (openraft) ──▶ log (segments on a disk)
//!     ▲                     │ stamps: clock        │
//!     │                     ▼                      ▼ committed
//!     └─────answers──── waits, reads ◀────── machine: lease::Table ──▶ snapshot
//! ```
//!
//! [`postgres`] is a second engine under the same driver. It keeps the log in a database.
//!
//! The modules that make decisions are pure and take the time as an argument:
//!
//! | module | decides |
//! |---|---|
//! | [`clock`] | the timestamps of batches |
//! | `batching` | which requests are rejected under overload; the order, size and timing of batches |
//! | `timing` | the timeouts that fit the measured round trips and writes |
//! | `waits`, `queue` | which waiters are notified, and which one gets a lease next |
//! | `waiter_sync` | how a follower's waiters reach the leader's queue |
//! | `membership` | which membership changes are allowed, and which members are reachable |
//!
//! Clocks, sockets, files and tasks are used only through four traits: [`Clock`], [`Network`],
//! [`log::Disk`] and openraft's `AsyncRuntime`. The exception is [`log::Log`], which runs the log
//! writer on its own thread. It reads the system's clock to retry on a full disk and to measure
//! sync delays. The simulator runs the writer without it.

mod batching;
pub mod clock;
mod codec;
mod commit_demand;
mod driver;
pub mod engine;
mod events;
mod handle;
mod inbox;
mod keep_alive_delay;
mod key_calls;
mod key_watches;
pub mod log;
mod member;
mod membership;
pub mod metrics;
mod network;
mod options;
#[cfg(any(test, feature = "parsers"))]
#[doc(hidden)]
pub mod parsers;
mod peer;
mod peer_requests;
pub mod postgres;
mod queue;
mod raft;
mod raft_clock;
mod raft_types;
mod receipts;
mod relay;
mod request;
mod response;
mod shared;
pub mod shares;
#[doc(hidden)]
pub mod simulation;
mod snapshot;
mod status;
mod timing;
mod waiter_sync;
mod waits;
mod world;

pub use clock::{Clock, Mono};
pub use events::{EventPage, LedgerPage, Wake, WatchError, WatchTarget, Window};
pub use handle::Handle;
pub use keep_alive_delay::Patience;
pub use key_calls::Receipt;
pub use key_watches::{KeyPage, KeyWatchError};
pub use member::{Member, start};
pub use membership::bootstrap::WriteMark;
pub use membership::members::{
    MEMBERS_MAX, MemberChange, MemberChangeError, MemberView, VOTERS_MAX, is_address,
};
pub use membership::roster::Peer;
pub use network::{Link, Network, NoNetwork, ReplyFuture, ResponseFuture, SendError};
pub use options::{BootstrapMode, Options};
pub use peer::frame::{PEER_FRAME_BYTES_MAX, WireError};
pub use peer::join::{JoinAttempt, ask_to_join};
pub use queue::{Absence, Arrival, Contention, PoolView, QueueView, TICKET_RETENTION, WaiterView};
pub use raft::{Connection, Peers};
pub use raft_types::{Data, Types};
pub use request::{
    AcquireOptions, GrantIdentity, PoolRequest, Proposal, Read, ReadFn, TransferPolicy, WaitId,
};
pub use response::{Answer, Reading, ReplyFn, TokenMismatch, Unavailable, WaitOutcome};
pub use snapshot::{
    Backup, BackupError, FrozenState, MemberStorage, RestoreSummary, SnapshotError, SnapshotFile,
};
pub use status::{Age, Status};
pub use timing::TimingReport;
pub use world::{Parts, World};

use openraft::async_runtime::AsyncRuntime;

use crate::log::{DATA_LOSS_REMEDY, OpenError};
use crate::snapshot::{Head, Snapshots};

/// Why a replica did not start. Its data is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The log could not be opened.
    #[error(transparent)]
    Log(#[from] OpenError),
    /// The snapshot could not be read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// An entry has a valid checksum but cannot be decoded.
    #[error(
        "an entry of the log cannot be read: {_0}{}",
        if _0.newer.is_some() { "" } else { "; if a newer version wrote it, upgrade to that version" }
    )]
    Entry(#[from] lease::DecodeError),
    /// Entries between the snapshot and the log are missing.
    #[error(
        "{path}: {}, and the log starts after entry {purged}: the entries in between are lost; nothing \
         was changed: {DATA_LOSS_REMEDY}",
        match snapshot {
                    Some(index) => format!("the snapshot ends at entry {index}"),
                    None => "there is no snapshot".to_owned(),
                }
    )]
    Gap {
        /// The newest snapshot, or the folder that has none.
        path: String,
        /// The snapshot's last entry.
        snapshot: Option<u64>,
        /// The last entry purged from the log.
        purged: u64,
    },
    /// The consensus engine failed to start.
    #[error("the consensus engine did not start: {0}; start again, and report a bug if the error persists")]
    Engine(String),
}

fn check_gap(snapshots: &Snapshots, newest: Option<&Head>, purged: Option<u64>) -> Result<(), StartError> {
    let snapshot = newest.and_then(|head| head.meta.last_log_id).map(|id| id.index);
    match purged {
        Some(purged) if snapshot.is_none_or(|index| index < purged) => {
            Err(StartError::Gap { path: snapshots.path(newest), snapshot, purged })
        }
        _ => Ok(()),
    }
}

fn random<R: AsyncRuntime>() -> u64 {
    use rand::Rng as _;
    R::thread_rng().next_u64()
}
