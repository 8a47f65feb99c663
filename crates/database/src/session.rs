//! A connection that is opened on demand, and replaced when it fails.
//!
//! ```text
//!   closed ──a call──▶ connecting ──▶ open ──idle, lost, read-only, or a call was dropped──▶ closed
//! ```
//!
//! Concurrent calls share the connection, and are pipelined unless it leads to a pooler. An idle
//! connection closes, so that a follower keeps only the one on which it polls.
//!
//! The callers set the time limits: a call that is dropped before its response retires the
//! connection, which may be black-holed. Connecting continues in a task, so a login may take longer
//! than any caller waits.

use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::task::JoinHandle;

use crate::about::{AboutRow, Owner};
use crate::connect::{connect, within};
use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::url::Url;

/// The time limit for the first statements on a new connection.
const GREETING_TIME_MAX: Duration = Duration::from_secs(5);
/// A connection closes after one to two such periods without a call.
const IDLE_PERIOD: Duration = Duration::from_secs(5);

/// Makes the backend exit if its connection closes while it waits for a lock. Otherwise retired
/// connections would use up `max_connections` during a `VACUUM FULL`. The setting exists from
/// PostgreSQL 14.
const DETECT_CLOSE: &str = "SELECT set_config('client_connection_check_interval', '1s', false)
    WHERE current_setting('client_connection_check_interval', true) = '0'";

const START_TIME: &str = "SELECT (extract(epoch FROM pg_postmaster_start_time()) * 1e6)::bigint";

pub(crate) struct Session {
    url: Url,
    owner: Owner,
    /// The lock is fair, so calls keep their order while they wait for a connection.
    state: Arc<Mutex<State>>,
    /// The start time of the server that this session or a sibling reached last, or 0. Connections
    /// to any other server are retired, so that none stays on a replaced primary.
    primary: Arc<AtomicI64>,
}

enum State {
    Closed,
    Connecting(JoinHandle<Result<Link, Error>>),
    Open(Arc<Link>),
}

struct Link {
    connection: Arc<Connection>,
    /// The server's start time in microseconds, which tells servers apart behind one address.
    server: i64,
    /// Whether the schema had the expected owner and version when the connection was opened.
    schema_check: Result<(), Error>,
    /// Behind a pooler, each call holds this lock: pgbouncer 1.18 can leave a large pipelined
    /// statement unanswered.
    turn: Option<Arc<Mutex<()>>>,
    /// Once set, new calls use another connection.
    retired: AtomicBool,
    /// Whether a call has begun in the current [`IDLE_PERIOD`].
    was_used: AtomicBool,
}

/// A call in progress. Dropping it retires its connection, unless the connection has proved usable.
struct Call<'a> {
    session: &'a Session,
    link: Arc<Link>,
    is_usable: bool,
    _turn: Option<OwnedMutexGuard<()>>,
}

impl Session {
    pub(crate) fn new(url: &Url, owner: Owner) -> Session {
        Session {
            url: url.clone(),
            owner,
            state: Arc::new(Mutex::new(State::Closed)),
            primary: Arc::default(),
        }
    }

    /// A session with its own connection, which moves to a new primary together with this one.
    pub(crate) fn sibling(&self) -> Session {
        Session { primary: Arc::clone(&self.primary), ..Session::new(&self.url, self.owner) }
    }

    /// Makes the next call look for the primary again.
    pub(crate) fn reconnect(&self) {
        self.primary.store(0, Ordering::Relaxed);
    }

    /// Runs `work` at most once, on a connection to the owner's schema.
    pub(crate) async fn run<T, F>(&self, work: impl FnOnce(Arc<Connection>) -> F) -> Result<T, Error>
    where
        F: Future<Output = Result<T, Error>>,
    {
        let call = self.begin().await?;
        call.link.schema_check.clone()?;
        let result = work(Arc::clone(&call.link.connection)).await;
        call.finish(result)
    }

    /// Reads `about`, even if it shows another cluster or a newer version.
    pub(crate) async fn about(&self) -> Result<AboutRow, Error> {
        let call = self.begin().await?;
        let result = AboutRow::read(&call.link.connection, self.url.schema(), self.owner.purpose).await;
        call.finish(result)
    }

