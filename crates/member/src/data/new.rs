//! A data folder that `restore`, `recover` or `join` is creating.
//!
//! ```text
//!   begin: create the mark, log/ and snapshots/
//!     ├─▶ the caller fills them ──▶ finish: write identity.toml, remove the mark
//!     ├─▶ join: write identity.toml ──▶ the cluster accepts ──▶ settle: remove the mark
//!     ├─▶ dropped: remove everything
//!     └─▶ killed: begin again
//! ```
//!
//! While the folder has its [mark](super::mark), no server starts from it, and the command may
//! start over. Everything is synced before the mark is removed. An identity from `tenure init`
//! stays in place until the new one replaces it.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use os::files;

use super::identity::{self, Identity};
use super::lock::{self, Lock};
use super::mark::{self, Command};
use super::{DataError, make_private, mount, names_in, peer_listen};

/// A folder that is being filled. Dropping it unfinished removes everything created in it.
pub(crate) struct NewDataFolder {
    root: PathBuf,
    /// Whether the folder existed before.
    was_there: bool,
    /// The identity that `tenure init` wrote for the same member, if any.
    founder: Option<Identity>,
    /// The folder's lock. Setting it to `None` disables the cleanup on drop.
    lock: Option<Lock>,
}

const INNER: [&str; 2] = ["log", "snapshots"];
/// The entries that an interrupted command may leave.
const LEFTOVERS: [&str; 8] = [
    "log",
    "snapshots",
    identity::FILE,
    identity::TEMP_FILE,
    peer_listen::FILE,
    lock::FILE,
    mark::FILE,
    mark::TEMP_FILE,
];

impl NewDataFolder {
    /// Prepares a folder that is missing, empty, or left by an interrupted command. The folder may
    /// also contain an unused identity from `tenure init`, if its cluster and member match `owner`.
    ///
    /// # Errors
    /// [`DataError`]. The folder is unchanged.
    pub(crate) fn begin(
        root: &Path,
        command: Command,
        owner: Option<(u128, u64)>,
        allow_volatile: bool,
    ) -> Result<NewDataFolder, DataError> {
        mount::check(root, allow_volatile)?;
        let owner = owner.map(|(cluster, member)| Identity {
            cluster,
            member,
            begun: false,
            joined: false,
            lost: false,
        });
        let was_there = root.exists();
        if was_there {
            check_free(root, owner)?;
            make_private(root)?;
        } else {
            mark::make_folder(root, command)?;
        }
        let mut lock = Lock::take_folder(root)?;
        // Check again under the lock: its previous holder may have used the folder.
        let founder = check_free(root, owner)?;
        if mark::read(root).is_none_or(|mark| mark.command.is_empty()) {
            mark::put(root, command, founder.is_some())?;
        }
        lock.write_pid(root)?;
        let new = NewDataFolder { root: root.to_owned(), was_there, founder, lock: Some(lock) };
        new.clear().map_err(|error| DataError::io("clearing", root, error))?;
        for inner in INNER {
            make_private(&root.join(inner))?;
        }
        Ok(new)
    }

    /// Resumes a join that was interrupted before its outcome was known. Returns `None` if the
    /// folder is not in that state. The folder is always kept, because the cluster may have added
    /// the member.
    ///
    /// # Errors
    /// [`DataError`] if the folder belongs to another member or is in use.
    pub(crate) fn resume_join(root: &Path, owner: (u128, u64)) -> Result<Option<ResumedJoin>, DataError> {
        if mark::read(root).is_none() {
            return Ok(None);
        }
        let Ok(found) = identity::read(root) else { return Ok(None) };
        if !found.joined {
            return Ok(None);
        }
        let path = root.join(identity::FILE);
        match (found.cluster, found.member) {
            ids if ids == owner => Ok(Some(ResumedJoin { root: root.to_owned(), _lock: Lock::take(root)? })),
            found => Err(DataError::Foreign { path, found, wanted: owner }),
        }
    }

    /// The log's folder.
    pub(crate) fn log(&self) -> PathBuf {
        self.root.join("log")
    }

    /// The snapshots' folder.
    pub(crate) fn snapshots(&self) -> PathBuf {
        self.root.join("snapshots")
    }

    /// Stores the address of the peer listener, which the configuration can override.
    ///
    /// # Errors
    /// [`DataError::Io`].
    pub(crate) fn keep_peer_listen(&self, address: SocketAddr) -> Result<(), DataError> {
        peer_listen::keep(&self.root, address)
    }

