//! A failed write or sync stops the log. The fatal hook is called once, then every pending append
//! gets the error, and nothing more is written. Acknowledged records survive a following kill or
//! power cut.
// promise:durability promise:corruption

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};

use crate::log_support::{Harness, check_between, cutting, entry, history, model_of, open_memory, small};
use replica::log::{DiskOperation, FatalError, Log, MemoryDisk, Step};

/// Fails the `nth` operation that matches `which`, and counts the operations after it.
fn fail(disk: &MemoryDisk, nth: usize, which: fn(DiskOperation<'_>) -> bool) -> Arc<AtomicUsize> {
    let (seen, after) = (AtomicUsize::new(0), Arc::new(AtomicUsize::new(0)));
    let written = after.clone();
    disk.set_hook(Arc::new(move |act| {
        if seen.load(Ordering::SeqCst) > nth {
            written.fetch_add(1, Ordering::SeqCst);
        }
        if which(act) && seen.fetch_add(1, Ordering::SeqCst) == nth {
            return Err(io::Error::from_raw_os_error(5));
        }
        Ok(())
    }));
    after
}

/// Writes the history until the failure. Returns false if the `nth` operation never happened.
fn run(nth: usize, which: fn(DiskOperation<'_>) -> bool) -> bool {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    let after = fail(&disk, nth, which);
    let mut fatal = None;
    for records in history() {
        harness.submit(records);
        if let Err(error) = harness.flush() {
            fatal = Some(error);
            break;
        }
    }
    let Some(fatal) = fatal else { return false };
    assert!(fatal.to_string().contains("segment-") && fatal.to_string().contains("failed"), "{fatal}");
    let before = harness.progress().acknowledged;
    harness.submit(Vec::new());
    assert_eq!(harness.flush(), Err(fatal), "the failure is permanent");
    assert_eq!(harness.progress().acknowledged, before, "nothing is acknowledged after the failure");
    assert_eq!(after.load(Ordering::SeqCst), 0, "nothing is done to the disk after the failure");

    let power_cuts = [disk.fork(), disk.power_cut(|_| false), disk.power_cut(|_| true)];
    for disk in power_cuts {
        let (recovered, _) = open_memory(&disk, cutting()).unwrap_or_else(|error| panic!("{nth}: {error}"));
        check_between(&harness.states, harness.progress(), &model_of(&recovered), &format!("failure {nth}"));
    }
    true
}

#[test]
fn any_failed_sync_stops_the_log() {
    let runs = (0..)
        .take_while(|nth| run(*nth, |act| matches!(act, DiskOperation::Sync | DiskOperation::SyncFolder)))
        .count();
    assert!(runs > 60, "{runs}");
}

#[test]
fn any_failed_write_stops_the_log() {
    let runs = (0..).take_while(|nth| run(*nth, |act| matches!(act, DiskOperation::Write { .. }))).count();
    assert!(runs > 60, "{runs}");
}

#[test]
fn open_rewrites_a_batch_that_is_only_in_the_cache() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![entry(1, 0)]);
    fail(&disk, 0, |act| act == DiskOperation::Sync);
    harness.submit(vec![entry(1, 1)]);
    assert!(harness.flush().is_err());
    // After a kill, entry 1 is in the cache and marked clean, but it is not on disk.
    let disk = disk.fork();
    let (recovered, _) = open_memory(&disk, small()).unwrap();
    assert_eq!(recovered.entries.len(), 2, "the cache shows it");
    // `open` has reported the entry, so it must now survive a power cut.
    let disk = disk.power_cut(|_| false);
    let (recovered, _) = open_memory(&disk, small()).unwrap();
    assert_eq!(recovered.entries.len(), 2, "the entry is durable");
}

#[test]
fn fatal_hook_runs_before_the_callbacks() {
    let disk = MemoryDisk::new();
    let writer = open_memory(&disk, small()).unwrap().1;
    let results = Arc::new(Mutex::new(Vec::new()));
    let hook = results.clone();
    let on_fatal = move |error: &io::Error| {
        let fatal =
            error.get_ref().and_then(|inner| inner.downcast_ref::<FatalError>()).expect("a Fatal is inside");
        hook.lock().unwrap().push(format!("hook: {}", fatal.what));
    };
    let (log, mut pump) = Log::manual(writer, Box::new(on_fatal));
    fail(&disk, 0, |act| act == DiskOperation::Sync);
    let append = |name: &'static str, index| {
        let results = results.clone();
        let done =
            move |result: io::Result<()>| results.lock().unwrap().push(format!("{name}: {}", result.is_ok()));
        log.append(vec![entry(1, index)], Box::new(done));
    };
    append("first", 0);
    append("second", 1);
    assert!(log.oldest_unsynced().is_some());
    assert_eq!(pump.step(), Step::Dead);
    append("late", 2);
    assert_eq!(pump.step(), Step::Dead);
    assert!(log.fatal().is_some() && log.oldest_unsynced().is_none());
    assert_eq!(
        *results.lock().unwrap(),
        ["hook: syncing a batch", "first: false", "second: false", "late: false"]
    );
}

#[test]
fn stalled_disk_is_reported_and_does_not_block_append() {
    let disk = MemoryDisk::new();
    let writer = open_memory(&disk, small()).unwrap().1;
    let (release, released) = mpsc::channel::<()>();
    let (stall, stalled) = mpsc::channel();
    let (released, stall) = (Mutex::new(released), Mutex::new(Some(stall)));
    disk.set_hook(Arc::new(move |act| {
        if act == DiskOperation::Sync
            && let Some(stall) = stall.lock().unwrap().take()
        {
            stall.send(()).unwrap();
            // Block until the test drops the sender.
            let _ = released.lock().unwrap().recv();
        }
        Ok(())
    }));
    let log = Log::start(writer, Box::new(|error| panic!("{error}"))).unwrap();
    let (results, receiver) = mpsc::channel();
    for index in 0..1000 {
        let results = results.clone();
        log.append(
            vec![entry(1, index)],
            Box::new(move |result| results.send((index, result.is_ok())).unwrap()),
        );
        if index == 0 {
            stalled.recv().unwrap();
        }
    }
    assert!(log.oldest_unsynced().is_some(), "the watchdog sees its age");
    assert!(receiver.try_recv().is_err(), "nothing is acknowledged during the stall");
    drop(release);
    let all: Vec<_> = receiver.iter().take(1000).collect();
    assert!(
        all.iter().enumerate().all(|(at, results)| *results == (at as u64, true)),
        "in the order of the appends"
    );
    log.stop();
    assert_eq!(log.oldest_unsynced(), None);
}
