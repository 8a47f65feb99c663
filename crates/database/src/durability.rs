//! The settings of PostgreSQL that Tenure's promises depend on.
//!
//! `synchronous_commit` is not among them, because each append sets it for its own transaction.

use crate::connection::Connection;
use crate::error::Error;

/// A setting with which PostgreSQL can lose acknowledged commits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurabilityWarning {
    /// `fsync = off`.
    #[error("PostgreSQL has fsync = off, so a power failure can lose grants; set fsync = on")]
    Fsync,
    /// `full_page_writes = off`.
    #[error(
        "PostgreSQL has full_page_writes = off, so a power failure can damage the log; set full_page_writes = on"
    )]
    FullPageWrites,
    /// `synchronous_standby_names` is empty.
    #[error(
        "PostgreSQL has no synchronous standby, so a failover can lose grants and give a lease two \
         holders; if it has standbys, set synchronous_standby_names = 'ANY 1 (…)'"
    )]
    NoSynchronousStandby,
}

pub(crate) async fn warnings(connection: &Connection) -> Result<Vec<DurabilityWarning>, Error> {
    let query = "SELECT ARRAY[current_setting('fsync') = 'off', current_setting('full_page_writes') = 'off',
        current_setting('synchronous_standby_names') = '']";
    let applies: Vec<bool> = connection.query_typed_one(query, &[]).await?.try_get(0)?;
    let all = [
        DurabilityWarning::Fsync,
        DurabilityWarning::FullPageWrites,
        DurabilityWarning::NoSynchronousStandby,
    ];
    Ok(all.into_iter().zip(applies).filter_map(|(warning, applies)| applies.then_some(warning)).collect())
}
