//! The engine's interface to PostgreSQL: one method for each statement.
//!
//! The crate `database` implements it with SQL, and the simulator with a model. An implementation
//! must guarantee:
//! * Each call runs one statement as its own transaction, at most once. The engine does the
//!   retries.
//! * A call connects if necessary.
//! * No call reads or writes the log or a snapshot while the schema is only partly restored.
//! * The engine gives up on a call by dropping its future. The statement may still take effect.
//!   Later calls must not wait behind it, so the implementation closes that connection. It sends no
//!   cancel request.
//! * These three groups do not wait for each other: appends; snapshots and clean-up; all others.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use crate::log::LogId;

/// The version of the schema that this program uses.
pub const SCHEMA_VERSION: u32 = 1;
/// The most entries that [`Database::follow`] returns.
pub const FOLLOW_ENTRIES_MAX: usize = 64;
/// The most entries that [`Database::delete_entries`] deletes.
pub const DELETE_ENTRIES_MAX: u64 = 1_000;

/// Resolves to the result of a statement.
pub type DatabaseFuture<T> = Pin<Box<dyn Future<Output = Result<T, DatabaseError>> + Send>>;

/// The tables of one cluster. The schema exists, and a new log has the entry `(0, 0, 0)` with an
/// empty body.
pub trait Database: Send + Sync + 'static {
    /// Whether the operator has declared that a failover of this database loses no commit.
    fn is_lossless(&self) -> bool;

    /// Appends an entry directly after `append.after`, if the log has that entry and the database
    /// is on `append.timeline`. The statement locks that entry against a concurrent clean-up.
    ///
    /// The append must be rejected if a dump was restored since the last [`Database::look`], and may
    /// be rejected after a restart of the database. The engine then looks again, and ends its term
    /// if the identity has changed.
    ///
    /// Two appends may be in flight. The engine first polls them in the order of the calls, and
    /// they should run in that order. Another order is safe, but costs a retry.
    fn append(&self, append: Append) -> DatabaseFuture<AppendOutcome>;

    /// Reads up to [`FOLLOW_ENTRIES_MAX`] entries with an index of at least `from`, in order.
    fn follow(&self, from: u64) -> DatabaseFuture<Vec<Entry>>;

    /// Reads the database server's role, clock and identity.
    fn look(&self) -> DatabaseFuture<DatabaseStatus>;

    /// Reads the table `about`.
    fn about(&self) -> DatabaseFuture<About>;

    /// Ends the sessions that have held an uncommitted append for 500 ms while they wait for their
    /// client. Returns their number.
    fn unblock(&self) -> DatabaseFuture<u64>;

    /// Inserts or replaces a row of `servers`, and marks it as seen now.
    fn register(&self, server: Server) -> DatabaseFuture<()>;

    /// Deletes a row of `servers`, if it exists.
    fn unregister(&self, id: u64) -> DatabaseFuture<()>;

    /// Reads all rows of `servers`, ordered by id.
    fn servers(&self) -> DatabaseFuture<Vec<Registration>>;

    /// Stores a part of an unpublished snapshot. Parts count from 0.
    fn write_snapshot_part(&self, id: u128, part: u32, bytes: Vec<u8>) -> DatabaseFuture<()>;

    /// Publishes a snapshot, and returns true. Does nothing unless the log has its last entry, all
    /// its parts are stored, and no other snapshot has its index.
    fn publish_snapshot(&self, snapshot: Snapshot) -> DatabaseFuture<bool>;

    /// Finds the published snapshot with the highest index.
    fn newest_snapshot(&self) -> DatabaseFuture<Option<Snapshot>>;

    /// Reads a part of a snapshot, unless it has been deleted.
    fn read_snapshot_part(&self, id: u128, part: u32) -> DatabaseFuture<Option<Vec<u8>>>;

    /// Deletes all snapshots except the newest two. Also deletes all parts with a lower id than
    /// every remaining snapshot. Does nothing if there is no snapshot.
    fn delete_old_snapshots(&self) -> DatabaseFuture<()>;

    /// Deletes the oldest entries, at most [`DELETE_ENTRIES_MAX`], and returns their number. Their
    /// index must be lower than `below` and than that of every snapshot. Does nothing if there is
    /// no snapshot: a failover may have lost the snapshot that the caller relies on.
    fn delete_entries(&self, below: u64) -> DatabaseFuture<u64>;

    /// Makes the space of deleted entries and parts reusable.
    fn vacuum(&self) -> DatabaseFuture<()>;

    /// Replaces entry 0 by the entry `snapshot.last`, which has index 1 and an empty body,
    /// publishes the snapshot, and returns true. Does nothing unless entry 0 is the only entry and
    /// all parts are stored. The commit is as durable as that of an append.
    fn restore(&self, snapshot: Snapshot) -> DatabaseFuture<bool>;
}

