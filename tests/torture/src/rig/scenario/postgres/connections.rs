//! Interrupts an append at a chosen point. The rig first blocks the append there, so every fault
//! hits.
//!
//! | point | blocked by | the entry is |
//! |---|---|---|
//! | before the commit | a lock on the table | not in the log |
//! | during the commit | a suspended standby | in the primary's log, but not yet on the standby |
//!
//! The leader loses its connection in both cases, and must find out whether the entry was
//! committed.

use std::io;

use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;

use super::cluster::Cluster;
use crate::rig::database::Sql;
use crate::rig::{RunError, wait_for, wait_until};

/// Kills the connection of an append. Half of the variants then kill all of Tenure's connections.
pub(super) fn kill(cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
    let (commits, kills_all) = (variant.is_multiple_of(2), variant % 4 >= 2);
    let point = if commits { "during its commit" } else { "before its commit" };
    let others = if kills_all { ", and all other connections" } else { "" };
    let fault = cluster.stage.begin("connection", format!("an append {point}{others}"));
    let sql = cluster.database.primary.connect()?;
    if commits {
        interrupt_commit(cluster, &sql, "pg_terminate_backend")?;
    } else {
        sql.block_appends()?;
        interrupt(&sql, "relation", "pg_terminate_backend")?;
        sql.run("ROLLBACK")?;
    }
    if kills_all {
        sql.run("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'tenure'")?;
    }
    cluster.stage.end(&fault);
    Ok(())
}

/// Cancels an append's wait for the standby. PostgreSQL then reports success with a warning.
pub(super) fn cancel_wait(cluster: &mut Cluster) -> Result<(), RunError> {
    let fault = cluster.stage.begin("cancel-wait", "an append during its commit".to_owned());
    interrupt_commit(cluster, &cluster.database.primary.connect()?, "pg_cancel_backend")?;
    cluster.stage.end(&fault);
    Ok(())
}

/// Waits until an append is blocked on this wait event. Returns the pid of its backend.
pub(super) fn blocked_append(sql: &Sql, event: &str) -> Result<String, RunError> {
    wait_for(&format!("an append with the wait event {event}"), || Ok(blocked_appends(sql, event)?.pop()))
}

fn blocked_appends(sql: &Sql, event: &str) -> Result<Vec<String>, RunError> {
    // A transaction would otherwise see the same activity each time.
    sql.run("SELECT pg_stat_clear_snapshot()")?;
    sql.run(&format!(
        "SELECT pid FROM pg_stat_activity WHERE usename = 'tenure' AND wait_event = '{event}' \
         AND query ~ 'INSERT INTO \"?tenure\"?.log'"
    ))
}

fn interrupt_commit(cluster: &Cluster, sql: &Sql, function: &str) -> Result<(), RunError> {
    let receiver = cluster.database.standby.connect()?.number("SELECT pid FROM pg_stat_wal_receiver")?;
    let receiver = Pid::from_raw(i32::try_from(receiver).map_err(io::Error::other)?);
    signal::kill(receiver, Signal::SIGSTOP).map_err(io::Error::from)?;
    let interrupted = interrupt(sql, "SyncRep", function);
    signal::kill(receiver, Signal::SIGCONT).map_err(io::Error::from)?;
    interrupted
}

/// Calls the SQL function with the pid of a blocked append.
fn interrupt(sql: &Sql, event: &str, function: &str) -> Result<(), RunError> {
    wait_until("an append to be interrupted", || {
        Ok(sql.run(&format!("SELECT {function}({})", blocked_append(sql, event)?))? == ["t"])
    })
}
