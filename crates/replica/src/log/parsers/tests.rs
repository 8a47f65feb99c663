//! Tests the record and segment parsers with arbitrary input, with and without valid checksums.

#![allow(clippy::unwrap_used, reason = "tests may panic")]

use proptest::collection::vec;
use proptest::prelude::*;

use super::super::format::{Checkpoint, crc_word};
use super::*;
use crate::parsers::edits::{edited, edits, within_bounds};

/// A record of a plan, as [`records`] reads it.
fn planned(kind: u8, flags: u8, term: u8, index: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, flags, term, index, body.len() as u8], body].concat()
}

/// The plan of a valid segment: a checkpoint and a consistent sequence of records.
fn sound() -> Vec<u8> {
    let checkpoint = Checkpoint { next: 3, ..Checkpoint::default() }.encode();
    [
        planned(6, 128, 0, 0, &checkpoint),
        planned(2, 1, 5, 2, &[]),
        planned(1, 0, 5, 3, b"hello"),
        planned(1, 128, 5, 4, b""),
        planned(3, 0, 5, 4, &[]),
        planned(1, 0, 5, 5, &[7; 90]),
        planned(4, 130, 0, 4, &[]),
        planned(5, 0, 5, 3, &[]),
        planned(2, 0, 6, 1, &[]),
        planned(7, 128, 0, 2, &[]),
    ]
    .concat()
}

/// Plausible records in random order.
fn plan() -> impl Strategy<Value = Vec<u8>> {
    let small = || prop_oneof![0_u8..6, Just(255)];
    let flags = prop_oneof![4 => 0_u8..4, 1 => Just(128_u8), 1 => any::<u8>()];
    let checkpoint = (0_u8..16, small()).prop_map(|(flags, next)| {
        let mut body = [0; 64];
        (body[0], body[56]) = (flags, next);
        body.to_vec()
    });
    let body = prop_oneof![Just(Vec::new()), vec(any::<u8>(), 0..8), checkpoint];
    let record = (0_u8..9, flags, small(), small(), body);
    vec(record.prop_map(|(kind, flags, term, index, body)| planned(kind, flags, term, index, &body)), 0..12)
        .prop_map(|records| records.concat())
}

/// A record with these fields and valid checksums.
fn sealed_record(kind: u8, flags: u8, term: u64, index: u64, body: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    put(&RecordHeader { kind, flags, term, index }, 0, &mut bytes, |into| into.extend_from_slice(body))
        .unwrap();
    bytes
}

proptest! {
    #[test]
    fn random_bytes_are_rejected_or_round_trip(bytes in vec(any::<u8>(), 0..200)) {
        within_bounds(&bytes, record);
        within_bounds(&bytes, segment);
    }

    #[test]
    fn random_record_is_rejected_or_round_trips(
        kind in 0_u8..9, flags in 0_u8..5, term in any::<u64>(), index in any::<u64>(), body in vec(0_u8..16, 0..70),
    ) {
        record(&sealed_record(kind, flags, term, index, &body));
    }

    #[test]
    fn random_record_order_is_rejected_or_consistent(plan in plan()) {
        let segment = sealed(&plan);
        within_bounds(&segment, self::segment);
    }

    #[test]
    fn mutated_plan_is_rejected_or_consistent(edits in edits()) {
        let segment = sealed(&edited(sound(), &edits));
        within_bounds(&segment, self::segment);
    }

    #[test]
    fn corrupt_segment_yields_only_a_prefix(at in any::<prop::sample::Index>(), by in 1_u8..) {
        let bytes = sealed(&sound());
        let mut changed = bytes.clone();
        let at = SEGMENT_HEADER_BYTES + at.index(bytes.len() - SEGMENT_HEADER_BYTES);
        changed[at] ^= by;
        // The parsed records must be a prefix of the original ones.
        let (whole, found) = (entries(&bytes), entries(&changed));
        assert!(whole.starts_with(&found), "byte {at} by {by}: {found:?}");
    }
}

fn entries(segment: &[u8]) -> Vec<(StoredRecord, Vec<u8>)> {
    let mut found = Vec::new();
    let bytes = segment.get(FIRST_BATCH as usize..).unwrap_or_default();
    let read = Segment { bytes, start: FIRST_BATCH, number: 1, group: 0 };
    drop(read.scan(&mut Some(Chain::START), |_, record| {
        let bytes = again(&record, segment);
        found.push((record, bytes));
        Ok(())
    }));
    found
}

