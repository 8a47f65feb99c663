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

use super::{InitError, Issued};
use crate::files;

/// A folder under construction. It is removed if dropped before it is complete.
pub(crate) struct Folder {
    target: PathBuf,
    aside: PathBuf,
    /// The staging folder and its subfolders, which are synced before the rename.
    folders: RefCell<BTreeSet<PathBuf>>,
    is_done: bool,
    /// Held during construction. An unlocked staging folder was left by a killed process.
    _lock: Flock<File>,
}

impl Folder {
    /// Creates the staging folder. `target` must be missing or empty.
    pub(crate) fn begin(target: &Path) -> Result<Folder, InitError> {
        check_free(target)?;
        let name = target.file_name().ok_or_else(|| InitError::NoFolder { path: target.to_owned() })?;
        let aside = target.with_file_name(format!(".{}.unfinished", name.to_string_lossy()));
        let take = || {
            files::make_above(target)?;
            if aside.exists() {
                let _ended = lock(&aside)?;
                files::remove(&aside)?;
            }
            files::make_folder(&aside)?;
            lock(&aside)
        };
        let _lock = take().map_err(|error| io_error(&aside, error))?;
        let folders = RefCell::new(BTreeSet::from([aside.clone()]));
        Ok(Folder { target: target.to_owned(), aside, folders, is_done: false, _lock })
    }

    /// The path of the staging folder.
    pub(crate) fn aside(&self) -> &Path {
        &self.aside
    }

    /// Writes a file with mode 0600. `name` may include one subfolder.
    pub(crate) fn write(&self, name: &str, text: &str) -> Result<(), InitError> {
        let path = self.aside.join(name);
        let put = || {
            let above = files::above(&path);
            if self.folders.borrow_mut().insert(above.to_owned()) {
                files::make_folder(above)?;
            }
            files::create(&path, text)
        };
        put().map_err(|error| io_error(&self.target.join(name), error))
    }

    /// Writes a certificate and its key to `NAME.crt` and `NAME.key`.
    pub(crate) fn write_pair(&self, name: &str, issued: &Issued) -> Result<(), InitError> {
        self.write(&format!("{name}.crt"), &issued.cert)?;
        self.write(&format!("{name}.key"), &issued.key)
    }

    /// Renames the staging folder to the target, replacing an empty folder there.
    pub(crate) fn done(mut self) -> Result<(), InitError> {
        let put = || {
            self.folders.borrow().iter().try_for_each(|folder| files::sync_folder(folder))?;
            files::rename(&self.aside, &self.target)?;
            files::sync_folder(files::above(&self.target))
        };
        match put() {
            Ok(()) => {
                self.is_done = true;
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

impl Drop for Folder {
    fn drop(&mut self) {
        if !self.is_done {
            // The original error is the one to report.
            let _ = files::remove(&self.aside);
        }
    }
}

fn check_free(target: &Path) -> Result<(), InitError> {
    match fs::read_dir(target) {
        Ok(mut entries) => match entries.next() {
            None => Ok(()),
            Some(_) => Err(InitError::NotEmpty { folder: target.to_owned(), is_ours: is_ours(target) }),
        },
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
