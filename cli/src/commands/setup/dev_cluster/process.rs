//! A member of a development cluster: a `tenure serve` process that exits when its stdin closes.

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use command::exit::Failure;
use member::config::KEYS;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Serialize;

use super::plan::Plan;
use super::ports::Member;

/// The startup timeout. A member replays its log before it listens.
const LISTENS_WITHIN: Duration = Duration::from_secs(60);
/// The number of log lines shown when a member fails to start.
const LOG_LINES_SHOWN: usize = 10;

/// A member's process.
pub(super) struct MemberProcess {
    member: Member,
    child: Child,
    log: PathBuf,
    /// Delivers the first line of its stdout, or `None` if there is none.
    first_line: Receiver<Option<String>>,
    has_served: bool,
}

/// A member in the output of `--json`.
#[derive(Serialize)]
pub(super) struct MemberOutput {
    #[serde(flatten)]
    member: Member,
    pid: u32,
    data: PathBuf,
    /// The URL of its etcd port, if that is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    etcd: Option<String>,
    /// The address of its TLS port for Juju's clients, if that is on.
    #[serde(skip_serializing_if = "Option::is_none")]
    juju: Option<SocketAddr>,
}

impl MemberProcess {
    /// Starts a member without waiting for it to listen.
    pub(super) fn start(program: &Path, plan: &Plan, member: Member) -> Result<MemberProcess, Failure> {
        let log = plan.log(member);
        let started = OpenOptions::new().create(true).append(true).open(&log);
        let started = started.and_then(|log| spawn(program, &plan.settings(member), log));
        let (child, stdout) = started
            .map_err(|error| Failure::unavailable(format!("cannot start member {}: {error}", member.id)))?;
        let (sender, first_line) = channel();
        std::thread::spawn(move || {
            let line = BufReader::new(stdout).lines().next();
            // The receiver may be gone, because a restart does not wait for this line.
            drop(sender.send(line.and_then(Result::ok)));
        });
        Ok(MemberProcess { member, child, log, first_line, has_served: false })
    }

    /// Waits until the member listens.
    pub(super) fn wait_until_listening(&mut self) -> Result<(), Failure> {
        self.has_served = self.first_line.recv_timeout(LISTENS_WITHIN).is_ok_and(listens);
        if self.has_served {
            Ok(())
        } else {
            let log = std::fs::read_to_string(&self.log).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let tail = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n");
            let (id, log) = (self.member.id, self.log.display());
            Err(Failure::unavailable(format!("member {id} failed to start; last lines of {log}:\n{tail}")))
        }
    }

    pub(super) fn member(&self) -> Member {
        self.member
    }

    pub(super) fn id(&self) -> u64 {
        self.member.id
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(super) fn log(&self) -> &Path {
        &self.log
    }

    /// Whether the member completed its startup.
    pub(super) fn has_served(&mut self) -> bool {
        self.has_served = self.has_served || self.first_line.try_recv().is_ok_and(listens);
        self.has_served
    }

    /// The arguments that start this member manually.
    pub(super) fn start_args(&self, plan: &Plan) -> String {
        format!("serve --dev --config {}", plan.settings_shown(self.member).display())
    }

    pub(super) fn row(&self, plan: &Plan) -> Vec<String> {
        let Member { id, clients, peers, .. } = self.member;
        let data = plan.data(self.member).display().to_string();
        vec![id.to_string(), clients.to_string(), peers.to_string(), self.pid().to_string(), data]
    }

    pub(super) fn shown(&self, plan: &Plan) -> MemberOutput {
        let member = Member { etcd_clients: None, ..self.member };
        MemberOutput {
            member,
            pid: self.pid(),
            data: plan.data(member),
            etcd: plan.etcd_url(self.member),
            juju: plan.juju_ports.of(member),
        }
    }

    /// The exit status, if the process has exited.
    pub(super) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Requests a graceful stop. The pid cannot be reused until we reap the process.
    pub(super) fn ask_to_stop(&mut self) {
        if self.exit_status().is_none() {
            let _ = kill(Pid::from_raw(self.pid().cast_signed()), Signal::SIGTERM);
        }
    }

    /// Kills the process and reaps it.
    pub(super) fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn listens(first_line: Option<String>) -> bool {
    first_line.is_some_and(|line| line.starts_with("listening on "))
}

fn spawn(program: &Path, settings: &Path, log: File) -> io::Result<(Child, ChildStdout)> {
    let mut command = Command::new(program);
    // Settings in the environment are meant for another server.
    for setting in KEYS {
        command.env_remove(setting.env());
    }
    let mut child = command
        .env_remove("TENURE_CONFIG")
        .args(["serve", "--dev", "--until-stdin-ends", "--config"])
        .arg(settings)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(log)
        // Only this process should get Ctrl-C. It then stops the members.
        .process_group(0)
        .spawn()?;
    let stdout = child.stdout.take().ok_or_else(|| io::Error::other("it has no stdout"))?;
    Ok((child, stdout))
}
