//! Bytes that are well-formed, but describe invalid transactions or keyspaces. `bytes.rs` and
//! `snapshot_bytes.rs` have the round trips and the random damage.

use lease::batches::{Command, Request};
use lease::keys::*;
use lease::*;

use super::{execute, grant, put, txn, unconditional, with_keys, write};
use crate::bytes::within_bounds;
use crate::snapshot_bytes::{rich, sections, thaw, upgrade};

/// The tags of a snapshot's sections.
const KEYS: u8 = 9;
const TAIL: u8 = 6;

fn encoded(operations: Vec<Operation>) -> Vec<u8> {
    let mut bytes = Vec::new();
    Request::new(None, Command::Txn(txn("a", operations))).encode(&mut bytes);
    bytes
}

/// An encoded request whose transaction has these encoded operations, and nothing else.
fn request_of(count: usize, operations: &[u8]) -> Vec<u8> {
    let empty = encoded(Vec::new());
    [&empty[..empty.len() - 12], &branch_of(count, operations)].concat()
}

fn branch_of(count: usize, operations: &[u8]) -> Vec<u8> {
    [&[0; 4], &(count as u32).to_le_bytes()[..], operations, &[0; 4]].concat()
}

fn operation(operation: Operation) -> Vec<u8> {
    let bytes = encoded(vec![operation]);
    bytes[encoded(Vec::new()).len() - 4..bytes.len() - 4].to_vec()
}

fn is_accepted(bytes: &[u8]) -> bool {
    within_bounds(bytes.len(), 0, || Request::decode(bytes)).is_ok()
}

#[test]
fn decoder_validates_a_transaction() {
    let read = operation(Operation::Range { keys: KeyRange::one(*b"k"), revision: 0 });
    let reads = |count| is_accepted(&request_of(count, &read.repeat(count)));
    assert_eq!([TXN_OPERATIONS_MAX, TXN_OPERATIONS_MAX + 1].map(reads), [true, false]);

    let puts = |keys: [&str; 2], value_bytes| {
        let operations = keys.map(|key| operation(put(key, vec![0; value_bytes], PutLease::None)));
        is_accepted(&request_of(2, &operations.concat()))
    };
    assert!(puts(["k", "l"], 0));
    assert!(!puts(["k", "k"], 0), "a key is written twice");
    assert!(!puts(["k", "l"], TXN_BYTES_MAX / 2), "it is too large");
}

#[test]
fn deep_nesting_does_not_overflow_the_stack() {
    let tag = operation(Operation::Branch(unconditional(Vec::new())))[0];
    let nested = |levels: usize| {
        let opening = [&[tag], &branch_of(1, &[])[..8]].concat().repeat(levels - 2);
        let innermost = [&[tag], &branch_of(0, &[])[..]].concat();
        is_accepted(&request_of(1, &[opening, innermost, vec![0; 4 * (levels - 2)]].concat()))
    };
    assert_eq!([TXN_DEPTH_MAX, TXN_DEPTH_MAX + 1, 100_000].map(nested), [true, false, false]);
}

/// The snapshot of `leases`, with the keys of `keys`.
fn spliced(leases: &Table, keys: &Table) -> Result<Table, DecodeError> {
    let is_of_keys = |section: &Vec<u8>| section[0] >= KEYS;
    let mut spliced = sections(leases);
    spliced.retain(|section| !is_of_keys(section));
    let tail = spliced.pop().filter(|section| section[0] == TAIL).unwrap();
    spliced.extend(sections(keys).into_iter().filter(is_of_keys).chain([tail]));
    thaw(&spliced)
}

#[test]
fn snapshot_with_a_key_of_no_live_grant_is_rejected() {
    let granted = |name| {
        let mut table = rich();
        (grant(&mut table, name), table)
    };
    let (lease, mut keys) = granted("a8");
    write(&mut keys, "a", vec![put("k", *b"", PutLease::Grant(lease))]).unwrap();
    assert!(spliced(&granted("a8").1, &keys).is_ok());
    assert!(spliced(&granted("b8").1, &keys).is_err(), "the grant is in another namespace");
    assert!(spliced(&rich(), &keys).is_err(), "the grant does not exist");
    let (_, mut released) = granted("a8");
    execute(&mut released, Command::Release { token: lease.token });
    assert!(spliced(&released, &keys).is_err(), "the grant has ended");
}

#[test]
fn snapshot_has_keys_exactly_from_their_cluster_version() {
    let [older, newer] = [KEYS_SINCE - 1, KEYS_SINCE].map(|version| {
        let mut table = Table::new(0);
        execute(&mut table, upgrade(0, version));
        table.recover(0, Recovery::Restore);
        table
    });
    assert!(sections(&older).iter().all(|section| section[0] < KEYS));
    assert!(spliced(&newer, &newer).is_ok());
    assert!(spliced(&older, &newer).is_err());
    assert!(spliced(&newer, &older).is_err());
}

#[test]
fn impossible_count_of_keys_does_not_allocate() {
    let good = sections(&with_keys(rich()));
    let length = good.iter().map(Vec::len).sum();
    for (at, section) in good.iter().enumerate().filter(|(_, section)| section[0] >= KEYS) {
        let counts = match section[0] - KEYS {
            0 => vec![section.len() - 4],
            1 => vec![section.len() - 8, section.len() - 4],
            _ => vec![6],
        };
        for count in counts {
            let mut bad = good.clone();
            bad[at][count..count + 4].fill(0xff);
            assert!(within_bounds(length, 0, || thaw(&bad)).is_err(), "section {at}, byte {count}");
        }
    }
}
