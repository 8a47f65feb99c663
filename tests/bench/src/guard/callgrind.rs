//! A cluster of one member with TLS, under [callgrind].
//!
//! A cluster of three would hold elections, because callgrind slows a member down beyond Raft's
//! timeouts. `vgdb`, which is part of valgrind, sends commands to the running member's callgrind.
//!
//! [callgrind]: https://valgrind.org/docs/manual/cl-manual.html

use std::cell::Cell;
use std::time::{Duration, Instant};

use loadtest::servers::cluster::{self, DevCluster, MemberProcess, ServerOptions};
use loadtest::{RunError, broken};
use tempfile::TempDir;
use tenure_client::{Options, Session};
use tokio::process::Command;

use super::handshake::TlsClient;
use crate::binary::{self, Binary};

/// The timeout of a command to callgrind.
const COMMAND_WITHIN: Duration = Duration::from_secs(120);

pub(super) fn check_installed() -> Result<(), RunError> {
    binary::version("valgrind").map(drop).map_err(|error| {
        broken(format!(
            "cannot run valgrind, which counts the instructions: {error}. Install it (on Debian: \
             apt-get install valgrind), or use --only times"
        ))
    })
}

/// The running member. Dropping this stops it.
pub(super) struct ProfiledMember {
    cluster: DevCluster,
    process: MemberProcess,
    /// The number of profiles that callgrind has written.
    dumps: Cell<usize>,
    /// Holds the profiles, and the pipes of `vgdb`.
    folder: TempDir,
}

impl ProfiledMember {
    pub(super) async fn start(binary: &Binary) -> Result<ProfiledMember, RunError> {
        let folder = TempDir::with_prefix("tenure-guard-")?;
        let mut command = loadtest::process::server("valgrind");
        command
            // The member is a child of `dev-cluster`. Both start faster without instrumentation.
            .args(["--tool=callgrind", "--quiet", "--trace-children=yes", "--instr-atstart=no"])
            .arg("--fair-sched=yes")
            .arg(format!("--callgrind-out-file={}/%p", folder.path().display()))
            .arg(vgdb_prefix(&folder))
            .arg(&binary.path)
            // Work stealing would make the count depend on the scheduler and the processors.
            .env("TOKIO_WORKER_THREADS", "1");
        let cluster =
            DevCluster::start(command, 1, &ServerOptions { tls: true, ..ServerOptions::default() })?;
        let member = ProfiledMember { process: cluster.next()?, cluster, dumps: Cell::new(0), folder };
        member.send("instrumentation on").await?;
        Ok(member)
    }

    /// Opens a session with a full TLS handshake: each call has a new store of tickets.
    pub(super) async fn connect(&self, deadline: Duration) -> Result<Session, RunError> {
        let connector = cluster::connector(std::slice::from_ref(&self.process), Some(&self.cluster.data))?;
        // Under callgrind, a handshake can take longer than the default timeout.
        let options = Options { connect_timeout: deadline, ..connector.options(0, deadline) };
        Session::connect(options).await.map_err(broken)
    }

    /// A client for bare handshakes.
    pub(super) fn tls_client(&self) -> Result<TlsClient, RunError> {
        TlsClient::new(self.process.address.to_string(), &self.cluster.data.join("tls/1")).map_err(broken)
    }

    /// Runs `work`. Returns the instructions of all the member's threads meanwhile, and the elapsed
    /// seconds.
    pub(super) async fn count(
        &self,
        work: impl Future<Output = Result<(), RunError>>,
    ) -> Result<(f64, f64), RunError> {
        self.send("zero").await?;
        let began = Instant::now();
        work.await?;
        let seconds = began.elapsed().as_secs_f64();
        self.send("dump").await?;
        self.dumps.set(self.dumps.get() + 1);
        let profile =
            std::fs::read(self.folder.path().join(format!("{}.{}", self.process.pid, self.dumps.get())))
                .map_err(|error| self.cluster.broken(&format!("callgrind wrote no profile: {error}")))?;
        let profile = String::from_utf8_lossy(&profile);
        let total = profile.lines().rev().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
        Ok((total.ok_or_else(|| broken("callgrind's profile has no line \"totals: N\""))?, seconds))
    }

    async fn send(&self, command: &str) -> Result<(), RunError> {
        let mut vgdb = Command::new("vgdb");
        // Without this flag, vgdb would wake the member with ptrace, which many systems restrict.
        // The member's timers wake it often enough.
        vgdb.arg("--max-invoke-ms=0");
        vgdb.arg(vgdb_prefix(&self.folder)).arg(format!("--pid={}", self.process.pid)).arg(command);
        let output = binary::output(&mut vgdb, COMMAND_WITHIN).await;
        output
            .map(drop)
            .map_err(|error| self.cluster.broken(&format!("cannot run `vgdb {command}`: {error}")))
    }
}

fn vgdb_prefix(folder: &TempDir) -> String {
    format!("--vgdb-prefix={}/vgdb", folder.path().display())
}
