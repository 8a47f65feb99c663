//! Jobs whose cluster is down when they start, or when they end.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use support::{Server, until};

use crate::common::locks::{holder, start};
use crate::common::runs::{RunProcess, is_alive};

const JOBS: [&str; 2] = ["--once-per 24h periodic", "--once-for v1 named"];

/// Lets a job succeed, and waits until only its release is left.
fn succeed(run: &RunProcess) {
    let guardian = run.guardian();
    run.signal(Signal::SIGUSR1);
    until("the job has ended", || !is_alive(guardian));
}

#[test]
fn job_stays_done_after_an_outage_longer_than_the_ttl() {
    let mut node = Server::start();
    let runs = JOBS.map(|job| holder(&node, &format!("--ttl 8s {job}")));
    node.kill();
    let killed = Instant::now();
    runs.iter().for_each(succeed);
    until("the beliefs have ended", || killed.elapsed() > Duration::from_millis(8_500));
    node.start_again();
    for (run, job) in runs.into_iter().zip(JOBS) {
        let report = run.ends_as("succeeded", 0).report();
        assert!(report["cooldown_ms"].is_u64() && report["leases"][0]["released"] == true, "{report}");
        start(&node, job, "true").ends_as("skipped", 0);
    }
}

#[test]
fn job_that_an_outage_stops_is_not_counted_as_a_failure() {
    let mut node = Server::start();
    let runs = JOBS.map(|job| holder(&node, &format!("--ttl 5s --count-failures {job}")));
    let guardians = runs.each_ref().map(RunProcess::guardian);
    node.kill();
    until("the jobs are stopped", || !guardians.into_iter().any(is_alive));
    node.start_again();
    for (run, job) in runs.into_iter().zip(JOBS) {
        run.ends_as("terminated", 3);
        start(&node, job, "true").ends_as("succeeded", 0);
    }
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
    let runs = [JOBS[0], JOBS[1], "--once-each day daily"].map(|job| start(&node, job, "true"));
    for limit in ["--patience 200ms", "--timeout 200ms", "--timeout 0"] {
        let ended = start(&node, &format!("{limit} --once-each day other"), "true").ends_as("not_started", 3);
        assert!(
            ended.stderr.contains("--once-for 2") && ended.stderr.contains(" --remember 10d"),
            "{}",
            ended.stderr
        );
    }
    until("they wait", || runs.iter().all(|run| run.stderr().contains("waiting for the cluster")));
    node.start_again();
    for run in runs {
        run.ends_as("succeeded", 0);
    }
}
