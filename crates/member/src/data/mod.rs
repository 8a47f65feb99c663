//! The data folder: its identity, its lock, and the checks that it is safe to use.
//!
//! ```text
//! DIR/                 mode 0700
//!   lock               locked by the process that uses the folder; contains its pid
//!   identity.toml      cluster id, member id, and whether the member may have voted or has lost data
//!   unfinished         exists while a command fills the folder; prevents a start
//!   peer-listen        the most recent address of the peer listener
//!   log/               managed by replica::log
//!   snapshots/         managed by the replica
//! ```
//!
//! The checks come before any write, so a rejected folder is unchanged, except for the pid in
//! `lock`.

mod error;
mod first_start;
mod identity;
mod lock;
mod mark;
mod mount;
mod new;
mod peer_listen;
#[cfg(test)]
mod sweep;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use os::files;
use os::git_ignore::{ignore_in_git, is_own_git_ignore};
use replica::WriteMark;

use crate::config::Config;
use lock::Lock;

pub use error::DataError;
pub use identity::has_joined;
pub(crate) use identity::{Identity, first_identity, identity_of};
#[cfg(any(test, feature = "testing"))]
pub use identity::{parse as parse_identity, text_of as text_of_identity};
pub use mark::Command;
pub(crate) use new::{NewDataFolder, ResumedJoin};
pub(crate) use peer_listen::{peer_listen_of, remembered as remembered_peer_listen};

/// An open data folder, locked until this is dropped.
#[derive(Debug)]
pub struct DataFolder {
    root: PathBuf,
    /// As it was when the folder was opened.
    identity: Identity,
    /// As the callbacks have written it. They run on different threads.
    stored: Arc<Mutex<Identity>>,
    _lock: Lock,
}

impl DataFolder {
    /// Opens the configured folder, creating it if necessary.
    ///
    /// # Errors
    /// [`DataError`]. The folder is unchanged, except for the pid in `lock`.
    pub(crate) fn open(config: &Config) -> Result<DataFolder, DataError> {
        let root = config.data.clone();
        mount::check(&root, config.allow_volatile_data)?;
        if !root.exists() {
            // Check before creating the folder, so that nothing is left under an unmounted mount
            // point.
            first_start::check(&root, config)?;
        }
        make_private(&root)?;
        identity::check_no_unrelated_files(&root)?;
        let lock = Lock::take(&root)?;
        mark::check_none(&root)?;
        let identity = identity::open(&root, config)?;
        first_start::check_flag(&root, config, identity.begun)?;
        for inner in ["log", "snapshots"] {
            make_private(&root.join(inner))?;
        }
        // A development server usually runs in a project's folder.
        if config.dev {
            ignore_in_git(&root).map_err(|error| DataError::io("writing .gitignore in", &root, error))?;
        }
        files::sync_folder(&root).map_err(|error| DataError::io("syncing", &root, error))?;
        Ok(DataFolder { root, identity, stored: Arc::new(identity.into()), _lock: lock })
    }

    /// Locks the folder of a stopped member for reading. Only the pid in `lock` changes.
    ///
    /// # Errors
    /// [`DataError`] if the folder is missing, has no identity, or is in use.
    pub(crate) fn of_stopped(root: &Path) -> Result<DataFolder, DataError> {
        let identity = identity::read(root)?;
        let lock = Lock::take(root)?;
        mark::check_none(root)?;
        Ok(DataFolder { root: root.to_owned(), identity, stored: Arc::new(identity.into()), _lock: lock })
    }

    /// This member's identity.
    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// The log's folder.
    pub fn log(&self) -> PathBuf {
        self.root.join("log")
    }

    /// The snapshots' folder.
    pub fn snapshots(&self) -> PathBuf {
        self.root.join("snapshots")
    }

    /// Stores the address of the peer listener.
    ///
    /// # Errors
    /// [`DataError::Io`].
    pub(crate) fn keep_peer_listen(&self, address: SocketAddr) -> Result<(), DataError> {
        peer_listen::keep(&self.root, address)
    }

    /// Records that the member has joined a cluster. This overrides its configuration from now on.
    ///
    /// # Errors
    /// [`DataError::Io`].
    pub(crate) fn note_joined(&self) -> Result<(), DataError> {
        identity::write(&self.root, &Identity { joined: true, ..self.identity })
    }

    /// Returns a callback that writes the bootstrap mark. From then on, this member may vote and
    /// its log must exist. Call the callback only while the folder is open.
    pub(crate) fn on_begun(&self) -> WriteMark {
        self.on_change(|identity| identity.begun = true)
    }

    /// Returns a callback that prevents every later start from this folder.
    pub(crate) fn on_data_lost(&self) -> WriteMark {
        self.on_change(|identity| identity.lost = true)
    }

    fn on_change(&self, change: fn(&mut Identity)) -> WriteMark {
        let root = self.root.clone();
        let stored = Arc::clone(&self.stored);
        Arc::new(move || {
            let mut identity = stored.lock().unwrap_or_else(PoisonError::into_inner);
            change(&mut identity);
            identity::write(&root, &identity).map_err(io::Error::other)
        })
    }
}

/// Creates a folder with mode 0700, or checks that the existing one is closed to all but its owner
/// and its group. Kubernetes gives the group access whenever it mounts a volume with `fsGroup`.
fn make_private(folder: &Path) -> Result<(), DataError> {
    let failed = |what, error| DataError::io(what, folder, error);
    match fs::metadata(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            files::make_folders(folder).map_err(|error| failed("creating it", error))
        }
        Err(error) => Err(failed("reading its metadata", error)),
        Ok(found) if !found.is_dir() => Err(DataError::NoFolder { path: folder.to_owned() }),
        Ok(found) => match found.permissions().mode() & 0o777 {
            mode if mode & 0o007 != 0 => Err(DataError::InsecureMode { path: folder.to_owned(), mode }),
            _ => Ok(()),
        },
    }
}

/// The sorted entries of a folder, without `lost+found` and our own `.gitignore`.
pub(crate) fn names_in(root: &Path) -> Result<Vec<String>, DataError> {
    let unreadable = |error| DataError::io("reading", root, error);
    if !root.is_dir() {
        return Err(DataError::NoFolder { path: root.to_owned() });
    }
    let mut names = Vec::new();
    for entry in fs::read_dir(root).map_err(unreadable)? {
        names.push(entry.map_err(unreadable)?.file_name().to_string_lossy().into_owned());
    }
    names.retain(|name| name != "lost+found" && !is_own_git_ignore(&root.join(name)));
    names.sort();
    Ok(names)
}
