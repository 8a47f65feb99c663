//! A temporary etcd cluster of three members, on free ports. It runs an installed binary with
//! default settings and real syncs.

use std::io;
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::client::Client;
use crate::RunError;
use crate::installed::{self, ServerProcess};

/// The default server program.
pub const PROGRAM: &str = "etcd";
/// The size of the cluster.
pub const MEMBERS: usize = 3;

/// Returns the name and version of the software, and the number of members.
///
/// # Errors
/// It is not installed.
pub fn version(program: &str) -> Result<String, RunError> {
    let (_, version) = installed::version(program, "etcd-server", "etcd Version:")?;
    Ok(format!("etcd {version} x{MEMBERS}"))
}

/// The command of member number `at` of a new cluster. The member listens at the URLs `client` and
/// `peer`. The members reach each other at the URLs in `advertised`.
pub fn command(
    program: &str,
    at: usize,
    data: &Path,
    client: &str,
    peer: &str,
    advertised: &[String],
) -> Command {
    let cluster: Vec<_> = advertised.iter().enumerate().map(|(at, peer)| format!("m{at}={peer}")).collect();
    let mut command = installed::command(program);
    command.args(["--name", &format!("m{at}"), "--log-level", "warn"]);
    command.arg("--data-dir").arg(data);
    command.args(["--listen-client-urls", client, "--advertise-client-urls", client]);
    command.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", &advertised[at]]);
    command.args(["--initial-cluster", &cluster.join(","), "--initial-cluster-state", "new"]);
    installed::remove_variables(&mut command, "ETCD_");
    command
}

/// Where a member of etcd or of Tenure serves etcd's API.
#[derive(Clone, Debug)]
pub struct EtcdPort {
    /// The port's URL.
    pub url: String,
    /// The member's process.
    pub pid: u32,
}

/// Asks the members in turn, and returns the first one that reports that it leads.
pub(crate) async fn find_leader(ports: &[EtcdPort]) -> Option<&EtcdPort> {
    for port in ports {
        let Ok(mut client) = Client::connect(&port.url).await else { continue };
        if client.is_leader().await.unwrap_or(false) {
            return Some(port);
        }
    }
    None
}

/// The etcd processes. Dropping this kills them.
pub struct EtcdCluster {
    members: Vec<ServerProcess>,
    /// The client URL of each member.
    pub urls: Vec<String>,
    _folder: TempDir,
}

impl EtcdCluster {
    /// Starts the members, and waits until each answers a linearizable read.
    ///
    /// # Errors
    /// A member cannot be started, or does not serve within a minute.
    pub fn start(program: &str) -> Result<EtcdCluster, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-etcd-")?;
        let ports = (0..2 * MEMBERS).map(|_| installed::reserve_port()).collect::<io::Result<Vec<_>>>()?;
        let mut urls: Vec<_> = ports.iter().map(|(_, port)| format!("http://127.0.0.1:{port}")).collect();
        let peers = urls.split_off(MEMBERS);
        let mut members = Vec::new();
        for (at, (url, peer)) in urls.iter().zip(&peers).enumerate() {
            let command = command(program, at, &folder.path().join(at.to_string()), url, peer, &peers);
            members.push(ServerProcess::spawn(command, folder.path().join(format!("{at}.log")))?);
        }
        for (member, url) in members.iter_mut().zip(&urls) {
            member
                .wait_until("etcd", async || Client::connect(url).await.ok()?.holder_of("none").await.ok())?;
        }
        Ok(EtcdCluster { members, urls, _folder: folder })
    }

    /// The members' process ids.
    pub fn pids(&self) -> Vec<u32> {
        self.members.iter().map(ServerProcess::pid).collect()
    }

    /// The members' client ports.
    pub(crate) fn ports(&self) -> Vec<EtcdPort> {
        self.urls.iter().zip(self.pids()).map(|(url, pid)| EtcdPort { url: url.clone(), pid }).collect()
    }

    /// Waits for a leader, and returns its client URL.
    pub fn leader(&mut self) -> Result<String, RunError> {
        let ports = self.ports();
        self.members[0].wait_until("etcd's leader", async || Some(find_leader(&ports).await?.url.clone()))
    }
}
