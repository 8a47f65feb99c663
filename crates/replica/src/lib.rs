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
pub mod log;
mod membership;
pub mod metrics;
mod network;
#[cfg(any(test, feature = "parsers"))]
#[doc(hidden)]
pub mod parsers;
mod peer;
mod peer_requests;
pub mod postgres;
mod queue;
mod raft;
mod raft_types;
mod relay;
mod request;
mod response;
mod shared;
#[doc(hidden)]
pub mod simulation;
mod snapshot;
mod status;
mod waiter_sync;
mod waits;

pub use clock::{Clock, Mono};
pub use events::{EventPage, LedgerPage, Wake, WatchError, WatchTarget, Window};
pub use handle::Handle;
pub use membership::bootstrap::WriteMark;
pub use membership::members::{
    MEMBERS_MAX, MemberChange, MemberChangeError, MemberView, VOTERS_MAX, is_address,
};
pub use membership::roster::Peer;
pub use network::{Link, Network, NoNetwork, ReplyFuture, ResponseFuture, SendError};
pub use peer::frame::{PEER_FRAME_BYTES_MAX, WireError};
pub use peer::join::{JoinAttempt, ask_to_join};
pub use queue::{Absence, TICKET_RETENTION, WaiterView};
pub use raft::{Connection, Peers};
pub use raft_types::{Data, Types};
pub use request::{GrantIdentity, PoolRequest, Proposal, Read, ReadFn, TransferPolicy, WaitId};
pub use response::{Answer, Reading, ReplyFn, TokenMismatch, Unavailable, WaitOutcome};
pub use snapshot::{
    Backup, BackupError, FrozenState, MemberStorage, RestoreSummary, SnapshotError, SnapshotFile,
};
pub use status::{Age, Status};

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use openraft::async_runtime::AsyncRuntime;

use crate::driver::{Driver, DriverTask, MemberIdentity, SnapshotTrigger};
use crate::log::{Cut, DATA_LOSS_REMEDY, Identity, Log, OpenError, UnprovableTail};
use crate::raft::Raft;
use crate::raft::log::Store;
use crate::raft::machine::Machine;
use crate::shared::Shared;
use crate::snapshot::{Head, Owner, Snapshots};

/// The environment of a replica: tokio and sockets in the server, or their simulated counterparts.
pub trait World: 'static {
    /// Tasks, timers, channels and randomness.
    type Runtime: AsyncRuntime;
    /// How members reach each other.
    type Network: Network;

    /// Starts the log writer, by default on a thread.
    ///
    /// # Errors
    /// The thread could not be started.
    fn start_log(writer: log::Writer, on_fatal: log::OnFatal) -> Result<Log, OpenError> {
        Log::start(writer, on_fatal)
    }

    /// Called on the blocking thread that is about to write a Raft snapshot, for example to lower
    /// its priority. That thread takes none of the replica's locks.
    fn on_snapshot_thread() {}

    /// Hook that observes each applied batch, with its result and the table after it.
    fn applied(
        _member: u64,
        _id: log::LogId,
        _batch: &lease::Batch,
        _applied: &lease::BatchResult,
        _: &lease::Table,
    ) {
    }

    /// Hook that observes each installed snapshot, with its last entry and its table.
    fn installed(_member: u64, _last: Option<log::LogId>, _: &lease::Table) {}

    /// Hook that observes the first entry of each term in [`postgres`], with the table after it.
    /// `lost` says whether the entry reports lost history.
    fn term_begun(_member: u64, _id: log::LogId, _lost: bool, _: &lease::Table) {}

    /// The cluster version of a new cluster whose first members all support it. With 0, a new
    /// cluster starts like one that an older program created.
    fn first_cluster_version() -> u32 {
        lease::CLUSTER_VERSION_KNOWN
    }

    /// The number of entries kept in the log although a snapshot covers them. A member that lags by
    /// at most this many entries catches up without a snapshot. The default amounts to at most 16
    /// MiB, or about a second under load, which is enough for a restart.
    fn entries_kept() -> u64 {
        250
    }
}

/// The identity and settings of a member.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster's id: random, made once.
    pub cluster: u128,
    /// The member's id within it.
    pub member: u64,
    /// How the member bootstraps. Ignored once it has a log.
    pub first: BootstrapMode,
    /// Whether [`WriteMark`] has written the bootstrap mark. If so, the member may have voted. It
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

/// The resources that a replica uses.
pub struct Parts<W: World> {
    /// The machine's clock.
    pub clock: Arc<dyn Clock>,
    /// The folder of the log.
    pub log_disk: Arc<dyn log::Disk>,
    /// The folder of the snapshots.
    pub snapshot_disk: Arc<dyn log::Disk>,
    /// How members reach each other.
    pub network: W::Network,
    /// Called before the member's first vote. It must durably record [`Options::begun`].
    pub on_begun: WriteMark,
    /// Called when a write or sync of the log fails. It should end the process at once. In any
    /// case, nothing is acknowledged afterwards.
    pub on_fatal: log::OnFatal,
}

