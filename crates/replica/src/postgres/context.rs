//! The data that the engine's tasks and the driver share.
//!
//! No other lock is taken while `control` is held.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use std::time::Duration;

use futures_channel::oneshot;
use futures_util::task::AtomicWaker;
use lease::Ttl;
use lease::batches::Batch;
use openraft_rt::AsyncRuntime;

use super::database::{
    About, Database, DatabaseError, DatabaseErrorKind, DatabaseFuture, DatabaseStatus, SCHEMA_VERSION, Server,
};
use super::error::StoreError;
use super::isolation::Isolation;
use crate::clock::Mono;
use crate::engine::{Leadership, ProposeResult};
use crate::shared::Shared;

/// The floor of the timeout of a small statement.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(2);
/// The shortest time between two logged database errors.
const REPORT_INTERVAL: Ttl = Ttl::from_millis(5_000);

/// One server's view of its cluster.
pub(super) struct Context {
    pub(super) shared: Arc<Shared>,
    pub(super) database: Arc<dyn Database>,
    pub(super) cluster: u128,
    /// This server's registration at startup. `control` has the current value of `drains`.
    pub(super) me: Server,
    control: Mutex<Control>,
    is_woken: AtomicBool,
    log_task: AtomicWaker,
}

/// The requests to the log task, and its published state.
#[derive(Default)]
pub(super) struct Control {
    /// Only the log task changes it.
    pub(super) leadership: Leadership,
    /// Empty unless this server leads.
    pub(super) requests: Requests,
    /// When this server last saw the log grow, or learned that it cannot grow for lack of space.
    pub(super) contact_at: Option<Mono>,
    /// When this server last read the end of the log while its leader waited for a slow commit.
    pub(super) checked_at: Option<Mono>,
    /// The other server that has lately answered a probe as the leader.
    pub(super) live_leader: Option<u64>,
    /// Whether another server has sent a frame in the current round of probes.
    pub(super) has_peer_frame: bool,
    /// Whether the leader or all peers are silent. Probes and registrations are then more frequent.
    pub(super) misses_peers: bool,
    /// Whether peers or clients reach this server.
    pub(super) isolation: Isolation,
    /// When the leader first sent its oldest unconfirmed entry.
    pub(super) unconfirmed_since: Option<Mono>,
    /// The database's disk-full error. Set when an append fails, and cleared by the next new entry.
    pub(super) disk_full: Option<String>,
    /// Whether this server is draining.
    pub(super) drains: bool,
    /// No automatic leadership transfer starts before this time.
    pub(super) transfer_not_before: Mono,
    /// No database error is logged before this time.
    report_not_before: Mono,
}

/// The requests that wait for an entry. Dropping a sender reports an unknown outcome.
#[derive(Default)]
pub(super) struct Requests {
    /// Batches of the current term, in order.
    pub(super) batches: VecDeque<(Arc<Batch>, oneshot::Sender<ProposeResult>)>,
    /// Read barriers.
    pub(super) barriers: Vec<oneshot::Sender<()>>,
    /// A request to end the term.
    pub(super) transfer: Option<Transfer>,
}

/// A leadership transfer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Transfer {
    /// The next leader; `None` for any other server.
    pub(super) successor: Option<u64>,
}

impl Context {
    pub(super) fn new(
        shared: Arc<Shared>,
        database: Arc<dyn Database>,
        cluster: u128,
        me: Server,
    ) -> Context {
        let control = Mutex::new(Control { drains: me.drains, ..Control::default() });
        Context {
            shared,
            database,
            cluster,
            me,
            control,
            is_woken: AtomicBool::new(false),
            log_task: AtomicWaker::new(),
        }
    }

    // Poisoning is harmless: no update can panic halfway.
    pub(super) fn control(&self) -> MutexGuard<'_, Control> {
        self.control.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn now(&self) -> Mono {
        self.shared.clock.now()
    }

    pub(super) fn leadership(&self) -> Leadership {
        self.control().leadership
    }

    /// The timeout of a small statement.
    pub(super) fn statement_timeout(&self) -> Duration {
        self.shared.timing.slowdown().stretch(STATEMENT_TIMEOUT)
    }

    /// Whether this server should lead only if no other can: it is draining, or its clocks
    /// disagree.
    pub(super) fn is_reluctant(&self) -> bool {
        self.shared.clock.strays() || self.control().drains
    }

    /// Publishes the leader of `term`, which has just appended an entry.
    pub(super) fn note_leader(&self, term: u64, leader: Option<u64>) {
        let now = self.now();
        let mut control = self.control();
        control.leadership = Leadership { term, leader, leads: leader == Some(self.me.id) };
        control.contact_at = Some(now);
        control.disk_full = None;
        drop(control);
        self.shared.poke();
    }

