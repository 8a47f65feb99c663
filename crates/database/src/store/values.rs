//! Converts the engine's types to statement parameters, and rows and errors back.

#![allow(clippy::disallowed_types, reason = "the database's start time is only compared, as an identity")]

use std::time::{Duration, SystemTime};

use replica::postgres::{
    DatabaseError, DatabaseErrorKind, DatabaseIdentity, DatabaseStatus, Entry, EntryId, Registration, Server,
    Snapshot,
};
use tokio_postgres::Row;
use tokio_postgres::types::{ToSql, Type};

use crate::about;
use crate::error::{Error, ErrorKind};

/// A parameter with its type, which saves the round trip that would prepare the statement.
pub(super) type Parameter = (Box<dyn ToSql + Send + Sync>, Type);

pub(super) fn borrow(parameters: &[Parameter]) -> Vec<(&(dyn ToSql + Sync), Type)> {
    parameters.iter().map(|(value, sql_type)| (&**value as _, sql_type.clone())).collect()
}

/// Indexes, terms and ids fit 63 bits. A larger number can only be an open bound.
pub(super) fn bigint(number: impl TryInto<i64>) -> Parameter {
    (Box::new(number.try_into().unwrap_or(i64::MAX)), Type::INT8)
}

pub(super) fn text(text: String) -> Parameter {
    (Box::new(text), Type::TEXT)
}

pub(super) fn bytea(bytes: impl Into<Option<Vec<u8>>>) -> Parameter {
    (Box::new(bytes.into()), Type::BYTEA)
}

/// The statement casts this text to `uuid`.
pub(super) fn uuid(id: u128) -> Parameter {
    text(format!("{id:032x}"))
}

/// Tells the table `log` from a restored copy. The object id alone may repeat in another server,
/// and the system identifier would cost each append a read of the control file.
#[derive(Clone, Copy)]
pub(super) struct LogInstance {
    table: u32,
    server_start: SystemTime,
}

pub(super) fn log_instance(row: &Row) -> Result<LogInstance, Error> {
    Ok(LogInstance { table: row.try_get(4)?, server_start: row.try_get(5)? })
}

pub(super) fn log_parameters(log: Option<LogInstance>) -> [Parameter; 2] {
    let (table, server_start) = log.map(|log| (log.table, log.server_start)).unzip();
    [(Box::new(table), Type::OID), (Box::new(server_start), Type::TIMESTAMPTZ)]
}

pub(super) fn snapshot_parameters(Snapshot { last, id, parts }: Snapshot) -> Vec<Parameter> {
    vec![bigint(last.index), bigint(last.term), bigint(last.leader), uuid(id), bigint(parts)]
}

pub(super) fn server_parameters(server: Server) -> Vec<Parameter> {
    let drains: Parameter = (Box::new(server.drains), Type::BOOL);
    vec![bigint(server.id), text(server.address), bytea(server.certificate), text(server.version), drains]
}

fn unsigned(row: &Row, column: usize) -> Result<u64, Error> {
    Ok(row.try_get::<_, i64>(column)?.cast_unsigned())
}

fn entry_id(row: &Row) -> Result<EntryId, Error> {
    Ok(EntryId { index: unsigned(row, 0)?, term: unsigned(row, 1)?, leader: unsigned(row, 2)? })
}

pub(super) fn entry(row: &Row) -> Result<Entry, Error> {
    Ok(Entry { id: entry_id(row)?, body: row.try_get(3)? })
}

pub(super) fn snapshot(row: &Row) -> Result<Snapshot, Error> {
    Ok(Snapshot {
        last: entry_id(row)?,
        id: about::uuid(row, 3)?,
        parts: row.try_get::<_, i32>(4)?.cast_unsigned(),
    })
}

pub(super) fn registration(row: &Row) -> Result<Registration, Error> {
    let server = Server {
        id: unsigned(row, 0)?,
        address: row.try_get(1)?,
        certificate: row.try_get(2)?,
        version: row.try_get(3)?,
        drains: row.try_get(4)?,
    };
    Ok(Registration { server, seen_ago: Duration::from_millis(unsigned(row, 5)?) })
}

pub(super) fn status(row: &Row) -> Result<DatabaseStatus, Error> {
    let timeline = row.try_get::<_, i32>(3)?.cast_unsigned();
    let identity = DatabaseIdentity { system: unsigned(row, 2)?, timeline, table: row.try_get(4)? };
    Ok(DatabaseStatus { in_recovery: row.try_get(0)?, seconds_since_2020: unsigned(row, 1)?, identity })
}

impl From<Error> for DatabaseError {
    fn from(error: Error) -> DatabaseError {
        let kind = match (error.rollback_code(), error.kind()) {
            (Some("55P03"), _) => DatabaseErrorKind::LockTimeout,
            (Some("53100"), _) => DatabaseErrorKind::DiskFull,
            (Some(_), _) if error.is_transient() => DatabaseErrorKind::Transient,
            (None, ErrorKind::Unreachable | ErrorKind::Statement) => DatabaseErrorKind::Connection,
            _ => DatabaseErrorKind::Refused,
        };
        DatabaseError { kind, message: error.to_string() }
    }
}
