//! Deletes each file of a data folder, or replaces it with an older copy.

use std::collections::BTreeMap;
use std::path::Path;

use replica::Options;

use super::folder::{Data, ExpectedState, incarnation};
use crate::common::*;

/// More entries than the log retains after a snapshot.
const ENTRIES: usize = 550;

/// Runs a member several times, so that it takes snapshots and purges segments. Copies its folder
/// after each stop.
fn grown(parent: &Path) -> (Data, Vec<Data>, ExpectedState) {
    let options = Options { segment_bytes: Some(8 * 1024), snapshot_log_bytes: 24 * 1024, ..options() };
    let mut data = Data { root: parent.join("data"), options };
    let (mut copies, mut held) = (Vec::new(), Vec::new());
    let mut seq = 0;
    // Alternate short and long runs, so that some segments and snapshots appear in consecutive
    // copies.
    for more in [2, 350, 3, ENTRIES, 3, 300, 3].into_iter().chain(std::iter::repeat(3)) {
        let before = if data.root.exists() { newest_snapshot(&data) } else { None };
        incarnation(async {
            let member = start(&data.root, data.options.clone()).await.unwrap();
            let handle = member.handle();
            for _ in 0..more {
                seq += 1;
                let name = format!("lease-{}", seq % 20);
                let granted = token(&ask(&handle, claim(&name, "h", seq, 3_600_000)).await);
                held.retain(|(other, _)| *other != name);
                held.push((name, granted));
            }
            // Wait for the snapshot in progress, so that the copies differ by a complete snapshot.
            while more > 300 && newest_snapshot(&data) == before {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
            member.stop().await;
        });
        data.options.begun = true;
        // Stop once an older copy of the tail segment exists.
        if copies.len() >= 7 && copies.last().is_some_and(|copy: &Data| copy.tail() == data.tail()) {
            break;
        }
        copies.push(data.copy(&parent.join(format!("copy-{}", copies.len()))));
    }
    let expected = ExpectedState::of(&data, held);
    (data, copies, expected)
}

/// Returns the startup error, if any, which must name a path in the damaged subfolder. Panics on
/// silent data loss.
fn verify(data: &Data, expected: &ExpectedState, name: &str, what: &str) -> Option<String> {
    let error = expected.started(data).err()?;
    let subfolder = name.split('/').next().unwrap();
    assert!(error.contains(data.root.join(subfolder).to_str().unwrap()), "{what}: {error}");
    Some(error)
}

#[test]
fn missing_file_is_reported_or_harmless() {
    let parent = tempfile::tempdir().unwrap();
    let (data, _, expected) = grown(parent.path());
    let mut files = data.files();
    files.retain(|(name, _)| name.starts_with("log/") || is_snapshot(name));
    let mut harmless = Vec::new();
    for (number, (name, _)) in files.iter().enumerate() {
        let copy = data.copy(&parent.path().join(format!("without-{number}")));
        copy.remove(name);
        // A stop can interrupt a snapshot.
        copy.put("snapshots/incoming.tmp", b"unfinished");
        match verify(&copy, &expected, name, name) {
            None => harmless.push(name.as_str()),
            // The error cannot know the name of a missing snapshot.
            Some(error) => {
                assert!(error.contains(name) || error.contains("there is no snapshot"), "{name}: {error}")
            }
        }
    }
    // Only the spare may be lost without harm.
    let tail = data.tail();
    assert!(
        harmless.iter().all(|name| *name > tail.as_str() && name.starts_with("log/")),
        "{harmless:?}, and the last is {tail}"
    );
    assert!(files.len() > 10 && harmless.len() <= 1, "{harmless:?} of {}", files.len());
}

#[test]
fn older_file_is_rejected_or_harmless_except_the_tail() {
    let parent = tempfile::tempdir().unwrap();
    let (data, copies, expected) = grown(parent.path());
    let files = data.files();
    let tail = data.tail();
    let mut classes: BTreeMap<&str, usize> = BTreeMap::new();
    for (older, copy) in copies.iter().enumerate() {
        for (name, bytes) in copy.files() {
            let now = files.iter().find(|(other, _)| *other == name);
            if now.is_some_and(|(_, now)| *now == bytes) {
                continue;
            }
            let mixed = data.copy(&parent.path().join(format!("mixed-{older}-{}", name.replace('/', "-"))));
            mixed.put(&name, &bytes);
            let what = format!("{name} of copy {older}");
            if name == tail && mixed.log().is_ok() {
                assert_is_an_earlier_end(&mixed, &expected, &what);
                *classes.entry("an earlier end").or_default() += 1;
                continue;
            }
            let class =
                if verify(&mixed, &expected, &name, &what).is_some() { "refused" } else { "harmless" };
            *classes.entry(class).or_default() += 1;
            std::fs::remove_dir_all(&mixed.root).unwrap();
        }
    }
    println!("{classes:?}");
    assert!(classes.values().sum::<usize>() >= 10, "{classes:?}");
}

/// The exception in docs/reference/contract.md: an older copy of the tail segment is undetectable, because no
/// other file records its length.
fn assert_is_an_earlier_end(mixed: &Data, expected: &ExpectedState, what: &str) {
    let found = mixed.log().unwrap_or_else(|error| panic!("{what}: {error}"));
    assert!(expected.begins_with(&found), "{what}: the log is not a prefix of the original");
}

#[test]
fn older_snapshots_are_never_taken_for_the_newest() {
    let parent = tempfile::tempdir().unwrap();
    let (data, copies, expected) = grown(parent.path());
    let newest = newest_snapshot(&data).unwrap();
    let older: BTreeMap<String, Vec<u8>> = copies
        .iter()
        .flat_map(Data::files)
        .filter(|(name, _)| is_snapshot(name) && *name != newest)
        .collect();
    assert!(older.len() >= 2, "{older:?}");
    let (mut gaps, mut harmless) = (0, 0);
    for (number, (name, bytes)) in older.iter().enumerate() {
        let at = |what: &str| parent.path().join(format!("{what}-{number}"));
        // The older snapshot has the newest one's name.
        let renamed = data.copy(&at("renamed"));
        renamed.put(&newest, bytes);
        let error = verify(&renamed, &expected, &newest, name).expect("a wrong name is rejected");
        let own = name.rsplit('/').next().unwrap();
        assert!(
            error.contains(&newest) && error.contains(&format!("its header is that of {own}")),
            "{error}"
        );
        // The older snapshot replaces the newest, under its own name. This fails if the entries
        // after it are purged.
        let replaced = data.copy(&at("replaced"));
        replaced.remove(&newest);
        replaced.put(name, bytes);
        match verify(&replaced, &expected, name, name) {
            Some(error) => {
                assert!(error.contains(own) && error.contains("between are lost"), "{error}");
                gaps += 1;
            }
            None => harmless += 1,
        }
        // Both exist. The newest is used, and the older one is deleted.
        let beside = data.copy(&at("beside"));
        beside.put(name, bytes);
        assert_eq!(verify(&beside, &expected, name, name), None);
        assert!(beside.files().iter().all(|(other, _)| other != name), "{name} is still there");
    }
    println!("{} older snapshots: {gaps} refused, {harmless} harmless", older.len());
    assert!(gaps >= 1);
}

fn newest_snapshot(data: &Data) -> Option<String> {
    data.files().into_iter().map(|(name, _)| name).rfind(|name| is_snapshot(name))
}

/// Whether `name` is a complete snapshot.
fn is_snapshot(name: &str) -> bool {
    name.starts_with("snapshots/") && !name.ends_with(".tmp")
}

#[test]
fn older_tail_segment_reads_as_a_shorter_log() {
    let parent = tempfile::tempdir().unwrap();
    let mut data = Data { root: parent.path().join("data"), options: options() };
    let (mut held, mut older) = (Vec::new(), Vec::new());
    for run in 0..2 {
        older = if run > 0 { data.files() } else { Vec::new() };
        incarnation(async {
            let member = start(&data.root, data.options.clone()).await.unwrap();
            let name = format!("lease-{run}");
            let granted = token(&ask(&member.handle(), claim(&name, "h", 1, 3_600_000)).await);
            held.push((name, granted));
            member.stop().await;
        });
        data.options.begun = true;
    }
    let expected = ExpectedState::of(&data, held);
    let tail = data.tail();
    let (name, bytes) = older.iter().find(|(name, _)| *name == tail).unwrap();
    data.put(name, bytes);
    assert_is_an_earlier_end(&data, &expected, name);
}
