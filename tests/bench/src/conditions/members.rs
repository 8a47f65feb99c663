//! The cluster of a trial. Members reach each other and their database only through proxies.
//! Clients connect directly.
//!
//! The members are this thread's children and die with it, even while they are stopped.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use futures_util::future::try_join_all;
use loadtest::connector::Connector;
use loadtest::etcd::client::Client;
use loadtest::etcd::servers as etcd;
use loadtest::installed::{self, ServerProcess, reserve_port};
use loadtest::postgres::temporary::Server;
use loadtest::{RunError, broken, clock};
use tempfile::TempDir;
use tenure_client::Endpoint;
use tokio::net::TcpSocket;
use tokio::time::timeout;

use super::condition::{Condition, System};
use super::proxy::{Network, Proxy};
use super::workload::CLIENTS;

/// How long a member may take to report its status. This is far longer than a pause.
const STATUS_MAX: Duration = Duration::from_secs(30);

/// The processes of a trial. The fields are dropped in order, so the members stop first.
pub(super) struct Members {
    system: System,
    members: Vec<Member>,
    database: Option<(Server, Proxy)>,
    pub(super) network: Network,
    /// Has the client addresses of the first [`CLIENTS`] members, also for etcd.
    pub(super) connector: Connector,
    /// Keeps a killed member's ports from another trial.
    _ports: Vec<(TcpSocket, u16)>,
    folder: TempDir,
}

struct Member {
    process: ServerProcess,
    endpoint: Endpoint,
    _proxy: Proxy,
}

/// What the members report at one time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Status {
    /// The newest term.
    pub(super) term: u64,
    /// The index of the member that leads in this term.
    pub(super) leader: Option<usize>,
}

impl Members {
    /// Starts the processes, and does not wait for the members. `tenure` is the servers' program.
    pub(super) fn start(
        system: System,
        condition: Condition,
        tenure: &str,
        logs: Option<PathBuf>,
    ) -> Result<Members, RunError> {
        let folder = TempDir::with_prefix("tenure-bench-")?;
        let logs = logs.unwrap_or_else(|| folder.path().to_owned());
        std::fs::create_dir_all(&logs).map_err(|error| {
            broken(format!("cannot create {}: {error}; use another folder for --logs", logs.display()))
        })?;
        let network = Network::start(condition.round_trip())?;
        let database = if system.has_database() {
            let server = Server::start()?;
            let proxy = network.proxy(server.port())?;
            Some((server, proxy))
        } else {
            None
        };
        let count = condition.members(system);
        let ports = (0..2 * count).map(|_| reserve_port()).collect::<io::Result<Vec<_>>>()?;
        let (clients, peers) = ports.split_at(count);
        let proxies = peers.iter().map(|(_, port)| network.proxy(*port)).collect::<io::Result<Vec<_>>>()?;
        let advertised: Vec<String> = proxies.iter().map(|proxy| address(proxy.port)).collect();
        let cluster = format!("{:032x}", clock::now().0);
        let mut members = Vec::new();
        for (at, proxy) in proxies.into_iter().enumerate() {
            let (client, peer) = (address(clients[at].1), address(peers[at].1));
            let data = folder.path().join(format!("data-{}", at + 1));
            let command = if system == System::Etcd {
                let urls: Vec<String> = advertised.iter().map(|address| url(address)).collect();
                etcd::command(etcd::PROGRAM, at, &data, &url(&client), &url(&peer), &urls)
            } else if let Some((_, database)) = &database {
                let mut command = serve(tenure, &client, &peer);
                let store = format!("postgres://postgres@{}/postgres", address(database.port));
                command.args(["--store", &store, "--peer-advertise", &advertised[at]]);
                command
            } else {
                let mut command = serve(tenure, &client, &peer);
                let voters: Vec<_> =
                    (1..).zip(&advertised).map(|(id, peer)| format!("{id}={peer}")).collect();
                command.args(["--cluster", &cluster, "--member", &(at + 1).to_string()]);
                command.args(["--peer-voters", &voters.join(",")]).args((at == 0).then_some("--first-start"));
                command.arg("--data").arg(data);
                command
            };
            let process = ServerProcess::spawn(command, logs.join(format!("{}.log", at + 1)))?;
            members.push(Member { process, endpoint: client.parse().map_err(broken)?, _proxy: proxy });
        }
        let endpoints = members.iter().take(CLIENTS).map(|member| member.endpoint.clone()).collect();
        let connector = Connector::new(endpoints, None, None)?;
        Ok(Members { system, members, database, network, connector, _ports: ports, folder })
    }

    /// A temporary folder.
    pub(super) fn folder(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn pids(&self) -> Vec<u32> {
        self.members.iter().map(|member| member.process.pid()).collect()
    }

    /// The processes that sync the log: the database if there is one, and otherwise the members.
    pub(super) fn storage_pids(&self) -> Vec<u32> {
        self.database.as_ref().map_or_else(|| self.pids(), |(server, _)| vec![server.pid()])
    }

    /// Kills a member, and waits for its end.
    pub(super) fn kill(&mut self, member: usize) {
        self.members.remove(member);
    }

    /// Checks that no member has exited.
    pub(super) fn check_running(&mut self) -> Result<(), RunError> {
        for member in &mut self.members {
            if let Some(exited) = member.process.exit_message()? {
                return Err(broken(format!("the member at {} {exited}", member.endpoint)));
            }
        }
        Ok(())
    }

    /// Asks every member.
    ///
    /// # Errors
    /// A member has exited, or does not answer.
    pub(super) async fn status(&mut self) -> Result<Status, RunError> {
        let answers = try_join_all(self.members.iter().map(|member| self.ask(&member.endpoint)));
        let answers = timeout(STATUS_MAX, answers).await;
        self.check_running()?;
        let answers = answers.map_err(|_| broken(format!("a member was silent for {STATUS_MAX:?}")))??;
        let term = answers.iter().map(|(term, _)| *term).max().unwrap_or(0);
        Ok(Status { term, leader: answers.iter().position(|answer| *answer == (term, true)) })
    }

    /// Returns a member's term, and whether it leads. `/readyz` would omit the term during an
    /// election.
    async fn ask(&self, member: &Endpoint) -> Result<(u64, bool), RunError> {
        if self.system == System::Etcd {
            let mut client = Client::connect(&url(&address(member.port()))).await.map_err(broken)?;
            return client.term_and_leads().await.map_err(broken);
        }
        let metrics = self.connector.page(member, "/metrics", STATUS_MAX).await?;
        let gauge = |name: &str| {
            let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse::<u64>().ok();
            metrics.lines().find_map(value).ok_or_else(|| broken(format!("{member} has no metric {name}")))
        };
        Ok((gauge("tenure_term")?, gauge("tenure_is_leader")? == 1))
    }
}

/// `tenure serve` with default settings.
fn serve(program: &str, client: &str, peer: &str) -> Command {
    let mut command = installed::command(program);
    installed::remove_variables(&mut command, "TENURE_");
    command.args(["serve", "--dev", "--listen", client, "--peer-listen", peer]);
    command
}

fn address(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

fn url(address: &str) -> String {
    format!("http://{address}")
}
