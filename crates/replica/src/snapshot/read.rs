//! Reads a snapshot file. Each part's checksum is verified before its contents are used.

use std::collections::BTreeSet;
use std::io::Read as _;

use lease::{DecodeError, Table};

use super::{
    CHUNK, Head, MAGIC, Owner, SnapshotError, SnapshotFile, TRAILER, VERSION, VERSION_WITHOUT_REMOVALS,
};
use crate::codec::decode_membership;
use crate::log::LogFile;
use crate::log::format::{u16_at, u32_at, u64_at, u128_at};
use crate::raft_types::{CommittedLeaderId, LogId, Membership, SnapshotMeta};

/// The longest header: a membership of a few members with long addresses.
const HEADER_BYTES_MAX: u32 = 1024 * 1024;
/// The longest section of the table.
const SECTION_BYTES_MAX: u32 = 16 * 1024 * 1024;

impl SnapshotFile {
    /// Reads and checks the whole file.
    pub(crate) fn read(&self, owner: Owner) -> Result<(Head, Table), SnapshotError> {
        let mut reader = self.reader()?;
        let head = reader.header_of(owner)?;
        Ok((head, reader.table()?))
    }

    /// Reads and checks the header alone.
    pub(super) fn meta(&self, owner: Owner) -> Result<SnapshotMeta, SnapshotError> {
        Ok(self.reader()?.header_of(owner)?.meta)
    }

    /// Returns the file's length, and up to `length` raw bytes from `offset`.
    pub(crate) fn piece(&self, offset: u64, length: usize) -> std::io::Result<(u64, Vec<u8>)> {
        let file = self.disk.open(&self.name)?;
        let total = file.len()?;
        let mut bytes = vec![0; length.min(total.saturating_sub(offset) as usize)];
        file.read_at(offset, &mut bytes)?;
        Ok((total, bytes))
    }

    fn reader(&self) -> Result<Reader, SnapshotError> {
        let path = self.disk.path(&self.name);
        match self.disk.open(&self.name) {
            Ok(file) => Reader::new(path, file),
            Err(error) => Err(SnapshotError::Io { path, error }),
        }
    }
}

/// Fills a buffer with the bytes at an offset.
type ReadAt = Box<dyn Fn(u64, &mut [u8]) -> std::io::Result<()>>;

pub(super) struct Reader {
    path: String,
    read_at: ReadAt,
    length: u64,
    offset: u64,
    /// The offset of the current header, chunk or trailer, for errors.
    part: u64,
}

impl Reader {
    /// Creates a reader at the start of `file`. `path` is used in errors.
    pub(super) fn new(path: String, file: Box<dyn LogFile>) -> Result<Reader, SnapshotError> {
        match file.len() {
            Ok(length) => {
                let read_at: ReadAt = Box::new(move |offset, into| file.read_at(offset, into));
                Ok(Reader { path, read_at, length, offset: 0, part: 0 })
            }
            Err(error) => Err(SnapshotError::Io { path, error }),
        }
    }

    /// Creates a reader of a snapshot in memory. `path` is used in errors.
    pub(super) fn of_bytes(path: String, bytes: Vec<u8>) -> Reader {
        let length = bytes.len() as u64;
        let read_at: ReadAt = Box::new(move |offset, into| (&bytes[offset as usize..]).read_exact(into));
        Reader { path, read_at, length, offset: 0, part: 0 }
    }

    /// The file's length in bytes.
    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// Reads the table from the chunks and trailer that follow the header.
    pub(super) fn table(mut self) -> Result<Table, SnapshotError> {
        let mut chunks = Chunks { reader: &mut self, count: 0, checksums: 0, ended: false, failed: None };
        let table = Table::thaw(&mut chunks);
        match (chunks.failed.take(), chunks.ended, table) {
            (Some(error), _, _) => Err(error),
            (None, _, Err(error)) if error.newer.is_some() => {
                Err(SnapshotError::Newer { path: self.path, part: error })
            }
            (None, _, Err(error)) => Err(self.damaged(error.to_string())),
            (None, false, Ok(_)) => Err(self.damaged("the table ends before the trailer")),
            (None, true, Ok(table)) => Ok(table),
        }
    }

    fn damaged(&self, what: impl Into<String>) -> SnapshotError {
        SnapshotError::Damaged { path: self.path.clone(), offset: self.part, what: what.into() }
    }

    fn take(&mut self, length: u32) -> Result<Vec<u8>, SnapshotError> {
        if u64::from(length) > self.length.saturating_sub(self.offset) {
            return Err(self.damaged(format!(
                "{length} bytes should follow, but the file ends at byte {}",
                self.length
            )));
        }
        let mut bytes = vec![0; length as usize];
        let read = (self.read_at)(self.offset, &mut bytes);
        read.map_err(|error| SnapshotError::Io { path: self.path.clone(), error })?;
        self.offset += u64::from(length);
        Ok(bytes)
    }

    fn number(&mut self) -> Result<u32, SnapshotError> {
        Ok(u32_at(&self.take(4)?, 0))
    }

    /// Reads the header, and checks its cluster id. The member id may differ, because all members
    /// have the same state.
    fn header_of(&mut self, owner: Owner) -> Result<Head, SnapshotError> {
        let (found, head) = self.header()?;
        if found.cluster == owner.cluster {
            Ok(head)
        } else {
            Err(SnapshotError::Foreign {
                path: self.path.clone(),
                found: (found.cluster, found.member),
                wanted: (owner.cluster, owner.member),
            })
        }
    }

