//! Runs `tenure dev-cluster` for a test, in a temporary folder and on free ports.

use std::io::{BufRead, BufReader, Read};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use support::{http, until};

/// A cluster that runs until this is dropped.
pub(crate) struct DevCluster {
    child: Child,
    rows: BufReader<ChildStdout>,
    pub(crate) members: Vec<Member>,
    folder: PathBuf,
    by_hand: Vec<Child>,
}

/// A member, with the pid of its latest process.
#[derive(Clone)]
pub(crate) struct Member {
    pub(crate) id: u64,
    pub(crate) clients: SocketAddr,
    pub(crate) peers: SocketAddr,
    pub(crate) pid: i32,
    dead: bool,
}

/// The binary under test.
pub(crate) const TENURE: &str = env!("CARGO_BIN_EXE_tenure");

/// A `tenure` command without stdin or inherited connection settings.
pub(crate) fn tenure(words: &[&str], more: &[&str]) -> Command {
    tenure_as(Path::new(TENURE), words, more)
}

/// Like [`tenure`], with another binary.
pub(crate) fn tenure_as(program: &Path, words: &[&str], more: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(words).args(more).stdin(Stdio::null());
    command.env_remove("TENURE_CONFIG").env_remove("TENURE_ENDPOINTS");
    command.env_remove("TENURE_HOLDER").env_remove("TENURE_NAMESPACE");
    command
}

/// A server that runs until this is dropped.
pub(crate) struct ServerProcess {
    child: Child,
    /// Where clients reach it.
    pub(crate) clients: SocketAddr,
}

impl ServerProcess {
    /// Starts `tenure serve --dev`, and waits until it listens.
    pub(crate) fn start(data: &Path, more: &[&str]) -> ServerProcess {
        let words = ["serve", "--dev", "--data", data.to_str().unwrap(), "--listen", "127.0.0.1:0"];
        let mut child = tenure(&words, more).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let clients = line.trim_end().strip_prefix("listening on ").unwrap().parse().unwrap();
        ServerProcess { child, clients }
    }
}

