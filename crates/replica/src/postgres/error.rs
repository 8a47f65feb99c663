//! Why a server cannot use its database.

use lease::DecodeError;

use super::database::{DatabaseError, SCHEMA_VERSION};
use crate::snapshot::SnapshotError;

/// The highest term. A term is the upper half of a token, which must fit into a signed `bigint`.
pub(super) const TERM_MAX: u64 = i32::MAX as u64;

/// Why a replica did not start or has ended, or why a restore failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// A statement failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// The database server is in recovery.
    #[error(
        "the database is a read-only standby: name the primary in the URL, or name all hosts and add \
         target_session_attrs=read-write"
    )]
    Standby,
    /// A newer program has upgraded the schema.
    #[error(
        "the database needs schema version {needed}, and this program has {SCHEMA_VERSION}: upgrade this program"
    )]
    NewerSchema {
        /// The lowest version that may serve.
        needed: u32,
    },
    /// The schema was replaced by that of another cluster.
    #[error(
        "the database has cluster {found:032x}, and this server belongs to {expected:032x}: check the \
         URL, or restart the server if the schema was replaced on purpose"
    )]
    OtherCluster {
        /// The id in the database.
        found: u128,
        /// This server's cluster id.
        expected: u128,
    },
    /// The target of a restore is in use.
    #[error(
        "the schema already has a cluster's log, so nothing was restored: name a new schema with \
         ?schema= in the URL, and start the servers after the restore"
    )]
    NotEmpty,
    /// The target of a restore has the backup's cluster id.
    #[error(
        "the backup is of cluster {cluster:032x}, and a restored cluster needs a new id: use a new schema"
    )]
    SameCluster {
        /// The id.
        cluster: u128,
    },
    /// An entry or a snapshot is damaged, or of a newer version. The message has the remedy.
    #[error("{0}")]
    Damaged(String),
    /// No further term is possible.
    #[error(
        "the next term would be {term}, and the limit is {TERM_MAX}: terms count the seconds since \
         2020, so check the database server's clock"
    )]
    TermOverflow {
        /// The term.
        term: u64,
    },
}

impl StoreError {
    /// Whether a running server must exit. Otherwise it retries.
    pub(super) fn is_fatal(&self) -> bool {
        !matches!(self, StoreError::Database(_) | StoreError::Standby)
    }

    pub(super) fn of_entry(index: u64, error: &DecodeError) -> StoreError {
        let remedy = match error.newer {
            Some(_) => "",
            None => "; upgrade if a newer version wrote it, or else restore a backup into a new schema",
        };
        StoreError::Damaged(format!("entry {index} of the table `log` cannot be read: {error}{remedy}"))
    }

    pub(super) fn of_snapshot(error: SnapshotError) -> StoreError {
        let fault = match error {
            SnapshotError::Damaged { path, offset, what } => {
                format!("{path} is damaged at byte {offset}: {what}")
            }
            SnapshotError::NoSnapshot { path } => format!("{path} has no snapshot header"),
            newer => return StoreError::Damaged(newer.to_string()),
        };
        StoreError::Damaged(format!(
            "{fault}; if the table `snapshots` has an older row, delete this snapshot's row, or else \
             restore a backup into a new schema"
        ))
    }
}
