//! Raft members: `tenure dev-cluster` on free ports, in a temporary folder. By default, it
//! restarts members that are killed.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use tempfile::TempDir;

use super::{MemberProcess, ServerOptions, TIMEOUT};
use crate::RunError;
use crate::embedded::{self, TIED_FLAG};
use crate::etcd::servers::EtcdPort;

/// Time allowed for a graceful stop before the cluster is killed.
const STOP_MAX: Duration = Duration::from_secs(15);

/// The `dev-cluster` process. Dropping this stops it.
pub struct DevCluster {
    child: Child,
    /// Receives a member each time it starts or restarts.
    started: Receiver<MemberProcess>,
    log: PathBuf,
    /// The parent of the members' data folders.
    pub data: PathBuf,
    _folder: TempDir,
}

impl DevCluster {
    /// Starts the cluster. `tenure` is the command that runs the binary.
    pub fn start(mut tenure: Command, members: u64, options: &ServerOptions) -> Result<DevCluster, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-")?;
        let log = folder.path().join("log");
        let data = folder.path().join("cluster");
        let mut child = tenure
            .args(["dev-cluster", TIED_FLAG, "--members", &members.to_string()])
            .args(["--observers", &options.observers.to_string(), "--data"])
            .arg(&data)
            .args(options.tls.then_some("--tls"))
            .args((!options.no_restart).then_some("--restart"))
            .args(options.protocol.cluster_flags())
            .stderr(File::create(&log)?)
            .spawn()?;
        let stdout = child.stdout.take();
        let (sender, started) = channel();
        std::thread::spawn(move || {
            let rows = stdout.into_iter().flat_map(|stdout| BufReader::new(stdout).lines());
            rows.map_while(Result::ok)
                .filter_map(|row| member(&row))
                .try_for_each(|member| sender.send(member))
        });
        Ok(DevCluster { child, started, log, data, _folder: folder })
    }

    /// Waits for the next member that starts or restarts.
    pub fn next(&self) -> Result<MemberProcess, RunError> {
        self.started.recv_timeout(TIMEOUT).map_err(|_| self.broken("a member did not start"))
    }

    pub(super) fn etcd_port(&self, member: &MemberProcess) -> Result<EtcdPort, RunError> {
        let log = self.data.join(format!("{}.log", member.id));
        Ok(embedded::etcd_port(&log, member.pid.cast_unsigned())?)
    }

    /// An error with the cluster's log.
    pub fn broken(&self, why: &str) -> RunError {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        RunError::Broken(format!("{why}; cluster log:\n{}", log.trim_end()))
    }
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        crate::process::stop(&mut self.child, STOP_MAX);
    }
}

/// Parses a row of `dev-cluster`'s output: member, clients, peers, pid, data.
fn member(row: &str) -> Option<MemberProcess> {
    let mut cells = row.split('\t');
    let (id, address) = (cells.next()?.parse().ok()?, cells.next()?.parse().ok()?);
    Some(MemberProcess { id, address, pid: cells.nth(1)?.parse().ok()? })
}

#[cfg(test)]
mod tests {
    #[test]
    fn member_row_is_parsed() {
        let member = super::member("2\t127.0.0.1:41234\t127.0.0.1:41235\t77\t/tmp/c/2").unwrap();
        assert_eq!((member.id, member.address.port(), member.pid), (2, 41234, 77));
        assert!(super::member("hello").is_none());
    }
}
