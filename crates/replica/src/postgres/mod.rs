//! The engine that keeps the log in PostgreSQL. Its servers store nothing themselves.
//!
//! The log is one table. A server can append an entry only directly after the last entry that it
//! knows, and the primary key allows one entry for each index. The log itself is therefore the
//! fence, the election and the heartbeat. docs/internals/adr/0018 gives the reasons.
//!
//! ```text
//!   follower's driver ──peer port──▶ leader's driver ──batches──▶ leader's log task ──▶ its table
//!                                                                        │ append
//!   follower's table ◀── follower's log task ◀────────poll─────────── PostgreSQL
//! ```
//!
//! | module | job |
//! |---|---|
//! | `database`, `body` | the statements, and the bytes of an entry |
//! | `engine`, `context` | the driver's interface, and the data that it shares with the tasks |
//! | `follower`, `leader` | the log task in its two roles |
//! | `election` | decides when to begin a term, and which |
//! | `pipeline`, `unsettled` | decide what to append, and what may be acknowledged |
//! | `commit_wait` | decides how long a leader waits for a commit |
//! | `isolation` | decides when a leader that nothing reaches hands over |
//! | `machine` | applies entries and snapshots |
//! | `snapshots`, `restore` | snapshots, clean-up, and a new cluster from a backup |
//! | `registry`, `members` | the table `servers`, and an operator's requests |
//! | `wire`, `peers`, `remotes`, `probe` | requests between servers, and the failure detector |

mod body;
mod commit_wait;
mod context;
mod database;
mod election;
mod engine;
mod error;
mod follower;
mod isolation;
mod leader;
mod machine;
mod members;
mod peers;
mod pipeline;
mod probe;
mod registry;
mod remotes;
mod restore;
mod snapshots;
mod unsettled;
mod wire;

pub use body::{Body, Content};
pub use database::*;
pub use error::StoreError;
pub use peers::{Connection, Peers};
pub use restore::restore;

use std::sync::Arc;
use std::time::Duration;

use openraft_rt::AsyncRuntime;

use crate::clock::duration;
use crate::driver::{Driver, DriverTask, MemberIdentity, SnapshotTrigger};
use crate::shared::Shared;
use crate::{Clock, Handle, Window, World};
use context::{Context, within};
use engine::PostgresEngine;
use follower::Follower;
use remotes::Remotes;
use snapshots::SnapshotSchedule;

/// The default of [`Options::entries_kept`].
pub const ENTRIES_KEPT: u64 = 4_096;
/// The timeout of each statement at the start, which may have to connect first.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a stop waits for the end of the term, and again for the removal of the registration.
const STOP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a stop waits for the current list of servers.
const ROSTER_TIMEOUT: Duration = Duration::from_millis(250);

/// The identity and settings of a server.
#[derive(Clone, Debug)]
pub struct Options {
    /// The cluster's id, from [`Database::about`].
    pub cluster: u128,
    /// This server. Its id must be new at each start.
    pub server: Server,
    /// Which events are kept for watches.
    pub window: Window,
    /// The log growth in bytes that triggers a snapshot and a clean-up.
    pub snapshot_log_bytes: u64,
    /// The least number of entries that a clean-up keeps, so that a lagging server needs no
    /// snapshot.
    pub entries_kept: u64,
    /// The most commands that may wait in each class, up to [`lease::QUEUE_MAX`].
    pub commands: usize,
}

/// The resources that a server uses.
pub struct Parts<W: World> {
    /// The machine's clock.
    pub clock: Arc<dyn Clock>,
    /// How servers reach each other.
    pub network: W::Network,
    /// The cluster's tables.
    pub database: Arc<dyn Database>,
}

/// A running replica.
pub struct Member<W: World> {
    context: Arc<Context>,
    driver: DriverTask<W::Runtime>,
}

/// Registers a server, which then loads the state in the background. Must be called within the
/// runtime.
///
/// # Errors
/// [`StoreError`]. The log is unchanged.
pub async fn start<W: World>(options: Options, parts: Parts<W>) -> Result<Member<W>, StoreError> {
    let id = options.server.id;
    let shared = Arc::new(
        Shared::new(parts.clock, lease::Table::new(0), options.window).with_capacity(options.commands),
    );
    shared.publish(|status| status.member = id);
    shared.timing.set_election_timeout_floor(duration(election::ELECTION_TIMEOUT));
    let context =
        Arc::new(Context::new(Arc::clone(&shared), parts.database, options.cluster, options.server));
    context.check_database::<W::Runtime>(START_TIMEOUT).await?;
    registry::register::<W::Runtime>(&context, START_TIMEOUT).await?;
    registry::read::<W::Runtime>(&context).await?;

    let remotes = Arc::new(Remotes::<W>::new(Arc::clone(&context), parts.network));
    let snapshots = SnapshotSchedule::new(options.snapshot_log_bytes, options.entries_kept);
    let log_task = W::Runtime::spawn(Follower::<W>::new(Arc::clone(&context), snapshots).run());
    drop(W::Runtime::spawn(end_with::<W::Runtime>(log_task, Arc::clone(&shared))));
    drop(W::Runtime::spawn(registry::keep_registered::<W::Runtime>(Arc::clone(&context))));
    drop(W::Runtime::spawn(probe::probe_servers(Arc::clone(&remotes))));
    let engine = PostgresEngine { context: Arc::clone(&context), remotes };
    // The member id is new at each start, so it also serves as the incarnation.
    let me = MemberIdentity { member: id, incarnation: id };
    let driver = DriverTask::spawn(Driver::new(shared, engine, me, SnapshotTrigger::never()));
    Ok(Member { context, driver })
}

/// Ends the replica if the log task panics.
async fn end_with<R: AsyncRuntime>(log_task: R::JoinHandle<()>, shared: Arc<Shared>) {
    if let Err(error) = log_task.await {
        tracing::error!(%error, "the log task failed");
    }
    shared.end_engine();
}

impl<W: World> Member<W> {
    /// The interface for client requests.
    pub fn handle(&self) -> Handle {
        Handle { shared: Arc::clone(&self.context.shared) }
    }

    /// The interface for requests from other servers.
    pub fn peers(&self) -> Peers {
        Peers { context: Arc::clone(&self.context) }
    }

    /// Waits until the replica ends by itself, and returns the reason if it is known: for example a
    /// newer schema or a damaged entry. An outage of the database never ends it. Cancel safe.
    pub async fn ended(&mut self) -> Option<String> {
        self.driver.ended().await
    }

    /// Stops the replica within 4.25 s. Commands in flight get 2 s to finish. Then a leader ends its
    /// term, so that another server can lead at once, and the server removes its registration.
    pub async fn stop(mut self) {
        // The places of waiters go to the roster, which may lack a server that has just started.
        let has_places = self.context.shared.state().queue.has_queues();
        if has_places {
            _ = W::Runtime::timeout(ROSTER_TIMEOUT, registry::read::<W::Runtime>(&self.context)).await;
        }
        self.context.shared.begin_stop();
        drop(self.ended().await);
        let context = self.context;
        let end_term = async {
            while context.request_transfer(None) {
                W::Runtime::sleep(Duration::from_millis(2)).await;
            }
        };
        _ = W::Runtime::timeout(STOP_TIMEOUT, end_term).await;
        context.shared.end_engine();
        context.wake();
        if let Err(error) =
            within::<W::Runtime, _>(STOP_TIMEOUT, context.database.unregister(context.me.id)).await
        {
            tracing::warn!(%error, "this server's registration was not removed: it expires by itself");
        }
    }
}
