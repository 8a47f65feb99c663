//! The log, the snapshots and the server list of a cluster that is stored in PostgreSQL.
//!
//! This module only runs statements. The engine decides what they mean, and does all timeouts and
//! retries.

mod statements;
mod values;

use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use replica::postgres::{
    About, Append, AppendOutcome, DELETE_ENTRIES_MAX, Database, DatabaseErrorKind, DatabaseFuture,
    DatabaseStatus, Entry, FOLLOW_ENTRIES_MAX, Registration, Server, Snapshot,
};
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

use crate::about::{Owner, Purpose};
use crate::connection::Connection;
use crate::durability;
use crate::error::Error;
use crate::schema::qualify;
use crate::session::Session;
use crate::setup::{IfEmpty, prepare};
use crate::url::Url;
use values::{LogInstance, Parameter, bigint, bytea, text, uuid};

/// One cluster's schema. It opens up to three connections, on the runtime that first needs them.
/// Clones share the connections.
#[derive(Clone)]
pub struct Postgres {
    url: Url,
    owner: Owner,
    /// Only for appends, which may wait for a standby.
    appends: Arc<Session>,
    /// For snapshots and clean-up, which may be slow.
    bulk: Arc<Session>,
    /// For polls and all other short statements.
    polls: Arc<Session>,
    /// The log that [`Database::look`] last found on a primary. Appends to any other are rejected.
    log: Arc<Mutex<Option<LogInstance>>>,
    /// The error of the last [`Database::about`], if it failed.
    last_error: Arc<Mutex<Option<Error>>>,
    /// False once the database has forbidden [`Database::unblock`].
    may_terminate: Arc<AtomicBool>,
}

/// The result of a statement.
struct Response {
    rows: Vec<Row>,
    /// Whether a warning arrived meanwhile. It may belong to another pipelined statement.
    has_warning: bool,
}

impl Postgres {
    /// Opens the URL's schema, and creates it if necessary. If `cluster` is given, a new schema gets
    /// that id and an existing schema must have it.
    ///
    /// # Errors
    /// Connecting failed, the role lacks a privilege, or the schema is newer or has another use.
    pub async fn open(url: &Url, cluster: Option<u128>) -> Result<Postgres, Error> {
        Ok(Postgres::new(url, prepare(url, Purpose::Store, cluster, IfEmpty::Create).await?))
    }

    /// Like [`Postgres::open`], but creates nothing.
    ///
    /// # Errors
    /// As for [`Postgres::open`]. If the schema is missing or empty, the error has `remedy`.
    pub async fn open_existing(url: &Url, cluster: Option<u128>, remedy: &str) -> Result<Postgres, Error> {
        Ok(Postgres::new(url, prepare(url, Purpose::Store, cluster, IfEmpty::Refuse(remedy)).await?))
    }

    /// Prepares the URL's schema for a restore as `cluster`. [`Postgres::open`] refuses the schema
    /// until [`Database::restore`] succeeds, so an interrupted restore cannot become an empty
    /// cluster. An existing schema keeps its fences and privileges.
    ///
    /// # Errors
    /// As for [`Postgres::open`], or a server has led on this schema.
    pub async fn open_for_restore(url: &Url, cluster: u128) -> Result<Postgres, Error> {
        Ok(Postgres::new(url, prepare(url, Purpose::Restore, Some(cluster), IfEmpty::Create).await?))
    }

    fn new(url: &Url, owner: Owner) -> Postgres {
        let appends = Session::new(url, owner);
        let (bulk, polls) = (Arc::new(appends.sibling()), Arc::new(appends.sibling()));
        Postgres {
            url: url.clone(),
            owner,
            appends: Arc::new(appends),
            bulk,
            polls,
            log: Arc::default(),
            last_error: Arc::default(),
            may_terminate: Arc::new(AtomicBool::new(true)),
        }
    }

    /// The cluster's id.
    pub fn cluster(&self) -> u128 {
        self.owner.cluster
    }

    /// Why the last check of the schema failed. A running engine checks it every second.
    pub fn last_error(&self) -> Option<Error> {
        lock(&self.last_error).clone()
    }

