//! etcd, or Tenure's etcd port, as a closed-loop service. Holders make the same gRPC calls as
//! etcd's client libraries.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use loadtest::etcd::client::{Client, KeepAlive};
use loadtest::{RunError, broken};

use super::closed_loop::{Holder, Service};

/// Keys that a holder creates at once during setup. At most `CONCURRENCY` holders do so together,
/// which stays below the 5,000 unapplied entries at which etcd rejects requests.
const SETUP_KEYS: usize = 32;

/// The etcd members that holders connect to, and how holders use them.
#[derive(Default)]
pub(super) struct Etcd {
    pub(super) urls: Vec<String>,
    /// Whether the holders of a connection share one keep-alive stream.
    pub(super) shares_stream: bool,
    /// Whether all keys of a holder share one etcd lease.
    pub(super) shares_lease: bool,
}

impl Service for Etcd {
    type Holder = EtcdHolder;

    async fn connect(
        &self,
        number: usize,
        ttl: Duration,
        shared: Option<&EtcdHolder>,
    ) -> Result<EtcdHolder, RunError> {
        let mut client = match shared {
            Some(other) => other.client.clone(),
            None => Client::connect(&self.urls[number % self.urls.len()]).await.map_err(broken)?,
        };
        let keep_alive = match shared {
            Some(other) if self.shares_stream => other.keep_alive.clone(),
            _ => client.keep_alive().await.map_err(broken)?,
        };
        let ttl_s = ttl.as_secs().cast_signed();
        let session = if self.shares_lease { Some(client.grant(ttl_s).await.map_err(broken)?) } else { None };
        Ok(EtcdHolder {
            client,
            keep_alive,
            session,
            ttl_s,
            holder: format!("holder-{number}"),
            keys: Vec::new(),
        })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        let mut client = Client::connect(&self.urls[0]).await.map_err(broken)?;
        let keys = client.keys(prefix).await.map_err(broken)?;
        Ok(keys.into_iter().map(|(key, lease)| (key, lease.cast_unsigned())).collect())
    }
}

/// A holder's connection and keys.
pub(super) struct EtcdHolder {
    client: Client,
    keep_alive: KeepAlive,
    /// The etcd lease of all keys, if they share one.
    session: Option<i64>,
    ttl_s: i64,
    holder: String,
    /// Each key, and the id of its etcd lease.
    keys: Vec<(String, i64)>,
}

impl EtcdHolder {
    /// Pairs a key with the session's etcd lease, or with a new one.
    async fn with_lease(&self, key: String) -> Result<(String, i64), RunError> {
        match self.session {
            Some(id) => Ok((key, id)),
            None => Ok((key, self.client.clone().grant(self.ttl_s).await.map_err(broken)?)),
        }
    }

    async fn create(&mut self, keys: Vec<(String, i64)>) -> Result<(), RunError> {
        if self.client.create(&keys, &self.holder).await.map_err(broken)?.is_some() {
            return Err(broken(format!("one of these keys is already held: {keys:?}")));
        }
        self.keys.extend(keys);
        Ok(())
    }
}

impl Holder for EtcdHolder {
    async fn claim(&mut self, name: String) -> Result<(), RunError> {
        let key = self.with_lease(name).await?;
        self.create(vec![key]).await
    }

    async fn claim_all(&mut self, names: Vec<String>) -> Result<(), RunError> {
        for names in names.chunks(SETUP_KEYS) {
            let keys = try_join_all(names.iter().map(|name| self.with_lease(name.clone()))).await?;
            self.create(keys).await?;
        }
        Ok(())
    }

    fn turns(&self) -> usize {
        if self.session.is_some() { self.keys.len().min(1) } else { self.keys.len() }
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, RunError> {
        let (name, id) = &self.keys[turn];
        if !self.keep_alive.extend(*id).await.map_err(broken)? {
            return Err(broken(format!("{name} has lost lease {id}")));
        }
        Ok(if self.session.is_some() { self.keys.len() } else { 1 })
    }

    fn held_leases(&self) -> Vec<(String, u64)> {
        self.keys.iter().map(|(name, id)| (name.clone(), id.cast_unsigned())).collect()
    }
}
