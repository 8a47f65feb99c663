//! `postgres-rows` as a closed-loop service. All holders share one connection pool.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use loadtest::postgres::rows::Pool;
use loadtest::{RunError, broken};

use super::closed_loop::{Holder, Service};

impl Service for Rc<Pool> {
    type Holder = RowsHolder;

    async fn connect(
        &self,
        number: usize,
        ttl: Duration,
        _: Option<&RowsHolder>,
    ) -> Result<RowsHolder, RunError> {
        Ok(RowsHolder { pool: Rc::clone(self), holder: format!("holder-{number}"), ttl, leases: Vec::new() })
    }

    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError> {
        self.list(prefix).await
    }
}

/// A holder, and the name and token of each of its leases.
pub(super) struct RowsHolder {
    pool: Rc<Pool>,
    holder: String,
    ttl: Duration,
    leases: Vec<(String, u64)>,
}

impl Holder for RowsHolder {
    async fn claim(&mut self, name: String) -> Result<(), RunError> {
        let token = self.pool.claim(&name, &self.holder, self.ttl).await?;
        let token = token.ok_or_else(|| broken(format!("{name} is already held")))?;
        self.leases.push((name, token));
        Ok(())
    }

    fn turns(&self) -> usize {
        self.leases.len()
    }

    async fn extend(&mut self, turn: usize) -> Result<usize, RunError> {
        let (name, token) = &self.leases[turn];
        let is_held = self.pool.extend(name, *token, self.ttl).await?;
        is_held.then_some(1).ok_or_else(|| broken(format!("{name} has lost token {token}")))
    }

    fn held_leases(&self) -> Vec<(String, u64)> {
        self.leases.clone()
    }
}
