//! Waiters that queue for held leases. Each has its own connection, like the standby instances of a
//! real fleet.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use client::{Acquire, Options, Session};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::task::JoinHandle;

use super::broken;
use super::connector::Connector;
use crate::RunError;

/// A session returns to its preferred member one to two times this long after that member is back.
pub(super) const HOME_AFTER: Duration = Duration::from_secs(1);
/// Number of waiters that connect concurrently.
const AT_ONCE: usize = 256;
/// One in this many waiters reconnects in each wave.
const WAVE: usize = 3;

/// The waiters, and the number of grants that they received.
pub(super) struct Crowd {
    connector: Connector,
    patience: Duration,
    waiters: Vec<Waiter>,
    granted: Arc<AtomicU64>,
}

struct Waiter {
    number: usize,
    lease: String,
    session: Session,
    task: JoinHandle<()>,
}

impl Crowd {
    /// Queues `each` waiters for every lease, spread evenly over the members.
    pub(super) async fn gather(
        leases: Range<usize>,
        each: usize,
        lease: impl Fn(usize) -> String,
        connector: &Connector,
        patience: Duration,
    ) -> Result<Crowd, RunError> {
        let mut crowd =
            Crowd { connector: connector.clone(), patience, waiters: Vec::new(), granted: Arc::default() };
        let wanted = leases.flat_map(|number| std::iter::repeat_n(lease(number), each)).enumerate().collect();
        crowd.waiters = crowd.come(wanted).await?;
        Ok(crowd)
    }

    /// Drops the connections of a third of the waiters, and reconnects them immediately.
    pub(super) async fn stir(&mut self, wave: usize) -> Result<(), RunError> {
        let (gone, stay): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.waiters).into_iter().partition(|it| it.number % WAVE == wave % WAVE);
        self.waiters = stay;
        let again = gone.into_iter().map(|waiter| {
            waiter.task.abort();
            drop(waiter.session);
            (waiter.number, waiter.lease)
        });
        let came = self.come(again.collect()).await?;
        self.waiters.extend(came);
        Ok(())
    }

    /// Number of connections.
    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    /// Disconnects all waiters, and returns how many grants they received.
    pub(super) async fn disperse(self) -> u64 {
        stream::iter(self.waiters)
            .for_each_concurrent(AT_ONCE, async |waiter| {
                waiter.task.abort();
                waiter.session.close().await;
            })
            .await;
        self.granted.load(Ordering::Acquire)
    }

    async fn come(&self, wanted: Vec<(usize, String)>) -> Result<Vec<Waiter>, RunError> {
        let come = |(number, lease)| self.comes(number, lease);
        stream::iter(wanted).map(come).buffer_unordered(AT_ONCE).try_collect().await
    }

    async fn comes(&self, number: usize, lease: String) -> Result<Waiter, RunError> {
        let options = Options { home_after: HOME_AFTER, ..self.connector.options(number, self.patience) };
        let session = Session::connect(options).await.map_err(broken)?;
        let acquire = Acquire::new(lease.clone(), format!("waiter-{number}"));
        let (waiting, granted) = (session.clone(), Arc::clone(&self.granted));
        let task = tokio::spawn(async move {
            if waiting.acquire(acquire).await.into_result().is_ok() {
                granted.fetch_add(1, Ordering::AcqRel);
            }
        });
        Ok(Waiter { number, lease, session, task })
    }
}