    /// Writes the identity of a joining member. Dropping `self` still removes it: call
    /// [`NewDataFolder::settle`] or [`NewDataFolder::leave`] to keep it.
    ///
    /// # Errors
    /// [`DataError::Io`].
    pub(crate) fn join(&self, cluster: u128, member: u64) -> Result<(), DataError> {
        identity::write(&self.root, &Identity { cluster, member, begun: false, joined: true, lost: false })
    }

    /// Completes the folder after the cluster has added the member.
    ///
    /// # Errors
    /// [`DataError::Io`]. The folder is kept, so that the command can resume.
    pub(crate) fn settle(mut self) -> Result<(), DataError> {
        let _lock = self.lock.take();
        mark::remove(&self.root)
    }

    /// Keeps the marked folder after a join with an unknown outcome, so that the command can
    /// resume.
    pub(crate) fn leave(mut self) {
        self.lock = None;
    }

    /// Completes the folder for this member. From now on its log must exist.
    ///
    /// # Errors
    /// [`DataError::Io`]. The folder is cleaned up.
    pub(crate) fn finish(mut self, cluster: u128, member: u64) -> Result<(), DataError> {
        files::sync_folder(&self.root).map_err(|error| DataError::io("syncing", &self.root, error))?;
        identity::write(&self.root, &Identity { cluster, member, begun: true, joined: false, lost: false })?;
        mark::remove(&self.root)?;
        self.lock = None;
        Ok(())
    }

    /// Removes the created files and restores the original identity.
    fn clear(&self) -> std::io::Result<()> {
        for name in INNER.into_iter().chain([identity::TEMP_FILE, peer_listen::FILE]) {
            files::remove(&self.root.join(name))?;
        }
        match &self.founder {
            Some(founder) if identity::read(&self.root).ok() == Some(*founder) => Ok(()),
            Some(founder) => identity::write(&self.root, founder).map_err(std::io::Error::other),
            None => files::remove(&self.root.join(identity::FILE)),
        }
    }
}

impl Drop for NewDataFolder {
    fn drop(&mut self) {
        // Hold the lock until the cleanup is complete.
        let Some(_lock) = self.lock.take() else { return };
        // Remove the mark last, so that no server starts from a folder that could not be cleared.
        if self.clear().is_err() || files::remove(&self.root.join(lock::FILE)).is_err() {
            return;
        }
        let _ = mark::remove(&self.root);
        if !self.was_there {
            let _ = fs::remove_dir(&self.root);
        }
    }
}

/// The folder of a member that is retrying its join.
pub(crate) struct ResumedJoin {
    root: PathBuf,
    _lock: Lock,
}

impl ResumedJoin {
    /// Completes the folder after the cluster has added the member.
    ///
    /// # Errors
    /// [`DataError::Io`].
    pub(crate) fn settle(self) -> Result<(), DataError> {
        mark::remove(&self.root)
    }
}

/// Rejects a folder with anything that must not be overwritten. Returns the identity that
/// `tenure init` wrote for `owner`, if the folder has one.
fn check_free(root: &Path, owner: Option<Identity>) -> Result<Option<Identity>, DataError> {
    let mut names = names_in(root)?;
    let mark = mark::read(root);
    let found = identity::read(root).ok();
    let had_founder = mark.as_ref().is_some_and(|mark| mark.had_founder);
    let founder = owner.filter(|owner| {
        let is_theirs = |it: Identity| (it.cluster, it.member) == (owner.cluster, owner.member);
        found.is_some_and(|it| is_theirs(it) && !it.joined && (!it.begun || had_founder))
    });
    match (&mark, found) {
        // The cluster may have added this member, so only `join` may continue.
        (Some(mark), Some(Identity { joined: true, .. })) => {
            return Err(DataError::Unfinished { path: root.to_owned(), command: mark.command.clone() });
        }
        // The interrupted command created everything, except an identity that was there before.
        (Some(_), found) => {
            let is_anothers = founder.is_none() && found.is_some_and(|it| !it.begun || had_founder);
            names.retain(|name| {
                !LEFTOVERS.contains(&name.as_str()) || (is_anothers && name == identity::FILE)
            });
        }
        (None, _) => {
            names.retain(|name| name != lock::FILE && (founder.is_none() || name != identity::FILE));
        }
    }
    if names.is_empty() { Ok(founder) } else { Err(DataError::NotEmpty { path: root.to_owned(), names }) }
}
