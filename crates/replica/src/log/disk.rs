//! The file system interface of the log and snapshots: one folder and its files.
//!
//! [`Folder`](super::Folder) is the real implementation. [`MemoryDisk`](super::MemoryDisk) injects
//! faults for tests and simulation. All calls block. The log makes them only on its writer thread,
//! never in `append`.

use std::io;

/// A folder that belongs to one log.
pub trait Disk: Send + Sync {
    /// The names of the files in the folder, sorted.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Creates an empty file. Fails if it exists.
    fn create(&self, name: &str) -> io::Result<Box<dyn LogFile>>;

    /// Opens a file for reading and writing.
    fn open(&self, name: &str) -> io::Result<Box<dyn LogFile>>;

    /// Opens a file for reading, which also works on a read-only file system.
    fn open_read_only(&self, name: &str) -> io::Result<Box<dyn LogFile>> {
        self.open(name)
    }

    /// Renames a file, replacing `to` if it exists.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Unlinks a file.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Makes creations, renames and removals durable.
    fn sync_folder(&self) -> io::Result<()>;

    /// The file system's free bytes, if known.
    fn free_bytes(&self) -> Option<u64>;

    /// The full path of a file, for messages.
    fn path(&self, name: &str) -> String;
}

/// An open file.
pub trait LogFile: Send {
    /// Its length in bytes.
    fn len(&self) -> io::Result<u64>;

    /// Whether it has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }

    /// Fills `into` from `offset`. Fails if the file is too short.
    fn read_at(&self, offset: u64, into: &mut [u8]) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`. Nothing is durable before [`LogFile::sync_data`]
    /// returned.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Makes the file's bytes and length durable.
    ///
    /// After an error, the state on disk is unknown, because the kernel may have marked the lost
    /// pages clean. The caller must end the process.
    fn sync_data(&self) -> io::Result<()>;
}
