//! Preallocates the next segment, called the *spare*.
//!
//! Syncing a write into a zero-filled file takes half as long as syncing an append (measured for 4
//! KiB: 103 us and 197 us). Filling a whole segment at once would stall appends, so it is filled in
//! slices between batches. It has a temporary name until all zeros are on disk.

use std::io;
use std::sync::Arc;

use super::disk::{Disk, LogFile};
use super::failure::WriteError;
use super::format::{FORMAT_VERSION, Identity, SegmentHeader};

/// The spare's temporary name.
pub(super) const SPARE_NAME: &str = "spare.tmp";
/// Bytes of zeros that are written and synced in one step.
const SLICE_BYTES: usize = 256 * 1024;

static ZEROS: [u8; SLICE_BYTES] = [0; SLICE_BYTES];

/// The name of a segment.
pub(super) fn segment_name(number: u64) -> String {
    format!("segment-{number:016}.log")
}

/// Parses a segment's file name into its number.
pub(super) fn segment_number(name: &str) -> Option<u64> {
    let number = name.strip_prefix("segment-")?.strip_suffix(".log")?.parse().ok()?;
    (segment_name(number) == name).then_some(number)
}

/// A segment that is ready for its first batch.
pub(super) struct SegmentFile {
    pub(super) file: Box<dyn LogFile>,
    pub(super) number: u64,
    pub(super) bytes: u64,
}

/// The progress of preallocating the next segment.
#[derive(Default)]
pub(super) enum Spare {
    #[default]
    None,
    Filling {
        segment: SegmentFile,
        filled: u64,
    },
    Ready(SegmentFile),
}

impl Spare {
    /// How many bytes are zeroed and synced.
    pub(super) fn filled(&self) -> u64 {
        match self {
            Spare::None => 0,
            Spare::Filling { filled, .. } => *filled,
            Spare::Ready(segment) => segment.bytes,
        }
    }

    pub(super) fn is_ready(&self) -> bool {
        matches!(self, Spare::Ready(_))
    }

    /// Restarts preallocation if the spare is smaller than `bytes`. If the old spare already has
    /// its final name, the larger file replaces it later.
    pub(super) fn require_size(&mut self, bytes: u64) {
        if matches!(self, Spare::Filling { segment, .. } | Spare::Ready(segment) if segment.bytes < bytes) {
            *self = Spare::None;
        }
    }

    /// Does one step: creates the file, fills a slice, or renames the file.
    pub(super) fn step(
        &mut self,
        disk: &Arc<dyn Disk>,
        identity: Identity,
        number: u64,
        bytes: u64,
    ) -> Result<(), WriteError> {
        let stepped = match std::mem::take(self) {
            Spare::None => begin(disk, number, bytes),
            Spare::Filling { segment, filled } if filled < segment.bytes => fill(segment, filled, identity),
            Spare::Filling { segment, .. } => name(disk, segment),
            ready @ Spare::Ready(_) => Ok(ready),
        };
        match stepped {
            Ok(spare) => {
                *self = spare;
                Ok(())
            }
            Err(error) => {
                // The partial file takes space that a snapshot may need before the log can be
                // purged.
                if matches!(error, WriteError::NoSpace(_)) {
                    let _ = disk.remove(SPARE_NAME);
                }
                Err(error)
            }
        }
    }
}

fn begin(disk: &Arc<dyn Disk>, number: u64, bytes: u64) -> Result<Spare, WriteError> {
    // Check first, so that a retry does not use up the space that a snapshot needs.
    if disk.free_bytes().is_some_and(|free| free < bytes) {
        return Err(WriteError::NoSpace(io::ErrorKind::StorageFull.into()));
    }
    let file = match disk.create(SPARE_NAME) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            disk.remove(SPARE_NAME).map_err(WriteError::NoSpace)?;
            disk.create(SPARE_NAME)
        }
        made => made,
    };
    let file = file.map_err(WriteError::NoSpace)?;
    Ok(Spare::Filling { segment: SegmentFile { file, number, bytes }, filled: 0 })
}

fn fill(segment: SegmentFile, filled: u64, identity: Identity) -> Result<Spare, WriteError> {
    let slice = (segment.bytes - filled).min(SLICE_BYTES as u64);
    segment
        .file
        .write_at(filled, &ZEROS[..slice as usize])
        .map_err(|error| WriteError::classify("writing zeros", error))?;
    if filled == 0 {
        let header =
            SegmentHeader { version: FORMAT_VERSION, identity, number: segment.number, bytes: segment.bytes };
        segment
            .file
            .write_at(0, &header.encode())
            .map_err(|error| WriteError::classify("writing the header", error))?;
    }
    // Sync each slice, because one sync of the whole file would delay the next batch. The file has
    // no data yet, so a sync that fails for lack of space loses nothing.
    segment.file.sync_data().map_err(|error| WriteError::classify("syncing zeros", error))?;
    Ok(Spare::Filling { segment, filled: filled + slice })
}

fn name(disk: &Arc<dyn Disk>, segment: SegmentFile) -> Result<Spare, WriteError> {
    disk.rename(SPARE_NAME, &segment_name(segment.number)).map_err(WriteError::NoSpace)?;
    disk.sync_folder().map_err(|error| WriteError::Disk { what: "syncing the folder", error })?;
    Ok(Spare::Ready(segment))
}
