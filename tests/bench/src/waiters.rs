//! Waiters that queue for held leases. Each has its own connection, like the standby instances of a
//! real fleet.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use loadtest::connector::Connector;
use loadtest::{RunError, broken};
use tenure_client::{Acquire, Options, Session};
use tokio::task::JoinHandle;

/// Once its preferred member is back, a session returns to it after a delay between this value and
/// twice this value.
pub(super) const HOME_AFTER: Duration = Duration::from_secs(1);
/// Number of waiters that connect concurrently.
const CONCURRENCY: usize = 256;
/// One in this many waiters reconnects in each wave.
const WAVE: usize = 3;

/// The waiters, and the number of grants that they received.
pub(super) struct WaiterPool {
    connector: Connector,
    time_limit: Duration,
    waiters: Vec<Waiter>,
    granted: Arc<AtomicU64>,
}

struct Waiter {
    number: usize,
    lease: String,
    session: Session,
    task: JoinHandle<()>,
}

impl WaiterPool {
    /// Queues `each` waiters for every lease, spread evenly over the members.
    pub(super) async fn start(
        leases: Range<usize>,
        each: usize,
        lease: impl Fn(usize) -> String,
        connector: &Connector,
        time_limit: Duration,
    ) -> Result<WaiterPool, RunError> {
        let mut pool = WaiterPool {
            connector: connector.clone(),
            time_limit,
            waiters: Vec::new(),
            granted: Arc::default(),
        };
        let wanted = leases.flat_map(|number| std::iter::repeat_n(lease(number), each)).enumerate().collect();
        pool.waiters = pool.add(wanted).await?;
        Ok(pool)
    }

    /// Drops the connections of a third of the waiters, and reconnects them immediately.
    pub(super) async fn reconnect_wave(&mut self, wave: usize) -> Result<(), RunError> {
        let (gone, stay): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.waiters).into_iter().partition(|it| it.number % WAVE == wave % WAVE);
        self.waiters = stay;
        let again = gone.into_iter().map(|waiter| {
            waiter.task.abort();
            drop(waiter.session);
            (waiter.number, waiter.lease)
        });
        let connected = self.add(again.collect()).await?;
        self.waiters.extend(connected);
        Ok(())
    }

    /// Number of connections.
    pub(super) fn len(&self) -> usize {
        self.waiters.len()
    }

    /// Disconnects all waiters, and returns how many grants they received.
    pub(super) async fn close(self) -> u64 {
        stream::iter(self.waiters)
            .for_each_concurrent(CONCURRENCY, async |waiter| {
                waiter.task.abort();
                waiter.session.close().await;
            })
            .await;
        self.granted.load(Ordering::Acquire)
    }

    async fn add(&self, wanted: Vec<(usize, String)>) -> Result<Vec<Waiter>, RunError> {
        let connecting = |(number, lease)| self.connect_one(number, lease);
        stream::iter(wanted).map(connecting).buffer_unordered(CONCURRENCY).try_collect().await
    }

    async fn connect_one(&self, number: usize, lease: String) -> Result<Waiter, RunError> {
        let options = Options {
            home_after: HOME_AFTER,
            ..self.connector.options_with_deadline(number, self.time_limit)
        };
        let session = Session::connect(options).await.map_err(broken)?;
        let acquire = Acquire {
            namespace: api::NAMESPACE_DEFAULT.to_owned(),
            ..Acquire::new(lease.clone(), format!("waiter-{number}"))
        };
        let (waiting, granted) = (session.clone(), Arc::clone(&self.granted));
        let task = tokio::spawn(async move {
            if waiting.acquire(acquire).await.is_ok() {
                granted.fetch_add(1, Ordering::AcqRel);
            }
        });
        Ok(Waiter { number, lease, session, task })
    }
}
