//! Write errors. A disk failure ends the process. A full disk only delays writes.

use std::fmt;
use std::io;

/// A write or sync failed, so the state on disk is unknown and the log stops. The process must end.
/// A restart reads the actual state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{file}: {what} failed: {cause}; the process ends, because the state of the disk is unknown until a \
     restart reads it"
)]
pub struct FatalError {
    /// The failed operation.
    pub what: &'static str,
    /// The file's path.
    pub file: String,
    /// The kind of the I/O error.
    pub kind: io::ErrorKind,
    /// The I/O error's message.
    pub cause: String,
}

impl FatalError {
    pub(super) fn new(what: &'static str, file: String, error: &io::Error) -> FatalError {
        FatalError { what, file, kind: error.kind(), cause: error.to_string() }
    }

    /// Converts to an I/O error, for append callbacks.
    pub fn to_io(&self) -> io::Error {
        io::Error::new(self.kind, self.clone())
    }
}

/// The disk has no space for the next segment. Queued records wait, and none is lost.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskFull {
    /// The path of the segment that cannot be created.
    pub file: String,
    /// The segment's size in bytes.
    pub bytes: u64,
    /// The free bytes, if known.
    pub free: Option<u64>,
    /// The I/O error's message.
    pub cause: String,
    /// Whether records are already waiting for space. If not, the current segment still has room
    /// for a leadership transfer, and for the purge that follows a snapshot.
    pub waiting: bool,
}

impl DiskFull {
    /// Converts to an I/O error, for appends that still wait when the log is stopped.
    pub fn to_io(&self) -> io::Error {
        io::Error::new(io::ErrorKind::StorageFull, self.to_string())
    }
}

impl fmt::Display for DiskFull {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "disk full: cannot create {} of {} B", self.file, self.bytes)?;
        if let Some(free) = self.free {
            write!(f, ", {free} B are free")?;
        }
        let state = if self.waiting { "records wait" } else { "the current segment still takes records" };
        write!(f, ": {}; {state}. Free some space; writing resumes automatically", self.cause)
    }
}

/// Why writing a batch or preallocating a segment failed.
pub(super) enum WriteError {
    /// The disk is full, or a file cannot be created now. Nothing is lost, so a retry is safe. On a
    /// copy-on-write file system, this can happen even within a preallocated segment.
    NoSpace(io::Error),
    /// The disk failed.
    Disk { what: &'static str, error: io::Error },
}

impl WriteError {
    pub(super) fn classify(what: &'static str, error: io::Error) -> WriteError {
        if is_disk_full(&error) { WriteError::NoSpace(error) } else { WriteError::Disk { what, error } }
    }

    pub(super) fn into_io(self) -> io::Error {
        let (WriteError::NoSpace(error) | WriteError::Disk { error, .. }) = self;
        error
    }
}

/// Whether `error` means that the disk works but is full, over quota or read-only.
pub(crate) fn is_disk_full(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, ReadOnlyFilesystem, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | ReadOnlyFilesystem)
}
