//! Encodes and parses single records.

use std::fmt;
use std::ops::Range;

use super::format::{
    BODY_BYTES_MAX, CHECKPOINT_BYTES, Checkpoint, END_MARK, RECORD_HEADER_BYTES, u16_at, u32_at, u64_at,
};
use super::record::{LogId, Record, Vote};

const ENTRY: u8 = 1;
const VOTE: u8 = 2;
const COMMITTED: u8 = 3;
const TRUNCATE: u8 = 4;
const PURGE: u8 = 5;
const CHECKPOINT: u8 = 6;
const CLOSED: u8 = 7;

const VOTE_COMMITTED: u8 = 1;
const KEEPS_SOME: u8 = 2;

/// A record parsed from a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoredRecord {
    /// See [`Record::Entry`].
    Entry {
        /// The entry's id.
        id: LogId,
        /// The payload's range within the segment's bytes.
        payload: Range<usize>,
    },
    /// See [`Record::Vote`].
    Vote(Vote),
    /// See [`Record::Committed`].
    Committed(LogId),
    /// See [`Record::Truncate`].
    Truncate {
        /// The last index to keep.
        after: Option<u64>,
    },
    /// See [`Record::Purge`].
    Purge {
        /// The last entry to purge.
        upto: LogId,
    },
    /// The log's state at the start of the segment.
    Checkpoint(Checkpoint),
    /// The end of the segment.
    Closed {
        /// The number of the next segment.
        next: u64,
    },
}

/// The result of parsing a record.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ParseResult {
    /// A complete record, and the offset of the next one.
    Complete(StoredRecord, usize),
    /// The bytes end inside the record, and are valid up to there.
    Incomplete,
    /// The record is corrupt.
    Corrupt(&'static str),
}

/// The fixed part of a record.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RecordHeader {
    pub(super) kind: u8,
    pub(super) flags: u8,
    pub(super) term: u64,
    pub(super) index: u64,
}

/// Appends a record. If its body exceeds [`BODY_BYTES_MAX`], returns the body's size as the error,
/// and the caller must truncate `into`.
pub(super) fn encode(record: &Record, group: u16, into: &mut Vec<u8>) -> Result<(), usize> {
    let (head, payload) = match record {
        Record::Entry { id, payload } => (head(ENTRY, 0, id.term, id.index), Some(payload)),
        Record::Vote(vote) => (head_of_vote(vote), None),
        Record::Committed(id) => (head(COMMITTED, 0, id.term, id.index), None),
        Record::Truncate { after } => (head_of_truncate(*after), None),
        Record::Purge { upto } => (head(PURGE, 0, upto.term, upto.index), None),
    };
    put(&head, group, into, |into| {
        if let Some(payload) = payload {
            payload.encode(into);
        }
    })
}

/// Appends a checkpoint.
pub(super) fn encode_checkpoint(checkpoint: &Checkpoint, group: u16, into: &mut Vec<u8>) {
    let body = checkpoint.encode();
    let put = put(&head(CHECKPOINT, 0, 0, 0), group, into, |into| into.extend_from_slice(&body));
    debug_assert!(put.is_ok(), "a checkpoint has {CHECKPOINT_BYTES} bytes");
}

/// Appends the mark that closes a segment.
pub(super) fn encode_closed(next: u64, group: u16, into: &mut Vec<u8>) {
    let put = put(&head(CLOSED, 0, 0, next), group, into, |_| {});
    debug_assert!(put.is_ok(), "a closing mark has no body");
}

fn head(kind: u8, flags: u8, term: u64, index: u64) -> RecordHeader {
    RecordHeader { kind, flags, term, index }
}

/// Appends a record with the header `head`. `body` appends the body.
pub(super) fn put(
    head: &RecordHeader,
    group: u16,
    into: &mut Vec<u8>,
    body: impl FnOnce(&mut Vec<u8>),
) -> Result<(), usize> {
    let start = into.len();
    into.extend_from_slice(&[0; RECORD_HEADER_BYTES]);
    body(into);
    let (header, body) = into[start..].split_at_mut(RECORD_HEADER_BYTES);
    if body.len() > BODY_BYTES_MAX {
        return Err(body.len());
    }
    header[0..4].copy_from_slice(&(body.len() as u32).to_le_bytes());
    header[4] = head.kind;
    header[5] = head.flags;
    header[6..8].copy_from_slice(&group.to_le_bytes());
    header[8..16].copy_from_slice(&head.term.to_le_bytes());
    header[16..24].copy_from_slice(&head.index.to_le_bytes());
    header[24..28].copy_from_slice(&crc32c::crc32c(body).to_le_bytes());
    let crc = crc32c::crc32c(&header[..28]);
    header[28..32].copy_from_slice(&crc.to_le_bytes());
    into.push(END_MARK);
    Ok(())
}

/// The range of each record's body in `bytes`, from offset `at` on. Nothing is verified: the caller
/// must have encoded these records, and must stop after the last one.
pub(super) fn bodies(bytes: &[u8], mut at: usize) -> impl Iterator<Item = Range<usize>> {
    std::iter::repeat_with(move || {
        let start = at + RECORD_HEADER_BYTES;
        let mark = start + u32_at(bytes, at) as usize;
        at = mark + 1;
        start..mark
    })
}

