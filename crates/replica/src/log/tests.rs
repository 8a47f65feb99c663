//! Unit tests for the log's encoding.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

use std::sync::Arc;

use super::entry::{ParseResult, StoredRecord, encode, encode_checkpoint, encode_closed, parse};
use super::format::{BatchHeader, Checkpoint, END_MARK, FORMAT_VERSION, Identity, Position, SegmentHeader};
use super::options::{Options, SEGMENT_BYTES_MAX};
use super::preallocate::{segment_name, segment_number};
use super::record::{LogId, Record, Vote};

const IDENTITY: Identity = Identity { cluster: u128::MAX - 5, node: 3, group: 2 };

fn id(term: u64, index: u64) -> LogId {
    LogId { term, index }
}

/// Checks that every single-bit flip invalidates the header.
fn no_bit_may_flip<T: PartialEq + std::fmt::Debug>(bytes: &[u8; 64], decode: impl Fn(&[u8]) -> Option<T>) {
    for (byte, bit) in (0..64).flat_map(|byte| (0..8).map(move |bit| (byte, bit))) {
        let mut flipped = *bytes;
        flipped[byte] ^= 1 << bit;
        assert_eq!(decode(&flipped), None, "byte {byte} bit {bit}");
    }
    assert_eq!(decode(&bytes[..63]), None);
}

#[test]
fn segment_header_round_trips() {
    let header = SegmentHeader { version: FORMAT_VERSION, identity: IDENTITY, number: 77, bytes: 4096 };
    assert_eq!(SegmentHeader::decode(&header.encode()), Some(header));
    no_bit_may_flip(&header.encode(), SegmentHeader::decode);
}

#[test]
fn batch_header_round_trips() {
    let position = |segment, offset| Position { segment, offset };
    let header = BatchHeader {
        body_bytes: 65,
        number: 9,
        position: position(3, 512),
        synced: position(2, 4032),
        records: 2,
        before: 0xDEAD_BEEF,
    };
    assert_eq!(BatchHeader::decode(&header.encode()), Some(header));
    assert_eq!(header.bytes(), 192, "64 B of header, 65 B of records, and padding");
    no_bit_may_flip(&header.encode(), BatchHeader::decode);
}

#[test]
fn end_mark_stays_nonzero_when_a_bit_flips() {
    assert!((0..8).all(|bit| END_MARK ^ (1 << bit) != 0));
}

#[test]
fn records_round_trip() {
    let checkpoint = Checkpoint {
        vote: Some(Vote { term: 5, node: 2, committed: true }),
        committed: Some(id(4, 90)),
        purged: None,
        next: 100,
    };
    let records = [
        Record::Entry { id: id(5, 100), payload: Arc::new(b"hello".to_vec()) },
        Record::Vote(Vote { term: 6, node: 0, committed: false }),
        Record::Committed(id(5, 99)),
        Record::Truncate { after: Some(0) },
        Record::Truncate { after: None },
        Record::Purge { upto: id(5, 50) },
    ];
    let mut bytes = Vec::new();
    for record in &records {
        encode(record, 2, &mut bytes).unwrap();
    }
    encode_checkpoint(&checkpoint, 2, &mut bytes);
    encode_closed(8, 2, &mut bytes);
    let (mut at, mut lines) = (0, Vec::new());
    while let ParseResult::Complete(found, next) = parse(&bytes, at, bytes.len(), 2) {
        if let StoredRecord::Entry { payload, .. } = &found {
            assert_eq!(&bytes[payload.clone()], b"hello");
        }
        lines.push(found.to_string());
        at = next;
    }
    assert_eq!(at, bytes.len());
    let wanted = [
        "Entry 100@5 5 B",
        "Vote n0 voted for @6",
        "Committed 99@5",
        "Truncate after=0",
        "Truncate all",
        "Purge upto=50@5",
        "Checkpoint next=100 vote=(n2 leads @5) committed=90@4",
        "Closed next=8",
    ];
    assert_eq!(lines, wanted);
    assert!(
        matches!(parse(&bytes, 0, bytes.len(), 1), ParseResult::Corrupt(what) if what.contains("another Raft group"))
    );
}

#[test]
fn truncation_is_distinguished_from_corruption() {
    let mut bytes = Vec::new();
    encode(&Record::Entry { id: id(1, 1), payload: Arc::new(vec![9; 40]) }, 0, &mut bytes).unwrap();
    for length in 0..bytes.len() {
        assert_eq!(parse(&bytes, 0, length, 0), ParseResult::Incomplete, "{length}");
    }
    for (byte, bit) in (0..bytes.len()).flat_map(|byte| (0..8).map(move |bit| (byte, bit))) {
        let mut flipped = bytes.clone();
        flipped[byte] ^= 1 << bit;
        assert!(
            matches!(parse(&flipped, 0, bytes.len(), 0), ParseResult::Corrupt(_)),
            "byte {byte} bit {bit}"
        );
    }
}

#[test]
fn only_exact_names_are_segments() {
    assert_eq!(segment_number(&segment_name(12)), Some(12));
    for name in
        ["segment-12.log", "segment-000000000000000x.log", "spare.tmp", "segment-0000000000000012.log~"]
    {
        assert_eq!(segment_number(name), None, "{name}");
    }
}

#[test]
fn options_have_bounds() {
    let with = |segment_bytes| Options { segment_bytes, ..Options::default() }.check().is_ok();
    assert!(Options::default().check().is_ok() && with(4096) && with(SEGMENT_BYTES_MAX));
    assert!(!with(4095) && !with(4097) && !with(SEGMENT_BYTES_MAX + 64) && !with(0));
}

#[test]
fn segments_double_up_to_their_limit() {
    let mebibytes = [1, 2, 3, 6, 7, u64::MAX].map(|number| Options::default().segment_size(number) >> 20);
    assert_eq!(mebibytes, [2, 4, 8, 64, 64, 64]);
    assert_eq!(Options { segment_bytes: 4096, ..Options::default() }.segment_size(1), 4096);
}
