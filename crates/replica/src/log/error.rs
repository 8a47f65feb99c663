//! Errors from opening a log. Their messages name the file, the position and the remedy.

use std::fmt;
use std::io;
use std::sync::Arc;

use super::disk::Disk;
use super::format::{FORMAT_VERSION, Identity};
use super::record::LogId;

/// Why a log could not be opened. Validation fails before anything in the folder is changed.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// The disk failed.
    #[error("{file}: {what}: {error}")]
    Io {
        /// The failed operation.
        what: &'static str,
        /// The file's path.
        file: String,
        /// The cause.
        error: io::Error,
    },
    /// The options are invalid.
    #[error("the log's options: {0}")]
    Options(String),
    /// The folder must contain a log, but does not.
    #[error(
        "{folder}: no log here, although this member has run before, so it could vote twice; nothing was \
         changed: {DATA_LOSS_REMEDY}"
    )]
    NoLog {
        /// The folder.
        folder: String,
    },
    /// The log belongs to another cluster, node or group.
    #[error(
        "{file}: this log belongs to {found}, and this is {wanted}; nothing was changed. Give this member \
         its own data folder"
    )]
    NotOurs {
        /// The segment's path.
        file: String,
        /// The identity in its header.
        found: Identity,
        /// This member's identity.
        wanted: Identity,
    },
    /// A newer program wrote it.
    #[error(
        "{file}: format version {found}; this program reads up to {FORMAT_VERSION}; nothing was changed: \
         upgrade this program to the one that wrote it"
    )]
    NewerFormat {
        /// The segment's path.
        file: String,
        /// The version found.
        found: u32,
    },
    /// A required segment is missing.
    #[error("{file}: missing, with entries from {index} on; nothing was changed: {DATA_LOSS_REMEDY}")]
    MissingSegment {
        /// The segment's path.
        file: String,
        /// The first entry that may be in it.
        index: u64,
    },
    /// The file's length differs from the length in its header.
    #[error(
        "{file}: {found} B long instead of {wanted} B; entries from {index} on may be lost; nothing was \
         changed: {DATA_LOSS_REMEDY}"
    )]
    WrongLength {
        /// The segment's path.
        file: String,
        /// The actual length in bytes.
        found: u64,
        /// The expected length in bytes.
        wanted: u64,
        /// The first entry that may be lost.
        index: u64,
    },
    /// Synced bytes are corrupt.
    #[error(
        "{file}: damaged at byte {offset}: {what}; entries from {index} on may be lost; nothing was \
         changed: {DATA_LOSS_REMEDY}"
    )]
    Damaged {
        /// The segment's path.
        file: String,
        /// The offset of the corrupt header, batch or record.
        offset: u64,
        /// The first entry that may be lost.
        index: u64,
        /// What is wrong, and why it cannot be a torn write.
        what: String,
    },
    /// The last batch is damaged, and may or may not have been acknowledged.
    #[error(
        "{}: damaged at byte {}: {}; this is the last batch, so entries from {} on may or may not have \
         been acknowledged; nothing was changed: copy the data folder aside, then discard the batch with \
         `--accept-torn-tail`",
        _0.file,
        _0.offset,
        _0.what,
        _0.from_index
    )]
    UnprovableTail(Cut),
}

/// Why the log's tail must be cut off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CutKind {
    /// An incomplete write. It was never acknowledged, so cutting it loses nothing.
    Torn,
    /// Damage in the last batch. The batch's entries may have been acknowledged, so cutting it
    /// needs permission. It contains no acknowledged vote, truncation or purge, because those are
    /// acknowledged only after a seal (an empty batch) follows them.
    Unprovable,
}

/// The part of the log's tail that is cut off.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// The segment's path.
    pub file: String,
    /// The offset from which the segment is zeroed.
    pub offset: u64,
    /// The length of the cut, up to its last non-zero byte.
    pub bytes: u64,
    /// The index that follows the last remaining entry.
    pub from_index: u64,
    /// The newest readable entry in the cut part. There may have been newer ones.
    pub seen: Option<LogId>,
    /// The reason for the cut.
    pub kind: CutKind,
    /// What was wrong at `offset`.
    pub what: &'static str,
}

/// The remedy for a single member with damaged data. Both options lose data, so it ends with a
/// warning.
pub(crate) const DATA_LOSS_REMEDY: &str = "copy the data folder aside; then replace it with your own earlier copy, or start with an empty one. \
     Either way, leases are lost and tokens may be issued again";

impl OpenError {
    pub(super) fn io(disk: &Arc<dyn Disk>, what: &'static str, name: &str, error: io::Error) -> OpenError {
        OpenError::Io { what, file: disk.path(name), error }
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self.kind {
            CutKind::Torn => "an incomplete write that was never acknowledged",
            CutKind::Unprovable => {
                "DAMAGED, may have been acknowledged; cut because --accept-torn-tail (or --dev) was given"
            }
        };
        write!(
            f,
            "{}: cut at byte {}, discarding {} B and the entries from {} on: {why} ({})",
            self.file, self.offset, self.bytes, self.from_index, self.what
        )?;
        match self.seen {
            Some(id) => write!(f, "; its newest readable entry is {id}"),
            None => Ok(()),
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {:032x} node {}", self.cluster, self.node)?;
        if self.group == 0 { Ok(()) } else { write!(f, " group {}", self.group) }
    }
}