    /// Runs one statement in one round trip, and converts its response after the commit.
    fn call<T: 'static>(
        &self,
        session: &Arc<Session>,
        sql: &str,
        parameters: Vec<Parameter>,
        convert: fn(Response) -> Result<T, Error>,
    ) -> DatabaseFuture<T> {
        let is_frequent = statements::FREQUENT.contains(&sql);
        let (session, sql) = (Arc::clone(session), qualify(sql, self.url.schema()));
        Box::pin(async move {
            let response = session.run(|connection| async move {
                let warnings = connection.warnings();
                let parameters = values::borrow(&parameters);
                let rows = if is_frequent {
                    connection.query_frequent(&sql, &parameters).await
                } else {
                    connection.query_typed(&sql, &parameters).await
                };
                let rows = match rows {
                    // Another writer has the log index, so this statement wrote no row.
                    Err(error) if error.code() == Some(&SqlState::UNIQUE_VIOLATION) => Vec::new(),
                    rows => rows?,
                };
                Ok(Response { rows, has_warning: connection.warnings() != warnings })
            });
            Ok(response.await.and_then(convert)?)
        })
    }
}

impl Database for Postgres {
    fn is_lossless(&self) -> bool {
        self.url.is_lossless()
    }

    fn append(&self, append: Append) -> DatabaseFuture<AppendOutcome> {
        let Append { after, term, leader, timeline, body } = append;
        let numbers = [after.index, after.term, after.leader, term, leader].map(bigint);
        let parameters = numbers.into_iter().chain([bytea(body.to_vec()), text(format!("{timeline:08X}"))]);
        let parameters = parameters.chain(values::log_parameters(*lock(&self.log)));
        let sql = if timeline == 0 { statements::APPEND_ON_ANY_TIMELINE } else { statements::APPEND };
        self.call(&self.appends, sql, parameters.collect(), |response| {
            Ok(match (response.rows.len(), response.has_warning) {
                (0, _) => AppendOutcome::Rejected,
                (_, true) => AppendOutcome::CommittedLocally,
                (_, false) => AppendOutcome::Committed,
            })
        })
    }

    fn follow(&self, from: u64) -> DatabaseFuture<Vec<Entry>> {
        let parameters = vec![bigint(from), bigint(FOLLOW_ENTRIES_MAX)];
        self.call(&self.polls, statements::FOLLOW, parameters, |response| {
            response.rows.iter().map(values::entry).collect()
        })
    }

    fn look(&self) -> DatabaseFuture<DatabaseStatus> {
        let (session, schema) = (Arc::clone(&self.polls), self.url.schema().to_owned());
        let log = Arc::clone(&self.log);
        Box::pin(async move {
            let status = session.run(|connection| async move {
                let row = read_status(&connection, &schema).await?;
                let status = values::status(&row)?;
                if !status.in_recovery {
                    *lock(&log) = Some(values::log_instance(&row)?);
                }
                Ok(status)
            });
            Ok(status.await?)
        })
    }

    fn about(&self) -> DatabaseFuture<About> {
        let (session, last_error) = (Arc::clone(&self.polls), Arc::clone(&self.last_error));
        Box::pin(async move {
            let result = session.about().await;
            *lock(&last_error) = result.as_ref().err().cloned();
            Ok(result?.about)
        })
    }

    fn unblock(&self) -> DatabaseFuture<u64> {
        if !self.may_terminate.load(Relaxed) {
            return Box::pin(std::future::ready(Ok(0)));
        }
        let may_terminate = Arc::clone(&self.may_terminate);
        let call =
            self.call(&self.polls, statements::UNBLOCK, vec![], |response| Ok(response.rows.len() as u64));
        Box::pin(async move {
            match call.await {
                // PostgreSQL checks the privileges even if no session blocks the log.
                Err(error)
                    if error.kind == DatabaseErrorKind::Refused
                        && error.message.contains("pg_terminate_backend") =>
                {
                    may_terminate.store(false, Relaxed);
                    tracing::warn!(
                        error = error.message,
                        "cannot end database sessions that block the log, so a failover can take longer: let \
                         the role call pg_terminate_backend(), and restart this server"
                    );
                    Ok(0)
                }
                result => result,
            }
        })
    }

