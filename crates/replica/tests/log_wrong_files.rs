//! Tests segments that are missing, short, swapped, foreign or too new. The error names the file,
//! the found and expected values, and the remedy. The files stay unchanged.
// promise:corruption

use std::sync::Arc;

use crate::log_support::{
    Harness, IDENTITY, entry, history, id, model_of, open_memory, segment, small, vote,
};
use replica::log::format::SegmentHeader;
use replica::log::{Disk, ExpectedContents, Identity, MemoryDisk, OpenError, Options, Record, open};

fn filled() -> (MemoryDisk, Harness) {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![vote(1, 1)]);
    for index in 0..120 {
        harness.write(vec![entry(1, index)]);
    }
    while harness.writer.prepare().unwrap() {}
    (disk, harness)
}

fn contents(disk: &MemoryDisk) -> Vec<(String, Option<Vec<u8>>)> {
    disk.list().unwrap().into_iter().map(|name| (name.clone(), disk.read(&name))).collect()
}

/// Expects `open` to fail without changing any file.
fn refusal(disk: &MemoryDisk, identity: Identity, options: Options) -> OpenError {
    let before = contents(disk);
    let error = open(Arc::new(disk.clone()), identity, options).err().expect("this must be refused");
    assert_eq!(contents(disk), before, "{error}");
    error
}

fn assert_says(error: &OpenError, parts: &[&str]) {
    let text = error.to_string();
    for part in parts {
        assert!(text.contains(part), "{text:?} does not say {part:?}");
    }
}

#[test]
fn foreign_log_is_rejected() {
    let (disk, _) = filled();
    let other = Identity { cluster: 8, ..IDENTITY };
    let error = refusal(&disk, other, small());
    let message =
        ["segment-0000000000000001.log", "00000007 node 1", "00000008 node 1", "its own data folder"];
    assert_says(&error, &message);
    assert_says(&refusal(&disk, Identity { node: 2, ..IDENTITY }, small()), &["node 1", "node 2"]);
    assert_says(&refusal(&disk, Identity { group: 1, ..IDENTITY }, small()), &["belongs to", "group 1"]);
}

#[test]
fn newer_log_format_is_rejected() {
    let (disk, _) = filled();
    disk.damage(&segment(2), |bytes| {
        let header = SegmentHeader::decode(bytes).unwrap();
        bytes[..64].copy_from_slice(&SegmentHeader { version: 9, ..header }.encode());
    });
    let message = ["segment-0000000000000002.log", "version 9", "reads up to 1", "upgrade this program"];
    assert_says(&refusal(&disk, IDENTITY, small()), &message);
}

#[test]
fn missing_segment_is_detected() {
    let (disk, harness) = filled();
    let names = disk.list().unwrap();
    assert!(names.len() > 4, "{names:?}");
    for (at, name) in names.iter().enumerate() {
        let disk = disk.fork();
        disk.remove(name).unwrap();
        disk.sync_folder().unwrap();
        if at == names.len() - 1 {
            // The spare held nothing.
            assert_eq!(&model_of(&open_memory(&disk, small()).unwrap().0), harness.state());
            continue;
        }
        let error = refusal(&disk, IDENTITY, small());
        assert!(matches!(error, OpenError::MissingSegment { .. }), "{error:?}");
        assert_says(&error, &[name, "missing", "nothing was changed", "copy the data folder aside"]);
    }
    // Remove the tail and the spare. The previous segment's `closed` record reveals the loss.
    disk.remove(&names[names.len() - 1]).unwrap();
    disk.remove(&names[names.len() - 2]).unwrap();
    assert_says(&refusal(&disk, IDENTITY, small()), &[&names[names.len() - 2], "missing"]);
}

#[test]
fn missing_log_is_detected() {
    let disk = MemoryDisk::new();
    let begun = Options { expect: ExpectedContents::Log, ..small() };
    assert_says(&refusal(&disk, IDENTITY, begun), &["no log here", "vote twice"]);
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![vote(1, 1)]);
    assert_eq!(&model_of(&open_memory(&disk, begun).unwrap().0), harness.state());
}

