//! The running servers of any service that the load test's holders support.

pub mod cluster;
pub mod deployment;
pub mod environment;

use juju::agent::Login;

use crate::RunError;
use crate::embedded::Protocol;
use crate::etcd::servers::{self as etcd, EtcdCluster};
use crate::postgres::{Database, rows};
use crate::target::Contender;
use crate::workload::Access;
use cluster::ServerOptions;
use deployment::Deployment;

/// The servers of one round. Dropping this stops the temporary ones.
pub enum Servers {
    /// Tenure, on either store.
    Tenure(Box<Deployment>),
    /// Three members of etcd.
    Etcd(EtcdCluster),
    /// Rows in PostgreSQL, without Tenure.
    Rows {
        /// The database with the table.
        database: Box<Database>,
        /// The size of the connection pool.
        pool: usize,
    },
}

impl Servers {
    /// Starts a service. `members` applies only to Tenure, and `pool` only to `postgres-rows`.
    pub fn start(
        service: Contender,
        options: &ServerOptions,
        members: u64,
        pool: Option<usize>,
    ) -> Result<Servers, RunError> {
        Ok(match service {
            Contender::Tenure => Servers::Tenure(Box::new(Deployment::find(options, members)?)),
            Contender::Etcd => Servers::Etcd(EtcdCluster::start(etcd::PROGRAM)?),
            Contender::PostgresRows => Servers::Rows {
                database: Box::new(rows::create(&options.store.clone().unwrap_or_default())?),
                pool: pool.unwrap_or(rows::POOL),
            },
        })
    }

    /// The name and version of the software.
    pub fn version(&self) -> Result<String, RunError> {
        match self {
            Servers::Tenure(deployment) => Ok(deployment.environment().software()),
            Servers::Etcd(_) => etcd::version(etcd::PROGRAM),
            Servers::Rows { database, pool } => rows::version(database, *pool),
        }
    }

    /// The server processes. Empty for external servers.
    pub fn pids(&self) -> Vec<u32> {
        match self {
            Servers::Tenure(deployment) => deployment.pids(),
            Servers::Etcd(etcd) => etcd.pids(),
            Servers::Rows { database, .. } => database.pid().into_iter().collect(),
        }
    }

    /// How the holders of the load test reach these servers.
    pub fn access(&self) -> Access {
        let base = Access { namespace: api::NAMESPACE_DEFAULT.to_owned(), ..Access::default() };
        match self {
            Servers::Tenure(deployment) => Access {
                endpoints: deployment.connector.endpoints.iter().map(ToString::to_string).collect(),
                trust: deployment.connector.trust.clone(),
                token: deployment.connector.token.clone(),
                juju: (deployment.protocol == Protocol::Juju).then(login),
                ..base
            },
            Servers::Etcd(etcd) => Access { service: Contender::Etcd, endpoints: etcd.urls.clone(), ..base },
            Servers::Rows { database, pool } => Access::rows(&database.url, *pool),
        }
    }
}

/// The model that benchmarks log in to. Their servers accept any model.
const MODEL: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";

/// The login of benchmarks. Their servers require no password.
pub fn login() -> Login {
    Login { model: MODEL.to_owned(), unit: "bench/0".to_owned(), password: String::new() }
}
