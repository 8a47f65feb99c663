//! Writes random records, cuts the power at a random moment, and loses a random part of the
//! unsynced data. The recovered state must lie between the acknowledged and the submitted state.
//! The test then repeats on the recovered log.
// promise:durability

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use crate::log_support::{
    Harness, Model, Progress, check_between, cutting, entry, id, model_of, open_memory, small, vote,
};
use proptest::prelude::*;
use proptest::test_runner::TestRunner;
use replica::log::{MemoryDisk, OpenError, Record};

/// A random action, which becomes valid records for the state at that point.
#[derive(Clone, Debug)]
enum Action {
    Entry,
    Entries(u64),
    Vote,
    Commit(u64),
    Truncate(u64),
    Purge(u64),
    /// A snapshot came from a leader that is ahead.
    InstallSnapshot(u64),
    /// Writes all submitted jobs.
    Flush,
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let action = prop_oneof![
        6 => Just(Action::Entry),
        3 => (2..40_u64).prop_map(Action::Entries),
        1 => Just(Action::Vote),
        2 => (0..10_u64).prop_map(Action::Commit),
        1 => (0..10_u64).prop_map(Action::Truncate),
        1 => (0..60_u64).prop_map(Action::Purge),
        1 => (1..30_u64).prop_map(Action::InstallSnapshot),
        6 => Just(Action::Flush),
    ];
    prop::collection::vec(action, 1..80)
}

/// The records that perform `action` in `state`.
fn records_for(action: &Action, state: &Model) -> Vec<Record> {
    let next = state.next();
    let term = state.entries.last().or(state.purged.as_ref()).map_or(1, |id| id.term);
    let back = |steps: u64| state.entries.iter().rev().nth(steps as usize).copied();
    match action {
        Action::Flush => Vec::new(),
        Action::Entry => vec![entry(term, next)],
        Action::Entries(count) => (next..next + count).map(|index| entry(term, index)).collect(),
        Action::Vote => vec![vote(state.vote.map_or(1, |vote| vote.term + 1), 2)],
        Action::Commit(steps) => back(*steps).map(Record::Committed).into_iter().collect(),
        Action::Truncate(steps) => {
            let after =
                back(*steps).filter(|id| state.committed.is_none_or(|committed| committed.index <= id.index));
            let records = after
                .map(|id| vec![Record::Truncate { after: Some(id.index) }, entry(term + 1, id.index + 1)]);
            records.unwrap_or_default()
        }
        Action::Purge(steps) => back(*steps).map(|upto| Record::Purge { upto }).into_iter().collect(),
        Action::InstallSnapshot(steps) => vec![Record::Purge { upto: id(term, next + steps) }],
    }
}

/// A stream of bits from a seed (splitmix64).
fn bits(seed: u64) -> impl FnMut() -> bool {
    let mut state = seed;
    move || {
        state = state.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut word = state;
        word = (word ^ (word >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        (word ^ (word >> 31)) & 1 == 1
    }
}

struct Survivor {
    disk: MemoryDisk,
    progress: Progress,
}

/// Captures the disk as a power cut before operation number `moment` would leave it. The run itself
/// continues.
fn cut_power(disk: &MemoryDisk, harness: &Harness, moment: usize, seed: u64) -> Arc<Mutex<Option<Survivor>>> {
    let survivor = Arc::new(Mutex::new(None));
    let (kept, watched, progress) = (survivor.clone(), disk.clone(), harness.progress.clone());
    let acts = AtomicUsize::new(0);
    disk.set_hook(Arc::new(move |_| {
        if acts.fetch_add(1, Ordering::SeqCst) == moment {
            let mut bits = bits(seed);
            let disk = watched.power_cut(|_| bits());
            *kept.lock().unwrap() = Some(Survivor { disk, progress: *progress.lock().unwrap() });
        }
        Ok(())
    }));
    survivor
}

fn run(harness: &mut Harness, actions: &[Action]) {
    for action in actions {
        let records = records_for(action, harness.state());
        if records.is_empty() {
            harness.flush().expect("this disk does not fail");
        } else {
            harness.submit(records);
        }
    }
    harness.flush().expect("this disk does not fail");
}

static REFUSED: AtomicU64 = AtomicU64::new(0);

/// Runs one incarnation until the power cut or the last action. Returns the disk for the next one.
fn run_incarnation(disk: &MemoryDisk, actions: &[Action], moment: usize, seed: u64) -> MemoryDisk {
    let mut harness = Harness::new(disk, cutting());
    let survivor = cut_power(disk, &harness, moment, seed);
    run(&mut harness, actions);
    disk.clear_hook();
    assert!(harness.refused.lock().unwrap().is_empty(), "all generated records are valid");
    let survivor = survivor.lock().unwrap().take();
    let Survivor { disk, progress } =
        survivor.unwrap_or_else(|| Survivor { disk: disk.fork(), progress: harness.progress() });
    // A single voter may refuse to open. If it opens, it must find the same state.
    let strict = match open_memory(&disk.fork(), small()) {
        Ok((recovered, _)) => Some(model_of(&recovered)),
        Err(OpenError::UnprovableTail(_)) => None,
        Err(error) => panic!("a power cut is not damage: {error}"),
    };
    REFUSED.fetch_add(u64::from(strict.is_none()), Ordering::SeqCst);
    let (recovered, _) = open_memory(&disk.fork(), cutting()).unwrap_or_else(|error| panic!("{error}"));
    let found = model_of(&recovered);
    check_between(&harness.states, progress, &found, "after the power cut");
    assert!(strict.is_none_or(|strict| strict == found));
    disk
}

#[test]
fn power_cut_keeps_all_acknowledged_records() {
    let config = ProptestConfig { cases: 1500, failure_persistence: None, ..ProptestConfig::default() };
    let incarnations = prop::collection::vec((actions(), 0..200_usize, any::<u64>()), 1..4);
    let ran = TestRunner::new(config).run(&incarnations, |incarnations| {
        let mut disk = MemoryDisk::new();
        for (actions, moment, seed) in incarnations {
            disk = run_incarnation(&disk, &actions, moment, seed);
        }
        Ok(())
    });
    ran.unwrap_or_else(|error| panic!("{error}"));
    let refused = REFUSED.load(Ordering::SeqCst);
    println!("{refused} ends that a single voter would refuse");
    assert!(refused > 5, "{refused}: the cuts do not reach batches of several sectors");
}
