//! Starts a new cluster in an empty schema from a backup of either store.
//!
//! Only the lease table moves. The log starts again at index 1, and the backup's members and terms
//! are dropped. The first leader's term is above the restored tokens' epoch, as every term is.

use lease::Recovery;

use super::context::usable_cluster;
use super::database::{Database, EntryId, Snapshot};
use super::error::{StoreError, TERM_MAX};
use crate::snapshot::{Backup, Owner, RestoreSummary, parts};

/// Restores `backup` into a schema on which no server has run. `epoch` is the seconds since 2020.
/// Returns the new cluster's id. It blocks while it encodes the state, and has no timeout.
///
/// # Errors
/// [`StoreError`]. The last statement does the restore atomically, so after any other failure the
/// restore can be repeated.
pub async fn restore(
    database: &dyn Database,
    mut backup: Backup,
    epoch: u32,
    how: Recovery,
) -> Result<(u128, RestoreSummary), StoreError> {
    let cluster = usable_cluster(database.about().await?)?;
    if database.look().await?.in_recovery {
        return Err(StoreError::Standby);
    }
    if !database.follow(1).await?.is_empty() {
        return Err(StoreError::NotEmpty);
    }
    if cluster == backup.cluster() {
        return Err(StoreError::SameCluster { cluster });
    }
    let summary = backup.recover(cluster, epoch, how);
    let term = u64::from(summary.next_token.epoch()) + 1;
    if term > TERM_MAX {
        return Err(StoreError::TermOverflow { term });
    }
    let last = EntryId { index: 1, term: 0, leader: 0 };
    let parts = parts::encode(Owner { cluster, member: 0 }, last.into(), &backup.table.freeze());
    // Skip the ids of interrupted attempts.
    let mut snapshot = Snapshot::new(last, u64::from(epoch) << 32, parts.len());
    while database.read_snapshot_part(snapshot.id, 0).await?.is_some() {
        snapshot.id += 1;
    }
    for (part, bytes) in (0..).zip(parts) {
        database.write_snapshot_part(snapshot.id, part, bytes).await?;
    }
    if database.restore(snapshot).await? { Ok((cluster, summary)) } else { Err(StoreError::NotEmpty) }
}
