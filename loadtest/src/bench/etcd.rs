//! etcd as a closed-loop service. Each holder has a gRPC connection and makes the same calls as
//! etcd's client libraries.

use std::collections::BTreeMap;

use super::closed_loop::{Holder, Service};
use super::{broken, tenure};
use crate::RunError;
use crate::etcd::client::{ClaimOutcome, Client, KeepAlive};
use crate::etcd::servers::EtcdCluster;

/// The same ttl as for Tenure.
const TTL_S: i64 = tenure::TTL.as_secs().cast_signed();

impl Service for EtcdCluster {
    type Holder = EtcdHolder;

    async fn connect(&self, number: usize) -> Result<EtcdHolder, RunError> {
        let url = &self.urls[number % self.urls.len()];
        let mut client = Client::connect(url).await.map_err(broken)?;
        let keep_alive = client.keep_alive().await.map_err(broken)?;
        Ok(EtcdHolder { client, keep_alive, holder: format!("holder-{number}"), leases: Vec::new() })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        let mut client = Client::connect(&self.urls[0]).await.map_err(broken)?;
        let keys = client.keys(prefix).await.map_err(broken)?;
        Ok(keys.into_iter().map(|(key, lease)| (key, lease.cast_unsigned())).collect())
    }
}

/// A holder's connection, and the leases that it has.
pub(super) struct EtcdHolder {
    client: Client,
    keep_alive: KeepAlive,
    holder: String,
    leases: Vec<(String, i64)>,
}

impl Holder for EtcdHolder {
    async fn claim(&mut self, name: String) -> Result<(), RunError> {
        match self.client.claim(&name, &self.holder, TTL_S).await.map_err(broken)? {
            ClaimOutcome::Created(id) => {
                self.leases.push((name, id));
                Ok(())
            }
            ClaimOutcome::Held(_) => Err(broken(format!("{name} is already held"))),
        }
    }

    fn turns(&self) -> usize {
        self.leases.len()
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, RunError> {
        let (name, id) = &self.leases[turn];
        if self.keep_alive.extend(*id).await.map_err(broken)? {
            Ok(1)
        } else {
            Err(broken(format!("{name} has lost lease {id}")))
        }
    }

    fn held_leases(&self) -> Vec<(String, u64)> {
        self.leases.iter().map(|(name, id)| (name.clone(), id.cast_unsigned())).collect()
    }
}
