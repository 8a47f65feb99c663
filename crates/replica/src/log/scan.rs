//! Reads the batches of one segment, and classifies what follows the last valid batch:
//!
//! | what follows | result |
//! |---|---|
//! | only zeros | clean |
//! | anything, after a `closed` record | closed: the log continues in the next segment |
//! | the start of a batch, then only zeros | torn: it was never acknowledged |
//! | invalid bytes, then a later batch | damaged: that batch proves that they were synced |
//! | other invalid bytes | unprovable: they may have been acknowledged |

use super::entry::{ParseResult, StoredRecord, parse};
use super::error::CutKind;
use super::format::{
    BATCH_ALIGN, BATCH_HEADER_BYTES, BatchHeader, CHECKPOINT_BATCH_BYTES, FIRST_BATCH, Position, crc_word,
};
use super::record::LogId;

/// The header fields that link the next batch to the previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Chain {
    /// The number of the next batch.
    pub(super) number: u64,
    /// The CRC of the previous batch header.
    pub(super) before: u32,
    /// The end of the previous batch. Everything up to it is synced.
    pub(super) synced: Position,
}

impl Chain {
    /// The chain of a log in which nothing has been written.
    pub(super) const START: Chain =
        Chain { number: 1, before: 0, synced: Position { segment: 0, offset: 0 } };
}

/// How a segment's valid batches end.
#[derive(Debug)]
pub(super) enum SegmentEnd {
    Clean,
    Closed { next: u64 },
    Cut { kind: CutKind, what: &'static str, bytes: u64, seen: Option<LogId> },
    Damaged { offset: u64, what: String },
}

/// The result of scanning a segment.
#[derive(Debug)]
pub(super) struct Scan {
    /// The offset of the next batch.
    pub(super) offset: u64,
    /// The offset and the bytes of the last valid batch.
    pub(super) last: Option<(u64, Vec<u8>)>,
    pub(super) end: SegmentEnd,
}

/// Why a batch is invalid.
struct Fault {
    offset: usize,
    what: &'static str,
    kind: FaultKind,
}

enum FaultKind {
    /// The written bytes end inside the batch.
    Incomplete,
    /// The batch is corrupt. A later batch may start at or after `beyond`.
    Corrupt { beyond: usize },
    /// A valid header that does not belong here. A torn write cannot produce this.
    Foreign,
}

/// A part of a segment, with the segment's expected number and group. Offsets of type `usize` count
/// within `bytes`, and those of type `u64` within the file.
pub(super) struct Segment<'a> {
    pub(super) bytes: &'a [u8],
    /// The offset of `bytes` in the file. It is aligned, and not before the first batch.
    pub(super) start: u64,
    pub(super) number: u64,
    pub(super) group: u16,
}

