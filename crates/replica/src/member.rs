//! Starts and stops a replica on Raft.

use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;

use crate::driver::{Driver, DriverTask, MemberIdentity, SnapshotTrigger};
use crate::log::{self, Cut, Identity, Log};
use crate::raft::log::Store;
use crate::raft::machine::Machine;
use crate::raft::{self, Raft};
use crate::shared::Shared;
use crate::snapshot::{Owner, Snapshots};
use crate::{Handle, Options, Parts, Peers, StartError, World, WriteMark, check_gap, random};

/// A running replica.
pub struct Member<W: World> {
    handle: Handle,
    raft: Raft<W>,
    snapshots: Snapshots,
    log: Log,
    driver: DriverTask<W::Runtime>,
    cut: Option<Cut>,
    /// Each further reference is a snapshot in progress.
    builders: Arc<()>,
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
    let log = W::start_log(writer, parts.on_fatal)?;
    let written = Arc::default();
    let mut store = Store::new(log.clone(), recovered, Arc::clone(&written))?;
    if let Some(head) = head {
        snapshots.clean_up(head)?;
    }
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
    let builders = Arc::new(());
    let machine = Machine {
        shared: Arc::clone(&shared),
        snapshots: snapshots.clone(),
        builders: Arc::downgrade(&builders),
        world: PhantomData,
    };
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
    Ok(Member { handle: Handle { shared }, raft, snapshots, log, driver, cut, builders })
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

impl<W: World> Member<W> {
    /// The interface for client requests.
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// The interface for requests from other members.
    pub fn peers(&self) -> Peers<W> {
        self.raft.peers(self.snapshots.clone())
    }

    /// Sets the callback for the verdict that this member has lost acknowledged data. It must durably
    /// prevent another start from this data. Call this once, before the first use of [`Member::peers`].
    pub fn on_data_lost(&self, record: WriteMark) {
        self.handle.shared.on_data_lost.get_or_init(|| record);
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
    /// the log is closed. A snapshot in progress is completed.
    pub async fn stop(mut self) {
        self.handle.shared.begin_stop();
        drop(self.ended().await);
        self.raft.shutdown().await;
        self.log.stop();
        // A late snapshot would delete its predecessor, which the next start may be reading.
        while Arc::strong_count(&self.builders) > 1 {
            W::Runtime::sleep(Duration::from_millis(5)).await;
        }
    }
}
