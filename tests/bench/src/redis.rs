//! Redis as a closed-loop service. It has no fencing tokens, so a key's value is its holder's
//! number.

pub(crate) mod client;
pub(crate) mod server;

use std::collections::BTreeMap;
use std::time::Duration;

use client::Client;
use loadtest::{RunError, broken};
use server::RedisServer;

use super::closed_loop::{Holder, Service};

impl Service for RedisServer {
    type Holder = RedisHolder;

    async fn connect(
        &self,
        number: usize,
        ttl: Duration,
        shared: Option<&RedisHolder>,
    ) -> Result<RedisHolder, RunError> {
        let client = match shared {
            Some(other) => other.client.clone(),
            None => self.client().await?,
        };
        Ok(RedisHolder { client, owner: number as u64, ttl, keys: Vec::new() })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        self.client().await?.list(prefix).await
    }
}

/// A holder's connection and keys.
pub(super) struct RedisHolder {
    client: Client,
    owner: u64,
    ttl: Duration,
    keys: Vec<String>,
}

impl Holder for RedisHolder {
    async fn claim(&mut self, name: String) -> Result<(), RunError> {
        if !self.client.claim(&name, self.owner, self.ttl).await? {
            return Err(broken(format!("{name} is already held")));
        }
        self.keys.push(name);
        Ok(())
    }

    fn turns(&self) -> usize {
        self.keys.len()
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, RunError> {
        let key = &self.keys[turn];
        let is_held = self.client.extend(key, self.owner, self.ttl).await?;
        is_held.then_some(1).ok_or_else(|| broken(format!("holder {} has lost {key}", self.owner)))
    }

    fn held_leases(&self) -> Vec<(String, u64)> {
        self.keys.iter().map(|key| (key.clone(), self.owner)).collect()
    }
}
