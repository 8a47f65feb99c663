//! Refuses a PostgreSQL that can lose acknowledged commits without Tenure noticing it.
//!
//! `synchronous_commit` needs no check, because each append sets it for its own transaction. Nor do
//! the standbys: a failover changes the timeline, and Tenure then pauses new grants.

use crate::connect::{connect, within};
use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::setup::SETUP_TIME_MAX;
use crate::url::Url;

/// Checks the database's settings and functions, unless the URL declares it lossless.
///
/// # Errors
/// The database is unreachable or unsafe.
pub async fn check_durability(url: &Url) -> Result<(), Error> {
    if url.is_lossless() {
        return Ok(());
    }
    let faults = within(SETUP_TIME_MAX, async { faults(&connect(url).await?, url).await }).await?;
    if faults.is_empty() {
        return Ok(());
    }
    let cause = format!("PostgreSQL could lose grants unnoticed: {}", faults.join("; "));
    let remedy = "or add lossless=storage to the URL if its storage makes those settings needless, or \
                  lossless=true if it keeps every commit by other means, also in a failover";
    Err(Error::new(ErrorKind::Configuration, cause).with_remedy(remedy))
}

/// Each fault, with its remedy.
async fn faults(connection: &Connection, url: &Url) -> Result<Vec<String>, Error> {
    let query = "SELECT name FROM pg_settings WHERE name IN ('fsync', 'full_page_writes') AND setting = 'off'
        ORDER BY name";
    let mut faults = Vec::new();
    if !url.has_lossless_storage() {
        for row in connection.query_typed(query, &[]).await? {
            let name: &str = row.try_get(0)?;
            faults.push(format!("it has {name} = off, so set {name} = on"));
        }
    }
    for (probe, functions) in
        [(TIMELINE, "pg_walfile_name(pg_current_wal_lsn())"), (SYSTEM_IDENTIFIER, "pg_control_system()")]
    {
        if let Some(error) = lasting_error(connection, probe).await? {
            faults.push(format!("{functions} fails ({}), so let the role call it", error.description()));
        }
    }
    Ok(faults)
}

// Finds out whether the functions that identify a server work.
//
// A managed service may forbid them, or permit them and raise an error, as Aurora does. Only a
// call shows both.

pub(crate) const SYSTEM_IDENTIFIER: &str = "SELECT system_identifier FROM pg_control_system()";

/// On a standby, these functions always fail.
pub(crate) const TIMELINE: &str =
    "SELECT pg_walfile_name(pg_current_wal_lsn()) WHERE NOT pg_is_in_recovery()";

/// Runs `sql`, and returns its error if every later call would fail too. Other errors fail the
/// probe, because a timeout must not turn off the detection of failovers.
pub(crate) async fn lasting_error(connection: &Connection, sql: &str) -> Result<Option<Error>, Error> {
    match connection.query_typed(sql, &[]).await.map_err(Error::from) {
        Ok(_) => Ok(None),
        Err(error) if is_lasting(&error) => Ok(Some(error)),
        Err(error) => Err(error),
    }
}

/// Whether the error may come from a function that is forbidden, missing or not supported.
pub(crate) fn is_lasting(error: &Error) -> bool {
    matches!(error.kind(), ErrorKind::Statement | ErrorKind::Permission)
        && error.rollback_code().is_some()
        && !error.is_transient()
}
