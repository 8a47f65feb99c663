//! A temporary cluster for a benchmark, with either store. It stops when dropped.

mod raft;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use database::Url;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Deserialize;
use tenure_client::{Endpoint, Tls, fetch};

use super::environment::Environment;
use crate::connector::Connector;
use crate::credential::Credential;
use crate::embedded::{EmbeddedServer, Protocol};
use crate::etcd::servers::EtcdPort;
use crate::postgres::{Database, Store};
use crate::workload::Trust;
use crate::{RunError, broken, process};

pub use self::raft::DevCluster;

/// Timeout for the cluster to start, for a member to catch up, and for an election.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Interval between readiness probes.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// Timeout of one readiness probe. The next poll retries it.
const ANSWER_WITHIN: Duration = Duration::from_millis(250);

/// Selects the servers to measure.
#[derive(Clone, Debug, Default)]
pub struct ServerOptions {
    /// External servers. If this is empty, temporary servers are started.
    pub endpoints: Vec<Endpoint>,
    /// TLS files for external servers.
    pub trust: Option<Trust>,
    /// The bearer token for external servers.
    pub token: Option<Credential>,
    /// Whether temporary servers use TLS.
    pub tls: bool,
    /// Number of observers to start in addition to the voters.
    pub observers: u64,
    /// The protocol that clients use with temporary servers.
    pub protocol: Protocol,
    /// The database of temporary servers and of `postgres-rows`. Without it, servers use Raft.
    pub store: Option<Store>,
    /// The binary of temporary Raft members. Without it, they run [`process::tenure`].
    pub program: Option<String>,
    /// Whether a killed member of a temporary Raft cluster stays down.
    pub no_restart: bool,
}

/// The members' processes.
pub struct Cluster {
    processes: Processes,
    members: Vec<MemberProcess>,
    connector: Connector,
}

enum Processes {
    Raft(DevCluster),
    Stateless(Box<StatelessServers>),
}

/// The latest process of a member.
#[derive(Clone, Debug)]
pub struct MemberProcess {
    pub(crate) id: u64,
    /// Its client port.
    pub address: SocketAddr,
    /// Its process id.
    pub pid: i32,
}

/// The response of `/readyz`.
#[derive(Deserialize)]
struct Readiness {
    #[serde(default)]
    ready: bool,
    #[serde(default)]
    member: Option<String>,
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
    pub fn start(members: u64, options: &ServerOptions) -> Result<Cluster, RunError> {
        let ids = 1..=members + options.observers;
        let cluster = if let Some(store) = &options.store {
            if options.observers > 0 {
                return Err(RunError::Invalid(
                    "--observers needs Raft; with --store, use more --members".into(),
                ));
            }
            let mut servers = Box::new(StatelessServers::new(store, options.protocol)?);
            let members = ids.map(|id| servers.start(id, 0)).collect::<Result<Vec<_>, _>>()?;
            Cluster {
                connector: connector(&members, None)?,
                members,
                processes: Processes::Stateless(servers),
            }
        } else {
            let tenure = options.program.as_ref().map(process::server).map_or_else(process::tenure, Ok)?;
            let raft = DevCluster::start(tenure, members, options)?;
            let members = ids.map(|_| raft.next()).collect::<Result<Vec<_>, _>>()?;
            let connector = connector(&members, options.tls.then_some(raft.data.as_path()))?;
            Cluster { connector, members, processes: Processes::Raft(raft) }
        };
        cluster.wait_until_ready()?;
        Ok(cluster)
    }

    /// Waits until every member is ready.
    pub(crate) fn wait_until_ready(&self) -> Result<(), RunError> {
        self.members.iter().try_for_each(|member| self.until_ready(member))
    }

    /// Connects clients to the cluster.
    pub fn connector(&self) -> &Connector {
        &self.connector
    }

    /// The members' database, unless they use Raft.
    pub(crate) fn database(&self) -> Option<&Url> {
        let Processes::Stateless(servers) = &self.processes else { return None };
        Some(&servers.database.url)
    }

    /// Describes the cluster, for a report.
    pub fn environment(&self) -> Environment {
        let mut setting = Environment::of(&self.connector.endpoints);
        if let Processes::Stateless(servers) = &self.processes {
            setting.store = Some(servers.version.clone());
        }
        setting
    }

