//! Tests invalid, very large and empty appends.
// promise:durability

use std::io::ErrorKind;
use std::sync::{Arc, mpsc};

use crate::log_support::{Harness, entry, id, model_of, open_memory, payloads, small, vote};
use replica::log::{Log, MemoryDisk, Payload, Record, Vote};

fn refused(before: Vec<Record>, bad: Vec<Record>) {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(before);
    let state = harness.state().clone();
    harness.submit(bad);
    // A later job in the same batch still succeeds.
    harness.submit(vec![vote(9, 1)]);
    harness.flush().unwrap();
    assert_eq!(*harness.refused.lock().unwrap(), [ErrorKind::InvalidInput]);
    assert_eq!(harness.progress().acknowledged, 2);
    let found = model_of(&open_memory(&disk, small()).unwrap().0);
    assert_eq!((found.entries, found.committed), (state.entries, state.committed));
    assert_eq!(found.vote.map(|vote| vote.term), Some(9));
}

fn led(term: u64, node: u64) -> Record {
    Record::Vote(Vote { term, node, committed: true })
}

#[test]
fn a_gap_is_refused() {
    refused(vec![entry(1, 0)], vec![entry(1, 2)]);
    refused(vec![entry(1, 0)], vec![entry(1, 1), entry(1, 3)]);
    refused(vec![entry(1, 0)], vec![entry(1, 0)]);
    refused(vec![], vec![entry(1, 7)]);
}

#[test]
fn reversed_vote_is_rejected() {
    refused(vec![vote(5, 1)], vec![vote(4, 1)]);
    refused(vec![vote(5, 1)], vec![vote(5, 2)]);
    refused(vec![led(5, 1)], vec![vote(5, 1)]);
    refused(vec![led(5, 1)], vec![led(5, 2)]);
}

#[test]
fn truncating_committed_entries_is_rejected() {
    let five = || (0..5).map(|index| entry(1, index)).chain([Record::Committed(id(1, 3))]).collect();
    refused(five(), vec![Record::Truncate { after: Some(2) }]);
    refused(five(), vec![Record::Truncate { after: None }]);
}

#[test]
fn elected_leader_replaces_an_uncommitted_vote() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![vote(5, 1)]);
    harness.write(vec![led(5, 2)]);
    assert_eq!(&model_of(&open_memory(&disk, small()).unwrap().0), harness.state());
}

#[test]
fn an_entry_larger_than_a_segment_gets_a_segment_of_its_own() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    let large =
        |index, bytes| Record::Entry { id: id(1, index), payload: Arc::new(vec![index as u8 + 1; bytes]) };
    harness.write(vec![large(0, 10)]);
    harness.write(vec![large(1, 100_000)]);
    harness.write(vec![large(2, 10), large(3, 4096), large(4, 3500)]);
    harness.write(vec![large(5, 5000)]);
    let entries = payloads(&open_memory(&disk, small()).unwrap().0);
    let found: Vec<_> = entries.iter().map(|(id, bytes)| (id.index, bytes.len())).collect();
    assert_eq!(found, [(0, 10), (1, 100_000), (2, 10), (3, 4096), (4, 3500), (5, 5000)]);
    assert!(entries.iter().all(|(id, bytes)| bytes.iter().all(|byte| u64::from(*byte) == id.index + 1)));
}

/// More bytes than any entry may have.
struct TooMuch;

impl Payload for TooMuch {
    fn encode(&self, into: &mut Vec<u8>) {
        into.resize(into.len() + replica::log::format::BODY_BYTES_MAX + 1, 0);
    }
}

#[test]
fn an_entry_above_the_limit_is_refused() {
    refused(vec![entry(1, 0)], vec![Record::Entry { id: id(1, 1), payload: Arc::new(TooMuch) }]);
}

#[test]
fn empty_append_keeps_its_order_and_stopped_log_rejects() {
    let disk = MemoryDisk::new();
    let log =
        Log::start(open_memory(&disk, small()).unwrap().1, Box::new(|error| panic!("{error}"))).unwrap();
    let (sender, receiver) = mpsc::channel();
    for (at, records) in [vec![entry(1, 0)], vec![], vec![entry(1, 1)]].into_iter().enumerate() {
        let sender = sender.clone();
        log.append(records, Box::new(move |result| sender.send((at, result.is_ok())).unwrap()));
    }
    assert_eq!(receiver.iter().take(3).collect::<Vec<_>>(), [(0, true), (1, true), (2, true)]);
    log.stop();
    log.append(vec![entry(1, 2)], Box::new(move |result| sender.send((3, result.is_ok())).unwrap()));
    assert_eq!(receiver.recv(), Ok((3, false)));
    log.stop();
}
