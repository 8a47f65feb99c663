//! `tenure run --once-per`.
// promise:once-a-period

use std::os::unix::process::CommandExt;

use nix::sys::signal::{Signal, killpg};
use support::{Server, said, until};

use crate::common::locks::{JOB, finish, holder, is_free, json, start, waiter};
use crate::common::runs::RunProcess;

const NIGHTLY: &str = "--once-per 24h nightly";

#[test]
fn success_skips_waiters_and_later_runs_until_revoked() {
    let node = Server::start();
    let first = holder(&node, "--once-per 24h --holder a nightly");
    let waiting = waiter(&node, NIGHTLY, "echo ran");
    start(&node, "--once-per 24h --timeout 0 -E 75 nightly", "true").ends_as("conflict", 75);
    let report = finish(first).report();
    let millis = |field: &str| report[field].as_u64().expect("a number");
    let counted = millis("cooldown_ms") + millis("ran_ms");
    assert!((77_700_000..=77_760_001).contains(&counted), "90% of a day from the start: {report}");

    let impatient = start(&node, "--once-per 24h --timeout 0 -E 75 nightly", "echo ran");
    for run in [waiting, impatient, start(&node, NIGHTLY, "echo ran")] {
        let ended = run.ends_as("skipped", 0);
        assert_eq!((ended.output(), ended.report()["done_by"].as_str()), ("", Some("a")));
        assert!(ended.stderr.contains("skipped: \"nightly\""), "{}", ended.stderr);
    }
    let plain = start(&node, "nightly", "true").ends_as("conflict", 1);
    assert_eq!(plain.report()["error"]["code"], "cooldown");
    node.done(&["revoke", "nightly", "--now"]);
    start(&node, NIGHTLY, "true").ends_as("succeeded", 0);
}

#[test]
fn counted_failure_starts_the_cooldown() {
    let node = Server::start();
    start(&node, "--once-per 8784h --count-failures a", "exit 7").ends_as("failed", 7);
    start(&node, "--once-per 8784h a", "true").ends_as("skipped", 0);
    let unhealthy = "--once-per 1h --health false --health-every 100ms b";
    start(&node, unhealthy, "sleep 1000").ends_as("terminated", 3);
    start(&node, &format!("{unhealthy} --count-failures"), "sleep 1000").ends_as("terminated", 3);
    start(&node, unhealthy, "true").ends_as("skipped", 0);
}

#[test]
fn job_longer_than_its_period_times_out_early_waiters_and_skips_later_ones() {
    let node = Server::start();
    let first = holder(&node, "--once-per 1s job");
    let waiting = waiter(&node, "--once-per 1h job", "true");
    let ended = start(&node, "--once-per 2s job", "true").ends_as("conflict", 1);
    assert!(ended.stderr.contains("--once-per"), "{}", ended.stderr);
    assert_eq!(finish(first).report()["cooldown_ms"], 100);
    waiting.ends_as("skipped", 0);
    until("the cooldown has ended", || json(&node, "get job", 0)["cooldown"].is_null());
    start(&node, "--once-per 1h job", "true").ends_as("succeeded", 0);
}

#[test]
fn skip_long_after_the_success_names_cron() {
    let node = Server::start();
    start(&node, "--once-per 1h job", "true").ends_as("succeeded", 0);
    let warns = |args| start(&node, args, "true").ends_as("skipped", 0).stderr.contains("use --cron\n");
    assert!(!warns("--once-per 1h job"));
    until("a tenth of the shorter period has passed", || warns("--once-per 2s job"));
}

#[test]
fn period_above_the_cooldown_limit_starts_no_job() {
    let node = Server::start();
    node.done(&["namespace", "set", "default", "--release-cooldown-max", "1h"]);
    let ended = start(&node, "--once-per 24h --ttl 1h nightly", "echo ran").ends_as("not_started", 2);
    assert_eq!((ended.output(), ended.report()["error"]["code"].as_str()), ("", Some("bad_ttl")));
    for part in ["24h", "1h", "--release-cooldown-max"] {
        assert!(ended.stderr.contains(part), "{}", ended.stderr);
    }
    assert!(is_free(&node, "nightly"));
    start(&node, "--once-per 1h nightly", "true").ends_as("succeeded", 0);
    start(&node, "--once-per 1h nightly", "true").ends_as("skipped", 0);
}

#[test]
fn cooldown_limit_that_is_lowered_during_the_job_leaves_the_lease_free() {
    let node = Server::start();
    let run = holder(&node, "--once-per 24h --ttl 1h nightly");
    node.done(&["namespace", "set", "default", "--release-cooldown-max", "1h"]);
    let ended = finish(run);
    assert!(ended.stderr.contains("without its cooldown"), "{}", ended.stderr);
    assert!(ended.report()["cooldown_ms"].is_null() && ended.report()["leases"][0]["released"] == true);
    assert!(is_free(&node, "nightly"));
}

#[test]
fn unit_may_read_the_cooldown_limit() {
    let member = Server::secured();
    let token = member.path("unit.token");
    for args in [
        &["namespace", "set", "default", "--release-cooldown-max", "1h"][..],
        &["token", "create", "mysql/0", "--role", "unit", "--namespace", "default", "--out", &token],
    ] {
        let (code, stderr) = said(member.operator(args).args(["--patience", "30s"]));
        assert_eq!(code, Some(0), "{stderr}");
    }
    for (period, expected, message) in [("2h", 2, "error[bad_ttl]"), ("1h", 0, ""), ("1h", 0, "skipped")] {
        let mut run = member.command(&["run", "--once-per", period, "--holder", "mysql/0", "mysql"]);
        let (code, stderr) =
            said(run.args(["--patience", "30s", "--", "true"]).env("TENURE_TOKEN_FILE", &token));
        assert!(code == Some(expected) && stderr.contains(message), "{code:?}: {stderr}");
    }
}

mod slow {
    use super::*;

    #[test]
    fn waiter_runs_the_job_after_a_failure_an_interruption_or_a_crash() {
        for signal in [Signal::SIGUSR2, Signal::SIGTERM, Signal::SIGKILL] {
            let node = Server::start();
            let first = holder(&node, "--once-per 24h --ttl 4s nightly");
            let waiting = waiter(&node, NIGHTLY, "true");
            first.signal(signal);
            waiting.ends_as("succeeded", 0);
        }
    }

    /// The command's exit races with the signal to `tenure`, so one round is not enough.
    #[test]
    fn signal_to_the_process_group_starts_no_cooldown() {
        let node = Server::start();
        for _ in 0..30 {
            let mut command =
                node.command(&["run", "--json", "--once-per", "24h", "nightly", "--", "sh", "-c"]);
            let run = RunProcess::of(command.arg(JOB).process_group(0));
            until("the job runs", || !run.stdout().is_empty());
            killpg(run.pid(), Signal::SIGTERM).expect("it runs");
            let report = run.end().report();
            assert!(report["cooldown_ms"].is_null(), "{report}");
        }
    }

    #[test]
    fn slightly_early_run_waits_for_the_end_of_the_cooldown() {
        let node = Server::start();
        json(&node, "claim nightly", 0);
        json(&node, "release nightly --token 1 --cooldown 5s", 0);
        // A run cannot tell a very recent release from one that happened during its wait.
        until("the release has aged", || {
            json(&node, "get nightly", 0)["last_end"]["ago_ms"].as_u64() > Some(3_000)
        });
        start(&node, NIGHTLY, "true").ends_as("succeeded", 0);
    }
}
