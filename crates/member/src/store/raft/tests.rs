//! Tests of a start and a stop on a hung disk.

use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use lease::{Claim, Holder, Instance, Key, Name, Namespace, Seq, Ttl};
use os::clock::MachineClock;
use replica::log::{DiskOperation, MemoryDisk};
use replica::{Answer, Proposal};

use super::*;
use crate::error::ExitKind;

const STUCK: &str = "TENURE_TEST_STUCK";

/// Proposes a claim and waits for the response.
fn claim(handle: &Handle, name: &str, deadline_ms: u64) -> Answer {
    let (told, answer) = std::sync::mpsc::channel();
    handle.propose(Proposal::new(
        lease::batches::Command::Claim(Claim {
            key: Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() },
            holder: Holder::parse("h").unwrap(),
            instance: Instance(1),
            seq: Seq(1),
            ttl: Ttl::from_millis(60_000),
            value: None,
            options: lease::GrantOptions::default(),
        }),
        Ttl::from_millis(deadline_ms),
        Box::new(move |answer| drop(told.send(answer))),
    ));
    answer.recv().unwrap()
}

/// The options and parts of a single-member replica on this disk.
fn alone(log: &MemoryDisk) -> (Options, Parts<Process>) {
    let options = Options {
        cluster: 7,
        member: 1,
        first: BootstrapMode::Alone,
        begun: false,
        unprovable_tail: UnprovableTail::Refuse,
        segment_bytes: Some(1024 * 1024),
        window: replica::Window::default(),
        snapshot_log_bytes: u64::MAX,
        commands: lease::QUEUE_MAX,
    };
    let parts = Parts {
        clock: Arc::new(MachineClock::start().unwrap()),
        log_disk: Arc::new(log.clone()),
        snapshot_disk: Arc::new(MemoryDisk::new()),
        network: TcpNetwork::new(PeerIdentity { cluster: 7, member: 1 }, Security::Plain),
        on_begun: Arc::new(|| Ok(())),
        on_fatal: Box::new(|error| panic!("{error}")),
    };
    (options, parts)
}

#[test]
fn start_on_a_hung_disk_times_out_and_cleans_up() {
    let (log, hangs) = (MemoryDisk::new(), Arc::new(AtomicBool::new(true)));
    let hung = Arc::clone(&hangs);
    log.set_hook(Arc::new(move |act| {
        while act == DiskOperation::Sync && hung.load(Ordering::Acquire) {
            std::thread::yield_now();
        }
        Ok(())
    }));
    let (options, parts) = alone(&log);
    let clock = Arc::downgrade(&parts.clock);
    let within = Duration::from_millis(200);
    let error = run(options, parts, Arc::new(|| Ok(())), None, Security::Plain, within).err().unwrap();
    assert_eq!(error.exit_kind(), ExitKind::Unavailable);
    let said = error.to_string();
    for word in ["within 200ms", "start.within", "check the disk"] {
        assert!(said.contains(word), "{word}: {said}");
    }
    hangs.store(false, Ordering::Release);
    let began = Instant::now();
    while clock.strong_count() > 0 {
        assert!(began.elapsed() < Duration::from_secs(30), "the abandoned replica is still running");
        std::thread::yield_now();
    }
}

/// Stops a replica while a sync of its log hangs.
fn stop_stuck() {
    let log = MemoryDisk::new();
    let (options, parts) = alone(&log);
    let mut thread =
        run(options, parts, Arc::new(|| Ok(())), None, Security::Plain, Duration::from_secs(30)).unwrap();
    thread.stop_within = Duration::from_millis(2_500);
    assert!(matches!(claim(&thread.handle(), "a", 20_000), Answer::Decided { .. }));
    let hangs = AtomicBool::new(true);
    log.set_hook(Arc::new(move |act| {
        while act == DiskOperation::Sync && hangs.load(Ordering::Acquire) {
            std::thread::park();
        }
        Ok(())
    }));
    assert_eq!(claim(&thread.handle(), "b", 100), Answer::Unknown);
    thread.stop();
}

#[test]
fn stop_on_a_hung_disk_exits_with_3() {
    if std::env::var_os(STUCK).is_some() {
        return stop_stuck();
    }
    // Run in a child process, because the stop exits it.
    let name = "store::raft::tests::stop_on_a_hung_disk_exits_with_3";
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", name, "--nocapture"])
        .env(STUCK, "1")
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let began = Instant::now();
    while child.try_wait().unwrap().is_none() {
        if began.elapsed() > Duration::from_secs(30) {
            child.kill().unwrap();
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    let output = child.wait_with_output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(EXIT_BROKEN), "{said}");
    assert!(said.contains("could not be closed within 2.5s"), "{said}");
}