    /// The processes of the members, and then that of their database. Empty if the database is
    /// external, because the members alone would understate the cost.
    pub(crate) fn pids(&self) -> Vec<u32> {
        let members = self.members.iter().map(|member| member.pid.cast_unsigned());
        match &self.processes {
            Processes::Raft(_) => members.collect(),
            Processes::Stateless(servers) => {
                servers.database.pid().map_or_else(Vec::new, |database| members.chain([database]).collect())
            }
        }
    }

    /// The etcd port of each member.
    pub(crate) fn etcd_ports(&self) -> Result<Vec<EtcdPort>, RunError> {
        let port = |member| match &self.processes {
            Processes::Raft(raft) => raft.etcd_port(member),
            Processes::Stateless(servers) => servers.etcd_port(member),
        };
        self.members.iter().map(port).collect()
    }

    /// Waits for a leader and returns it.
    pub fn leader(&self) -> Result<MemberProcess, RunError> {
        let began = Instant::now();
        while began.elapsed() < TIMEOUT {
            if let Some(leader) = self.members.iter().find(|member| self.leads(member)) {
                return Ok(leader.clone());
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        Err(self.broken(&format!("no leader was elected within {TIMEOUT:?}")))
    }

    /// The newest term that a member knows of.
    pub fn term(&self) -> Result<u64, RunError> {
        let terms = self.members.iter().filter_map(|member| self.ready(member)?.term?.parse().ok());
        terms.max().ok_or_else(|| self.broken("no member reports its term"))
    }

    /// Kills a member, and returns the time just before the signal.
    pub fn kill(&self, member: &MemberProcess) -> Result<Instant, RunError> {
        let at = Instant::now();
        kill(Pid::from_raw(member.pid), Signal::SIGKILL).map_err(std::io::Error::from)?;
        Ok(at)
    }

    /// Waits until the killed member has restarted and is ready.
    pub fn wait_for_restart(&mut self, killed: &MemberProcess) -> Result<(), RunError> {
        let back = match &mut self.processes {
            Processes::Raft(raft) => raft.next()?,
            Processes::Stateless(servers) => servers.start(killed.id, killed.address.port())?,
        };
        self.until_ready(&back)?;
        self.members.retain(|member| member.id != back.id);
        self.members.push(back);
        Ok(())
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

    fn leads(&self, member: &MemberProcess) -> bool {
        self.ready(member).is_some_and(|ready| ready.leader.is_some() && ready.leader == ready.member)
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
        match &self.processes {
            Processes::Raft(raft) => raft.broken(why),
            Processes::Stateless(servers) => servers.broken(why),
        }
    }
}

/// Builds the connector. With TLS, it uses the certificates that `dev-cluster` wrote to the folder
/// `secured`.
pub fn connector(members: &[MemberProcess], secured: Option<&Path>) -> Result<Connector, RunError> {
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

/// The servers and their database. The fields are dropped in order, so the servers stop first.
struct StatelessServers {
    servers: BTreeMap<u64, EmbeddedServer>,
    protocol: Protocol,
    database: Database,
    /// The version of PostgreSQL.
    version: String,
}

impl StatelessServers {
    /// Prepares the database, without any server.
    fn new(store: &Store, protocol: Protocol) -> Result<StatelessServers, RunError> {
        let database = Database::scratch(store)?;
        Ok(StatelessServers { servers: BTreeMap::new(), protocol, version: database.version()?, database })
    }

    /// Starts or replaces server number `id`.
    fn start(&mut self, id: u64, port: u16) -> Result<MemberProcess, RunError> {
        self.servers.remove(&id);
        let server = EmbeddedServer::start(self.protocol, Some(&self.database.url), port)?;
        let member = MemberProcess {
            id,
            address: server.endpoint.parse().map_err(broken)?,
            pid: server.pid().cast_signed(),
        };
        self.servers.insert(id, server);
        Ok(member)
    }

    fn etcd_port(&self, member: &MemberProcess) -> Result<EtcdPort, RunError> {
        Ok(self.servers[&member.id].etcd_port()?)
    }

    fn broken(&self, why: &str) -> RunError {
        let logs: Vec<String> = self.servers.values().map(EmbeddedServer::log_tail).collect();
        broken(format!("{why}; the servers' logs:\n{}", logs.join("\n\n")))
    }
}
