//! Damages every byte of a small data folder in three ways: one bit flipped, all bits flipped, and
//! the file truncated there.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;

use lease::Recovery;
use replica::log::{self, Disk, Folder, Identity, Log, LogId, MemoryDisk, Record, Vote};
use replica::{Backup, MemberStorage, Options};

use super::folder::{Data, ExpectedState, File, incarnation, is_written, place, place_in_log};
use crate::common::*;

const SEGMENT: u64 = 4096;

/// Builds a folder with a snapshot, three written segments and a spare. The member is restored from
/// a backup, so that its log starts after its snapshot, and then runs twice.
fn small(root: &Path) -> (Data, ExpectedState) {
    let options = Options { segment_bytes: Some(SEGMENT), begun: true, ..options() };
    let data = Data { root: root.to_owned(), options };
    begin(&data, incarnation(restored()));
    let mut held = Vec::new();
    for run in 0..2 {
        incarnation(async {
            let member = start(&data.root, data.options.clone()).await.unwrap();
            let handle = member.handle();
            while held.is_empty() || data.segments() < 2 + run {
                let name = format!("lease-{}", held.len());
                let granted = token(&ask(&handle, claim(&name, "h", 1, 3_600_000)).await);
                held.push((name, granted));
            }
            member.stop().await;
        });
    }
    let expected = ExpectedState::of(&data, held);
    (data, expected)
}

/// A snapshot with a few leases, and its last entry.
async fn restored() -> (File, LogId) {
    let old = Disks::default();
    let member = old.start(options()).await.unwrap();
    for name in ["a", "b"] {
        token(&ask(&member.handle(), claim(name, "h", 1, 3_600_000)).await);
    }
    let (backup, disk) = (MemoryDisk::new(), MemoryDisk::new());
    let file = backup.create("b").unwrap();
    let mut end = 0;
    let given = member.handle().freeze().encode(7, 1, |piece| {
        end += piece.len() as u64;
        file.write_at(end - piece.len() as u64, &piece)
    });
    given.unwrap();
    member.stop().await;
    let backup = Backup::read("b".to_owned(), file).unwrap();
    let last = LogId { term: backup.term(), index: backup.index() };
    let home = MemberStorage {
        cluster: options().cluster,
        member: options().member,
        log_disk: Arc::new(MemoryDisk::new()),
        snapshot_disk: Arc::new(disk.clone()),
    };
    backup.restore(&home, 1, Recovery::DiscardGrants).unwrap();
    let name = disk.list().unwrap().remove(0);
    let bytes = disk.read(&name).unwrap();
    ((format!("snapshots/{name}"), bytes), last)
}

/// Creates the files of a restore, but with small segments.
fn begin(data: &Data, ((name, bytes), last): (File, LogId)) {
    for subfolder in super::folder::SUBFOLDERS {
        std::fs::create_dir_all(data.root.join(subfolder)).unwrap();
    }
    data.put(&name, &bytes);
    let disk = Arc::new(Folder::open(&data.root.join("log")).unwrap());
    let identity = Identity { cluster: data.options.cluster, node: data.options.member, group: 0 };
    let small = log::Options { segment_bytes: SEGMENT, ..log::Options::default() };
    let log =
        Log::start(log::open(disk, identity, small).unwrap().1, Box::new(|error| panic!("{error}"))).unwrap();
    let vote = Vote { term: last.term + 1, node: 1, committed: false };
    let (sender, done) = channel();
    let records = vec![Record::Vote(vote), Record::Purge { upto: last }];
    log.append(records, Box::new(move |result| sender.send(result).unwrap()));
    done.recv().unwrap().unwrap();
    log.stop();
}

/// The result of opening a damaged folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Refused,
    Harmless,
}

/// A way to damage a file at one byte.
#[derive(Clone, Copy, Debug)]
enum Damage {
    Xor(u8),
    Cut,
}

const DAMAGES: [Damage; 3] = [Damage::Xor(1), Damage::Xor(0xff), Damage::Cut];

fn damage(data: &Data, (name, bytes): &File, at: usize, damage: Damage) {
    let file = OpenOptions::new().write(true).open(data.root.join(name)).unwrap();
    match damage {
        Damage::Xor(bits) => file.write_all_at(&[bytes[at] ^ bits], at as u64).unwrap(),
        Damage::Cut => file.set_len(at as u64).unwrap(),
    }
}

