//! A PostgreSQL primary and its streaming standby, as two nodes of the rig's network.

mod process;
mod server;
mod sql;

use std::fs;
use std::path::{Path, PathBuf};

use super::net::{Network, NodeId, address};
use super::{RunError, wait_until};
use server::Server;
pub(crate) use sql::Sql;

const PROGRAMS: [&str; 3] = ["initdb", "pg_basebackup", "postgres"];

/// The role is not a superuser, and has an unsafe default that Tenure must override.
const ROLE: &str = "CREATE ROLE tenure LOGIN;
                    GRANT CREATE ON DATABASE postgres TO tenure;
                    ALTER ROLE tenure SET synchronous_commit = off";

/// Whether a commit waits for the standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Replication {
    Synchronous,
    Asynchronous,
}

/// The two servers. A failover swaps them.
pub(crate) struct Database {
    pub(crate) primary: Server,
    pub(crate) standby: Server,
}

impl Database {
    /// Starts a new primary and a synchronous standby on these nodes.
    pub(crate) fn start(
        programs: &Path,
        folder: &Path,
        network: &Network,
        nodes: [NodeId; 2],
    ) -> Result<Database, RunError> {
        let [primary, standby] = nodes.map(|node| Server::make(programs, folder, network, node));
        let mut database = Database { primary: primary?, standby: standby? };
        database.primary.initialize()?;
        database.primary.start()?;
        database.primary.connect()?.run(ROLE)?;
        database.rebuild_standby()?;
        Ok(database)
    }

    /// The URL for `tenure serve --store`. It names both servers.
    pub(crate) fn url(&self) -> String {
        let (first, second) = (address(self.primary.node), address(self.standby.node));
        format!(
            "postgres://tenure@{first}:5432,{second}:5432/postgres?target_session_attrs=read-write&sslmode=disable"
        )
    }

    /// Promotes the standby. The old primary must be down. Commits do not wait for a standby until
    /// [`Database::rebuild_standby`].
    pub(crate) fn promote(&mut self) -> Result<(), RunError> {
        if self.standby.connect()?.run("SELECT pg_promote()")? != ["t"] {
            return Err(RunError::Rig("the standby was not promoted".to_owned()));
        }
        std::mem::swap(&mut self.primary, &mut self.standby);
        Ok(())
    }

    /// Makes the stopped server a synchronous standby of the primary.
    pub(crate) fn rebuild_standby(&mut self) -> Result<(), RunError> {
        self.standby.copy_from(self.primary.node)?;
        self.standby.start()?;
        self.set_replication(Replication::Synchronous)
    }

    /// Changes the mode, and waits until the standby streams in it.
    pub(crate) fn set_replication(&self, replication: Replication) -> Result<(), RunError> {
        let (names, state) = match replication {
            Replication::Synchronous => ("ANY 1 (*)", "quorum"),
            Replication::Asynchronous => ("", "async"),
        };
        let sql = self.primary.connect()?;
        sql.run(&format!("ALTER SYSTEM SET synchronous_standby_names = '{names}'"))?;
        sql.run("SELECT pg_reload_conf()")?;
        wait_until("the standby to stream", || {
            Ok(sql.run("SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'")? == [state])
        })
    }
}

/// Finds the folder of PostgreSQL's programs: on the `PATH`, or Debian's newest version.
pub(crate) fn programs() -> Option<PathBuf> {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten();
    let mut debian: Vec<PathBuf> =
        versions.filter_map(|entry| Some(entry.ok()?.path().join("bin"))).collect();
    debian.sort();
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(debian.into_iter().rev())
        .find(|folder| PROGRAMS.iter().all(|program| folder.join(program).exists()))
}
