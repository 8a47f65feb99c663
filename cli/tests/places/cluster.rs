//! Three members with either store, which a test can stop and start.

use std::net::SocketAddr;

use tempfile::TempDir;

use crate::cluster::dev::DevCluster;
use crate::postgres::support::{Database, Folder, Server};
use support::{Answer, http, until};

/// The members are numbered from 0 to 2. A member keeps its number when it restarts.
#[allow(clippy::large_enum_variant, reason = "a test has one cluster")]
pub(crate) enum Cluster {
    Raft { cluster: DevCluster, running: [bool; 3], _folder: TempDir },
    Postgres { servers: [Option<Server>; 3], folder: Folder, database: Database },
}

impl Cluster {
    pub(crate) fn raft() -> Cluster {
        let folder = TempDir::new().unwrap();
        let cluster = DevCluster::start(folder.path(), &[]);
        Cluster::Raft { cluster, running: [true; 3], _folder: folder }
    }

    pub(crate) fn postgres() -> Cluster {
        let (servers, folder, database) = ([None, None, None], Folder::new(), Database::start().unwrap());
        let mut cluster = Cluster::Postgres { servers, folder, database };
        (0..3).for_each(|member| cluster.start(member));
        cluster
    }

    /// The client address of a member, if it is running.
    fn running(&self, member: usize) -> Option<SocketAddr> {
        match self {
            Cluster::Raft { cluster, running, .. } => {
                running[member].then(|| cluster.member(member as u64 + 1).clients)
            }
            Cluster::Postgres { servers, .. } => {
                let command = servers[member].as_ref()?.command("");
                command.get_args().find_map(|word| word.to_str()?.parse().ok())
            }
        }
    }

    pub(crate) fn address(&self, member: usize) -> SocketAddr {
        self.running(member).unwrap()
    }

    /// Stops a member with SIGTERM, and waits for its exit.
    pub(crate) fn stop(&mut self, member: usize) {
        match self {
            Cluster::Raft { cluster, running, .. } => {
                running[member] = false;
                cluster.stop(member as u64 + 1);
            }
            Cluster::Postgres { servers, .. } => servers[member].take().unwrap().stop(),
        }
    }

    /// Starts a member, and waits until it is ready and the leader knows it.
    pub(crate) fn start(&mut self, member: usize) {
        match self {
            Cluster::Raft { cluster, running, .. } => {
                running[member] = true;
                cluster.start_by_hand(member as u64 + 1);
            }
            Cluster::Postgres { servers, folder, database } => {
                servers[member] = Some(folder.serve_store(&database.url()));
            }
        }
        let id = self.id(member);
        until("the leader knows the member", || self.get(member, "/v1/members").text.contains(&id));
    }

    fn id(&self, member: usize) -> String {
        let mut status = serde_json::Value::Null;
        until("the member is ready", || {
            status = self.get(member, "/readyz").json();
            status["ready"] == true
        });
        status["member"].as_str().unwrap().to_owned()
    }

    /// Drains a member, which then transfers its leadership.
    pub(crate) fn drain(&self, member: usize) {
        let (id, endpoint) = (self.id(member), self.address(member).to_string());
        let words = ["members", "drain", &id, "--patience", "60s", "--endpoints", &endpoint];
        crate::postgres::support::done(crate::steps::tenure(&words));
    }

    /// Waits until a member leads and is ready.
    pub(crate) fn leader(&self) -> usize {
        let leads = |member: &usize| {
            let status = self.get(*member, "/readyz").json();
            status["ready"] == true && status["member"] == status["leader"]
        };
        let mut leader = None;
        until("a member leads", || {
            leader = (0..3).filter(|member| self.running(*member).is_some()).find(leads);
            leader.is_some()
        });
        leader.unwrap()
    }

    pub(crate) fn get(&self, member: usize, path: &str) -> Answer {
        http(self.address(member), &format!("GET {path} HTTP/1.0\r\nhost: localhost\r\n\r\n"))
    }

    /// Sends a command, and repeats it while its outcome is open, as a client would.
    pub(crate) fn post(&self, member: usize, path: &str, body: &serde_json::Value) -> Answer {
        let mut answer = None;
        until("the command is decided", || {
            answer.insert(http(self.address(member), &post(path, body))).status < 500
        });
        answer.unwrap()
    }
}

/// The text of a POST request.
pub(crate) fn post(path: &str, body: &serde_json::Value) -> String {
    let body = body.to_string();
    let head = "host: localhost\r\nconnection: close\r\ncontent-type: application/json";
    format!("POST {path} HTTP/1.1\r\n{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}