fn undo(data: &Data, (name, bytes): &File, at: usize, damage: Damage) {
    let file = OpenOptions::new().write(true).open(data.root.join(name)).unwrap();
    match damage {
        Damage::Xor(_) => file.write_all_at(&bytes[at..=at], at as u64).unwrap(),
        Damage::Cut => file.write_all_at(&bytes[at..], at as u64).unwrap(),
    }
}

/// Opens a folder that is damaged at byte `at` of a file. For a damaged segment it reads only the
/// log, which determines the table.
fn verify(data: &Data, expected: &ExpectedState, (name, _): &File, at: usize, how: Damage) -> Class {
    let what = || format!("{name} byte {at} {how:?}");
    let (path, byte) = if name.starts_with("log/") {
        match data.log() {
            Ok(found) => {
                assert!(expected.is_log(&found), "{}: data was lost silently", what());
                return Class::Harmless;
            }
            Err(error) => place_in_log(&error),
        }
    } else {
        match data.state() {
            Ok(found) => {
                assert!(expected.is_state(&found), "{}: data was lost silently", what());
                return Class::Harmless;
            }
            Err(error) => place(&error),
        }
    };
    assert!(path.ends_with(name.as_str()), "{}: {path} is named instead", what());
    assert!(byte.is_some_and(|byte| byte <= at as u64), "{}: byte {byte:?} is named instead", what());
    Class::Refused
}

/// Tries every damage of one file on a copy of the folder, and counts the results.
fn sweep(data: &Data, expected: &ExpectedState, file: &File) -> BTreeMap<Class, usize> {
    let mut classes = BTreeMap::new();
    for (at, how) in (0..file.1.len()).flat_map(|at| DAMAGES.map(|how| (at, how))) {
        damage(data, file, at, how);
        *classes.entry(verify(data, expected, file, at, how)).or_default() += 1;
        undo(data, file, at, how);
    }
    assert!(data.files().contains(file), "{} is restored", file.0);
    classes
}

#[test]
fn every_damaged_byte_is_reported_or_harmless() {
    let parent = tempfile::tempdir().unwrap();
    let (data, expected) = small(&parent.path().join("data"));
    let files = data.files();
    let counts: Vec<BTreeMap<Class, usize>> = thread::scope(|scope| {
        let runs: Vec<_> = files
            .iter()
            .map(|file| {
                let copy = data.copy(&parent.path().join(file.0.replace('/', "-")));
                let expected = &expected;
                scope.spawn(move || sweep(&copy, expected, file))
            })
            .collect();
        runs.into_iter().map(|run| run.join().unwrap()).collect()
    });
    let (mut segments, mut snapshots) = (0, 0);
    for ((name, bytes), classes) in files.iter().zip(&counts) {
        println!("{name}, {} B: {classes:?}", bytes.len());
        let all = 3 * bytes.len();
        assert_eq!(classes.values().sum::<usize>(), all);
        let refused = classes.get(&Class::Refused).copied().unwrap_or(0);
        match (name.starts_with("log/"), is_written(name, bytes)) {
            // Every truncation is rejected, and so is every flip of a used byte.
            (true, true) => assert!(refused > 2 * bytes.len(), "{name}: {classes:?}"),
            (true, false) => assert_eq!(refused, 0, "{name} is only a spare"),
            (false, _) => assert_eq!(refused, all, "every byte of a snapshot is checked"),
        }
        segments += usize::from(is_written(name, bytes));
        snapshots += usize::from(name.starts_with("snapshots/"));
    }
    assert_eq!((segments, snapshots), (3, 1));
}

#[test]
fn damaged_member_starts_intact_or_refuses_without_changes() {
    let parent = tempfile::tempdir().unwrap();
    let (data, expected) = small(&parent.path().join("data"));
    let mut starts = BTreeMap::from([(Class::Refused, 0), (Class::Harmless, 0)]);
    for (number, file) in data.files().iter().enumerate() {
        for (step, how) in DAMAGES.iter().enumerate() {
            for at in (step * 7..file.1.len()).step_by(1_201) {
                let copy = data.copy(&parent.path().join(format!("{number}-{step}-{at}")));
                damage(&copy, file, at, *how);
                let class = verify(&copy, &expected, file, at, *how);
                let started = expected.started(&copy);
                assert_eq!(
                    started.is_ok(),
                    class == Class::Harmless,
                    "{} byte {at} {how:?}: {started:?}",
                    file.0
                );
                *starts.entry(class).or_default() += 1;
                std::fs::remove_dir_all(&copy.root).unwrap();
            }
        }
    }
    println!("{starts:?}");
    assert!(starts.values().all(|count| *count >= 10), "{starts:?}");
}
