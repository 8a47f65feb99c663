//! The servers of a benchmark: external, or started for the run.

use database::Url;

use super::cluster::{Cluster, ServerOptions};
use super::environment::Environment;
use crate::connector::Connector;
use crate::embedded::{EmbeddedServer, Protocol};
use crate::etcd::servers::EtcdPort;
use crate::{RunError, broken};

/// The running servers of a benchmark.
pub struct Deployment {
    /// Connects clients to the servers.
    pub connector: Connector,
    /// The protocol that clients use.
    pub protocol: Protocol,
    processes: Processes,
}

/// The processes started for a benchmark. Dropping this stops them.
enum Processes {
    Nothing,
    Node(EmbeddedServer),
    Cluster(Box<Cluster>),
}

impl Deployment {
    /// Uses the given endpoints. If there are none, starts a server or cluster.
    pub fn find(options: &ServerOptions, members: u64) -> Result<Deployment, RunError> {
        if !options.endpoints.is_empty() {
            let connector =
                Connector::new(options.endpoints.clone(), options.trust.clone(), options.token.clone())?;
            return Ok(Deployment { connector, protocol: options.protocol, processes: Processes::Nothing });
        }
        let is_plain = !options.tls && options.store.is_none() && options.program.is_none();
        let (connector, processes) = if members > 1 || options.observers > 0 || !is_plain {
            let cluster = Cluster::start(members, options)?;
            (cluster.connector().clone(), Processes::Cluster(Box::new(cluster)))
        } else {
            let node = EmbeddedServer::start(options.protocol, None, 0)?;
            let endpoint = node.endpoint.parse().map_err(|_| broken("the node has no address"))?;
            (Connector::new(vec![endpoint], None, None)?, Processes::Node(node))
        };
        Ok(Deployment { connector, protocol: options.protocol, processes })
    }

    /// Waits until every member of a temporary cluster is ready.
    pub fn wait_until_ready(&self) -> Result<(), RunError> {
        match &self.processes {
            Processes::Cluster(cluster) => cluster.wait_until_ready(),
            Processes::Nothing | Processes::Node(_) => Ok(()),
        }
    }

    /// The client port of a temporary cluster's leader. `None` for a single or external server.
    pub fn leader_port(&self) -> Result<Option<u16>, RunError> {
        let Processes::Cluster(cluster) = &self.processes else { return Ok(None) };
        Ok(Some(cluster.leader()?.address.port()))
    }

    /// The etcd ports of temporary servers, in the order of the connector's endpoints.
    pub fn etcd_ports(&self) -> Result<Vec<EtcdPort>, RunError> {
        match &self.processes {
            Processes::Nothing => Err(broken("the etcd ports of external servers are unknown")),
            Processes::Node(node) => Ok(vec![node.etcd_port()?]),
            Processes::Cluster(cluster) => cluster.etcd_ports(),
        }
    }

    /// The database of temporary servers, unless they use Raft.
    pub fn database(&self) -> Option<&Url> {
        let Processes::Cluster(cluster) = &self.processes else { return None };
        cluster.database()
    }

    /// Whether the servers are external.
    pub fn is_external(&self) -> bool {
        matches!(self.processes, Processes::Nothing)
    }

    /// The server processes. Empty for external servers.
    pub fn pids(&self) -> Vec<u32> {
        match &self.processes {
            Processes::Nothing => Vec::new(),
            Processes::Node(node) => vec![node.pid()],
            Processes::Cluster(cluster) => cluster.pids(),
        }
    }

    /// Describes the servers, for a report.
    pub fn environment(&self) -> Environment {
        let mut setting = match &self.processes {
            Processes::Cluster(cluster) => cluster.environment(),
            _ => Environment::of(&self.connector.endpoints),
        };
        setting.protocol = self.protocol;
        setting.own_node = !self.is_external();
        setting
    }
}