    fn register(&self, server: Server) -> DatabaseFuture<()> {
        self.call(&self.polls, statements::REGISTER, values::server_parameters(server), |_| Ok(()))
    }

    fn unregister(&self, id: u64) -> DatabaseFuture<()> {
        self.call(&self.polls, statements::UNREGISTER, vec![bigint(id)], |_| Ok(()))
    }

    fn servers(&self) -> DatabaseFuture<Vec<Registration>> {
        self.call(&self.polls, statements::SERVERS, vec![], |response| {
            response.rows.iter().map(values::registration).collect()
        })
    }

    fn write_snapshot_part(&self, id: u128, part: u32, bytes: Vec<u8>) -> DatabaseFuture<()> {
        self.call(&self.bulk, statements::WRITE_PART, vec![uuid(id), bigint(part), bytea(bytes)], |_| Ok(()))
    }

    fn publish_snapshot(&self, snapshot: Snapshot) -> DatabaseFuture<bool> {
        let parameters = values::snapshot_parameters(snapshot);
        self.call(&self.bulk, statements::PUBLISH_SNAPSHOT, parameters, |response| {
            Ok(!response.rows.is_empty())
        })
    }

    fn newest_snapshot(&self) -> DatabaseFuture<Option<Snapshot>> {
        self.call(&self.bulk, statements::NEWEST_SNAPSHOT, vec![], |response| {
            response.rows.first().map(values::snapshot).transpose()
        })
    }

    fn read_snapshot_part(&self, id: u128, part: u32) -> DatabaseFuture<Option<Vec<u8>>> {
        self.call(&self.bulk, statements::READ_PART, vec![uuid(id), bigint(part)], |response| {
            Ok(response.rows.first().map(|row| row.try_get(0)).transpose()?)
        })
    }

    fn delete_old_snapshots(&self) -> DatabaseFuture<()> {
        self.call(&self.bulk, statements::DELETE_OLD_SNAPSHOTS, vec![], |_| Ok(()))
    }

    fn delete_entries(&self, below: u64) -> DatabaseFuture<u64> {
        let parameters = vec![bigint(below), bigint(DELETE_ENTRIES_MAX)];
        self.call(&self.bulk, statements::DELETE_ENTRIES, parameters, |response| {
            Ok(response.rows.len() as u64)
        })
    }

    fn vacuum(&self) -> DatabaseFuture<()> {
        self.call(&self.bulk, statements::VACUUM, vec![], |_| Ok(()))
    }

    fn restore(&self, snapshot: Snapshot) -> DatabaseFuture<bool> {
        let mut parameters = values::snapshot_parameters(snapshot);
        parameters.push(uuid(self.cluster()));
        self.call(&self.bulk, statements::RESTORE, parameters, |response| Ok(!response.rows.is_empty()))
    }
}

/// Runs [`statements::look`], without the functions that have failed on this connection.
async fn read_status(connection: &Connection, schema: &str) -> Result<Row, Error> {
    let (system, timeline) = (&connection.reads_system_identifier, &connection.reads_timeline);
    let sql = || qualify(&statements::look(system.load(Relaxed), timeline.load(Relaxed)), schema);
    match connection.query_typed_one(&sql(), &[]).await.map_err(Error::from) {
        Err(error) if durability::is_lasting(&error) => {}
        result => return result,
    }
    system.store(
        durability::lasting_error(connection, durability::SYSTEM_IDENTIFIER).await?.is_none(),
        Relaxed,
    );
    timeline.store(durability::lasting_error(connection, durability::TIMELINE).await?.is_none(), Relaxed);
    Ok(connection.query_typed_one(&sql(), &[]).await?)
}

// Poisoning is harmless: each update is one assignment.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl fmt::Debug for Postgres {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Postgres").field("url", &self.url).field("owner", &self.owner).finish_non_exhaustive()
    }
}
