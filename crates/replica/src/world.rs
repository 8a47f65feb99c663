//! What a replica needs from its environment.

use std::sync::Arc;

use openraft::async_runtime::AsyncRuntime;

use crate::log::{self, Log, OpenError};
use crate::{Clock, Network, WriteMark};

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
        _batch: &lease::batches::Batch,
        _applied: &lease::BatchResult,
        _: &lease::Table,
    ) {
    }

    /// Hook that observes each installed snapshot, with its last entry and its table.
    fn installed(_member: u64, _last: Option<log::LogId>, _: &lease::Table) {}

    /// Hook that observes the first entry of each term in [`crate::postgres`], with the table after it.
    /// `lost` says whether the entry reports lost history.
    fn term_begun(_member: u64, _id: log::LogId, _lost: bool, _: &lease::Table) {}

    /// The cluster version of a new cluster whose first members all support it.
    fn first_cluster_version() -> u32 {
        lease::CLUSTER_VERSION_KNOWN
    }

    /// The first token of a new cluster. It should exceed the tokens of all earlier clusters, because
    /// a fenced resource outlives them. `None` starts at 1.
    fn first_token() -> Option<lease::Token> {
        None
    }

    /// How long new grants are paused after a failover of the database.
    fn grant_pause() -> lease::Ttl {
        lease::GRANT_PAUSE
    }

    /// The number of entries kept in the log although a snapshot covers them. A member that lags by
    /// at most this many entries catches up without a snapshot. The default amounts to at most 16
    /// MiB, or about a second under load, which is enough for a restart.
    fn entries_kept() -> u64 {
        250
    }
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
    /// Called before the member's first vote. It must durably record [`crate::Options::begun`].
    pub on_begun: WriteMark,
    /// Called when a write or sync of the log fails. It should end the process at once. In any
    /// case, nothing is acknowledged afterwards.
    pub on_fatal: log::OnFatal,
}
