//! Implements openraft's state machine on the lease table.
//!
//! To apply an entry, it takes the lock, calls `Table::apply_batch`, collects the due notifications,
//! unlocks and sends them. The state is only in memory. Startup rebuilds it from the newest
//! snapshot and the log.

use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use openraft::async_runtime::AsyncRuntime;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};

use crate::World;
use crate::engine::EntryResult;
use crate::log::is_disk_full;
use crate::raft_types::{
    Data, Entry, LogId, Membership, SnapshotMeta, Types, log_id, record_id, roster, stored_membership,
};
use crate::shared::Shared;
use crate::snapshot::{Head, Snapshot, SnapshotFile, Snapshots};

/// The state machine as openraft sees it.
pub(crate) struct Machine<W> {
    pub(crate) shared: Arc<Shared>,
    pub(crate) snapshots: Snapshots,
    /// Each [`Builder`] holds a reference, so that a stop can wait for it.
    pub(crate) builders: Weak<()>,
    pub(crate) world: std::marker::PhantomData<fn() -> W>,
}

impl<W: World> Machine<W> {
    fn apply_entry(&self, entry: Entry) -> EntryResult {
        let batch = match entry.payload {
            EntryPayload::Blank => None,
            EntryPayload::Membership(membership) => {
                self.shared.state().take_members(roster(&Membership::new(Some(entry.log_id), membership)));
                None
            }
            EntryPayload::Normal(Data(batch)) => Some(batch),
        };
        let (applied, reading) = self.shared.apply(record_id(entry.log_id), batch.as_deref());
        if let Some(batch) = &batch {
            let (id, state) = (record_id(entry.log_id), self.shared.state());
            W::applied(self.snapshots.owner.member, id, batch, &applied, &state.table);
        }
        EntryResult { outcomes: applied.outcomes, reading }
    }

    /// Replaces the state with a snapshot's, and returns the old table.
    fn take(&self, meta: &SnapshotMeta, head: Head, mut table: lease::Table) -> lease::Table {
        self.shared.replace_state(|state| {
            lease::planted!(InstallKeepsState => table = std::mem::take(&mut state.table));
            let before = Head { meta: meta.clone(), ..head }.install(table, state);
            W::installed(self.snapshots.owner.member, state.applied, &state.table);
            before
        })
    }
}

impl<W: World> RaftStateMachine<Types<W::Runtime>> for Machine<W> {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder<W>;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        let state = self.shared.state();
        Ok((state.applied.map(log_id), stored_membership(&state.roster)))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types<W::Runtime>>>> + Unpin + OptionalSend,
    {
        while let Some(item) = entries.next().await {
            let (mut entry, responder) = item?;
            lease::planted!(OtherOrder if responder.is_none() => reverse_commands(&mut entry));
            let done = self.apply_entry(entry);
            if let Some(responder) = responder {
                responder.send(done);
            }
        }
        self.shared.poke();
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder<W> {
        let state = self.shared.state();
        Builder {
            head: Head::of(&state),
            table: Some(state.table.freeze()),
            snapshots: self.snapshots.clone(),
            shared: Arc::clone(&self.shared),
            _running: self.builders.upgrade(),
            world: std::marker::PhantomData,
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> io::Result<()> {
        // Reading or dropping a million leases takes a second, which would delay the heartbeats on
        // this thread.
        let owner = self.snapshots.owner;
        let read = <W::Runtime as AsyncRuntime>::spawn_blocking(move || snapshot.read(owner)).await?;
        let (head, table) = read.map_err(io::Error::other)?;
        let before = self.take(meta, head, table);
        <W::Runtime as AsyncRuntime>::spawn_blocking(move || drop(before)).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        // The builder runs concurrently and does not report here, so read the folder.
        let newest = self.snapshots.newest_file().map_err(io::Error::other)?;
        Ok(newest.map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}

/// The pause before a snapshot is retried on a full disk.
const ROOM_RETRY: Duration = Duration::from_millis(500);

/// Writes a frozen table while the state machine continues.
pub(crate) struct Builder<W> {
    head: Head,
    /// None once it is written.
    table: Option<lease::FrozenTable>,
    snapshots: Snapshots,
    shared: Arc<Shared>,
    _running: Option<Arc<()>>,
    world: std::marker::PhantomData<fn() -> W>,
}

impl<W: World> RaftSnapshotBuilder<Types<W::Runtime>> for Builder<W> {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        loop {
            match self.write().await {
                // An error would stop the member, but a full disk is temporary.
                Err(error) if is_disk_full(&error) && !self.shared.is_stopping() => {
                    self.wait_for_room(&error).await
                }
                written => {
                    self.shared.set_snapshot_waits(false);
                    let failed =
                        |error: &io::Error| tracing::error!(%error, "a snapshot could not be written");
                    let snapshot = written.inspect_err(failed)?;
                    return Ok(Snapshot { meta: self.head.meta.clone(), snapshot });
                }
            }
        }
    }
}

impl<W: World> Builder<W> {
    async fn write(&mut self) -> io::Result<SnapshotFile> {
        let Some(table) = self.table.take() else {
            return Err(io::Error::other("a snapshot is written twice"));
        };
        let (head, snapshots) = (self.head.clone(), self.snapshots.clone());
        let written = <W::Runtime as AsyncRuntime>::spawn_blocking(move || {
            W::on_snapshot_thread();
            // Drop the frozen table on this thread too, which is slow for a million leases.
            let written = snapshots.write(&head, &table);
            let again = written.is_err().then_some(table);
            (written, again)
        });
        let (written, again) = written.await?;
        self.table = again;
        written
    }

    async fn wait_for_room(&self, error: &io::Error) {
        if !self.shared.snapshot_waits() {
            tracing::error!(%error, "disk full: the snapshot will resume automatically once there is free space");
            self.shared.set_snapshot_waits(true);
        }
        W::Runtime::sleep(ROOM_RETRY).await;
    }
}

/// Implements the planted bug `OtherOrder`.
fn reverse_commands(entry: &mut Entry) {
    if let EntryPayload::Normal(Data(batch)) = &mut entry.payload {
        Arc::make_mut(batch).requests.reverse();
    }
}
