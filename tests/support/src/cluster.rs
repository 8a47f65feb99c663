//! Runs `tenure dev-cluster` for a test, in a temporary folder and on free ports.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::command::{binary, columns, done, program, tenure};
use crate::process::Process;
use crate::request::get;
use crate::serve::Server;
use crate::wait::until;

/// A cluster that runs until this is dropped.
pub struct Cluster {
    /// `dev-cluster` itself, which prints a row for each member that it starts.
    pub process: Process,
    pub members: Vec<Member>,
    folder: PathBuf,
    /// The members that the test has started again.
    by_hand: BTreeMap<u64, Server>,
}

/// A member, with the pid of its latest process.
#[derive(Clone)]
pub struct Member {
    pub id: u64,
    pub clients: SocketAddr,
    pub peers: SocketAddr,
    pub pid: i32,
    dead: bool,
}

impl Cluster {
    /// Starts three members, and returns once each serves.
    pub fn start(parent: &Path, flags: &[&str]) -> Cluster {
        Cluster::start_as(binary(), parent, flags)
    }

    /// Starts this many voters and observers, and returns once each serves.
    pub fn start_with(parent: &Path, voters: usize, observers: usize) -> Cluster {
        let (voters, observers) = (voters.to_string(), observers.to_string());
        Cluster::start_as(binary(), parent, &["--members", &voters, "--observers", &observers])
    }

    /// Starts a cluster with the given binary, and waits until all members listen. The default size
    /// is three.
    pub fn start_as(binary: &str, parent: &Path, flags: &[&str]) -> Cluster {
        let folder = parent.join("cluster");
        // With this flag, the cluster leaves the default port alone.
        let words = ["dev-cluster", "--until-stdin-ends", "--data", folder.to_str().unwrap()];
        let process = Process::spawn(program(binary).args(words).args(flags));
        let mut cluster = Cluster { process, members: Vec::new(), folder, by_hand: BTreeMap::new() };
        let of = |flag| flags.iter().skip_while(|it| **it != flag).nth(1).map(|count| count.parse().unwrap());
        let count: usize = of("--members").unwrap_or(3) + of("--observers").unwrap_or(0);
        for _ in 0..count {
            let member = cluster.read_member();
            cluster.members.push(member);
        }
        cluster
    }

    fn read_member(&mut self) -> Member {
        let row = self.process.line();
        let [id, clients, peers, pid, _] = columns(&row)[..] else { panic!("no member: {row:?}") };
        let (clients, peers) = (clients.parse().unwrap(), peers.parse().unwrap());
        Member { id: id.parse().unwrap(), clients, peers, pid: pid.parse().unwrap(), dead: false }
    }

    /// Waits for the next automatic restart, and returns that member.
    pub fn next_member(&mut self) -> Member {
        let again = self.read_member();
        self.members.retain(|member| member.id != again.id);
        self.members.push(again.clone());
        again
    }

    pub fn member(&self, id: u64) -> &Member {
        self.members.iter().find(|member| member.id == id).unwrap()
    }

    /// The client and peer address of each member.
    pub fn addresses(&self) -> Vec<(SocketAddr, SocketAddr)> {
        self.members.iter().map(|member| (member.clients, member.peers)).collect()
    }

    /// A member's data folder.
    pub fn data(&self, id: u64) -> PathBuf {
        self.folder.join(id.to_string())
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> String {
        let kept = std::fs::read(self.folder.join("cluster.json")).unwrap();
        let kept: serde_json::Value = serde_json::from_slice(&kept).unwrap();
        kept["cluster"].as_str().unwrap().to_owned()
    }

    /// What a member has logged.
    pub fn log(&self, id: u64) -> String {
        std::fs::read_to_string(self.data(id).with_extension("log")).unwrap()
    }

    /// Whether a member's process has exited.
    pub fn has_ended(&self, id: u64) -> bool {
        kill(Pid::from_raw(self.member(id).pid), None).is_err()
    }

    /// Waits for a member that reports itself as leader.
    pub fn leader(&self) -> u64 {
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
    pub fn is_ready(&self, id: u64) -> bool {
        self.readyz(id)["ready"] == true
    }

    /// A member's response to `/readyz`.
    pub fn readyz(&self, id: u64) -> serde_json::Value {
        get(self.member(id).clients, "/readyz").json()
    }

    /// Kills a member. Unlike a power loss, this keeps unsynced writes.
    pub fn kill(&mut self, id: u64) {
        self.end_member(id, Signal::SIGKILL);
    }

    /// Stops a member gracefully.
    pub fn stop(&mut self, id: u64) {
        self.end_member(id, Signal::SIGTERM);
    }

    /// Signals a member, and waits until it has exited and released its port and folder.
    fn end_member(&mut self, id: u64, signal: Signal) {
        let member = self.members.iter_mut().find(|member| member.id == id).unwrap();
        member.dead = true;
        let pid = Pid::from_raw(member.pid);
        kill(pid, signal).unwrap();
        match self.by_hand.remove(&id) {
            Some(mut server) => drop(server.wait()),
            None => until("the member is reaped", || kill(pid, None).is_err()),
        }
    }

    /// Starts a member with the command that `dev-cluster` suggests, and waits until it listens.
    pub fn start_by_hand(&mut self, id: u64) {
        self.start_by_hand_as(binary(), &[], id);
    }

    /// Starts a member manually with the given binary and environment variables.
    pub fn start_by_hand_as(&mut self, binary: &str, variables: &[(&str, &str)], id: u64) {
        let config = self.folder.join(format!("{id}.toml"));
        let server = Server::spawn(
            program(binary).args(["serve", "--dev", "--config"]).arg(config).envs(variables.iter().copied()),
        );
        let member = self.members.iter_mut().find(|member| member.id == id).unwrap();
        assert_eq!(server.clients(), member.clients);
        member.pid = server.pid().as_raw();
        member.dead = false;
        self.by_hand.insert(id, server);
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub fn done(&self, words: &[&str]) -> String {
        done(tenure(words).args(["--endpoints", &self.endpoints()]))
    }

    /// The value of `--endpoints` for all members.
    pub fn endpoints(&self) -> String {
        self.members.iter().map(|member| member.clients.to_string()).collect::<Vec<_>>().join(",")
    }

    /// Runs a command that must be refused with the code `members`, and returns the message.
    pub fn refused(&self, words: &[&str]) -> String {
        let endpoint = self.members[0].clients.to_string();
        let output = tenure(words).args(["--json", "--endpoints", &endpoint]).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{words:?}: {stderr}");
        let body: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        let message = body["error"]["message"].as_str().unwrap();
        assert_eq!(stderr, format!("error[members]: {message}\n"), "{words:?}: stderr and JSON agree");
        assert_eq!(body["error"]["code"], "members", "{words:?}");
        message.to_owned()
    }

    /// Runs a command that must succeed against one member, and returns its stdout.
    pub fn done_at(&self, member: &Member, words: &[&str]) -> String {
        done(tenure(words).args(["--endpoints", &member.clients.to_string()]))
    }

    /// Stops the cluster gracefully with a signal, and returns its stderr.
    pub fn end(mut self, signal: Signal) -> String {
        self.process.end(signal)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // This closes stdin, which stops the members before their folder is deleted.
        let _ = self.process.child.wait();
    }
}
