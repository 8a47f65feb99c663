//! Errors of the data folder. Each names the path, the problem and a remedy.

use std::fmt;
use std::io;
use std::path::{Path, PathBuf};

use lease::Quoted;

/// Why a data folder could not be opened. The folder is unchanged, except for the pid in `lock`.
#[derive(Debug)]
pub enum DataError {
    /// A file system operation failed.
    Io {
        /// The operation.
        what: &'static str,
        /// Its path.
        path: PathBuf,
        /// The system's error.
        error: io::Error,
    },
    /// The path exists, but is not a folder.
    NoFolder {
        /// The path.
        path: PathBuf,
    },
    /// The folder has no identity, and contains unrelated files.
    UnrelatedFiles {
        /// The folder.
        path: PathBuf,
        /// Those files.
        names: Vec<String>,
    },
    /// The folder must be empty, but is not.
    NotEmpty {
        /// The folder.
        path: PathBuf,
        /// Its entries.
        names: Vec<String>,
    },
    /// Other users have access to the folder.
    InsecureMode {
        /// The folder.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// A running process has locked the folder.
    Locked {
        /// The folder.
        path: PathBuf,
        /// The pid of that process, if it was recorded.
        pid: Option<u32>,
    },
    /// The command that was filling the folder was interrupted.
    Unfinished {
        /// The folder.
        path: PathBuf,
        /// The command, or empty if it had not recorded its name yet.
        command: String,
    },
    /// The folder has no identity, so the member would bootstrap a cluster that may already exist.
    NeedsFirstStart {
        /// The folder.
        path: PathBuf,
        /// The configured cluster.
        cluster: u128,
        /// Whether the member would be the only voter.
        is_alone: bool,
    },
    /// The folder belongs to a different cluster or member than the configured one.
    Foreign {
        /// The identity file.
        path: PathBuf,
        /// The cluster and member in that file.
        found: (u128, u64),
        /// The configured cluster and member.
        wanted: (u128, u64),
    },
    /// A newer version of the program wrote the folder.
    NewerFormat {
        /// The identity file.
        path: PathBuf,
        /// The version found.
        found: i64,
        /// The newest version that this program reads.
        supported: i64,
    },
    /// The identity file is invalid.
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The reason.
        cause: String,
    },
    /// The folder has a log, but no identity.
    MissingIdentity {
        /// The file that is missing.
        path: PathBuf,
    },
    /// The file system does not guarantee durability.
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

impl fmt::Display for DataError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DataError::Io { what, path, error } => {
                write!(f, "{}: {what}: {error}", path.display())?;
                f.write_str(remedy(error.kind()))
            }
            DataError::NoFolder { path } => {
                write!(f, "{} is not a folder: use another path, or move the file away", path.display())
            }
            DataError::UnrelatedFiles { path, names } => {
                let names = some_of(names);
                write!(
                    f,
                    "{} has no identity.toml, and contains unrelated files: {names}; use an empty or \
                     new folder",
                    path.display()
                )
            }
            DataError::NotEmpty { path, names } => write!(
                f,
                "{} is not empty: it contains {}; nothing was changed: use an empty or new folder",
                path.display(),
                some_of(names)
            ),
            DataError::InsecureMode { path, mode } => write!(
                f,
                "{} has mode {mode:04o}, which gives other users access; it must have mode 0700: \
                 chmod 700 {}",
                path.display(),
                path.display()
            ),
            DataError::Locked { path, pid } => {
                write!(f, "{} is in use by ", path.display())?;
                match pid {
                    Some(pid) => write!(f, "the process with pid {pid}")?,
                    None => f.write_str("another process")?,
                }
                f.write_str(": stop that process, or use another folder")
            }
            DataError::Unfinished { path, command } => {
                let command = if command.is_empty() {
                    "the command that created it".to_owned()
                } else {
                    format!("`tenure {command}`")
                };
                write!(
                    f,
                    "{} is incomplete: {command} was interrupted. Run that command again to resume or \
                     start over, or remove the folder",
                    path.display()
                )
            }
            DataError::NeedsFirstStart { path, cluster, .. } => write!(
                f,
                "{} has no data, but the configuration names cluster {cluster:032x}; nothing was \
                 changed. If this member has run before, its disk is missing: mount it, or put the \
                 folder back. If the data is lost, replace the member with `tenure members invite`. \
                 Only if this cluster has never run, start each of its initial members once with \
                 --first-start",
                path.display()
            ),
            DataError::Foreign { path, found, wanted } => write!(
                f,
                "{} says that this is member {} of cluster {:032x}, but the configuration says member \
                 {} of cluster {:032x}: name the right folder, or correct the ids",
                path.display(),
                found.1,
                found.0,
                wanted.1,
                wanted.0
            ),
            DataError::NewerFormat { path, found, supported } => write!(
                f,
                "{} has format {found}, but this program reads up to {supported}; nothing was \
                 changed: upgrade this program to the version that wrote it",
                path.display()
            ),
            DataError::Unreadable { path, cause } => write!(
                f,
                "{} cannot be read: {cause}; nothing was changed: restore it from a copy",
                path.display()
            ),
            DataError::MissingIdentity { path } => write!(
                f,
                "{} is missing, so the log in this folder has no known owner: restore the file from a \
                 copy, or use an empty folder",
                path.display()
            ),
            DataError::Volatile { path, kind, why } => write!(
                f,
                "{} is on {kind}, {why}: use a folder on a local disk, or pass --allow-volatile-data",
                path.display()
            ),
        }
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

impl std::error::Error for DataError {}