impl Segment<'_> {
    /// Passes each record of each valid batch to `visit`, with the batch's offset. If the earlier
    /// segments were deleted, `chain` is `None` and is initialized from the first batch.
    pub(super) fn scan(
        &self,
        chain: &mut Option<Chain>,
        mut visit: impl FnMut(u64, StoredRecord) -> Result<(), String>,
    ) -> Scan {
        let mut at = 0;
        let mut last = None;
        let mut records = Vec::new();
        let end = 'batches: loop {
            let header = match self.batch(at, chain, &mut records) {
                Ok(header) => header,
                Err(fault) => break self.end(at, &fault, &records),
            };
            let offset = header.position.offset;
            let mut closed = None;
            for mut found in records.drain(..) {
                match &mut found {
                    StoredRecord::Closed { next } => closed = Some(*next),
                    StoredRecord::Entry { payload, .. } => {
                        *payload = self.start as usize + payload.start..self.start as usize + payload.end;
                    }
                    _ => {}
                }
                if let Err(what) = visit(offset, found) {
                    break 'batches SegmentEnd::Damaged { offset, what };
                }
            }
            let after = at + header.bytes() as usize;
            *chain = Some(Chain {
                number: header.number.saturating_add(1),
                before: crc_word(&self.bytes[at..]),
                synced: self.position(after),
            });
            last = Some((offset, &self.bytes[at..after]));
            at = after;
            if let Some(next) = closed {
                break SegmentEnd::Closed { next };
            }
        };
        let last = last.map(|(offset, bytes)| (offset, bytes.to_vec()));
        Scan { offset: self.position(at).offset, last, end }
    }

    fn position(&self, at: usize) -> Position {
        Position { segment: self.number, offset: self.start + at as u64 }
    }

    /// The first valid batch header at or after `from`. It proves that everything before it was
    /// synced.
    pub(super) fn batch_from(&self, from: usize) -> Option<BatchHeader> {
        let mut at = from.next_multiple_of(BATCH_ALIGN as usize);
        while at + BATCH_HEADER_BYTES <= self.bytes.len() {
            if let Some(header) = BatchHeader::decode(&self.bytes[at..])
                && header.position == self.position(at)
            {
                return Some(header);
            }
            at += BATCH_ALIGN as usize;
        }
        None
    }

    /// Whether all bytes are zero.
    pub(super) fn is_blank(&self) -> bool {
        self.extent(0) == 0
    }

    /// The offset after the last non-zero byte, but at least `from`.
    fn extent(&self, from: usize) -> usize {
        let Some(rest) = self.bytes.get(from..) else { return from };
        let zeros = rest
            .rchunks(4096)
            .take_while(|chunk| **chunk == ZEROS[..chunk.len()])
            .map(<[u8]>::len)
            .sum::<usize>();
        let rest = &rest[..rest.len() - zeros];
        from + rest.iter().rposition(|byte| *byte != 0).map_or(0, |at| at + 1)
    }

    fn batch(
        &self,
        at: usize,
        chain: &Option<Chain>,
        records: &mut Vec<StoredRecord>,
    ) -> Result<BatchHeader, Fault> {
        records.clear();
        let beyond = at + BATCH_HEADER_BYTES;
        let wrong = |offset, what, beyond| Err(Fault { offset, what, kind: FaultKind::Corrupt { beyond } });
        let foreign = |what| Err(Fault { offset: at, what, kind: FaultKind::Foreign });
        let Some(header) = self.bytes.get(at..).and_then(BatchHeader::decode) else {
            return wrong(at, "the batch's header does not match its checksum", beyond);
        };
        if header.position != self.position(at) {
            return foreign("the batch belongs at another position");
        }
        if chain.is_some_and(|chain| {
            (header.number, header.before, header.synced) != (chain.number, chain.before, chain.synced)
        }) {
            return foreign("the batch does not follow the one before it");
        }
        let (end, after) = (beyond + header.body_bytes as usize, at + header.bytes() as usize);
        if after > self.bytes.len() {
            return foreign("the batch is longer than its segment");
        }
        let mut next = beyond;
        for _ in 0..header.records {
            match parse(self.bytes, next, end, self.group) {
                ParseResult::Complete(found, behind) => {
                    records.push(found);
                    next = behind;
                }
                ParseResult::Incomplete => return wrong(next, "the record does not fit in its batch", after),
                ParseResult::Corrupt(what) => return self.broken(next, what, after),
            }
        }
        if next != end || self.extent_within(end, after) != end {
            return wrong(end, "the batch's end does not match its header", after);
        }
        Ok(header)
    }

    /// Classifies an invalid record as incomplete or corrupt.
    fn broken<T>(&self, at: usize, what: &'static str, after: usize) -> Result<T, Fault> {
        let written = self.extent(at);
        let short = written < after && parse(self.bytes, at, written, self.group) == ParseResult::Incomplete;
        let kind = if short { FaultKind::Incomplete } else { FaultKind::Corrupt { beyond: after } };
        Err(Fault { offset: at, what, kind })
    }

    fn extent_within(&self, from: usize, to: usize) -> usize {
        Segment { bytes: &self.bytes[..to], ..*self }.extent(from)
    }

    fn end(&self, start: usize, fault: &Fault, whole: &[StoredRecord]) -> SegmentEnd {
        let written = self.extent(start);
        if written <= start {
            return SegmentEnd::Clean;
        }
        let damaged = |what| SegmentEnd::Damaged { offset: self.position(fault.offset).offset, what };
        let beyond = match fault.kind {
            FaultKind::Foreign => return damaged(fault.what.to_string()),
            FaultKind::Incomplete => written,
            FaultKind::Corrupt { beyond } => beyond,
        };
        let later = self.batch_from(beyond).filter(|_| !lease::planted!(DamageTakenForTorn));
        if let Some(later) = later {
            return damaged(format!(
                "{}, and batch {} at byte {} proves that these bytes were synced",
                fault.what, later.number, later.position.offset
            ));
        }
        let nothing_in_it = written <= start + BATCH_HEADER_BYTES || self.only_checkpoint(start, written);
        let torn = nothing_in_it
            || matches!(fault.kind, FaultKind::Incomplete)
            || lease::planted!(DamageTakenForTorn);
        SegmentEnd::Cut {
            kind: if torn { CutKind::Torn } else { CutKind::Unprovable },
            what: fault.what,
            bytes: (written - start) as u64,
            seen: self.seen(start, written, whole),
        }
    }

    /// Whether nothing beyond the segment's checkpoint was written. Cutting off a checkpoint loses
    /// nothing, because it only repeats the state of the earlier segments. Those segments are kept
    /// until another batch follows.
    fn only_checkpoint(&self, start: usize, written: usize) -> bool {
        self.position(start).offset == FIRST_BATCH && written <= start + CHECKPOINT_BATCH_BYTES as usize
    }

    /// The newest entry that can still be read in a damaged batch.
    fn seen(&self, start: usize, written: usize, whole: &[StoredRecord]) -> Option<LogId> {
        let mut at = start + BATCH_HEADER_BYTES;
        let mut seen = newest(whole);
        while let ParseResult::Complete(found, next) = parse(self.bytes, at, written, self.group) {
            seen = newest(&[found]).max(seen);
            at = next;
        }
        seen
    }
}

fn newest(records: &[StoredRecord]) -> Option<LogId> {
    records.iter().rev().find_map(|found| match found {
        StoredRecord::Entry { id, .. } => Some(*id),
        _ => None,
    })
}

static ZEROS: [u8; 4096] = [0; 4096];
