//! Tests snapshots with corrupt bytes, impossible lengths, and invalid contents under valid
//! checksums.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lease::batches::{Batch, Command, Request};
use lease::{Claim, Entity, Holder, Instance, Key, Name, Namespace, Reason, Seq, Time, Ttl};
use proptest::prelude::*;

use super::parsers::{read, sealed, sealed_snapshot, snapshot};
use super::write::pieces;
use super::*;
use crate::log::MemoryDisk;
use crate::parsers::edits::{edited, edits, within_bounds};
use crate::raft_types::{CommittedLeaderId, LogId, Peer};

const OWNER: Owner = Owner { cluster: 7, member: 1 };

fn table() -> Table {
    let key =
        |name: &str| Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() };
    let claim = |name: &str| {
        Command::Claim(Claim {
            key: key(name),
            holder: Holder::parse("mysql/0").unwrap(),
            instance: Instance(5),
            seq: Seq(6),
            ttl: Ttl::from_millis(5_000),
            value: None,
            options: lease::GrantOptions::default(),
        })
    };
    let pin = Command::Pin {
        key: key("c"),
        entity: Entity::parse("machine-0").unwrap(),
        why: Reason::parse("repair").unwrap(),
    };
    let mut table = Table::new(0);
    for (at, commands) in [(0, vec![claim("a"), claim("b"), pin]), (10_000, vec![claim("d")])] {
        let requests = commands.into_iter().map(|command| Request::new(None, command)).collect();
        let stamp = Time::ZERO.after(Ttl::from_millis(at));
        table.apply_batch(1, &Batch::new(1, stamp, 10, requests));
    }
    table
}

fn head(index: u64) -> Head {
    let id = Some(LogId::new(CommittedLeaderId::new(3), index));
    let nodes = [(1, Peer { drains: true, ..Peer::at("a:7401") }), (2, Peer::default())];
    let membership = openraft::Membership::new(vec![BTreeSet::from([1])], BTreeMap::from(nodes)).unwrap();
    let last_membership = crate::raft_types::Membership::new(id, membership);
    Head { meta: SnapshotMeta { last_log_id: id, last_membership }, removed: [4, 9].into() }
}

fn bytes() -> Vec<u8> {
    pieces(OWNER, &head(9), &table().freeze()).flatten().collect()
}

/// The snapshot without checksums, as input for [`sealed`].
fn plan() -> Vec<u8> {
    let frozen = table().freeze();
    let pieces: Vec<Vec<u8>> = pieces(OWNER, &head(9), &frozen).collect();
    let mut plan = pieces[0][..pieces[0].len() - 4].to_vec();
    for section in frozen.sections() {
        plan.extend_from_slice(&(section.len() as u16).to_le_bytes());
        plan.extend_from_slice(&section);
    }
    plan
}

#[test]
fn valid_snapshot_is_accepted() {
    assert!(snapshot(&bytes()));
    assert!(sealed(&plan()) == bytes());
}

proptest! {
    #[test]
    fn random_bytes_are_rejected(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        assert!(!within_bounds(&bytes, snapshot));
    }

    #[test]
    fn corrupt_or_truncated_snapshot_is_rejected(at in any::<prop::sample::Index>(), by in 1_u8.., cut in any::<prop::sample::Index>()) {
        let bytes = bytes();
        let mut changed = bytes.clone();
        changed[at.index(bytes.len())] ^= by;
        assert!(!within_bounds(&changed, snapshot));
        assert!(!snapshot(&bytes[..cut.index(bytes.len())]));
    }

    #[test]
    fn mutated_contents_are_rejected_or_valid(edits in edits()) {
        sealed_snapshot(&edited(plan(), &edits));
    }
}

#[test]
fn invalid_header_is_rejected() {
    let plan = plan();
    let change = |at: usize, to: &[u8]| {
        let mut plan = plan.clone();
        plan[at..at + to.len()].copy_from_slice(to);
        sealed_snapshot(&plan)
    };
    assert!(change(0, b"TENUSNAP"), "the unchanged header");
    assert!(!change(8, &[0]), "version 0");
    assert!(!change(8, &[1]), "version 1 knows no removed members");
    assert!(!change(8, &[3]), "version 3");
    assert!(!change(10, &[1]), "another group");
    assert!(!change(40, &[0]), "an absent last entry with an index");
    assert!(!change(40, &[2]), "an invalid presence flag");
    let length = u32::from_le_bytes([plan[12], plan[13], plan[14], plan[15]]) as usize;
    let removed = 16 + length - 20;
    assert_eq!(plan[removed..removed + 12], [2, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0]);
    assert!(!change(removed + 4, &[9]), "a removed member twice");
    assert!(!change(removed + 4, &[10]), "removed members out of order");
    assert!(!change(removed, &[1]), "more ids than the count");
    assert!(!change(removed, &[0xff; 4]), "a count of four billion");
}

#[test]
fn huge_length_does_not_allocate() {
    let bytes = bytes();
    let with = |at: usize| {
        let mut changed = bytes.clone();
        changed[at..at + 4].fill(0xff);
        changed
    };
    let header = 16 + u32::from_le_bytes([bytes[12], bytes[13], bytes[14], bytes[15]]) as usize + 4;
    assert_eq!(bytes[header], CHUNK);
    for changed in [with(12), with(header + 1)] {
        assert!(!within_bounds(&changed, snapshot));
    }
    // The same holds for a length within the limit but beyond the file's end.
    let mut changed = bytes.clone();
    changed[header + 1..header + 5].copy_from_slice(&(16_u32 << 20).to_le_bytes());
    assert!(!within_bounds(&changed, |bytes| read(bytes).is_some()));
}

#[test]
fn snapshot_with_a_wrong_name_is_rejected() {
    let disk = MemoryDisk::new();
    let snapshots = Snapshots { disk: Arc::new(disk.clone()), owner: OWNER };
    let table = table().freeze();
    let written = |index| snapshots.write(&head(index), &table).unwrap();
    let older = disk.read(&written(9).name).unwrap_or_default();
    let name = written(12).name;
    assert!(snapshots.newest().is_ok_and(|newest| newest.is_some()));
    disk.damage(&name, |bytes| *bytes = older);
    let error = snapshots.newest().map(drop).unwrap_err().to_string();
    assert!(error.contains(&name) && error.contains("snapshot-0000000000000003-0000000000000009"), "{error}");
}

#[test]
fn late_snapshot_does_not_remove_a_newer_one() {
    let snapshots = Snapshots { disk: Arc::new(MemoryDisk::new()), owner: OWNER };
    for index in [9, 5] {
        snapshots.write(&head(index), &table().freeze()).unwrap();
    }
    assert_eq!(snapshots.newest_file().unwrap().unwrap().0, head(9).meta);
}