    async fn begin(&self) -> Result<Call<'_>, Error> {
        let mut state = self.state.lock().await;
        // Wait for the previous call first, because it may retire the connection.
        if let State::Open(link) = &*state {
            drop(link.take_turn().await);
        }
        let primary = self.primary.load(Ordering::Relaxed);
        let link = loop {
            match &mut *state {
                State::Open(link) if link.is_open() && link.server == primary => break Arc::clone(link),
                State::Open(_) | State::Closed => {
                    *state = State::Connecting(tokio::spawn(Link::open(self.url.clone(), self.owner)));
                }
                State::Connecting(task) => {
                    let result = task.await;
                    *state = State::Closed;
                    let link = Arc::new(result.map_err(|error| Error::new(ErrorKind::Unreachable, error))??);
                    *state = State::Open(Arc::clone(&link));
                    self.primary.store(link.server, Ordering::Relaxed);
                    tokio::spawn(close_when_idle(Arc::downgrade(&self.state), Arc::downgrade(&link)));
                    break link;
                }
            }
        };
        link.was_used.store(true, Ordering::Relaxed);
        Ok(Call { session: self, _turn: link.take_turn().await, link, is_usable: false })
    }
}

/// Ends when the session no longer has this link.
async fn close_when_idle(state: Weak<Mutex<State>>, own: Weak<Link>) {
    loop {
        tokio::time::sleep(IDLE_PERIOD).await;
        let Some(state) = state.upgrade() else { return };
        let mut state = state.lock().await;
        let State::Open(link) = &*state else { return };
        if Arc::as_ptr(link) != own.as_ptr() {
            return;
        }
        let has_calls = Arc::strong_count(link) > 1;
        if !link.was_used.swap(has_calls, Ordering::Relaxed) && !has_calls {
            *state = State::Closed;
            return;
        }
    }
}

impl Link {
    async fn open(url: Url, owner: Owner) -> Result<Link, Error> {
        let mut connection = connect(&url).await?;
        let greeting = async {
            let is_direct = connection.is_direct().await?;
            if is_direct {
                connection.allow_prepared_statements();
                // Some platforms reject the setting. A lost connection also fails the next statement.
                let _ = connection.batch_execute(DETECT_CLOSE).await;
            }
            let server = connection.query_typed_one(START_TIME, &[]).await?.try_get(0)?;
            Ok((
                is_direct,
                server,
                AboutRow::read(&connection, url.schema(), owner.purpose).await?.check(owner),
            ))
        };
        let (is_direct, server, schema_check) = within(GREETING_TIME_MAX, greeting).await?;
        let turn = (!is_direct).then(Arc::default);
        Ok(Link {
            turn,
            connection: Arc::new(connection),
            server,
            schema_check,
            retired: AtomicBool::new(false),
            was_used: AtomicBool::new(false),
        })
    }

    async fn take_turn(&self) -> Option<OwnedMutexGuard<()>> {
        Some(self.turn.clone()?.lock_owned().await)
    }

    fn is_open(&self) -> bool {
        !self.retired.load(Ordering::Relaxed) && !self.connection.is_closed()
    }
}

impl Call<'_> {
    fn finish<T>(mut self, result: Result<T, Error>) -> Result<T, Error> {
        // After other errors, the next connection may find another primary or another schema.
        let is_ordinary =
            |error: &Error| error.kind() == ErrorKind::Statement && error.rollback_code().is_some();
        self.is_usable = result.as_ref().err().is_none_or(is_ordinary);
        result.map_err(|error| match error.kind() {
            // After the handshake, a TLS error is a lost connection: the statement may have committed.
            ErrorKind::Tls => Error::new(ErrorKind::Unreachable, "the TLS connection to PostgreSQL broke"),
            _ => error,
        })
    }
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        if self.is_usable {
            return;
        }
        self.link.retired.store(true, Ordering::Relaxed);
        // Close the socket without waiting for the next call, which may never come.
        if let Ok(mut state) = self.session.state.try_lock()
            && matches!(&*state, State::Open(link) if !link.is_open())
        {
            *state = State::Closed;
        }
    }
}
