//! Reads a segment in *windows*, so that a start needs no memory for a whole segment.
//!
//! Each window begins at a batch. If it has no valid batch, it doubles until it holds that batch,
//! or everything that [`super::scan`] needs in order to classify the damage.

use std::io;
use std::sync::Arc;

use super::disk::Disk;
use super::entry::StoredRecord;
use super::error::OpenError;
use super::format::{BatchHeader, FIRST_BATCH};
use super::options::{Options, SEGMENT_BYTES_MAX};
use super::preallocate::{SegmentFile, segment_name};
use super::scan::{Chain, Scan, Segment, SegmentEnd};

/// An open segment.
pub(super) struct SegmentReader {
    pub(super) segment: SegmentFile,
    disk: Arc<dyn Disk>,
    group: u16,
    /// The usual size of a window. It is aligned, so no window ends inside a batch's header.
    window_bytes: u64,
}

impl SegmentReader {
    pub(super) fn open(
        disk: &Arc<dyn Disk>,
        number: u64,
        group: u16,
        options: &Options,
    ) -> Result<SegmentReader, OpenError> {
        let name = segment_name(number);
        let file = disk.open(&name).map_err(|error| unreadable(disk, number, error))?;
        let found = file.len().map_err(|error| unreadable(disk, number, error))?;
        // A window can grow to the size of the file.
        let wanted = 2 * SEGMENT_BYTES_MAX;
        if found > wanted {
            return Err(OpenError::WrongLength { file: disk.path(&name), found, wanted, index: 0 });
        }
        let segment = SegmentFile { file, number, bytes: found };
        Ok(SegmentReader { segment, disk: Arc::clone(disk), group, window_bytes: options.window_bytes() })
    }

    /// Reads `length` bytes from `start`, or fewer at the end of the file.
    pub(super) fn read(&self, start: u64, length: u64) -> Result<Vec<u8>, OpenError> {
        let start = start.min(self.segment.bytes);
        let mut bytes = vec![0; length.min(self.segment.bytes - start) as usize];
        let read = self.segment.file.read_at(start, &mut bytes);
        read.map(|()| bytes).map_err(|error| unreadable(&self.disk, self.segment.number, error))
    }

    /// Returns what [`Segment::scan`] would for the whole segment.
    pub(super) fn scan(
        &self,
        chain: &mut Option<Chain>,
        mut visit: impl FnMut(u64, StoredRecord) -> Result<(), String>,
    ) -> Result<Scan, OpenError> {
        let mut start = FIRST_BATCH;
        let mut length = self.window_bytes;
        let mut last = None;
        let mut is_rejected = false;
        loop {
            let bytes = self.read(start, length)?;
            let visit = |offset, record| visit(offset, record).inspect_err(|_| is_rejected = true);
            let scan = self.window(start, &bytes).scan(chain, visit);
            last = scan.last.or(last);
            let is_final = match scan.end {
                SegmentEnd::Closed { .. } => true,
                SegmentEnd::Clean | SegmentEnd::Cut { .. } => self.is_blank_from(start + length)?,
                // A batch that continues beyond the window also looks damaged.
                SegmentEnd::Damaged { .. } => is_rejected || start + length >= self.segment.bytes,
            };
            if is_final {
                return Ok(Scan { last, ..scan });
            }
            length = if scan.offset == start { 2 * length } else { self.window_bytes };
            start = scan.offset;
        }
    }

    /// Whether the segment has only zeros from `start` on.
    pub(super) fn is_blank_from(&self, start: u64) -> Result<bool, OpenError> {
        Ok(self.find(start, |window| (!window.is_blank()).then_some(()))?.is_none())
    }

    /// The first valid batch header, even if damage precedes it.
    pub(super) fn first_batch(&self) -> Result<Option<BatchHeader>, OpenError> {
        self.find(FIRST_BATCH, |window| window.batch_from(0))
    }

    /// The first result of `search` among the windows after `from`.
    fn find<T>(&self, from: u64, search: impl Fn(Segment<'_>) -> Option<T>) -> Result<Option<T>, OpenError> {
        for start in (from..self.segment.bytes).step_by(self.window_bytes as usize) {
            if let Some(found) = search(self.window(start, &self.read(start, self.window_bytes)?)) {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    fn window<'a>(&self, start: u64, bytes: &'a [u8]) -> Segment<'a> {
        Segment { bytes, start, number: self.segment.number, group: self.group }
    }
}

fn unreadable(disk: &Arc<dyn Disk>, number: u64, error: io::Error) -> OpenError {
    OpenError::io(disk, "reading it", &segment_name(number), error)
}
