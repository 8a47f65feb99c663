//! The running servers of any service that the load test's holders support.

use std::collections::BTreeMap;

use super::closed_loop::Service;
use super::etcd::Etcd;
use super::tenure::Tenure;
use super::{Contender, Deployment, Protocol, ServerOptions, agents};
use crate::RunError;
use crate::etcd::servers::{self as etcd, EtcdCluster};
use crate::postgres::Database;
use crate::postgres::rows::{self, Pool};
use crate::workload::Access;

/// The servers of one round. Dropping this stops the temporary ones.
pub(crate) enum Servers {
    Tenure(Box<Deployment>),
    Etcd(EtcdCluster),
    Rows { database: Box<Database>, pool: usize },
}

impl Servers {
    /// Starts a service. `members` applies only to Tenure, and `pool` only to `postgres-rows`.
    pub(crate) fn start(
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
    pub(crate) fn version(&self) -> Result<String, RunError> {
        match self {
            Servers::Tenure(deployment) => Ok(deployment.environment().software()),
            Servers::Etcd(_) => etcd::version(etcd::PROGRAM),
            Servers::Rows { database, pool } => rows::version(database, *pool),
        }
    }

    /// The server processes. Empty for external servers.
    pub(crate) fn pids(&self) -> Vec<u32> {
        match self {
            Servers::Tenure(deployment) => deployment.pids(),
            Servers::Etcd(etcd) => etcd.pids(),
            Servers::Rows { database, .. } => database.pid().into_iter().collect(),
        }
    }

    /// How the holders of the load test reach these servers.
    pub(crate) fn access(&self) -> Access {
        let base = Access { namespace: api::NAMESPACE_DEFAULT.to_owned(), ..Access::default() };
        match self {
            Servers::Tenure(deployment) => Access {
                endpoints: deployment.connector.endpoints.iter().map(ToString::to_string).collect(),
                trust: deployment.connector.trust.clone(),
                token: deployment.connector.token.clone(),
                juju: (deployment.protocol == Protocol::Juju).then(agents::login),
                ..base
            },
            Servers::Etcd(etcd) => Access { service: Contender::Etcd, endpoints: etcd.urls.clone(), ..base },
            Servers::Rows { database, pool } => Access::rows(&database.url, *pool),
        }
    }

    /// Lists the held leases under `prefix`, with their tokens.
    pub(super) async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        match self {
            Servers::Tenure(deployment) => Tenure::at(deployment).held(prefix).await,
            Servers::Etcd(etcd) => Etcd { urls: etcd.urls.clone(), ..Etcd::default() }.held(prefix).await,
            Servers::Rows { database, .. } => Pool::open(&database.url, 1).await?.list(prefix).await,
        }
    }
}
