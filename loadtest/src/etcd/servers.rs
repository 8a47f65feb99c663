//! A temporary etcd cluster of three members, on free ports. It runs the installed binary with
//! default settings and real syncs.

use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::net::TcpSocket;

use super::client::Client;
use crate::RunError;

/// Timeout for the cluster to start.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Returns the version of the installed etcd.
///
/// # Errors
/// etcd or `setpriv` is missing. The message says how to install it.
pub(crate) fn version() -> Result<String, RunError> {
    let missing = |program: &str, package: &str, error: &io::Error| {
        RunError::Broken(format!(
            "{program} cannot be run ({error}): install it (on Debian: apt-get install {package})"
        ))
    };
    let output = Command::new("etcd").arg("--version").output();
    let output = output.map_err(|error| missing("etcd", "etcd-server", &error))?;
    // `setpriv` makes etcd exit if the benchmark is killed.
    let setpriv = Command::new("setpriv").arg("--version").output();
    setpriv.map_err(|error| missing("setpriv", "util-linux", &error))?;
    let output = String::from_utf8_lossy(&output.stdout).into_owned();
    let version = output.lines().find_map(|line| line.strip_prefix("etcd Version: "));
    Ok(format!("etcd {} x3", version.unwrap_or("of unknown version").trim()))
}

/// The etcd processes. Dropping this kills them.
pub(crate) struct EtcdCluster {
    children: Vec<Child>,
    /// Where clients connect.
    pub(crate) urls: Vec<String>,
    folder: TempDir,
}

impl EtcdCluster {
    /// Starts three members and waits until each serves. They are killed when the calling thread
    /// exits.
    ///
    /// # Errors
    /// A member cannot be started, or does not serve within a minute.
    pub(crate) fn start() -> Result<EtcdCluster, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-etcd-")?;
        let ports = (0..6).map(|_| reserve()).collect::<io::Result<Vec<_>>>()?;
        let url = |at: usize| format!("http://127.0.0.1:{}", ports[at].1);
        let cluster: Vec<String> = (0..3).map(|at| format!("m{at}={}", url(3 + at))).collect();
        let urls = (0..3).map(url).collect();
        let mut servers = EtcdCluster { children: Vec::new(), urls, folder };
        for at in 0..3 {
            let log = File::create(servers.log(at))?;
            let (name, data) = (format!("m{at}"), servers.folder.path().join(at.to_string()));
            let mut command = Command::new("setpriv");
            command.args(["--pdeathsig", "KILL", "etcd", "--name", &name, "--log-level", "warn"]);
            command.arg("--data-dir").arg(data);
            command.args(["--listen-client-urls", &url(at), "--advertise-client-urls", &url(at)]);
            command.args(["--listen-peer-urls", &url(3 + at), "--initial-advertise-peer-urls", &url(3 + at)]);
            command.args(["--initial-cluster", &cluster.join(","), "--initial-cluster-state", "new"]);
            for (setting, _) in std::env::vars_os() {
                // Ignore etcd settings from the environment.
                if setting.to_string_lossy().starts_with("ETCD_") {
                    command.env_remove(setting);
                }
            }
            let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn()?;
            servers.children.push(child);
        }
        servers.until_they_serve()?;
        Ok(servers)
    }

    /// The members' process ids.
    pub(crate) fn pids(&self) -> Vec<u32> {
        self.children.iter().map(Child::id).collect()
    }

    fn until_they_serve(&mut self) -> Result<(), RunError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let began = Instant::now();
        for at in 0..self.urls.len() {
            let url = self.urls[at].clone();
            while !runtime.block_on(serves(&url)) {
                let ended = self.children[at].try_wait()?;
                if let Some(status) = ended {
                    return Err(self.broken(at, &format!("it exited ({status})")));
                }
                if began.elapsed() > TIMEOUT {
                    return Err(self.broken(at, &format!("timed out after {TIMEOUT:?}")));
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        }
        Ok(())
    }

    fn log(&self, at: usize) -> PathBuf {
        self.folder.path().join(format!("{at}.log"))
    }

    fn broken(&self, at: usize, why: &str) -> RunError {
        let tail = crate::process::log_tail(&self.log(at));
        RunError::Broken(format!("etcd {at} did not start: {why}; its log:\n{tail}"))
    }
}

impl Drop for EtcdCluster {
    fn drop(&mut self) {
        // The data is temporary, so a kill is harmless.
        for child in &mut self.children {
            let _ = child.kill();
        }
        for child in &mut self.children {
            let _ = child.wait();
        }
    }
}

/// Whether the member answers a linearizable read.
async fn serves(url: &str) -> bool {
    let pending = async { Client::connect(url).await.ok()?.holder_of("none").await.ok() };
    tokio::time::timeout(Duration::from_secs(2), pending).await.is_ok_and(|response| response.is_some())
}

/// Reserves a free port by binding it without listening. Go's listeners set `SO_REUSEADDR`, so etcd
/// can listen there, while the system assigns the port to no other process.
fn reserve() -> io::Result<(TcpSocket, u16)> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    let port = socket.local_addr()?.port();
    Ok((socket, port))
}
