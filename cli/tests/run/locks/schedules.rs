//! `tenure run --cron`, `--repeat`, `--max-time`, `--standby` and `--quiet`.

use nix::sys::signal::Signal;
use serde_json::json;
use support::{Server, post_request, until};
use time::{Duration, OffsetDateTime};

use crate::common::locks::{holder, is_free, json, start, waiter, words};
use crate::common::runs::RunProcess;

/// A daily schedule in UTC, whose last time was two hours ago.
struct Daily(OffsetDateTime);

impl Daily {
    fn new() -> Daily {
        Daily(OffsetDateTime::now_utc() - Duration::hours(2))
    }

    fn cron(&self) -> String {
        format!("{} {} * * *", self.0.minute(), self.0.hour())
    }

    fn key(&self, days_ago: i64) -> String {
        format!("{}T{:02}:{:02}", (self.0 - Duration::days(days_ago)).date(), self.0.hour(), self.0.minute())
    }

    fn run(&self, node: &Server, flags: &str, script: &str) -> RunProcess {
        let mut command = node.command(&["run", "--json", "--zone", "utc", "--cron", &self.cron()]);
        RunProcess::of(command.args(words(flags)).args(["--", "sh", "-c", script]))
    }

    fn report(&self, node: &Server, days_ago: i64, outcome: &str) {
        let post = |path, body| {
            let answer = support::http(node.clients(), &post_request(path, &body));
            assert!(answer.status < 300, "{answer:?}");
            answer
        };
        let token = post("/v1/claim", json!({"name": "job", "holder": "m1"})).json()["token"].clone();
        let started_at_ms = (self.0 - Duration::days(days_ago)).unix_timestamp() * 1_000;
        let report = json!({
            "name": "job", "token": token, "occurrence": self.key(days_ago), "cron": self.cron(), "zone": "UTC",
            "started_at_ms": started_at_ms, "outcome": outcome, "ran_ms": 1,
        });
        post("/v1/report", report);
        post("/v1/release", json!({"name": "job", "token": token}));
    }
}

#[test]
fn stopped_job_is_overdue_until_it_succeeds() {
    let (node, daily) = (Server::start(), Daily::new());
    daily.report(&node, 2, "succeeded");
    let is_overdue = |count: u64, missed: &[String]| {
        let schedule = &json(&node, "jobs", 0)["jobs"][0]["schedule"];
        assert_eq!(json!([schedule["overdue"], schedule["missed"]]), json!([count, missed]));
        assert!(node.done(&["jobs", "--wide"]).ends_with(&format!("{}:00Z\t{count}\n", daily.key(-1))));
        let metrics = support::get(node.clients(), "/metrics").text;
        let series = metrics.lines().find(|line| line.starts_with("tenure_job_overdue_occurrences{"));
        assert_eq!(series.unwrap().rsplit(' ').next().unwrap().parse(), Ok(count as f64));
    };
    daily.run(&node, "job", "false").ends_as("failed", 1);
    start(&node, "--once-for manual job", "false").ends_as("failed", 1);
    is_overdue(2, &[daily.key(0), daily.key(1)]);
    let late =
        daily.run(&node, "job", "echo $TENURE_OCCURRENCE $TENURE_SCHEDULED_AT").ends_as("succeeded", 0);
    assert_eq!(late.output(), format!("{0} {0}:00Z", daily.key(0)));
    assert!(late.stderr.contains("after its scheduled time"), "{}", late.stderr);
    is_overdue(0, &[daily.key(1)]);
    start(&node, &format!("--once-for {} job", daily.key(1)), "true").ends_as("succeeded", 0);
    is_overdue(0, &[]);
    start(&node, "--once-each hour job", "true").ends_as("succeeded", 0);
    assert!(json(&node, "jobs", 0)["jobs"][0]["schedule"].is_null());
    assert!(daily.run(&node, "job", "true").ends_as("skipped", 0).stderr.contains("keys of --once-each"));
}

#[test]
fn only_other_times_make_another_schedule() {
    let (node, daily) = (Server::start(), Daily::new());
    daily.report(&node, 1, "succeeded");
    for (zone, differs) in [("Etc/UTC", false), ("Asia/Tokyo", true)] {
        let mut run = node.command(&["run", "--cron", &daily.cron(), "--zone", zone, "job", "--", "true"]);
        assert_eq!(RunProcess::of(&mut run).end().stderr.contains("keys may differ"), differs);
    }
}