impl ServerProcess {
    /// Sends it a signal.
    pub(crate) fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id().cast_signed()), signal).unwrap();
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl DevCluster {
    /// Starts three members, and returns once each serves.
    pub(crate) fn start(parent: &Path, flags: &[&str]) -> DevCluster {
        DevCluster::start_as(Path::new(TENURE), parent, flags)
    }

    /// Starts this many voters and observers, and returns once each serves.
    pub(crate) fn start_with(parent: &Path, voters: usize, observers: usize) -> DevCluster {
        let (voters, observers) = (voters.to_string(), observers.to_string());
        DevCluster::start_as(Path::new(TENURE), parent, &["--members", &voters, "--observers", &observers])
    }

    /// Starts a cluster with the given binary, and waits until all members listen. The default size
    /// is three.
    pub(crate) fn start_as(program: &Path, parent: &Path, flags: &[&str]) -> DevCluster {
        let folder = parent.join("cluster");
        // With this flag, the cluster leaves the default port alone.
        let words = ["dev-cluster", "--until-stdin-ends", "--data", folder.to_str().unwrap()];
        let mut child = tenure_as(program, &words, flags)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let rows = BufReader::new(child.stdout.take().unwrap());
        let mut cluster = DevCluster { child, rows, members: Vec::new(), folder, by_hand: Vec::new() };
        let of = |flag| flags.iter().skip_while(|it| **it != flag).nth(1).map(|count| count.parse().unwrap());
        let count: usize = of("--members").unwrap_or(3) + of("--observers").unwrap_or(0);
        for _ in 0..count {
            let member = cluster.read_member();
            cluster.members.push(member);
        }
        cluster
    }

    fn read_member(&mut self) -> Member {
        let mut row = String::new();
        self.rows.read_line(&mut row).unwrap();
        let cells: Vec<&str> = row.trim_end().split('\t').collect();
        let [id, clients, peers, pid, _] = cells[..] else { panic!("no member: {row:?}: {}", self.stderr()) };
        let (clients, peers) = (clients.parse().unwrap(), peers.parse().unwrap());
        Member { id: id.parse().unwrap(), clients, peers, pid: pid.parse().unwrap(), dead: false }
    }

    /// Waits for the next automatic restart, and returns that member.
    pub(crate) fn next_member(&mut self) -> Member {
        let again = self.read_member();
        self.members.retain(|member| member.id != again.id);
        self.members.push(again.clone());
        again
    }

    pub(crate) fn member(&self, id: u64) -> &Member {
        self.members.iter().find(|member| member.id == id).unwrap()
    }

    /// The client and peer address of each member.
    pub(crate) fn addresses(&self) -> Vec<(SocketAddr, SocketAddr)> {
        self.members.iter().map(|member| (member.clients, member.peers)).collect()
    }

    /// A member's data folder.
    pub(crate) fn data(&self, id: u64) -> PathBuf {
        self.folder.join(id.to_string())
    }

    /// The cluster's id.
    pub(crate) fn cluster_id(&self) -> String {
        let kept = std::fs::read(self.folder.join("cluster.json")).unwrap();
        let kept: serde_json::Value = serde_json::from_slice(&kept).unwrap();
        kept["cluster"].as_str().unwrap().to_owned()
    }

    /// What a member has logged.
    pub(crate) fn log(&self, id: u64) -> String {
        std::fs::read_to_string(self.data(id).with_extension("log")).unwrap()
    }

    /// Whether a member's process has exited.
    pub(crate) fn has_ended(&self, id: u64) -> bool {
        kill(Pid::from_raw(self.member(id).pid), None).is_err()
    }

    /// Waits for a member that reports itself as leader.
    pub(crate) fn leader(&self) -> u64 {
        let mut leader = None;
        until("one leads", || {
            let living = self.members.iter().filter(|member| !member.dead);
            leader = living.map(|member| member.id).find(|id| self.leads(*id));
            leader.is_some()
        });
        leader.unwrap()
    }

    fn leads(&self, id: u64) -> bool {
        self.readyz(id)["leader"] == id.to_string().as_str()
    }

    /// Whether a member reports that it is ready.
    pub(crate) fn is_ready(&self, id: u64) -> bool {
        self.readyz(id)["ready"] == true
    }

    /// A member's response to `/readyz`.
    pub(crate) fn readyz(&self, id: u64) -> serde_json::Value {
        let get = "GET /readyz HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
        http(self.member(id).clients, get).json()
    }

    /// Kills a member. Unlike a power loss, this keeps unsynced writes.
    pub(crate) fn kill(&mut self, id: u64) {
        self.end_member(id, Signal::SIGKILL);
    }

    /// Stops a member gracefully.
    pub(crate) fn stop(&mut self, id: u64) {
        self.end_member(id, Signal::SIGTERM);
    }

    /// Signals a member, and waits until it has exited and released its port and folder.
    fn end_member(&mut self, id: u64, signal: Signal) {
        let member = self.members.iter_mut().find(|member| member.id == id).unwrap();
        member.dead = true;
        let pid = Pid::from_raw(member.pid);
        kill(pid, signal).unwrap();
        match self.by_hand.iter().position(|child| child.id().cast_signed() == pid.as_raw()) {
            Some(at) => drop(self.by_hand.remove(at).wait().unwrap()),
            None => until("the member is reaped", || kill(pid, None).is_err()),
        }
    }

    /// Starts a member with the command that `dev-cluster` suggests, and waits until it listens.
    pub(crate) fn start_by_hand(&mut self, id: u64) {
        self.start_by_hand_as(Path::new(TENURE), id);
    }

    /// Starts a member manually with the given binary.
    pub(crate) fn start_by_hand_as(&mut self, program: &Path, id: u64) {
        let config = self.folder.join(format!("{id}.toml"));
        let mut child = tenure_as(program, &["serve", "--dev", "--config"], &[config.to_str().unwrap()])
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let member = self.members.iter_mut().find(|member| member.id == id).unwrap();
        assert_eq!(line, format!("listening on {}\n", member.clients));
        member.pid = child.id().cast_signed();
        member.dead = false;
        self.by_hand.push(child);
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub(crate) fn done(&self, words: &[&str]) -> String {
        let endpoints: Vec<String> = self.members.iter().map(|member| member.clients.to_string()).collect();
        done(words, &endpoints.join(","))
    }

    /// Runs a command that must be refused with the code `members`, and returns the message.
    pub(crate) fn refused(&self, words: &[&str]) -> String {
        let endpoint = self.members[0].clients.to_string();
        let output = tenure(words, &["--json", "--endpoints", &endpoint]).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{words:?}: {stderr}");
        let body: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let message = body["error"]["message"].as_str().unwrap();
        assert_eq!(stderr, format!("error[members]: {message}\n"), "{words:?}: stderr and JSON agree");
        assert_eq!(body["error"]["code"], "members", "{words:?}");
        message.to_owned()
    }

    /// Runs a command that must succeed against one member, and returns its stdout.
    pub(crate) fn done_at(&self, member: &Member, words: &[&str]) -> String {
        done(words, &member.clients.to_string())
    }

    /// Stops the cluster gracefully with a signal, and returns its stderr.
    pub(crate) fn end(mut self, signal: Signal) -> String {
        kill(Pid::from_raw(self.child.id().cast_signed()), signal).unwrap();
        let stderr = self.stderr();
        assert_eq!(self.child.wait().unwrap().code(), Some(0), "{stderr}");
        stderr
    }

    /// Sends SIGKILL to the `dev-cluster` process.
    pub(crate) fn kill_itself(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    fn stderr(&mut self) -> String {
        let mut stderr = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
        stderr
    }
}

fn done(words: &[&str], endpoints: &str) -> String {
    let output = tenure(words, &["--endpoints", endpoints]).output().unwrap();
    assert!(output.status.success(), "{words:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

impl Drop for DevCluster {
    fn drop(&mut self) {
        for child in &mut self.by_hand {
            let _ = child.kill();
            let _ = child.wait();
        }
        if let Ok(None) = self.child.try_wait() {
            // Stop gracefully, so that no member is still writing when the folder is deleted.
            let _ = kill(Pid::from_raw(self.child.id().cast_signed()), Signal::SIGTERM);
            let _ = self.child.wait();
        }
    }
}
