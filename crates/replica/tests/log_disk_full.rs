//! A full disk is not fatal. The log reports it as soon as preallocation fails. Records wait once
//! the current segment is full, and writing resumes automatically.
// promise:durability

use std::io;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use crate::log_support::{Harness, entry, model_of, open_memory, small};
use replica::log::{Disk, DiskOperation, Folder, Log, MemoryDisk, Options, WriteOutcome};

#[test]
fn full_disk_is_reported_before_the_segment_fills() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    disk.set_room(Some(5000));
    harness.write(vec![entry(1, 0)]);
    let full = harness.writer.disk_full().expect("the next segment cannot be made").clone();
    for part in
        ["disk full", "segment-0000000000000002.log", "4096 B", "904 B are free", "still takes records"]
    {
        assert!(full.to_string().contains(part), "{full}");
    }
    harness.write(vec![entry(1, 1)]);
    disk.set_room(None);
    harness.writer.retry_preallocation();
    while harness.writer.prepare().unwrap() {}
    assert_eq!(harness.writer.disk_full(), None);
}

#[test]
fn full_disk_is_detected_by_a_failed_write() {
    let kinds = [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded, io::ErrorKind::ReadOnlyFilesystem];
    for kind in kinds {
        let disk = MemoryDisk::new();
        let mut harness = Harness::new(&disk, small());
        disk.set_hook(Arc::new(move |act| match act {
            DiskOperation::Write { file: "spare.tmp", .. } => Err(kind.into()),
            _ => Ok(()),
        }));
        harness.write(vec![entry(1, 0)]);
        assert!(harness.writer.disk_full().is_some(), "{kind}");
        assert_eq!(disk.read("spare.tmp"), None, "the partial spare is removed");
        disk.clear_hook();
        harness.writer.retry_preallocation();
        while harness.writer.prepare().unwrap() {}
        assert_eq!(harness.writer.disk_full(), None, "{kind}");
    }
}

#[test]
fn real_folder_reports_free_space() {
    let folder = tempfile::tempdir().unwrap();
    let free = Folder::open(folder.path()).unwrap().free_bytes().expect("Linux tells");
    assert!(free > 0 && free < 1 << 60, "{free}");
}

#[test]
fn full_disk_delays_records_and_loses_none() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    disk.set_room(Some(5000));
    let mut index = 0;
    let waiting = loop {
        harness.submit(vec![entry(1, index)]);
        index += 1;
        if harness.flush() == Ok(WriteOutcome::DiskFull) {
            break harness.progress();
        }
    };
    assert_eq!(waiting.acknowledged, waiting.submitted - 1, "only the last job waits");
    let (recovered, _) = open_memory(&disk.fork(), small()).unwrap();
    assert_eq!(model_of(&recovered), harness.states[waiting.acknowledged], "acknowledged records survive");
    assert_eq!(harness.flush(), Ok(WriteOutcome::DiskFull), "a retry changes nothing");
    disk.set_room(None);
    assert_eq!(harness.flush(), Ok(WriteOutcome::Done(0)));
    let (recovered, _) = open_memory(&disk, small()).unwrap();
    assert_eq!(&model_of(&recovered), harness.state());
    assert!(harness.refused.lock().unwrap().is_empty());
}

#[test]
fn batch_is_retried_after_no_space_within_a_segment() {
    // A copy-on-write file system can run out of space even when overwriting zeros.
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    harness.write(vec![entry(1, 0)]);
    disk.set_hook(Arc::new(|act| match act {
        DiskOperation::Write { file, .. } if file.starts_with("segment") => {
            Err(io::ErrorKind::StorageFull.into())
        }
        _ => Ok(()),
    }));
    harness.submit((1..9).map(|index| entry(1, index)).collect());
    assert_eq!(harness.flush(), Ok(WriteOutcome::DiskFull));
    // The failed write may have left some bytes.
    disk.damage("segment-0000000000000001.log", |bytes| bytes[1100..1200].fill(0xEE));
    disk.clear_hook();
    harness.queue.clear();
    harness.states.pop();
    harness.progress.lock().unwrap().submitted -= 1;
    harness.write(vec![entry(1, 1)]);
    let (recovered, _) = open_memory(&disk, small()).unwrap();
    assert_eq!(
        (&model_of(&recovered), recovered.cut),
        (harness.state(), None),
        "nothing is left behind the shorter batch"
    );
}

#[test]
fn full_log_resumes_and_can_be_stopped() {
    let disk = MemoryDisk::new();
    let options = Options { disk_full_retry: Duration::from_millis(1), ..small() };
    let log =
        Log::start(open_memory(&disk, options).unwrap().1, Box::new(|error| panic!("{error}"))).unwrap();
    disk.set_room(Some(5000));
    let (sender, receiver) = mpsc::channel();
    let append = |index| {
        let sender = sender.clone();
        log.append(
            vec![entry(1, index)],
            Box::new(move |result| sender.send(result.map_err(|e| e.kind())).unwrap()),
        );
    };
    (0..100).for_each(append);
    // Wait until the log reports waiting records.
    while !log.disk_full().is_some_and(|full| full.waiting) {
        std::thread::yield_now();
    }
    disk.set_room(None);
    for _ in 0..100 {
        assert_eq!(receiver.recv().unwrap(), Ok(()));
    }
    disk.set_room(Some(0));
    (100..200).for_each(append);
    while !log.disk_full().is_some_and(|full| full.waiting) {
        std::thread::yield_now();
    }
    log.stop();
    let results: Vec<_> = receiver.try_iter().collect();
    assert_eq!(results.len(), 100, "every callback is called");
    let failed = results.iter().skip_while(|result| result.is_ok());
    assert!(
        failed.clone().count() > 0 && failed.copied().all(|result| result == Err(io::ErrorKind::StorageFull))
    );
    assert_eq!(log.fatal(), None);
}
