//! The running servers of any service under test.

use std::collections::BTreeMap;

use super::closed_loop::{Load, Service};
use super::rounds::Round;
use super::tenure::Tenure;
use super::{Contender, Deployment, Protocol, ServerOptions, agents, on_one_thread};
use crate::RunError;
use crate::etcd::servers::EtcdCluster;
use crate::workload::Access;

/// The servers of one round. Dropping this stops the temporary ones.
pub(crate) enum Servers {
    Tenure(Box<Deployment>),
    Etcd(EtcdCluster),
}

impl Servers {
    /// Starts a service. `members` applies only to Tenure.
    pub(crate) fn start(
        service: Contender,
        options: &ServerOptions,
        members: u64,
    ) -> Result<Servers, RunError> {
        Ok(match service {
            Contender::Tenure => Servers::Tenure(Box::new(Deployment::find(options, members)?)),
            Contender::Etcd => Servers::Etcd(EtcdCluster::start()?),
        })
    }

    /// The server processes. Empty for external servers.
    pub(crate) fn pids(&self) -> Vec<u32> {
        match self {
            Servers::Tenure(deployment) => deployment.pids(),
            Servers::Etcd(etcd) => etcd.pids(),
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
            }
        })
    }

    /// Lists the held leases under `prefix`, with their tokens.
    pub(super) async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        match self {
            Servers::Tenure(deployment) => Tenure::at(deployment).held(prefix).await,
            Servers::Etcd(etcd) => etcd.held(prefix).await,
        }
    }
}