#[test]
fn many_failures_hide_no_missed_occurrence() {
    let (node, daily) = (Server::start(), Daily::new());
    daily.report(&node, 3, "succeeded");
    for _ in 0..api::rules::JOB_ATTEMPTS_MAX {
        daily.report(&node, 0, "failed");
    }
    assert_eq!(json(&node, "jobs", 0)["jobs"][0]["schedule"]["overdue"], 3);
}

#[test]
fn name_without_room_for_a_key_is_refused_before_the_sleep() {
    let node = Server::start();
    Daily::new().run(&node, &format!("--repeat {}", "n".repeat(250)), "true").ends_as("not_started", 2);
}

#[test]
fn catching_up_needs_an_earlier_report_and_has_a_limit() {
    let (node, daily) = (Server::start(), Daily::new());
    let stays = |flags: &str, script, text: &str| {
        let mut run = daily.run(&node, &format!("--repeat {flags}"), script);
        until(text, || (run.stdout() + &run.stderr()).contains(text));
        assert!(!run.has_ended());
        run.signal(Signal::SIGTERM);
        assert_eq!(run.end().code, Some(0));
    };
    stays("--catch-up 3h job", "true", "it has not run with this schedule before");
    daily.report(&node, 2, "succeeded");
    stays("job", "true", "the limit for catching up is 1h");
    stays("--catch-up 3h job", "exit 7", "job \"job\" failed: the command exited with 7");
    stays("--catch-up 3h job", "echo began; sleep 600", "began");
    stays("--catch-up 3h job", "true", "\"succeeded\"");
    stays("--catch-up 3h job", "true", "\"skipped\"");
    let attempts = node.done(&["jobs", "job"]);
    let attempts: Vec<_> =
        attempts.lines().map(|line| line.split('\t').take(2).collect::<String>()).collect();
    let expected = [(0, "succeeded"), (0, "terminated"), (0, "failed"), (2, "succeeded")];
    assert_eq!(attempts, expected.map(|(days_ago, state)| daily.key(days_ago) + state));
}

#[test]
fn timeouts_are_reported_and_leave_the_occurrence_due() {
    let node = Server::start();
    let last_state = || json(&node, "jobs job", 0)["jobs"][0]["attempts"][0]["state"].clone();
    for flags in ["job", "--once-for v1 job"] {
        let run = start(&node, &format!("--max-time 1s {flags}"), "trap 'exit 0' TERM; sleep 600 & wait");
        assert!(run.ends_as("terminated", 124).stderr.contains("--max-time") && is_free(&node, "job"));
    }
    start(&node, "--once-for v1 --max-time 1s job", "sleep 600 &").ends_as("terminated", 124);
    assert_eq!(last_state(), "timed_out");
    start(&node, "--once-for v1 --max-time 1h job", "true").ends_as("succeeded", 0);
    assert_eq!(start(&node, "--once-for v1 --quiet job", "true").ends_as("skipped", 0).stderr, "");

    let _hung = holder(&node, "--once-for v2 job");
    start(&node, "--once-for v3 --timeout 1s job", "true").ends_as("conflict", 1);
    assert_eq!(last_state(), "wait_timed_out");
    assert!(is_free(&node, "job/for/v3"));
    assert!(node.done(&["jobs"]).starts_with("job\tv2\trunning"));
}

#[test]
fn hour_and_minute_are_units() {
    let node = Server::start();
    for (word, remember_ms) in [("Hour", 36_000_000), ("minute", 3_600_000)] {
        let ended = start(&node, &format!("--once-each {word} {word}"), "true").ends_as("succeeded", 0);
        assert_eq!(ended.report()["cooldown_ms"], remember_ms);
    }
}

#[test]
fn standby_is_counted() {
    let node = Server::start();
    let _runs = [holder(&node, "a"), waiter(&node, "--standby a", "true"), waiter(&node, "a", "true")];
    assert_eq!(support::get(node.clients(), "/v1/queues?standbys=true").json()["queues"][0]["standbys"], 1);
}

mod slow {
    use super::*;

    #[test]
    fn guardian_that_dies_during_the_sleep_is_replaced() {
        let node = Server::start();
        let due = OffsetDateTime::now_utc() + Duration::seconds(75);
        let run = Daily(due).run(&node, "--repeat job", "true");
        until("it sleeps", || run.stderr().contains("leaves out"));
        nix::sys::signal::kill(run.guardian(), Signal::SIGKILL).unwrap();
        std::thread::sleep((due.replace_second(0).unwrap() - OffsetDateTime::now_utc()).unsigned_abs());
        until("it has run", || run.stdout().ends_with('\n'));
        assert!(run.stdout().contains("\"succeeded\""), "{}", run.stderr());
    }
}
