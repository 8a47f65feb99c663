//! A temporary cluster for a benchmark: `tenure dev-cluster` on free ports, in a temporary folder.
//! It restarts members that are killed, and stops when dropped.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use client::{Endpoint, Tls, fetch};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Deserialize;
use tempfile::TempDir;

use super::ServerOptions;
use crate::RunError;
use crate::connector::Connector;
use crate::embedded::TIED_FLAG;
use crate::workload::Trust;

/// Timeout for the cluster to start, for a member to catch up, and for an election.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Time allowed for a graceful stop before the cluster is killed.
const STOP_MAX: Duration = Duration::from_secs(15);
/// Interval between readiness probes.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout of one readiness probe. The next poll retries it.
const ANSWER_WITHIN: Duration = Duration::from_millis(250);

/// The members' processes.
pub(crate) struct Cluster {
    child: Child,
    /// Receives a member each time it starts or restarts.
    started: Receiver<MemberProcess>,
    members: Vec<MemberProcess>,
    connector: Connector,
    log: PathBuf,
    data: PathBuf,
    _folder: TempDir,
}

/// The latest process of a member.
#[derive(Clone, Debug)]
pub(crate) struct MemberProcess {
    pub(crate) id: u64,
    pub(crate) address: SocketAddr,
    pid: i32,
}

/// The response of `/readyz`.
#[derive(Deserialize)]
struct Readiness {
    #[serde(default)]
    ready: bool,
    #[serde(default)]
    leader: Option<String>,
    #[serde(default)]
    term: Option<String>,
}

impl Cluster {
    /// Starts `members` voters and the requested observers, and waits until all are
    /// ready.
    ///
    /// # Errors
    /// A member cannot be started, or is not ready within a minute.
    pub(crate) fn start(members: u64, options: &ServerOptions) -> Result<Cluster, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-")?;
        let log = folder.path().join("log");
        let data = folder.path().join("cluster");
        let mut child = crate::process::tenure()?
            .args(["dev-cluster", "--restart", TIED_FLAG, "--members", &members.to_string()])
            .args(["--observers", &options.observers.to_string(), "--data"])
            .arg(&data)
            .args(options.tls.then_some("--tls"))
            .args(options.protocol.flags())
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
        let mut started_first = Vec::new();
        let members = members + options.observers;
        for _ in 0..members {
            match started.recv_timeout(TIMEOUT) {
                Ok(member) => started_first.push(member),
                Err(_) => break,
            }
        }
        let connector = connector(&started_first, options.tls.then_some(&data))?;
        let cluster =
            Cluster { child, started, members: started_first, connector, log, data, _folder: folder };
        if (cluster.members.len() as u64) < members {
            return Err(cluster.broken("a member did not start"));
        }
        cluster.wait_until_ready()?;
        Ok(cluster)
    }

    /// Waits until every member is ready.
    pub(crate) fn wait_until_ready(&self) -> Result<(), RunError> {
        self.members.iter().try_for_each(|member| self.until_ready(member))
    }

    /// Connects clients to the cluster.
    pub(crate) fn connector(&self) -> &Connector {
        &self.connector
    }

    /// The parent of the members' data folders.
    pub(crate) fn data(&self) -> &Path {
        &self.data
    }

    /// The members' processes.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.members.iter().map(|member| member.pid.cast_unsigned()).collect()
    }

    /// Waits for a leader and returns it.
    pub(crate) fn leader(&self) -> Result<MemberProcess, RunError> {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            let leads = |member: &&MemberProcess| self.leader_of(member) == Some(member.id);
            if let Some(leader) = self.members.iter().find(leads) {
                return Ok(leader.clone());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Err(self.broken(&format!("no leader was elected within {TIMEOUT:?}")))
    }

    /// Returns a follower, or the leader if it is the only member.
    pub(crate) fn follower(&self) -> Result<MemberProcess, RunError> {
        let leader = self.leader()?;
        let other = self.members.iter().find(|member| member.id != leader.id);
        Ok(other.cloned().unwrap_or(leader))
    }

    /// The newest term that a member knows of.
    pub(crate) fn term(&self) -> Result<u64, RunError> {
        let terms = self.members.iter().filter_map(|member| self.ready(member)?.term?.parse().ok());
        terms.max().ok_or_else(|| self.broken("no member reports its term"))
    }

    /// Kills a member, and returns the time just before the signal.
    pub(crate) fn kill(&self, member: &MemberProcess) -> Result<Instant, RunError> {
        let at = Instant::now();
        kill(Pid::from_raw(member.pid), Signal::SIGKILL).map_err(std::io::Error::from)?;
        Ok(at)
    }

    /// Waits until the killed member has restarted and is ready.
    pub(crate) fn wait_for_restart(&mut self) -> Result<(), RunError> {
        let back = self.next()?;
        self.until_ready(&back)?;
        self.members.retain(|member| member.id != back.id);
        self.members.push(back);
        Ok(())
    }

    fn next(&self) -> Result<MemberProcess, RunError> {
        let next = self.started.recv_timeout(TIMEOUT);
        next.map_err(|_| self.broken("a member did not start"))
    }

    fn until_ready(&self, member: &MemberProcess) -> Result<(), RunError> {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            if self.ready(member).is_some_and(|ready| ready.ready) {
                return Ok(());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Err(self.broken(&format!("member {} was not ready within {TIMEOUT:?}", member.id)))
    }

    fn leader_of(&self, member: &MemberProcess) -> Option<u64> {
        self.ready(member)?.leader?.parse().ok()
    }

    /// Probes a member. Returns `None` if it does not answer or is not ready. The probe has its own
    /// thread, because the caller's thread may be running an async runtime.
    fn ready(&self, member: &MemberProcess) -> Option<Readiness> {
        let port = member.address.port();
        let endpoint = self.connector.endpoints.iter().find(|endpoint| endpoint.port() == port)?;
        let tls = self.connector.tls();
        std::thread::scope(|scope| {
            let asked = scope.spawn(|| {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
                runtime.block_on(readiness(endpoint, tls))
            });
            asked.join().ok().flatten()
        })
    }

    fn broken(&self, why: &str) -> RunError {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        RunError::Broken(format!("{why}; cluster log:\n{}", log.trim_end()))
    }
}

impl Drop for Cluster {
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

/// Builds the connector. With TLS, it uses the certificates that `dev-cluster` wrote to the folder
/// `secured`.
fn connector(members: &[MemberProcess], secured: Option<&PathBuf>) -> Result<Connector, RunError> {
    let scheme = if secured.is_some() { "https" } else { "http" };
    let parse = |member: &MemberProcess| format!("{scheme}://{}", member.address).parse();
    let endpoints: Result<_, _> = members.iter().map(parse).collect();
    let trust = secured.map(|data| {
        let folder = data.join("tls/1");
        let operator = ["crt", "key"].map(|end| folder.join("operator").join(format!("admin.{end}")));
        let [cert, key] = operator;
        Trust { ca: folder.join("ca/client.crt"), own: Some((cert, key)) }
    });
    Connector::new(endpoints.map_err(|_| RunError::Broken("a member has no address".into()))?, trust, None)
}

/// Fetches `/readyz`.
async fn readiness(endpoint: &Endpoint, tls: Option<&Tls>) -> Option<Readiness> {
    let mut answer =
        fetch(std::slice::from_ref(endpoint), (tls, None), "/readyz", ANSWER_WITHIN).await.ok()?;
    let mut text = Vec::new();
    while let Some(piece) = answer.piece(ANSWER_WITHIN).await.ok()? {
        text.extend_from_slice(&piece);
    }
    serde_json::from_slice(&text).ok()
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
