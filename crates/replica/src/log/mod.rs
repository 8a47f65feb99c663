//! The write-ahead log, which stores this member's Raft state durably.
//!
//! A *record* is an entry, a vote, a commit mark, a truncation or a purge. Records that are queued
//! together form a *batch*, which one sync makes durable (group commit). Batches fill preallocated
//! files called *segments*. The next, still empty segment is the *spare*.
//!
//! ```text
//!     append(records, done) ─▶ queue ─▶ Writer ─▶ segment-…1.log  segment-…2.log  (spare)
//!                                          │
//!     done(Ok) ◀── one sync for all ───────┘
//!
//!     open ─▶ vote, committed, purged, entries, cut
//! ```
//!
//! Guarantees:
//! * Acknowledged records survive a kill or a power cut. If they are damaged, the log refuses to
//!   open and names the file and offset.
//! * If the last batch is damaged, it may be unknown whether it was acknowledged. No other batch
//!   has this ambiguity. Only entries and commit marks are at risk, and
//!   [`Options::unprovable_tail`] decides what happens.
//! * A torn (incomplete) write was never acknowledged, and is cut off.
//! * A failed write or sync stops the log permanently. On a full disk, records wait instead.
//! * `append` never waits for the disk and does no I/O.
//!
//! The log has no Raft logic. It keeps records in order, and rejects those that it could not
//! replay. It cannot detect that the folder or its newest segment was replaced by an older copy,
//! because that looks like a shorter log.
//!
//! [`mod@format`] describes the bytes.

mod batch;
mod disk;
mod entry;
mod entry_reader;
mod error;
mod failure;
mod folder;
pub mod format;
mod log_state;
mod log_thread;
mod memory;
mod options;
#[cfg(any(test, feature = "parsers"))]
pub(crate) mod parsers;
mod preallocate;
mod reader;
mod reclaim;
mod record;
mod repair;
mod replay;
mod scan;
mod segment_reader;
#[cfg(test)]
mod tests;
mod writer;

pub use disk::{Disk, LogFile};
pub use entry::StoredRecord;
pub(crate) use entry_reader::EntryReader;
pub(crate) use error::DATA_LOSS_REMEDY;
pub use error::{Cut, CutKind, OpenError};
pub(crate) use failure::is_disk_full;
pub use failure::{DiskFull, FatalError};
pub use folder::Folder;
pub use format::Identity;
pub use log_state::InvalidRecord;
pub use log_thread::{ElapsedFn, Log, OnFatal, Pump, Step};
pub use memory::{DiskOperation, Hook, MemoryDisk, SECTOR_BYTES, UnsyncedChange};
pub use options::{
    ExpectedContents, Options, SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN, UnprovableTail,
};
pub use record::{AppendCallback, Entry, Job, Location, LogId, Payload, Record, Vote};
pub use replay::LogContents;
use std::sync::Arc;
pub use writer::{WriteOutcome, Writer};

use reader::LogReader;
use repair::repair;

// Opens a log in two phases: `reader` validates all segments, and only then `repair` changes
// files.

/// Opens or creates the log in a folder. Validates all segments before it changes anything. On
/// success, the log's tail and the folder are synced.
pub fn open(
    disk: Arc<dyn Disk>,
    identity: Identity,
    options: Options,
) -> Result<(LogContents, Writer), OpenError> {
    let reader = LogReader::new(disk, identity, options)?.read()?;
    let cut = reader.validate()?;
    repair(reader, cut)
}

/// Returns the contents that [`open`] would, without changing the folder.
///
/// # Errors
/// The same as for [`open`].
pub fn read(disk: Arc<dyn Disk>, identity: Identity, options: Options) -> Result<LogContents, OpenError> {
    let reader = LogReader::new(disk, identity, options)?.read()?;
    let cut = reader.validate()?;
    let entry_reader = reader.entry_reader();
    Ok(reader.replay.finish(cut, entry_reader))
}
