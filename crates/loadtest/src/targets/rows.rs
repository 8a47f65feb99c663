//! The target `postgres-rows`. Holders share their process's connection pool. A waiter sleeps until
//! the lease is due to expire and then reads it again, which is the cheapest way to wait.

use std::rc::Rc;
use std::time::Duration;

use tokio::sync::OnceCell;
use tokio::time::sleep;

use crate::postgres::rows::Pool;
use crate::target::{Attempt, CallError, GrantInfo, HolderSpec, Session, Target, within_deadline};
use crate::workload::Access;
use crate::{RunError, broken, clock};

/// The database of a share.
pub(crate) struct RowsTarget {
    access: Access,
    /// Opened by the first holder.
    pool: OnceCell<Rc<Pool>>,
}

impl RowsTarget {
    pub(crate) fn new(access: &Access) -> RowsTarget {
        RowsTarget { access: access.clone(), pool: OnceCell::new() }
    }

    async fn open(&self) -> Result<Rc<Pool>, RunError> {
        let url = self.access.token.as_ref().map_or("", |url| &url.0).parse().map_err(broken)?;
        Pool::open(&url, self.access.pool.unwrap_or(1)).await.map(Rc::new)
    }
}

impl Target for RowsTarget {
    type Session = RowsSession;

    async fn connect(&self, spec: &HolderSpec) -> Result<RowsSession, String> {
        let pool = self.pool.get_or_try_init(|| self.open()).await.map_err(|error| error.to_string())?;
        Ok(RowsSession { pool: Rc::clone(pool), spec: spec.clone(), ttl: Duration::from_millis(spec.ttl_ms) })
    }
}

/// One holder's use of the pool.
pub(crate) struct RowsSession {
    pool: Rc<Pool>,
    spec: HolderSpec,
    ttl: Duration,
}

impl Session for RowsSession {
    // If an unanswered attempt succeeded, its row blocks the retry until it expires.
    async fn claim(&mut self, _: Attempt) -> Result<GrantInfo, CallError> {
        let until = clock::now().plus(self.ttl);
        let token = call(self.pool.claim(&self.spec.lease, &self.spec.holder, self.ttl)).await?;
        token.map(|token| GrantInfo { token, until }).ok_or(CallError::Held { after: None })
    }

    async fn extend(&mut self, token: u64) -> Result<GrantInfo, CallError> {
        let until = clock::now().plus(self.ttl);
        let is_held = call(self.pool.extend(&self.spec.lease, token, self.ttl)).await?;
        is_held.then_some(GrantInfo { token, until }).ok_or(CallError::Lost)
    }

    async fn wait(&mut self, _: Option<u64>) -> Result<(), CallError> {
        while let Some(remaining) = call(self.pool.remaining(&self.spec.lease)).await? {
            sleep(remaining).await;
        }
        Ok(())
    }
}

async fn call<T>(query: impl Future<Output = Result<T, RunError>>) -> Result<T, CallError> {
    within_deadline(query).await?.map_err(|error| CallError::Unknown { why: error.to_string() })
}