    /// Publishes that no leader is known, and rejects the requests that have no entry yet.
    pub(super) fn forget_leader(&self) {
        let mut control = self.control();
        control.leadership = Leadership { leader: None, leads: false, ..control.leadership };
        control.unconfirmed_since = None;
        let requests = std::mem::take(&mut control.requests);
        drop(control);
        for (_, reply) in requests.batches {
            _ = reply.send(ProposeResult::NotAppended);
        }
        self.shared.poke();
    }

    /// Asks the leader to end its term. Returns false if this server does not lead.
    pub(super) fn request_transfer(&self, successor: Option<u64>) -> bool {
        let mut control = self.control();
        let leads = control.leadership.leads;
        control.requests.transfer = leads.then_some(Transfer { successor });
        drop(control);
        self.wake();
        leads
    }

    /// Wakes the log task: a leader takes its requests, and a follower polls.
    pub(super) fn wake(&self) {
        self.is_woken.store(true, Ordering::Release);
        self.log_task.wake();
    }

    /// Waits for [`Context::wake`]. Only the log task may call it.
    pub(super) async fn woken(&self) {
        poll_fn(|cx| {
            self.log_task.register(cx.waker());
            if self.is_woken.swap(false, Ordering::AcqRel) { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    /// Ends the replica after a fatal error, and logs any other.
    pub(super) fn report(&self, error: &StoreError) {
        if error.is_fatal() {
            return self.shared.end_because(error.to_string());
        }
        let now = self.now();
        if self.control().report_not_before <= now {
            self.control().report_not_before = now.after(REPORT_INTERVAL);
            tracing::warn!(%error, "a database statement failed: retrying");
        }
    }

    /// Checks that the database is a primary, with a schema of this cluster that this program may
    /// use.
    pub(super) async fn check_database<R: AsyncRuntime>(
        &self,
        timeout: Duration,
    ) -> Result<DatabaseStatus, StoreError> {
        self.check_schema::<R>(timeout).await?;
        let status = within::<R, _>(timeout, self.database.look()).await?;
        if status.in_recovery { Err(StoreError::Standby) } else { Ok(status) }
    }

    /// Checks that the schema is of this cluster, and that this program may use it.
    pub(super) async fn check_schema<R: AsyncRuntime>(&self, timeout: Duration) -> Result<(), StoreError> {
        let found = usable_cluster(within::<R, _>(timeout, self.database.about()).await?)?;
        if found == self.cluster {
            Ok(())
        } else {
            Err(StoreError::OtherCluster { found, expected: self.cluster })
        }
    }

    /// Handles the error of an append, so that the next attempt can succeed or clients learn why
    /// not.
    pub(super) async fn handle_append_error<R: AsyncRuntime>(&self, error: DatabaseError) {
        match error.kind {
            DatabaseErrorKind::LockTimeout if !lease::planted!(WriterNotUnblocked) => {
                match within::<R, _>(self.statement_timeout(), self.database.unblock()).await {
                    Ok(0) => {}
                    Ok(sessions) => tracing::warn!(sessions, "ended database sessions that blocked the log"),
                    Err(error) => self.report(&error.into()),
                }
            }
            DatabaseErrorKind::DiskFull => {
                let now = self.now();
                let mut control = self.control();
                control.disk_full = Some(error.message.clone());
                // Count this error as contact. Otherwise clients would be redirected to other
                // servers, which use the same full database.
                control.contact_at = Some(now);
                drop(control);
                self.shared.poke();
            }
            _ => {}
        }
        self.report(&error.into());
    }
}

/// The schema's cluster id, if this program may use the schema.
pub(super) fn usable_cluster(about: About) -> Result<u128, StoreError> {
    let needed = about.schema_version_min;
    if needed > SCHEMA_VERSION { Err(StoreError::NewerSchema { needed }) } else { Ok(about.cluster) }
}

/// Awaits a statement, and gives up after `timeout`.
pub(super) async fn within<R: AsyncRuntime, T>(
    timeout: Duration,
    statement: DatabaseFuture<T>,
) -> Result<T, DatabaseError> {
    R::timeout(timeout, statement).await.unwrap_or_else(|_| Err(timed_out(timeout)))
}

/// The error of a statement that got no response within `timeout`.
pub(super) fn timed_out(timeout: Duration) -> DatabaseError {
    let message = format!(
        "the database did not respond within {timeout:?}: check its load, its synchronous standby and \
         the network"
    );
    DatabaseError { kind: DatabaseErrorKind::Connection, message }
}