    /// Reads the header without checking its owner.
    pub(super) fn header(&mut self) -> Result<(Owner, Head), SnapshotError> {
        let start = self.take(16)?;
        if !start.starts_with(MAGIC) {
            return Err(SnapshotError::NoSnapshot { path: self.path.clone() });
        }
        let version = u16_at(&start, 8);
        let length = u32_at(&start, 12);
        if length > HEADER_BYTES_MAX {
            return Err(self.damaged(format!("a header of {length} bytes; the limit is {HEADER_BYTES_MAX}")));
        }
        let rest = self.take(length)?;
        let checksum = crc32c::crc32c_append(crc32c::crc32c(&start), &rest);
        if self.number()? != checksum {
            return Err(self.damaged("the header's checksum does not match"));
        }
        // The checksum is in the same place in every version, so this is a newer format and not
        // damage.
        if version > VERSION {
            return Err(SnapshotError::Version { path: self.path.clone(), found: version });
        }
        let group = u16_at(&start, 10);
        if version == 0 || group != 0 {
            return Err(self.damaged(format!(
                "the header has format version {version} and group {group}; the version must be at least 1, \
                 and the group must be 0"
            )));
        }
        self.head(version, &rest)
    }

    fn head(&self, version: u16, header: &[u8]) -> Result<(Owner, Head), SnapshotError> {
        const FIXED: usize = 16 + 8 + 17 + 17 + 4;
        let short = || self.damaged("the header is too short");
        let (fixed, rest) = header.split_at_checked(FIXED).ok_or_else(short)?;
        let length = u32_at(fixed, FIXED - 4) as usize;
        let (membership, rest) = rest.split_at_checked(length).ok_or_else(short)?;
        let removed = match version {
            ..=VERSION_WITHOUT_REMOVALS => rest.is_empty().then(BTreeSet::new),
            _ => ids(rest),
        };
        let removed = removed.ok_or_else(|| self.damaged("the list of removed members is invalid"))?;
        let owner = Owner { cluster: u128_at(fixed, 0), member: u64_at(fixed, 16) };
        let membership = decode_membership(membership).map_err(|error| self.damaged(error.to_string()))?;
        let id = |at| id_at(&fixed[at..]).ok_or_else(|| self.damaged("an entry id in the header is invalid"));
        let meta =
            SnapshotMeta { last_log_id: id(24)?, last_membership: Membership::new(id(41)?, membership) };
        Ok((owner, Head { meta, removed }))
    }
}

/// Decodes a count and that many ids. The list must be non-empty and strictly ascending.
fn ids(bytes: &[u8]) -> Option<BTreeSet<u64>> {
    let (count, bytes) = bytes.split_first_chunk()?;
    let (ids, rest) = bytes.as_chunks::<8>();
    let is_right = rest.is_empty() && ids.len() == u32::from_le_bytes(*count) as usize;
    let ids = ids.iter().map(|id| u64::from_le_bytes(*id));
    let is_right = is_right && ids.len() > 0 && ids.clone().is_sorted_by(|a, b| a < b);
    is_right.then(|| ids.collect())
}

/// Decodes an optional entry id. The outer `None` means that the bytes are invalid.
fn id_at(bytes: &[u8]) -> Option<Option<LogId>> {
    let term = u64_at(bytes, 1);
    let index = u64_at(bytes, 9);
    match (bytes[0], term, index) {
        (0, 0, 0) => Some(None),
        (1, ..) => Some(Some(LogId::new(CommittedLeaderId::new(term), index))),
        _ => None,
    }
}

/// Iterates over a snapshot's sections, and verifies each checksum and the trailer.
struct Chunks<'a> {
    reader: &'a mut Reader,
    count: u32,
    checksums: u32,
    /// Whether the trailer was read, and matched.
    ended: bool,
    failed: Option<SnapshotError>,
}

impl Chunks<'_> {
    fn next_section(&mut self) -> Result<Option<Vec<u8>>, SnapshotError> {
        self.reader.part = self.reader.offset;
        match self.reader.take(1)?[0] {
            CHUNK => self.chunk().map(Some),
            TRAILER => self.trailer().map(|()| None),
            other => {
                Err(self.reader.damaged(format!("expected a chunk or the trailer, found tag {other:#04x}")))
            }
        }
    }

    fn chunk(&mut self) -> Result<Vec<u8>, SnapshotError> {
        let length = self.reader.number()?;
        if length > SECTION_BYTES_MAX {
            return Err(self
                .reader
                .damaged(format!("a chunk of {length} bytes; the limit is {SECTION_BYTES_MAX}")));
        }
        let checksum = self.reader.number()?;
        let section = self.reader.take(length)?;
        if crc32c::crc32c(&section) != checksum && !lease::planted!(SnapshotChecksumIgnored) {
            return Err(self.reader.damaged("the chunk does not match its checksum"));
        }
        self.count += 1;
        self.checksums = crc32c::crc32c_append(self.checksums, &checksum.to_le_bytes());
        Ok(section)
    }

    fn trailer(&mut self) -> Result<(), SnapshotError> {
        let (count, checksums) = (self.reader.number()?, self.reader.number()?);
        if (count, checksums) != (self.count, self.checksums) {
            return Err(self.reader.damaged(format!(
                "the trailer does not match the chunks: it counts {count}, and the file has {}",
                self.count
            )));
        }
        self.ended = self.reader.offset == self.reader.length;
        if self.ended { Ok(()) } else { Err(self.reader.damaged("bytes follow the trailer")) }
    }
}

impl Iterator for Chunks<'_> {
    type Item = Result<Vec<u8>, DecodeError>;

    fn next(&mut self) -> Option<Result<Vec<u8>, DecodeError>> {
        match self.next_section() {
            Ok(section) => section.map(Ok),
            Err(error) => {
                let offset = self.reader.part as usize;
                self.failed = Some(error);
                Some(Err(DecodeError::damaged("a snapshot", offset)))
            }
        }
    }
}