#[test]
fn reappearing_purged_segment_is_removed() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![entry(1, 0)]);
    let first = disk.read(&segment(1)).unwrap();
    for index in 1..120 {
        harness.write(vec![entry(1, index)]);
    }
    harness.write(vec![Record::Purge { upto: id(1, 100) }]);
    assert_eq!(disk.read(&segment(1)), None, "a purged segment is deleted");
    disk.put(&segment(1), first);
    assert_eq!(&model_of(&open_memory(&disk, small()).unwrap().0), harness.state());
    assert_eq!(disk.read(&segment(1)), None, "below a gap, and purged");
}

#[test]
fn older_copy_of_a_closed_segment_is_detected() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    let mut older = Vec::new();
    for records in history() {
        older.push(contents(&disk));
        harness.write(records);
    }
    let mut names = disk.list().unwrap();
    names.retain(|name| name.starts_with("segment-"));
    let newest = names.iter().rposition(|name| disk.read(name).unwrap()[512] != 0).unwrap();
    let (mut swapped, mut as_shorter) = (0, 0);
    for (name, bytes) in older.into_iter().flatten() {
        let same = disk.read(&name) == bytes;
        if same || !names.contains(&name) {
            continue;
        }
        swapped += 1;
        let disk = disk.fork();
        disk.put(&name, bytes.unwrap());
        match open_memory(&disk, small()) {
            // Only an older copy of the tail may open, and it must look like a shorter log.
            Ok((recovered, _)) => {
                as_shorter += 1;
                assert!(
                    name == names[newest] && harness.states.contains(&model_of(&recovered)),
                    "{name} opened"
                );
            }
            Err(OpenError::Damaged { file, .. } | OpenError::MissingSegment { file, .. }) => {
                assert!(names.iter().any(|name| file.ends_with(name)), "{file}");
            }
            Err(error) => panic!("{name}: {error}"),
        }
    }
    println!("{swapped} swaps, {as_shorter} look like a log that ends earlier");
    assert!(swapped > 30 && as_shorter < swapped / 2, "{swapped} {as_shorter}");
}

#[test]
fn renamed_segment_is_detected() {
    let (disk, _) = filled();
    disk.rename(&segment(1), "aside").unwrap();
    disk.rename(&segment(2), &segment(1)).unwrap();
    disk.rename("aside", &segment(2)).unwrap();
    assert_says(
        &refusal(&disk, IDENTITY, small()),
        &["segment-0000000000000001.log", "byte 0", "this is segment 2"],
    );
}

/// Version 0.1.0 could write up to 192 bytes beyond the length in a segment's header.
#[test]
fn segment_overfilled_by_the_first_release_opens() {
    let (disk, harness) = filled();
    let overfilled = |surplus: u64| {
        let disk = disk.fork();
        disk.damage(&segment(1), |bytes| {
            let header = SegmentHeader { bytes: 4096 - surplus, ..SegmentHeader::decode(bytes).unwrap() };
            bytes[..64].copy_from_slice(&header.encode());
        });
        disk
    };
    for surplus in [64, 128, 192] {
        assert_eq!(&model_of(&open_memory(&overfilled(surplus), small()).unwrap().0), harness.state());
    }
    assert!(matches!(refusal(&overfilled(256), IDENTITY, small()), OpenError::WrongLength { .. }));
}

mod slow {
    use super::*;

    #[test]
    fn truncated_segment_is_detected() {
        let (disk, harness) = filled();
        let names = disk.list().unwrap();
        for (at, name) in names.iter().enumerate() {
            for length in 0..4096 {
                let disk = disk.fork();
                disk.damage(name, |bytes| bytes.truncate(length));
                if at == names.len() - 1 {
                    assert_eq!(
                        &model_of(&open_memory(&disk, small()).unwrap().0),
                        harness.state(),
                        "{length}"
                    );
                    continue;
                }
                match refusal(&disk, IDENTITY, small()) {
                    OpenError::WrongLength { file, found, wanted, .. } => {
                        assert!(
                            file.ends_with(name) && (found, wanted) == (length as u64, 4096),
                            "{file} {found} {wanted}"
                        );
                    }
                    OpenError::Damaged { file, offset: 0, .. } => {
                        assert!(file.ends_with(name) && length < 64, "{length}")
                    }
                    error => panic!("{name} {length}: {error}"),
                }
            }
        }
    }
}
