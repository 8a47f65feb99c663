//! Reads single entries back from the segments, so that they need not stay in memory.
//!
//! Synced bytes never change, so a [`Location`] is valid until its entry is purged. Reads need no
//! coordination with the writer.

use std::io;
use std::ops::Range;
use std::sync::Arc;

use nix::errno::Errno;

use super::disk::{Disk, LogFile};
use super::entry::{ParseResult, StoredRecord, parse};
use super::error::OpenError;
use super::format::RECORD_HEADER_BYTES;
use super::preallocate::segment_name;
use super::record::{Location, LogId};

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
    /// A segment is unreadable or damaged, or `decode` failed. The kind `ResourceBusy` means that
    /// the process or the system has no free descriptor, so a later attempt can succeed.
    pub(crate) fn read<T>(
        &self,
        entries: &[(LogId, Location)],
        decode: impl Fn(LogId, &[u8]) -> io::Result<T>,
    ) -> io::Result<Vec<T>> {
        let (mut decoded, mut buffer) = (Vec::with_capacity(entries.len()), Vec::new());
        for run in entries.chunk_by(|(_, a), (_, b)| a.segment == b.segment) {
            let segment = run[0].1.segment;
            let file = self.open(segment)?;
            for (id, location) in run {
                let payload = self.read_record(&*file, *id, *location, &mut buffer)?;
                decoded.push(decode(*id, &buffer[payload])?);
            }
        }
        Ok(decoded)
    }

    fn open(&self, segment: u64) -> io::Result<Box<dyn LogFile>> {
        self.disk.open_read_only(&segment_name(segment)).map_err(|error| {
            let is_temporary =
                matches!(error.raw_os_error().map(Errno::from_raw), Some(Errno::EMFILE | Errno::ENFILE));
            let error = self.unreadable(segment, error);
            if is_temporary { io::Error::new(io::ErrorKind::ResourceBusy, error) } else { error }
        })
    }

    /// Reads the record of entry `wanted` into `buffer`, and returns the range of its payload.
    fn read_record(
        &self,
        file: &dyn LogFile,
        wanted: LogId,
        location: Location,
        buffer: &mut Vec<u8>,
    ) -> io::Result<Range<usize>> {
        // The header precedes the payload, and the end mark follows it.
        let offset = u64::from(location.offset) - RECORD_HEADER_BYTES as u64;
        buffer.resize(RECORD_HEADER_BYTES + location.bytes() + 1, 0);
        file.read_at(offset, buffer).map_err(|error| self.unreadable(location.segment, error))?;
        let what = match parse(buffer, 0, buffer.len(), self.group) {
            ParseResult::Complete(StoredRecord::Entry { id, payload }, _) if id == wanted => {
                return Ok(payload);
            }
            ParseResult::Complete(..) | ParseResult::Incomplete => "another record has replaced the entry",
            ParseResult::Corrupt(what) => what,
        };
        let file = self.disk.path(&segment_name(location.segment));
        let damaged = OpenError::Damaged { file, offset, index: wanted.index, what: what.to_owned() };
        Err(io::Error::new(io::ErrorKind::InvalidData, damaged))
    }

    fn unreadable(&self, segment: u64, error: io::Error) -> io::Error {
        io::Error::new(
            error.kind(),
            OpenError::io(&self.disk, "reading an entry", &segment_name(segment), error),
        )
    }
}
