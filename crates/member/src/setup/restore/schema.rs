//! Restores a backup into a schema of a PostgreSQL database.
//!
//! ```text
//! read and verify ─▶ create and mark the schema ─▶ store the snapshot ─▶ publish, unmark ─▶ folder
//! ```
//!
//! No server starts on a marked schema. A restore may replace a schema until a server has led on
//! it, so a restore that was killed at any step can be repeated.

use std::path::Path;
use std::time::SystemTime;

use database::{Postgres, Url};
use lease::Recovery;
use os::failpoints::step;
use replica::{Backup, RestoreSummary};

use super::folder::NewStore;
use super::{Replacement, Restore, RestoreError, epoch, open};
use crate::error::{DatabaseError, ServeError};

/// The database and identity of a new cluster.
#[derive(Clone, Debug)]
pub struct DatabaseTarget {
    /// The database and the schema.
    pub url: Url,
    /// The new cluster's id, which must never have been used. Random by default.
    pub cluster: Option<u128>,
    /// If set, also derives a folder with certificates and configuration from an old member's.
    pub whole: Option<Replacement>,
}

/// Restores a backup into a database. Returns the new cluster's id, and what happened to the grants.
///
/// # Errors
/// [`RestoreError`]. A schema that a server has used is unchanged.
pub fn restore_to_database(
    restore: &Restore<DatabaseTarget>,
) -> Result<(u128, RestoreSummary), RestoreError> {
    let DatabaseTarget { url, cluster, whole } = &restore.new;
    let epoch = epoch(SystemTime::now())?;
    let backup = restore.read(open(&restore.file)?)?;
    let (old, cluster) = (backup.cluster(), cluster.unwrap_or_else(rand::random));
    if cluster == old {
        return Err(RestoreError::SameCluster { cluster });
    }
    let mut folder = whole.as_ref().map(Replacement::begin).transpose()?;
    if let Some(folder) = &mut folder {
        folder.drop_ended_first_token(&backup);
    }
    let restored = store(url, cluster, backup, epoch, restore.recovery())?;
    if let Some(folder) = folder {
        folder.finish(old, cluster, NewStore::Database(url))?;
    }
    Ok((cluster, restored))
}

pub(super) fn store(
    url: &Url,
    cluster: u128,
    backup: Backup,
    epoch: u32,
    how: Recovery,
) -> Result<RestoreSummary, RestoreError> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| ServeError::System { what: "creating a runtime", error })?;
    Ok(runtime.block_on(fill(url, cluster, backup, epoch, how)).map_err(ServeError::from)?)
}

async fn fill(
    url: &Url,
    cluster: u128,
    backup: Backup,
    epoch: u32,
    how: Recovery,
) -> Result<RestoreSummary, DatabaseError> {
    let database = Postgres::open_for_restore(url, cluster).await?;
    step("fill", &[Path::new(url.schema())]);
    let (_, restored) = replica::postgres::restore(&database, backup, epoch, how).await?;
    step("filled", &[Path::new(url.schema())]);
    Ok(restored)
}