/// A running replica.
pub struct Member<W: World> {
    handle: Handle,
    raft: Raft<W>,
    snapshots: Snapshots,
    log: Log,
    driver: DriverTask<W::Runtime>,
    cut: Option<Cut>,
}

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

/// Starts a replica from the newest snapshot and the log after it. Without either, bootstraps
/// according to [`Options::first`]. Must be called within the runtime.
///
/// # Errors
/// [`StartError`]. The disk is unchanged, except that the log may have dropped a torn tail, or
/// entries that the newest snapshot proves were never committed.
pub async fn start<W: World>(options: Options, parts: Parts<W>) -> Result<Member<W>, StartError> {
    let owner = Owner { cluster: options.cluster, member: options.member };
    let snapshots = Snapshots { disk: parts.snapshot_disk, owner };
    let newest = snapshots.newest()?;
    let identity = Identity { cluster: options.cluster, node: options.member, group: 0 };
    let (recovered, writer) = log::open(parts.log_disk, identity, log_options(&options, newest.is_some()))?;
    let head = newest.as_ref().map(|(head, _)| head);
    check_gap(&snapshots, head, recovered.purged.map(|id| id.index))?;
    let cut = recovered.cut.clone();
    let reader = writer.entry_reader();
    let log = W::start_log(writer, parts.on_fatal)?;
    let written = Arc::new(AtomicU64::new(0));
    let mut store = Store::new(log.clone(), reader, recovered, Arc::clone(&written))?;
    if let Some(snapshot) = head.and_then(|head| head.meta.last_log_id) {
        store.discard_conflicts(snapshot).await.map_err(|error| StartError::Engine(error.to_string()))?;
    }

    let shared = Arc::new(
        Shared::new(parts.clock, lease::Table::new(0), options.window).with_capacity(options.commands),
    );
    shared.publish(|status| status.member = options.member);
    shared.metrics.set_disk_sync(log.sync_times());
    if let Some((head, table)) = newest {
        let mut state = shared.state();
        state.events.restart(table.revision());
        head.install(table, &mut state);
    }
    let machine = Machine { shared: Arc::clone(&shared), snapshots: snapshots.clone(), world: PhantomData };
    let raft =
        Raft::<W>::start(options.cluster, options.member, parts.network, log.clone(), store, machine).await?;
    raft::bootstrap::begin(&raft, (options.member, options.begun), options.first, parts.on_begun).await?;
    drop(W::Runtime::spawn(raft.clone().watch()));
    drop(W::Runtime::spawn(raft.clone().detect_removal()));
    drop(W::Runtime::spawn(raft.clone().probe_voters()));
    let trigger = SnapshotTrigger::new(written, options.snapshot_log_bytes, options.member);
    let me = MemberIdentity { member: options.member, incarnation: random::<W::Runtime>() };
    let driver = Driver::new(Arc::clone(&shared), raft.clone(), me, trigger);
    let driver = DriverTask::spawn(driver);
    Ok(Member { handle: Handle { shared }, raft, snapshots, log, driver, cut })
}

fn random<R: AsyncRuntime>() -> u64 {
    use rand::Rng as _;
    R::thread_rng().next_u64()
}

fn log_options(options: &Options, has_snapshot: bool) -> log::Options {
    let mut log_options =
        log::Options { unprovable_tail: options.unprovable_tail, ..log::Options::default() };
    if options.begun || has_snapshot {
        log_options.expect = log::ExpectedContents::Log;
    }
    if let Some(bytes) = options.segment_bytes {
        log_options.segment_bytes = bytes;
    }
    log_options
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

impl<W: World> Member<W> {
    /// The interface for client requests.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// The interface for requests from other members.
    pub fn peers(&self) -> Peers<W> {
        self.raft.peers(self.snapshots.clone())
    }

    /// The tail that was cut from the log at startup. The caller should log it prominently.
    pub fn cut(&self) -> Option<&Cut> {
        self.cut.as_ref()
    }

    /// Waits until the replica ends by itself, and returns the reason if it is known. The engine
    /// may have failed, the table may have broken an invariant, or the member may be barred from
    /// its cluster. All further requests get `Stopping`, and the process should end. This method is
    /// cancel safe.
    pub async fn ended(&mut self) -> Option<String> {
        self.driver.ended().await
    }

    /// Stops the replica. Commands in flight get 2 s to finish, other requests get `Stopping`, and
    /// the log is closed.
    pub async fn stop(mut self) {
        self.handle.shared.begin_stop();
        drop(self.ended().await);
        self.raft.shutdown().await;
        self.log.stop();
    }
}
