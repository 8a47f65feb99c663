//! Implements [`Disk`] for a real folder, using `std::fs`.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use nix::sys::statvfs::fstatvfs;

use super::disk::{Disk, LogFile};
use super::reclaim::{protect, remove_gradually};

/// With less free space, a removal frees the file at once, because a write may be waiting for it.
const AMPLE_FREE_BYTES: u64 = 1024 * 1024 * 1024;

/// A folder of the file system.
pub struct Folder {
    path: PathBuf,
    // Opened once: a process that has run out of file descriptors can still sync its folder.
    folder: File,
}

impl Folder {
    /// Opens an existing folder. The server creates it, sets its mode and locks it.
    pub fn open(path: &Path) -> io::Result<Folder> {
        Ok(Folder { path: path.to_path_buf(), folder: File::open(path)? })
    }
}

impl Disk for Folder {
    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for file in fs::read_dir(&self.path)? {
            // Our file names are all UTF-8.
            if let Ok(name) = file?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        let file = OpenOptions::new().read(true).write(true).create_new(true).open(self.path.join(name))?;
        Ok(Box::new(file))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        let file = OpenOptions::new().read(true).write(true).open(self.path.join(name))?;
        protect(&file);
        Ok(Box::new(file))
    }

    fn open_read_only(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        let file = File::open(self.path.join(name))?;
        protect(&file);
        Ok(Box::new(file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        if self.free_bytes() >= Some(AMPLE_FREE_BYTES) {
            remove_gradually(&self.path, name).map(drop)
        } else {
            fs::remove_file(self.path.join(name))
        }
    }

    fn sync_folder(&self) -> io::Result<()> {
        self.folder.sync_all()
    }

    fn free_bytes(&self) -> Option<u64> {
        // The space available to an unprivileged process. If it is unknown, the caller just tries
        // to write.
        let stats = fstatvfs(&self.folder).ok()?;
        Some(stats.blocks_available() as u64 * stats.fragment_size() as u64)
    }

    fn path(&self, name: &str) -> String {
        self.path.join(name).display().to_string()
    }
}

impl LogFile for File {
    fn len(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len())
    }

    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<()> {
        self.read_exact_at(into, offset)
    }

    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        File::sync_data(self)
    }
}
