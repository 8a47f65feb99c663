//! Errors of `tenure restore` and `tenure recover`.

use std::io;
use std::path::PathBuf;

use replica::{BackupError, StartError};

use crate::data::DataError;
use crate::error::{ExitKind, ServeError};
use crate::setup::init::InitError;

/// Why a backup cannot be read or restored. No folder was changed.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The file cannot be opened.
    #[error("{path}: {error}; name a backup that can be read")]
    Open {
        /// Its path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The survivor's path is not a member's data folder.
    #[error(
        "{path} has no {lacks}, so it is not a data folder: give the folder of a stopped member, which \
         contains identity.toml, log and snapshots"
    )]
    NoMember {
        /// The folder.
        path: PathBuf,
        /// The missing entry.
        lacks: &'static str,
    },
    /// The survivor never caught up with its cluster.
    #[error(
        "the member in {path} never caught up with its cluster, and may lack most of its data: recover \
         from another member, or restore a backup"
    )]
    NeverInStep {
        /// The folder.
        path: PathBuf,
    },
    /// The new cluster would have the id of the old one.
    #[error(
        "the configuration names {cluster:032x}, the old cluster, so old and new members could be \
         confused: run `tenure init` to create a folder with a new id, CAs and certificates, and give its \
         tenure.toml"
    )]
    SameCluster {
        /// That id.
        cluster: u128,
    },
    /// The configuration is not for a single-member cluster.
    #[error(
        "the configuration has {setting}, but a restored cluster starts with one member, which the others \
         join: use a single-member configuration, such as `tenure init` creates without --voters"
    )]
    NotAlone {
        /// The conflicting setting.
        setting: &'static str,
    },
    /// The command needs a Raft member, but the configuration has `store.url`.
    #[error(
        "the configuration uses the PostgreSQL store, whose servers have no data folder: repair the \
         database and start a server, or use `tenure restore` with a backup"
    )]
    NeedsRaft,
    /// The database cannot be used.
    #[error(transparent)]
    Store(#[from] ServeError),
    /// The old member's configuration, or a file that it names, cannot be read.
    #[error(
        "{path} cannot be reused: {cause}; give the folder of a member of the old cluster, with its \
         tenure.toml and certificates"
    )]
    Old {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The member's folder could not be created.
    #[error(transparent)]
    Folder(#[from] InitError),
    /// The backup is invalid, or the restored state could not be written.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// The survivor's log or snapshot cannot be read.
    #[error("{0}")]
    Survivor(StartError),
    /// The data folder cannot be used.
    #[error(transparent)]
    Data(#[from] DataError),
    /// The wall clock is implausible.
    #[error(
        "this machine's wall clock is at {seconds} s since 1970, before this program was written: set the \
         clock. A restore relies on it to issue higher tokens than any earlier restore"
    )]
    Clock {
        /// Its Unix time, or 0 if that is negative.
        seconds: u64,
    },
}

impl RestoreError {
    /// The class of exit code for this error.
    pub fn exit_kind(&self) -> ExitKind {
        match self {
            RestoreError::Open { error, .. } => match error.kind() {
                io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied | io::ErrorKind::Other => {
                    ExitKind::Usage
                }
                _ => ExitKind::Unavailable,
            },
            RestoreError::NoMember { .. } | RestoreError::NotAlone { .. } => ExitKind::Usage,
            RestoreError::Old { .. } | RestoreError::NeedsRaft => ExitKind::Usage,
            RestoreError::Store(error) => error.exit_kind(),
            RestoreError::Folder(error) => error.exit_kind(),
            RestoreError::SameCluster { .. } => ExitKind::Refused,
            RestoreError::NeverInStep { .. } => ExitKind::Refused,
            RestoreError::Backup(BackupError::Write(_)) | RestoreError::Clock { .. } => ExitKind::Unavailable,
            RestoreError::Backup(_) => ExitKind::Refused,
            RestoreError::Survivor(_) => ExitKind::Unavailable,
            RestoreError::Data(error) => error.exit_kind(),
        }
    }
}

/// Why a cluster cannot be restored on a new machine.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RebuildError {
    /// The restore itself failed.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// The member's folder could not be created or installed.
    #[error(transparent)]
    Folder(#[from] InitError),
    /// The backup, its settings and the options do not fit together.
    #[error("{0}")]
    Usage(String),
}

impl RebuildError {
    /// The class of exit code for this error.
    pub fn exit_kind(&self) -> ExitKind {
        match self {
            RebuildError::Restore(error) => error.exit_kind(),
            RebuildError::Folder(error) => error.exit_kind(),
            RebuildError::Usage(_) => ExitKind::Usage,
        }
    }
}
