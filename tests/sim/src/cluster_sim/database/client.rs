//! Implements the engine's [`Database`] on three simulated connections.

use std::future::ready;

use replica::postgres::{
    About, Append, AppendOutcome, Database, DatabaseFuture, DatabaseStatus, Entry, Registration,
    SCHEMA_VERSION, Server, Snapshot,
};

use super::connection::Connection;
use super::state::{Node, SimDatabase};
use super::tables::Change;
use crate::cluster_sim::checker;
use crate::cluster_sim::executor::now;
use crate::cluster_sim::network::SimNetwork;
use crate::counters::Counter;

/// The cluster's id in the table `about`.
pub(crate) const CLUSTER_ID: u128 = 7;

/// One server's connections. After a failover, they may lead to different database servers.
pub(crate) struct Client {
    appends: Connection,
    snapshots: Connection,
    others: Connection,
    is_lossless: bool,
}

impl Client {
    pub(crate) fn new(host: u64, database: &SimDatabase, network: &SimNetwork) -> Client {
        let connection = || Connection::new(host, database, network);
        Client {
            appends: connection(),
            snapshots: connection(),
            others: connection(),
            is_lossless: database.state().is_synchronous,
        }
    }
}

fn read<T: Send + 'static>(
    on: &Connection,
    query: impl FnOnce(&Node) -> T + Send + 'static,
) -> DatabaseFuture<T> {
    on.call(move |database, run| {
        let state = database.state();
        let rows = state.node(run).map(query);
        if rows.is_ok() && run != state.run {
            checker::count(Counter::ReplacedPrimaryRead);
        }
        ready(rows)
    })
}

/// Commits without waiting for the standby. `result` converts the number of rows.
fn write<T: Send + 'static>(on: &Connection, change: Change, result: fn(u64) -> T) -> DatabaseFuture<T> {
    on.call(move |database, run| {
        let mut state = database.state();
        ready(state.check_writable(run).map(|()| result(state.commit(change))))
    })
}

impl Database for Client {
    fn is_lossless(&self) -> bool {
        self.is_lossless
    }

    fn append(&self, append: Append) -> DatabaseFuture<AppendOutcome> {
        self.appends.call(move |database, run| async move {
            let id = append.id();
            let outcome = database.append(run, append).await;
            if outcome != Ok(AppendOutcome::Committed) {
                checker::trace_event(|| format!("append of {id:?}: {outcome:?}"));
            }
            outcome
        })
    }

    fn follow(&self, from: u64) -> DatabaseFuture<Vec<Entry>> {
        read(&self.others, move |node| node.tables.follow(from))
    }

    fn look(&self) -> DatabaseFuture<DatabaseStatus> {
        read(&self.others, Node::status)
    }

    fn about(&self) -> DatabaseFuture<About> {
        read(&self.others, |_| About {
            cluster: CLUSTER_ID,
            version: SCHEMA_VERSION,
            schema_version_min: SCHEMA_VERSION,
        })
    }

    fn unblock(&self) -> DatabaseFuture<u64> {
        self.others.call(|database, run| ready(database.state().unblock(run)))
    }

    fn register(&self, server: Server) -> DatabaseFuture<()> {
        write(&self.others, Change::Register(server, now()), drop)
    }

    fn unregister(&self, id: u64) -> DatabaseFuture<()> {
        write(&self.others, Change::Unregister(id), drop)
    }

    fn servers(&self) -> DatabaseFuture<Vec<Registration>> {
        read(&self.others, |node| node.tables.servers(now()))
    }

    fn write_snapshot_part(&self, id: u128, part: u32, bytes: Vec<u8>) -> DatabaseFuture<()> {
        write(&self.snapshots, Change::WritePart(id, part, bytes), drop)
    }

    fn publish_snapshot(&self, snapshot: Snapshot) -> DatabaseFuture<bool> {
        write(&self.snapshots, Change::Publish(snapshot), |rows| {
            checker::add(Counter::SnapshotTaken, rows);
            rows > 0
        })
    }

    fn newest_snapshot(&self) -> DatabaseFuture<Option<Snapshot>> {
        read(&self.snapshots, |node| node.tables.newest_snapshot())
    }

    fn read_snapshot_part(&self, id: u128, part: u32) -> DatabaseFuture<Option<Vec<u8>>> {
        read(&self.snapshots, move |node| node.tables.parts.get(&(id, part)).cloned())
    }

    fn delete_old_snapshots(&self) -> DatabaseFuture<()> {
        write(&self.snapshots, Change::DeleteOldSnapshots, drop)
    }

    fn delete_entries(&self, below: u64) -> DatabaseFuture<u64> {
        write(&self.snapshots, Change::DeleteEntries { below }, |rows| {
            checker::add(Counter::EntryDeleted, rows);
            rows
        })
    }

    fn vacuum(&self) -> DatabaseFuture<()> {
        read(&self.snapshots, |_| ())
    }

    fn restore(&self, _: Snapshot) -> DatabaseFuture<bool> {
        unreachable!("a running server does not restore backups")
    }
}
