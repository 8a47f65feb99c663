//! Restarts a member after a long quiet time. The test appends the ticks of that time to the log.
//!
//! As a measurement, `AGED_TICKS` sets the ticks before each start, and `AGED_STARTS` the number of
//! starts. A day has 345,600 ticks.

use std::collections::VecDeque;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use lease::Time;
use lease::batches::Batch;
use nix::sys::signal::Signal;
use replica::log::format::SegmentHeader;
use replica::log::{self, Disk, Folder, Job, LogId, Record, WriteOutcome};
use support::{Server, folder_in_memory, until};

/// The first byte of a payload that is a batch.
const BATCH: u8 = 1;

/// Appends ticks as a leader does: each in a write of its own, with the commit of the one before.
fn append_ticks(folder: &Path, count: u64) {
    let disk = Arc::new(Folder::open(folder).unwrap());
    let mut header = [0; 64];
    disk.open(&disk.list().unwrap()[0]).unwrap().read_at(0, &mut header).unwrap();
    let identity = SegmentHeader::decode(&header).unwrap().identity;
    let (contents, mut writer) = log::open(disk, identity, log::Options::default()).unwrap();
    let mut newest = Vec::new();
    let read = contents.read_payloads::<log::OpenError>(|_, payload| {
        if let [BATCH, batch @ ..] = payload {
            newest = batch.to_vec();
        }
        Ok(())
    });
    read.unwrap();
    let last = contents.entries.last().unwrap().id;
    let mut tick = Batch::decode(&newest).unwrap();
    tick.term = last.term;
    tick.requests.clear();
    for index in last.index..last.index + count {
        // The clock hardly moves, so the lease needs no extends.
        tick.stamp = Time::from_nanos(tick.stamp.as_nanos() + 1);
        let mut payload = vec![BATCH];
        tick.encode(&mut payload);
        let entry = Record::Entry { id: LogId { index: index + 1, ..last }, payload: Arc::new(payload) };
        let records = vec![Record::Committed(LogId { index, ..last }), entry];
        let job = Job { records, done: Box::new(Result::unwrap) };
        assert_eq!(writer.write(&mut VecDeque::from([job])).unwrap(), WriteOutcome::Done(1));
    }
}

/// The server's peak memory in MiB, and its CPU time in milliseconds.
fn usage(server: &Server) -> (u64, u64) {
    let read = |name| fs::read_to_string(format!("/proc/{}/{name}", server.pid())).unwrap();
    let number = |text: &str, after: &str, position| -> u64 {
        text.split_once(after).unwrap().1.split_whitespace().nth(position).unwrap().parse().unwrap()
    };
    let stat = read("stat");
    (number(&read("status"), "VmHWM:", 0) / 1024, 10 * (number(&stat, ")", 11) + number(&stat, ")", 12)))
}

#[test]
fn long_log_of_ticks_starts_in_little_memory_and_gets_a_snapshot() {
    let setting = |name, default| std::env::var(name).map_or(default, |text| text.parse().unwrap());
    let folder = folder_in_memory();
    let data = folder.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.done(&["claim", "job", "--holder", "first", "--ttl", "1h"]);
    let snapshots = Folder::open(&data.join("snapshots")).unwrap();
    for _ in 0..setting("AGED_STARTS", 1) {
        server.end(Signal::SIGTERM);
        let before = snapshots.list().unwrap();
        // The default reaches the first spare segment of 64 MiB.
        append_ticks(&data.join("log"), setting("AGED_TICKS", 250_000));
        server = Server::start_on(&data, &[]);
        server.fails(&["claim", "job", "--holder", "second", "--ttl", "1h"], 1);
        let (memory_mib, cpu_ms) = usage(&server);
        println!("the start took {memory_mib} MiB, and {cpu_ms} ms of CPU time");
        assert!(memory_mib < 100, "{memory_mib} MiB");
        until(
            "a new snapshot has replaced the old one",
            || matches!(&snapshots.list().unwrap()[..], [name] if !name.ends_with(".tmp") && !before.contains(name)),
        );
    }
}
