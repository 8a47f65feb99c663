//! Reads single entries back from the segments, so that they need not stay in memory.
//!
//! Synced bytes never change, so a [`Location`] is valid until its entry is purged. Reads need no
//! coordination with the writer.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use nix::errno::Errno;

use super::disk::Disk;
use super::entry::{ParseResult, StoredRecord, parse};
use super::error::OpenError;
use super::format::RECORD_HEADER_BYTES;
use super::preallocate::segment_name;
use super::record::{Entry, LogId};

/// Entries that begin in the same block of this size share one read.
const BLOCK_BYTES: u32 = 64 * 1024;

/// Reads entries by their location.
#[derive(Clone)]
pub(crate) struct EntryReader {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) group: u16,
}

impl EntryReader {
    /// Reads and verifies the entries, and converts each payload with `decode`. This call blocks.
    ///
    /// # Errors
    /// A segment is unreadable or damaged, or `decode` failed.
    pub(crate) fn read<T, E: From<OpenError>>(
        &self,
        entries: &[Entry],
        mut decode: impl FnMut(LogId, &[u8]) -> Result<T, E>,
    ) -> Result<Vec<T>, E> {
        let (mut decoded, mut buffer) = (Vec::with_capacity(entries.len()), Vec::new());
        for run in entries.chunk_by(|a, b| a.location.segment == b.location.segment) {
            let name = segment_name(run[0].location.segment);
            let unreadable = |error| OpenError::io(&self.disk, "reading an entry", &name, error);
            let file = self.disk.open_read_only(&name).map_err(unreadable)?;
            for block in
                run.chunk_by(|a, b| a.location.offset / BLOCK_BYTES == b.location.offset / BLOCK_BYTES)
            {
                let start = record_range(&block[0]).start;
                buffer.resize(record_range(&block[block.len() - 1]).end - start, 0);
                file.read_at(start as u64, &mut buffer).map_err(unreadable)?;
                for entry in block {
                    let range = record_range(entry);
                    let record = &buffer[range.start - start..range.end - start];
                    decoded.push(decode(entry.id, self.payload(entry, record)?)?);
                }
            }
        }
        Ok(decoded)
    }

    /// Verifies the record of `entry`, and returns its payload.
    fn payload<'a>(&self, entry: &Entry, record: &'a [u8]) -> Result<&'a [u8], OpenError> {
        let what = match parse(record, 0, record.len(), self.group) {
            ParseResult::Complete(StoredRecord::Entry { id, payload }, _) if id == entry.id => {
                return Ok(&record[payload]);
            }
            ParseResult::Complete(..) | ParseResult::Incomplete => "another record has replaced the entry",
            ParseResult::Corrupt(what) => what,
        };
        let file = self.disk.path(&segment_name(entry.location.segment));
        let offset = record_range(entry).start as u64;
        Err(OpenError::Damaged { file, offset, index: entry.id.index, what: what.to_owned() })
    }
}

/// Where an entry's header, payload and end mark are in its segment.
fn record_range(entry: &Entry) -> Range<usize> {
    let payload = entry.location.offset as usize;
    payload - RECORD_HEADER_BYTES..payload + entry.location.bytes() + 1
}

/// The kind `ResourceBusy` means that the process or the system has no free descriptor, so a later
/// attempt can succeed.
impl From<OpenError> for io::Error {
    fn from(error: OpenError) -> io::Error {
        let kind = match &error {
            OpenError::Io { error, .. } => match error.raw_os_error().map(Errno::from_raw) {
                Some(Errno::EMFILE | Errno::ENFILE) => io::ErrorKind::ResourceBusy,
                _ => error.kind(),
            },
            _ => io::ErrorKind::InvalidData,
        };
        io::Error::new(kind, error)
    }
}

impl fmt::Debug for EntryReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.disk.path(""))
    }
}
