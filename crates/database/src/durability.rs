//! Refuses a PostgreSQL that can lose acknowledged commits without Tenure noticing it.
//!
//! `synchronous_commit` needs no check, because each append sets it for its own transaction. Nor do
//! the standbys: a failover changes the timeline, and Tenure then pauses new grants.

use crate::connect::{connect, within};
use crate::connection::Connection;
use crate::error::{Error, ErrorKind};
use crate::probe;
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
    for (probe, functions) in [
        (probe::TIMELINE, "pg_walfile_name(pg_current_wal_lsn())"),
        (probe::SYSTEM_IDENTIFIER, "pg_control_system()"),
    ] {
        if let Some(error) = probe::lasting_error(connection, probe).await? {
            faults.push(format!("{functions} fails ({}), so let the role call it", error.description()));
        }
    }
    Ok(faults)
}