#[test]
fn valid_segment_is_accepted() {
    assert!(segment(&sealed(&sound())));
    assert_eq!(entries(&sealed(&sound())).len(), 10);
    for (kind, flags, term, index) in [(1, 0, 9, 9), (2, 0, 9, 9), (2, 1, 9, 9), (3, 0, 9, 9), (4, 0, 0, 0)] {
        assert!(record(&sealed_record(kind, flags, term, index, &[])), "{kind} {flags}");
    }
}

/// Description, kind, flags, term, index and body.
type Case<'a> = (&'a str, u8, u8, u64, u64, &'a [u8]);

#[test]
fn unknown_flags_and_fields_are_rejected() {
    let zeros = [0; 64];
    let none_committed = [&[4], &zeros[1..]].concat();
    let told_without_its_flag = [&[0], &zeros[1..24], &[1], &zeros[25..]].concat();
    let cases: [Case<'_>; 9] = [
        ("an entry with a flag", 1, 1, 5, 5, b"x"),
        ("a vote with a body", 2, 0, 5, 5, b"x"),
        ("a vote with an unknown flag", 2, 2, 5, 5, &[]),
        ("a truncate with an index but no flag", 4, 0, 0, 7, &[]),
        ("a truncate with a term", 4, 2, 5, 7, &[]),
        ("a checkpoint with an index", 6, 0, 0, 7, &zeros),
        ("a checkpoint that is short", 6, 0, 0, 0, &zeros[1..]),
        ("a checkpoint with a commit mark but no flag", 6, 0, 0, 0, &told_without_its_flag),
        ("a closing mark with a term", 7, 0, 5, 7, &[]),
    ];
    for (what, kind, flags, term, index, body) in cases {
        assert!(!record(&sealed_record(kind, flags, term, index, body)), "{what}");
    }
    assert!(record(&sealed_record(6, 0, 0, 0, &none_committed)), "a valid checkpoint is accepted");
}

#[test]
fn header_with_version_zero_or_reserved_bits_is_rejected() {
    let identity = Identity { cluster: 7, node: 1, group: 0 };
    let with = |version, zero| {
        let mut bytes = SegmentHeader { version, identity, number: 1, bytes: 4096 }.encode();
        bytes[14] = zero;
        let crc = crc32c::crc32c(&bytes[..56]);
        bytes[56..60].copy_from_slice(&crc.to_le_bytes());
        SegmentHeader::decode(&bytes).is_some()
    };
    assert!(with(FORMAT_VERSION, 0));
    assert!(!with(FORMAT_VERSION, 1) && !with(0, 0));
    assert!(with(FORMAT_VERSION + 1, 1), "a newer version may use the reserved bytes");
}

#[test]
fn huge_lengths_and_counts_do_not_allocate() {
    let mut long = sealed_record(1, 0, 1, 1, b"");
    long[..4].fill(0xff);
    let crc = crc32c::crc32c(&long[..28]);
    long[28..32].copy_from_slice(&crc.to_le_bytes());
    assert!(!within_bounds(&long, record));
    for (body_bytes, records) in [(u32::MAX, 1), (0, u32::MAX), (u32::MAX, u32::MAX)] {
        let position = Position { segment: 1, offset: FIRST_BATCH };
        let synced = Position { segment: 0, offset: 0 };
        let header = BatchHeader { body_bytes, number: 1, position, synced, records, before: 0 }.encode();
        let mut segment = sealed(&[]);
        segment.truncate(FIRST_BATCH as usize);
        segment.extend_from_slice(&header);
        assert!(entries(&segment).is_empty(), "{:x}", crc_word(&header));
        within_bounds(&segment, self::segment);
    }
}

#[test]
fn index_overflow_is_rejected() {
    let checkpoint = Checkpoint { next: u64::MAX, ..Checkpoint::default() }.encode();
    let last = [planned(6, 128, 0, 0, &checkpoint), planned(1, 0, 1, 255, b"")].concat();
    assert!(!records(&last), "no index follows the last one");
    let purged = [planned(6, 128, 0, 0, &[0; 64]), planned(5, 0, 1, 255, &[]), planned(1, 0, 1, 255, &[])];
    assert!(!records(&purged.concat()));
}
