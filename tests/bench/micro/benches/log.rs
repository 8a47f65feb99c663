//! Benchmarks the log on a real disk: appending 64-byte entries with 1, 64 and 512 callers that
//! each wait for their sync, and reopening a full 64 MiB segment. Each benchmark reads back what it
//! wrote.
#![allow(clippy::unwrap_used, missing_docs, reason = "benchmarks may panic")]

use std::hint::black_box;
use std::path::Path;
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use replica::log::{Folder, Identity, Log, LogContents, LogId, Options, Record, Writer, open};
use tempfile::TempDir;

const IDENTITY: Identity = Identity { cluster: 1, node: 1, group: 0 };
const PAYLOAD_BYTES: usize = 64;

fn reopen(folder: &Path) -> (LogContents, Writer) {
    open(Arc::new(Folder::open(folder).unwrap()), IDENTITY, Options::default()).unwrap()
}

fn start(folder: &Path) -> Log {
    Log::start(reopen(folder).1, Box::new(|error| panic!("{error}"))).unwrap()
}

fn entry(index: u64) -> Record {
    let mut payload = vec![7; PAYLOAD_BYTES];
    payload[..8].copy_from_slice(&index.to_le_bytes());
    Record::Entry { id: LogId { term: 1, index }, payload: Arc::new(payload) }
}

/// One thread appends for all callers, as the Raft thread does. Each caller appends again after its
/// acknowledgement.
fn append(log: &Log, callers: u64, first: u64, count: u64) {
    let (sender, receiver) = mpsc::channel();
    let queue = |index| {
        let sender = sender.clone();
        log.append(vec![entry(index)], Box::new(move |result| drop(sender.send(result))));
    };
    let queued = first + callers.min(count);
    (first..queued).for_each(queue);
    for done in 0..count {
        receiver.recv().unwrap().unwrap();
        if queued + done < first + count {
            queue(queued + done);
        }
    }
}

/// Reopens the log, and checks that it has exactly the entries `first..next`.
fn verify(folder: &TempDir, first: u64, next: u64) {
    let recovered = reopen(folder.path()).0;
    assert_eq!(
        (recovered.entries.len() as u64, &recovered.cut),
        (next - first, &None),
        "every entry is there"
    );
    let mut indexes = first..next;
    let read = recovered.read_payloads(|_, payload| -> std::io::Result<()> {
        assert_eq!(payload[..8], indexes.next().unwrap().to_le_bytes(), "every payload is intact");
        Ok(())
    });
    read.unwrap();
}

fn appends(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("append 64 B, durable");
    group.throughput(Throughput::Elements(1)).sample_size(10).measurement_time(Duration::from_secs(4));
    for callers in [1, 64, 512] {
        let folder = tempfile::tempdir().unwrap();
        let log = start(folder.path());
        let (mut first, mut next) = (0_u64, 0_u64);
        group.bench_function(BenchmarkId::new("callers", callers), |bencher| {
            bencher.iter_custom(|count| {
                if let Some(index) = next.checked_sub(1) {
                    log.append(
                        vec![Record::Purge { upto: LogId { term: 1, index } }],
                        Box::new(|done| done.unwrap()),
                    );
                }
                (first, next) = (next, next + count);
                let begun = Instant::now();
                append(&log, callers, first, count);
                begun.elapsed()
            });
        });
        log.stop();
        verify(&folder, first, next);
    }
    group.finish();
}

fn reopens(criterion: &mut Criterion) {
    let folder = tempfile::tempdir().unwrap();
    // This fills 64 MiB: each entry has 33 B of framing, and a few thousand entries share a batch
    // header.
    let count = 690_000;
    let log = start(folder.path());
    append(&log, 4096, 0, count);
    log.stop();
    verify(&folder, 0, count);
    let mut group = criterion.benchmark_group("reopen 64 MiB");
    group.throughput(Throughput::Elements(count)).sample_size(10).measurement_time(Duration::from_secs(5));
    group.bench_function("690,000 entries", |bencher| bencher.iter(|| black_box(reopen(folder.path()))));
    group.finish();
}

criterion_group!(benches, appends, reopens);
criterion_main!(benches);
