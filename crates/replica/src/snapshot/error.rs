//! Errors from reading a snapshot. Their messages name the file, the position and the remedy.

use std::io;

use lease::DecodeError;

use super::VERSION;
use crate::log::DATA_LOSS_REMEDY;

/// Why a snapshot cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The disk failed.
    #[error("{path}: {error}")]
    Io {
        /// The file's path.
        path: String,
        /// The cause.
        error: io::Error,
    },
    /// The file is corrupt.
    #[error(
        "{path} is damaged at byte {offset}: {what}; the log no longer has the entries that it covers; \
         nothing was changed: {DATA_LOSS_REMEDY}"
    )]
    Damaged {
        /// The file's path.
        path: String,
        /// The byte offset of the corrupt header, chunk or trailer.
        offset: u64,
        /// What is wrong.
        what: String,
    },
    /// A newer program wrote it.
    #[error(
        "{path} has format version {found}, and this program reads up to {VERSION}; upgrade this program \
         to the one that wrote it"
    )]
    Version {
        /// The file's path.
        path: String,
        /// The version found.
        found: u16,
    },
    /// A section has a newer format than this program supports.
    #[error("{path}: {part} to the one that wrote it")]
    Newer {
        /// The file's path.
        path: String,
        /// The section and its version.
        part: DecodeError,
    },
    /// The file does not start with the snapshot magic.
    #[error(
        "{path} is damaged at byte 0: it has no snapshot header; nothing was changed: {DATA_LOSS_REMEDY}"
    )]
    NoSnapshot {
        /// The file's path.
        path: String,
    },
    /// The snapshot belongs to another cluster.
    #[error(
        "{path} belongs to member {} of cluster {:032x}, and this is member {} of cluster {:032x}; give \
         this member its own data folder",
        found.1,
        found.0,
        wanted.1,
        wanted.0
    )]
    Foreign {
        /// The file's path.
        path: String,
        /// The cluster and member ids in the file.
        found: (u128, u64),
        /// This member's cluster and member ids.
        wanted: (u128, u64),
    },
}
