//! Jobs whose cluster is down when they start, or when they end.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use support::{Server, until};

use crate::common::locks::{holder, start};
use crate::common::runs::{RunProcess, is_alive};

const JOB: &str = "--once-for v1 job";

/// Lets a job succeed, and waits until only its release is left.
fn succeed(run: &RunProcess) {
    let guardian = run.guardian();
    run.signal(Signal::SIGUSR1);
    until("the job has ended", || !is_alive(guardian));
}

#[test]
fn job_stays_done_after_an_outage_longer_than_the_ttl() {
    let mut node = Server::start();
    let run = holder(&node, &format!("--ttl 8s {JOB}"));
    node.kill();
    let killed = Instant::now();
    succeed(&run);
    until("the beliefs have ended", || killed.elapsed() > Duration::from_millis(8_500));
    node.start_again();
    let report = run.ends_as("succeeded", 0).report();
    assert!(report["cooldown_ms"].is_u64() && report["leases"][0]["released"] == true, "{report}");
    start(&node, JOB, "true").ends_as("skipped", 0);
}

#[test]
fn job_that_an_outage_stops_is_not_counted_as_a_failure() {
    let mut node = Server::start();
    let run = holder(&node, &format!("--ttl 5s --count-failures {JOB}"));
    let guardian = run.guardian();
    node.kill();
    until("the job is stopped", || !is_alive(guardian));
    node.start_again();
    run.ends_as("terminated", 3);
    start(&node, JOB, "true").ends_as("succeeded", 0);
}

#[test]
fn signal_ends_the_wait_for_the_cooldown() {
    let mut node = Server::start();
    let run = holder(&node, "--ttl 1m --once-for v1 job");
    node.kill();
    succeed(&run);
    until("it explains its wait", || run.stderr().contains("waiting for the cluster"));
    run.signal(Signal::SIGINT);
    let ended = run.ends_as("succeeded", 0);
    assert!(ended.stderr.contains("may run again") && ended.report()["cooldown_ms"].is_null());
}

#[test]
fn job_waits_for_the_cluster_unless_its_patience_or_timeout_ends() {
    let mut node = Server::start();
    // A new cluster gets its version just after it starts to listen.
    start(&node, "--once-for v1 first", "true").ends_as("succeeded", 0);
    node.kill();
    let run = start(&node, JOB, "true");
    for limit in ["--patience 200ms", "--timeout 200ms", "--timeout 0"] {
        let ended = start(&node, &format!("{limit} --once-for v2 other"), "true").ends_as("not_started", 3);
        assert!(ended.stderr.contains("--once-for v2"), "{}", ended.stderr);
    }
    until("it waits", || run.stderr().contains("waiting for the cluster"));
    node.start_again();
    run.ends_as("succeeded", 0);
}
