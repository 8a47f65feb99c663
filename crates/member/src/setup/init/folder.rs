//! Creates a folder atomically, by filling a staging folder and renaming it.
//!
//! A killed process leaves only the staging folder, which no server uses. The next attempt to
//! create the same target removes it.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use os::files;
use os::git_ignore::{self, is_own_git_ignore};

use super::{InitError, PemPair};

/// A folder under construction. It is removed if dropped before it is complete.
pub(crate) struct StagedFolder {
    target: PathBuf,
    staging: PathBuf,
    /// The staging folder and its subfolders, which are synced before the rename.
    folders: RefCell<BTreeSet<PathBuf>>,
    is_committed: bool,
    /// Held during construction. An unlocked staging folder was left by a killed process.
    _lock: Flock<File>,
}

impl StagedFolder {
    /// Creates the staging folder, which git ignores. `target` must be missing or empty.
    pub(crate) fn begin(target: &Path) -> Result<StagedFolder, InitError> {
        check_free(target)?;
        let name = target.file_name().ok_or_else(|| InitError::NoFolder { path: target.to_owned() })?;
        let staging = target.with_file_name(format!(".{}.unfinished", name.to_string_lossy()));
        let take = || {
            files::make_above(target)?;
            if staging.exists() {
                let _ended = lock(&staging)?;
                files::remove(&staging)?;
            }
            files::make_folder(&staging)?;
            lock(&staging)
        };
        let _lock = take().map_err(|error| io_error(&staging, error))?;
        let folders = RefCell::new(BTreeSet::from([staging.clone()]));
        let folder = StagedFolder { target: target.to_owned(), staging, folders, is_committed: false, _lock };
        folder.write(git_ignore::NAME, git_ignore::TEXT)?;
        Ok(folder)
    }

    /// The path of the staging folder.
    pub(crate) fn staging(&self) -> &Path {
        &self.staging
    }

    /// Writes a file with mode 0600. `name` may include one subfolder.
    pub(crate) fn write(&self, name: &str, text: &str) -> Result<(), InitError> {
        let path = self.staging.join(name);
        let put = || {
            let above = files::above(&path);
            if self.folders.borrow_mut().insert(above.to_owned()) {
                files::make_folder(above)?;
            }
            files::create(&path, text)
        };
        put().map_err(|error| io_error(&self.target.join(name), error))
    }

    /// Like [`StagedFolder::write`] at any depth, but keeps a file that exists.
    pub(crate) fn add(&self, name: &str, text: &str) -> Result<(), InitError> {
        let path = self.staging.join(name);
        if path.exists() {
            return Ok(());
        }
        let written = files::make_folders(files::above(&path)).and_then(|()| files::replace(&path, text));
        written.map_err(|error| io_error(&self.target.join(name), error))
    }

    /// Writes a certificate and its key to `NAME.crt` and `NAME.key`.
    pub(crate) fn write_pair(&self, name: &str, issued: &PemPair) -> Result<(), InitError> {
        self.write(&format!("{name}.crt"), &issued.cert)?;
        self.write(&format!("{name}.key"), &issued.key)
    }

    /// Renames the staging folder to the target, replacing an empty folder there.
    pub(crate) fn commit(mut self) -> Result<(), InitError> {
        let put = || {
            self.folders.borrow().iter().try_for_each(|folder| files::sync_folder(folder))?;
            files::rename(&self.staging, &self.target)?;
            files::sync_folder(files::above(&self.target))
        };
        match put() {
            Ok(()) => {
                self.is_committed = true;
                Ok(())
            }
            // Another process filled the target first.
            Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty => {
                Err(InitError::NotEmpty { folder: self.target.clone(), is_ours: is_ours(&self.target) })
            }
            Err(error) => Err(io_error(&self.target, error)),
        }
    }
}

impl Drop for StagedFolder {
    fn drop(&mut self) {
        if !self.is_committed {
            // The original error is the one to report.
            let _ = files::remove(&self.staging);
        }
    }
}

fn check_free(target: &Path) -> Result<(), InitError> {
    match fs::read_dir(target) {
        Ok(mut entries) => {
            match entries.find(|it| !it.as_ref().is_ok_and(|it| is_own_git_ignore(&it.path()))) {
                // The rename replaces only an empty folder.
                None => {
                    files::remove(&target.join(git_ignore::NAME)).map_err(|error| io_error(target, error))
                }
                Some(_) => Err(InitError::NotEmpty { folder: target.to_owned(), is_ours: is_ours(target) }),
            }
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotADirectory => {
            Err(InitError::NoFolder { path: target.to_owned() })
        }
        Err(error) => Err(io_error(target, error)),
    }
}

fn is_ours(folder: &Path) -> bool {
    folder.join("tenure.toml").exists()
}

fn lock(folder: &Path) -> io::Result<Flock<File>> {
    Flock::lock(File::open(folder)?, FlockArg::LockExclusiveNonblock).map_err(|(_, errno)| match errno {
        nix::errno::Errno::EWOULDBLOCK => io::Error::other("another process is creating it"),
        errno => errno.into(),
    })
}

fn io_error(path: &Path, error: io::Error) -> InitError {
    InitError::Io { path: path.to_owned(), error }
}
