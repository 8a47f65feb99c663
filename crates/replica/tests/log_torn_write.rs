//! Interrupts every write at every byte. The torn write is cut off, no acknowledged record is lost,
//! and the log stays writable.
// promise:durability promise:corruption

use std::sync::{Arc, Mutex};

use crate::log_support::{Harness, Progress, check_between, entry, history, model_of, open_memory, small};
use replica::log::{CutKind, DiskOperation, MemoryDisk};

/// The disk right before a write, and the write.
struct Moment {
    disk: MemoryDisk,
    progress: Progress,
    file: String,
    offset: u64,
    bytes: Vec<u8>,
}

fn moments(harness: &mut Harness, disk: &MemoryDisk) -> Vec<Moment> {
    let moments = Arc::new(Mutex::new(Vec::new()));
    let (seen, watched, progress) = (moments.clone(), disk.clone(), harness.progress.clone());
    disk.set_hook(Arc::new(move |act| {
        if let DiskOperation::Write { file, offset, bytes } = act {
            let (disk, progress) = (watched.fork(), *progress.lock().unwrap());
            let (file, bytes) = (file.to_string(), bytes.to_vec());
            seen.lock().unwrap().push(Moment { disk, progress, file, offset, bytes });
        }
        Ok(())
    }));
    for records in history() {
        harness.write(records);
    }
    disk.clear_hook();
    Arc::into_inner(moments).map_or_else(Vec::new, |moments| moments.into_inner().unwrap())
}

fn lengths(moment: &Moment) -> Vec<usize> {
    // Sample the long writes of zeros to a spare, because all their prefixes behave alike.
    let step = if moment.bytes.len() > 2000 { 97 } else { 1 };
    (0..=moment.bytes.len()).step_by(step).collect()
}

fn check(harness: &Harness, moment: &Moment, length: usize) -> bool {
    let disk = moment.disk.fork();
    let from = moment.offset as usize;
    disk.damage(&moment.file, |bytes| {
        bytes.resize(bytes.len().max(from + length), 0);
        bytes[from..from + length].copy_from_slice(&moment.bytes[..length]);
    });
    let when = format!("{} byte {from} + {length}", moment.file);
    let (recovered, writer) = open_memory(&disk, small()).unwrap_or_else(|error| panic!("{when}: {error}"));
    check_between(&harness.states, moment.progress, &model_of(&recovered), &when);
    let torn = recovered.cut.is_some();
    if let Some(cut) = &recovered.cut {
        assert_eq!((cut.kind, cut.offset), (CutKind::Torn, moment.offset), "{when}: {cut}");
    }

    // New records follow the cut, and the cut bytes do not reappear.
    drop(writer);
    let mut again = Harness::new(&disk, small());
    let next = again.state().next();
    again.write(vec![entry(9, next)]);
    let (recovered, _) = open_memory(&disk, small()).unwrap_or_else(|error| panic!("{when}, again: {error}"));
    assert_eq!(&model_of(&recovered), again.state(), "{when}, again");
    assert_eq!(recovered.cut, None, "{when}, again");
    torn
}

#[test]
fn every_write_may_stop_at_every_byte() {
    let disk = MemoryDisk::new();
    let mut harness = Harness::new(&disk, small());
    let moments = moments(&mut harness, &disk);
    let (mut tried, mut torn) = (0, 0);
    for moment in &moments {
        for length in lengths(moment) {
            tried += 1;
            torn += usize::from(check(&harness, moment, length));
        }
    }
    println!("{} writes, {tried} places to stop, {torn} cuts", moments.len());
    assert!(
        moments.len() > 80 && tried > 10_000 && torn > tried / 2,
        "{} writes, {tried}, {torn}",
        moments.len()
    );
}