/// Parses the record at `at`. `end` is the end of the batch's records, or of the written bytes.
pub(super) fn parse(bytes: &[u8], at: usize, end: usize, group: u16) -> ParseResult {
    let Some(header) = bytes.get(at..at + RECORD_HEADER_BYTES).filter(|_| at + RECORD_HEADER_BYTES <= end)
    else {
        return ParseResult::Incomplete;
    };
    if u32_at(header, 28) != crc32c::crc32c(&header[..28]) {
        return ParseResult::Corrupt("the record's header does not match its checksum");
    }
    let body = at + RECORD_HEADER_BYTES;
    let mark = body + u32_at(header, 0) as usize;
    if mark >= end {
        return ParseResult::Incomplete;
    }
    if bytes[mark] != END_MARK {
        return ParseResult::Corrupt("the record's end mark is wrong");
    }
    let wrong = u32_at(header, 24) != crc32c::crc32c(&bytes[body..mark]);
    if wrong && !lease::planted!(LogChecksumIgnored) {
        return ParseResult::Corrupt("the record's body does not match its checksum");
    }
    if u16_at(header, 6) != group {
        return ParseResult::Corrupt("the record belongs to another Raft group");
    }
    match decode(header, bytes, body..mark) {
        Some(found) => ParseResult::Complete(found, mark + 1),
        None => ParseResult::Corrupt("the record's kind or fields are unknown to this version"),
    }
}

fn decode(header: &[u8], bytes: &[u8], body: Range<usize>) -> Option<StoredRecord> {
    let head = head(header[4], header[5], u64_at(header, 8), u64_at(header, 16));
    let (flags, id) = (head.flags, LogId { term: head.term, index: head.index });
    let has_body = !body.is_empty();
    let found = match head.kind {
        ENTRY => StoredRecord::Entry { id, payload: body },
        VOTE => {
            StoredRecord::Vote(Vote { term: id.term, node: id.index, committed: flags & VOTE_COMMITTED != 0 })
        }
        COMMITTED => StoredRecord::Committed(id),
        TRUNCATE => StoredRecord::Truncate { after: (flags & KEEPS_SOME != 0).then_some(id.index) },
        PURGE => StoredRecord::Purge { upto: id },
        CHECKPOINT => StoredRecord::Checkpoint(Checkpoint::decode(&bytes[body])?),
        CLOSED => StoredRecord::Closed { next: id.index },
        _ => return None,
    };
    // Reject unexpected fields, because a newer version may have given them a meaning.
    let may_have_body = matches!(found, StoredRecord::Entry { .. } | StoredRecord::Checkpoint(_));
    (head == head_of(&found) && (may_have_body || !has_body)).then_some(found)
}

/// The header that the encoder writes for `found`.
fn head_of(found: &StoredRecord) -> RecordHeader {
    match found {
        StoredRecord::Entry { id, .. } => head(ENTRY, 0, id.term, id.index),
        StoredRecord::Vote(vote) => head_of_vote(vote),
        StoredRecord::Committed(id) => head(COMMITTED, 0, id.term, id.index),
        StoredRecord::Truncate { after } => head_of_truncate(*after),
        StoredRecord::Purge { upto } => head(PURGE, 0, upto.term, upto.index),
        StoredRecord::Checkpoint(_) => head(CHECKPOINT, 0, 0, 0),
        StoredRecord::Closed { next } => head(CLOSED, 0, 0, *next),
    }
}

fn head_of_vote(vote: &Vote) -> RecordHeader {
    head(VOTE, u8::from(vote.committed) * VOTE_COMMITTED, vote.term, vote.node)
}

fn head_of_truncate(after: Option<u64>) -> RecordHeader {
    head(TRUNCATE, u8::from(after.is_some()) * KEEPS_SOME, 0, after.unwrap_or(0))
}

impl fmt::Display for StoredRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StoredRecord::Entry { id, payload } => write!(f, "Entry {id} {} B", payload.len()),
            StoredRecord::Vote(vote) => write!(f, "Vote {vote}"),
            StoredRecord::Committed(id) => write!(f, "Committed {id}"),
            StoredRecord::Truncate { after: Some(index) } => write!(f, "Truncate after={index}"),
            StoredRecord::Truncate { after: None } => write!(f, "Truncate all"),
            StoredRecord::Purge { upto } => write!(f, "Purge upto={upto}"),
            StoredRecord::Checkpoint(checkpoint) => write!(f, "Checkpoint {checkpoint}"),
            StoredRecord::Closed { next } => write!(f, "Closed next={next}"),
        }
    }
}

impl fmt::Display for Checkpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "next={}", self.next)?;
        if let Some(vote) = self.vote {
            write!(f, " vote=({vote})")?;
        }
        if let Some(id) = self.committed {
            write!(f, " committed={id}")?;
        }
        if let Some(id) = self.purged {
            write!(f, " purged={id}")?;
        }
        Ok(())
    }
}