/// Identifies an entry. Two entries with the same id have the same body and the same predecessors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryId {
    /// The position in the log.
    pub index: u64,
    /// The term in which it was appended.
    pub term: u64,
    /// The server that appended it.
    pub leader: u64,
}

impl From<EntryId> for LogId {
    fn from(id: EntryId) -> LogId {
        LogId { term: id.term, index: id.index }
    }
}

/// A row of the table `log`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Entry {
    /// Its id.
    pub id: EntryId,
    /// Its encoded contents.
    pub body: Vec<u8>,
}

/// A request to append an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Append {
    /// The preceding entry.
    pub after: EntryId,
    /// The new entry's term.
    pub term: u64,
    /// The server that appends.
    pub leader: u64,
    /// The timeline on which the term began, or 0 for any. A term must end with its timeline,
    /// because the failover may have lost a newer term.
    pub timeline: u32,
    /// The new entry's encoded contents.
    pub body: Arc<[u8]>,
}

impl Append {
    /// The id of the new entry.
    pub fn id(&self) -> EntryId {
        EntryId { index: self.after.index + 1, term: self.term, leader: self.leader }
    }
}

/// The database's response to an append.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOutcome {
    /// A row and no warning: this entry and all earlier ones are durable.
    Committed,
    /// A row and a warning: the wait for the standby was cancelled, so a failover may lose the
    /// entry.
    CommittedLocally,
    /// No row, or SQLSTATE 23505: this statement appended nothing.
    Rejected,
}

/// The state of the database server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DatabaseStatus {
    /// Whether it is a standby.
    pub in_recovery: bool,
    /// Its wall clock in seconds since 2020, or 0 if the clock is earlier.
    pub seconds_since_2020: u64,
    /// Its identity.
    pub identity: DatabaseIdentity,
}

/// Changes when a failover or a restored dump may have lost commits. A field is 0 if the database
/// does not reveal it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DatabaseIdentity {
    /// The system identifier, which `initdb` chooses.
    pub system: u64,
    /// The timeline of the write-ahead log, which changes with each promotion.
    pub timeline: u32,
    /// The object id of the table `log`.
    pub table: u32,
}

/// The row of the table `about`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// The cluster's id.
    pub cluster: u128,
    /// The schema's version.
    pub version: u32,
    /// The lowest [`SCHEMA_VERSION`] of a program that may serve.
    pub schema_version_min: u32,
}

/// A server's description of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Server {
    /// A random number from 1 to 2^53 - 1, new at each start.
    pub id: u64,
    /// Host and port of its peer listener.
    pub address: String,
    /// The hash of its certificate, which its peers pin.
    pub certificate: Option<Vec<u8>>,
    /// The program's version, for operators.
    pub version: String,
    /// Whether no leader should hand over to it: it is draining or isolated, or its clocks disagree.
    pub drains: bool,
}

/// A row of the table `servers`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registration {
    /// The server.
    pub server: Server,
    /// The time since it last registered, by the database's clock.
    pub seen_ago: Duration,
}

/// A row of the table `snapshots`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// The last entry that it covers.
    pub last: EntryId,
    /// The id of its parts, stored as a big-endian `uuid`. The upper half is `last.index`, so a
    /// newer snapshot has a higher id.
    pub id: u128,
    /// The number of its parts.
    pub parts: u32,
}

impl Snapshot {
    /// Describes a new snapshot. `nonce` distinguishes it from other attempts at the same index.
    pub(super) fn new(last: EntryId, nonce: u64, parts: usize) -> Snapshot {
        Snapshot { last, id: u128::from(last.index) << 64 | u128::from(nonce), parts: parts as u32 }
    }
}

/// Why a statement failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct DatabaseError {
    /// What the engine branches on.
    pub kind: DatabaseErrorKind,
    /// The cause and the remedy, without secrets.
    pub message: String,
}

/// The kinds of [`DatabaseError`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DatabaseErrorKind {
    /// There is no connection, or it was lost. The statement may have taken effect, or still may.
    Connection,
    /// SQLSTATE 55P03: another transaction holds a lock. Nothing was done.
    LockTimeout,
    /// SQLSTATE 53100: the database's disk is full. Nothing was done.
    DiskFull,
    /// SQLSTATE 40001, 40P01, 57014 or the rest of class 53. Nothing was done.
    Transient,
    /// An operator must act: for example a wrong password, missing rights or a read-only standby.
    /// Nothing was done.
    Refused,
}
