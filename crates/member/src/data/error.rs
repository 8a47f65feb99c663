//! Errors of the data folder. Each names the path, the problem and a remedy.

use std::io;
use std::path::{Path, PathBuf};

use lease::Quoted;

/// Why a data folder could not be opened. The folder is unchanged, except for the pid in `lock`.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    /// A file system operation failed.
    #[error("{path}: {what}: {error}{}", remedy(error.kind()))]
    Io {
        /// The operation.
        what: &'static str,
        /// Its path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The member was caught with lost data in an earlier run.
    #[error(
        "lost data: {path} records that member {member} lacks data that it had acknowledged, so it must \
         not take part again. Put its original data folder back, or replace it with a member that has a \
         new id: run `tenure members invite`, then `tenure members replace {member}` for a voter or \
         `tenure members remove {member}` for an observer"
    )]
    Lost {
        /// The identity file.
        path: PathBuf,
        /// The member's id.
        member: u64,
    },
    /// The path exists, but is not a folder.
    #[error("{path} is not a folder: use another path, or move the file away")]
    NoFolder {
        /// The path.
        path: PathBuf,
    },
    /// The folder has no identity, and contains unrelated files.
    #[error(
        "{path} has no identity.toml, and contains unrelated files: {}; use an empty or new folder",
        some_of(names)
    )]
    UnrelatedFiles {
        /// The folder.
        path: PathBuf,
        /// Those files.
        names: Vec<String>,
    },
    /// The folder must be empty, but is not.
    #[error(
        "{path} is not empty: it contains {}; nothing was changed: use an empty or new folder",
        some_of(names)
    )]
    NotEmpty {
        /// The folder.
        path: PathBuf,
        /// Its entries.
        names: Vec<String>,
    },
    /// Users outside the folder's group have access to it.
    #[error(
        "{path} has mode {mode:04o}, which gives other users access; it may have mode 0770 at most: chmod 700 \
         {path}"
    )]
    InsecureMode {
        /// The folder.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// A running process has locked the folder.
    #[error(
        "{path} is in use by {}: stop that process, or use another folder",
        pid.map_or("another process".to_owned(), |pid| format!("the process with pid {pid}"))
    )]
    Locked {
        /// The folder.
        path: PathBuf,
        /// The pid of that process, if it was recorded.
        pid: Option<u32>,
    },
    /// The command that was filling the folder was interrupted.
    #[error(
        "{path} is incomplete: {} was interrupted. Run that command again to resume or start over, or \
         remove the folder",
        if command.is_empty() { "the command that created it".into() } else { format!("`tenure {command}`") }
    )]
    Unfinished {
        /// The folder.
        path: PathBuf,
        /// The command, or empty if it had not recorded its name yet.
        command: String,
    },
    /// The folder has no identity, so the member would bootstrap a cluster that may already exist.
    #[error(
        "{path} has no data; nothing was changed, because an empty cluster would grant leases that may \
         still be held. If this member has run before, its disk is missing: mount it, or put the folder \
         back. If the data is lost, {}. Only if this cluster has never run, start each of its initial \
         members once with --first-start, or with a future time in --first-start-until",
        if *is_alone { "restore a backup" } else { "replace the member with `tenure members invite`" }
    )]
    NeedsFirstStart {
        /// The folder.
        path: PathBuf,
        /// Whether the member would be the only voter.
        is_alone: bool,
    },
    /// `--first-start` was given to a member that has run.
    #[error(
        "{path} has a member's data, so this is not its first start; nothing was changed. Remove \
         --first-start: after a loss of the disk, that flag would create an empty cluster"
    )]
    NotFirstStart {
        /// The folder.
        path: PathBuf,
    },
    /// The folder belongs to a different cluster or member than the configured one.
    #[error(
        "{path} says that this is member {} of cluster {:032x}, but the configuration says member {} of \
         cluster {:032x}: name the right folder, or correct the ids",
        found.1,
        found.0,
        wanted.1,
        wanted.0
    )]
    Foreign {
        /// The identity file.
        path: PathBuf,
        /// The cluster and member in that file.
        found: (u128, u64),
        /// The configured cluster and member.
        wanted: (u128, u64),
    },
    /// A newer version of the program wrote the folder.
    #[error(
        "{path} has format {found}, but this program reads up to {supported}; nothing was changed: \
         upgrade this program to the version that wrote it"
    )]
    NewerFormat {
        /// The identity file.
        path: PathBuf,
        /// The version found.
        found: i64,
        /// The newest version that this program reads.
        supported: i64,
    },
    /// The identity file is invalid.
    #[error("{path} cannot be read: {cause}; nothing was changed: restore it from a copy")]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The folder has a log, but no identity.
    #[error(
        "{path} is missing, so the log in this folder has no known owner: restore the file from a copy, \
         or use an empty folder"
    )]
    MissingIdentity {
        /// The file that is missing.
        path: PathBuf,
    },
    /// The file system does not guarantee durability.
    #[error("{path} is on {kind}, {why}: use a folder on a local disk, or pass --allow-volatile-data")]
    Volatile {
        /// The folder.
        path: PathBuf,
        /// The kind of file system.
        kind: &'static str,
        /// The guarantee that it lacks.
        why: &'static str,
    },
}

impl DataError {
    pub(super) fn io(what: &'static str, path: &Path, error: io::Error) -> DataError {
        DataError::Io { what, path: path.to_owned(), error }
    }
}

fn some_of(names: &[String]) -> String {
    let shown: Vec<String> = names.iter().take(3).map(|name| Quoted(name).to_string()).collect();
    let more = if names.len() > shown.len() { ", …" } else { "" };
    shown.join(", ") + more
}

fn remedy(kind: io::ErrorKind) -> &'static str {
    match kind {
        io::ErrorKind::PermissionDenied => {
            "; the folder must belong to the user that runs the server, with mode 0700"
        }
        io::ErrorKind::StorageFull => "; the disk is full: free space on it, then start again",
        io::ErrorKind::QuotaExceeded => "; the quota is used up: raise it or free space, then start again",
        io::ErrorKind::ReadOnlyFilesystem => {
            "; the file system is read-only: mount it for writing, then start again"
        }
        _ => "",
    }
}
