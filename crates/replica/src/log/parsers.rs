//! Property checks for the segment and record parsers. See [`crate::parsers`].

use std::sync::Arc;

use super::entry::{
    ParseResult, RecordHeader, StoredRecord, encode, encode_checkpoint, encode_closed, parse, put,
};
use super::format::{
    BATCH_HEADER_BYTES, BatchHeader, FIRST_BATCH, FORMAT_VERSION, Identity, Position, SEGMENT_HEADER_BYTES,
    SegmentHeader, padded,
};
use super::record::Record;
use super::replay::Replay;
use super::scan::{Chain, Segment, SegmentEnd};

/// Checks the record parser.
pub fn record(bytes: &[u8]) -> bool {
    let ParseResult::Complete(found, next) = parse(bytes, 0, bytes.len(), 0) else { return false };
    assert!(again(&found, bytes) == bytes[..next], "{bytes:?} was accepted as {found}");
    true
}

/// Re-encodes a record that was parsed from `bytes`.
fn again(found: &StoredRecord, bytes: &[u8]) -> Vec<u8> {
    let mut again = Vec::new();
    let record = match found {
        StoredRecord::Entry { id, payload } => {
            Record::Entry { id: *id, payload: Arc::new(bytes[payload.clone()].to_vec()) }
        }
        StoredRecord::Vote(vote) => Record::Vote(*vote),
        StoredRecord::Committed(id) => Record::Committed(*id),
        StoredRecord::Truncate { after } => Record::Truncate { after: *after },
        StoredRecord::Purge { upto } => Record::Purge { upto: *upto },
        StoredRecord::Checkpoint(checkpoint) => {
            encode_checkpoint(checkpoint, 0, &mut again);
            return again;
        }
        StoredRecord::Closed { next } => {
            encode_closed(*next, 0, &mut again);
            return again;
        }
    };
    assert_eq!(encode(&record, 0, &mut again), Ok(()));
    again
}

/// Checks the segment parser, treating `bytes` both as a first and as a later segment. Returns true
/// if the header is valid and no batch is provably damaged.
pub fn segment(bytes: &[u8]) -> bool {
    let header = SegmentHeader::decode(bytes).filter(|header| header.version <= FORMAT_VERSION);
    assert!(
        header.is_none_or(|header| header.encode() == bytes[..SEGMENT_HEADER_BYTES]),
        "a header was accepted as {header:?}"
    );
    let batches = bytes.get(FIRST_BATCH as usize..).unwrap_or_default();
    let sound = [Some(Chain::START), None].map(|chain| scanned(batches, chain));
    header.is_some() && sound == [true, true]
}

/// Replays the segment's batches. Returns false if they are provably damaged.
fn scanned(bytes: &[u8], mut chain: Option<Chain>) -> bool {
    let segment = Segment { bytes, start: FIRST_BATCH, number: 1, group: 0 };
    let mut replay = Replay::default();
    let scan = segment.scan(&mut chain, |offset, found| replay.add(offset, found));
    let mut indexes = replay.entries.iter().map(|entry| entry.id.index);
    assert!(indexes.clone().is_sorted_by(|a, b| a.checked_add(1) == Some(*b)), "the entries have gaps");
    assert!(
        indexes.next_back().is_none_or(|last| last < replay.state.next),
        "the next index is already used"
    );
    !matches!(scan.end, SegmentEnd::Damaged { .. })
}

/// Builds a segment with valid checksums from a *plan*, and checks it. This reaches the validation
/// that checksums would otherwise shield.
///
/// For each record, the plan has five bytes (kind, flags, term, index, body length) and then the
/// body. A term or index of 255 means `u64::MAX`. Flag 128 ends the batch and is not stored.
pub fn records(bytes: &[u8]) -> bool {
    segment(&sealed(bytes))
}

pub(super) fn sealed(mut bytes: &[u8]) -> Vec<u8> {
    let (mut batches, mut records) = (Vec::new(), (Vec::new(), 0));
    let number = |byte: u8| if byte == u8::MAX { u64::MAX } else { u64::from(byte) };
    while let Some((&[kind, flags, term, index, length], rest)) = bytes.split_first_chunk() {
        let (body, rest) = rest.split_at(usize::from(length).min(rest.len()));
        let head = RecordHeader { kind, flags: flags & 127, term: number(term), index: number(index) };
        let put = put(&head, 0, &mut records.0, |into| into.extend_from_slice(body));
        assert_eq!(put, Ok(()));
        records.1 += 1;
        if flags & 128 != 0 {
            batches.push(std::mem::take(&mut records));
        }
        bytes = rest;
    }
    batches.push(records);
    let length: u64 = batches.iter().map(|(bytes, _)| padded(BATCH_HEADER_BYTES + bytes.len())).sum();
    let identity = Identity { cluster: 7, node: 1, group: 0 };
    let header = SegmentHeader { version: FORMAT_VERSION, identity, number: 1, bytes: FIRST_BATCH + length };
    let mut segment = header.encode().to_vec();
    segment.resize(FIRST_BATCH as usize, 0);
    let (mut before, mut synced) = (0, Position { segment: 0, offset: 0 });
    for ((body, records), number) in batches.into_iter().zip(1..) {
        let position = Position { segment: 1, offset: segment.len() as u64 };
        let body_bytes = body.len() as u32;
        let header = BatchHeader { body_bytes, number, position, synced, records, before }.encode();
        before = super::format::crc_word(&header);
        segment.extend_from_slice(&header);
        segment.extend_from_slice(&body);
        segment.resize(padded(segment.len()) as usize, 0);
        synced = Position { segment: 1, offset: segment.len() as u64 };
    }
    segment
}

#[cfg(test)]
mod tests;
