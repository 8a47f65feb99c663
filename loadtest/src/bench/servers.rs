//! The running servers of any service under test.

use std::collections::BTreeMap;
use std::rc::Rc;

use super::closed_loop::{Load, Service};
use super::rounds::Round;
use super::tenure::Tenure;
use super::{Contender, Deployment, Protocol, ServerOptions, agents, on_one_thread};
use crate::RunError;
use crate::etcd::servers::EtcdCluster;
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
            Contender::Etcd => Servers::Etcd(EtcdCluster::start()?),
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
            Servers::Etcd(_) => crate::etcd::servers::version(),
            Servers::Rows { database, pool } => {
                Ok(format!("rows in {}, pool of {pool}", database.version()?))
            }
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

    /// Runs one round of a closed loop, with all holders on this thread.
    pub(super) fn closed_loop(&self, load: Load) -> Result<Round, RunError> {
        let pids = self.pids();
        on_one_thread(async {
            match self {
                Servers::Tenure(deployment) => {
                    load.round(&Tenure::at(deployment).with_frame(load.frame), &pids).await
                }
                Servers::Etcd(etcd) => load.round(etcd, &pids).await,
                Servers::Rows { database, pool } => {
                    load.round(&Rc::new(Pool::open(&database.url, *pool).await?), &pids).await
                }
            }
        })
    }

    /// Lists the held leases under `prefix`, with their tokens.
    pub(super) async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        match self {
            Servers::Tenure(deployment) => Tenure::at(deployment).held(prefix).await,
            Servers::Etcd(etcd) => etcd.held(prefix).await,
            Servers::Rows { database, .. } => Pool::open(&database.url, 1).await?.list(prefix).await,
        }
    }
}
