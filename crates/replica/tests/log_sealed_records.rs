//! A seal follows every vote, truncation, purge and orderly stop. Damage before a seal is reported,
//! and never cut off as an unprovable tail.
// promise:corruption

use crate::log_support::{Harness, cutting, entry, id, model_of, open_memory, segment, vote};
use replica::log::{Log, MemoryDisk, OpenError, Record};

/// Flips every bit from `from` on, with cutting allowed. The log must refuse to open or keep all
/// acknowledged records.
fn flip_all(disk: &MemoryDisk, harness: &Harness, from: usize) -> (usize, usize) {
    let (mut refused, mut whole) = (0, 0);
    for (byte, bit) in (from..4096).flat_map(|byte| (0..8).map(move |bit| (byte, bit))) {
        let disk = disk.fork();
        disk.damage(&segment(1), |bytes| bytes[byte] ^= 1 << bit);
        match open_memory(&disk, cutting()) {
            Ok((recovered, _)) => {
                assert_eq!(&model_of(&recovered), harness.state(), "byte {byte} bit {bit}");
                whole += 1;
            }
            Err(OpenError::Damaged { .. }) => refused += 1,
            Err(error) => panic!("{error}"),
        }
    }
    (refused, whole)
}

fn end(disk: &MemoryDisk) -> usize {
    let bytes = disk.read(&segment(1)).unwrap();
    (bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1).next_multiple_of(64)
}

#[test]
fn votes_truncations_and_purges_are_sealed() {
    let records = [vote(5, 2), Record::Truncate { after: Some(1) }, Record::Purge { upto: id(1, 1) }];
    for record in records {
        let disk = MemoryDisk::new();
        let mut harness = Harness::new(&disk, cutting());
        harness.write((0..5).map(|index| entry(1, index)).collect());
        let from = end(&disk);
        harness.write(vec![record]);
        let (refused, whole) = flip_all(&disk, &harness, from);
        assert_eq!(refused, 128 * 8, "the batch and its padding; {whole} flips were harmless");
    }
}

#[test]
fn orderly_stop_seals_the_log() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, cutting());
    let from = end(&disk);
    harness.write((0..5).map(|index| entry(1, index)).collect());
    let batch = end(&disk) - from;
    drop(open_memory(&disk, cutting()));
    let log =
        Log::start(open_memory(&disk, cutting()).unwrap().1, Box::new(|error| panic!("{error}"))).unwrap();
    log.stop();
    assert_eq!(flip_all(&disk, &harness, from).0, batch * 8);
}

/// Each stop writes a seal. Seals must not take the space of the `closed` record, or the segment
/// grows beyond the length in its header.
#[test]
fn orderly_stops_never_overfill_a_segment() {
    let disk = MemoryDisk::new();
    for term in 1..80 {
        open_memory(&disk, cutting()).unwrap().1.seal().unwrap();
        let copy = disk.fork();
        let mut harness = Harness::new(&copy, cutting());
        harness.write(vec![vote(term, 1)]);
        assert_eq!(&model_of(&open_memory(&copy, cutting()).unwrap().0), harness.state());
    }
}
