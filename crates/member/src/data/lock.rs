//! The exclusive lock on a data folder. The system releases the lock when the process ends, even in
//! a crash.
//!
//! The folder itself is locked first, which changes nothing in it. Then the file `lock` is locked,
//! and the pid is written to it. On a file system that cannot lock folders, the file is the only lock.

use std::fs::{File, OpenOptions};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use os::failpoints::step;

use super::DataError;

/// The file with the pid.
pub(super) const FILE: &str = "lock";

/// The lock, held until it is dropped.
#[derive(Debug)]
pub(super) struct Lock {
    _folder: Option<Flock<File>>,
    file: Option<Flock<File>>,
}

impl Lock {
    /// Locks the folder and records this process's pid.
    pub(super) fn take(root: &Path) -> Result<Lock, DataError> {
        let mut lock = Lock::take_folder(root)?;
        lock.write_pid(root)?;
        Ok(lock)
    }

    /// Locks the folder without changing it.
    pub(super) fn take_folder(root: &Path) -> Result<Lock, DataError> {
        let folder = File::open(root).map_err(|error| DataError::io("locking", root, error))?;
        match Flock::lock(folder, FlockArg::LockExclusiveNonblock) {
            Ok(folder) => Ok(Lock { _folder: Some(folder), file: None }),
            Err((_, Errno::EWOULDBLOCK)) => Err(locked(root)),
            Err(_) => Ok(Lock { _folder: None, file: None }),
        }
    }

    /// Locks the file `lock` and writes the pid to it.
    pub(super) fn write_pid(&mut self, root: &Path) -> Result<(), DataError> {
        let path = root.join(FILE);
        let failed = |error| DataError::io("locking", &path, error);
        if !path.exists() {
            step("create", &[&path]);
        }
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&path)
            .map_err(failed)?;
        match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
            Ok(mut file) => {
                file.set_len(0).and_then(|()| file.rewind()).map_err(failed)?;
                writeln!(file, "{}", std::process::id()).map_err(failed)?;
                self.file = Some(file);
                Ok(())
            }
            Err((_, Errno::EWOULDBLOCK)) => Err(locked(root)),
            Err((_, errno)) => Err(failed(errno.into())),
        }
    }
}

fn locked(root: &Path) -> DataError {
    let mut pid = String::new();
    drop(File::open(root.join(FILE)).and_then(|mut file| file.read_to_string(&mut pid)));
    DataError::Locked { path: root.to_owned(), pid: pid.trim().parse().ok() }
}
