//! The checks of `--once-each` against settings that run a job twice, or never.

use support::Server;
use tenure_client::TimeUnit;

use crate::common::locks::{start, words};
use crate::common::runs::RunProcess;

fn in_zone(node: &Server, zone: &str, args: &str) -> RunProcess {
    let line = format!("run --json --once-each {args} -- true");
    RunProcess::of(node.command(&words(&line)).env("TZ", zone))
}

#[test]
fn ignored_zone_is_a_warning_and_refuses_at_most_once() {
    let node = Server::start();
    let zones = ["Etc/GMT+13", "CET-1CEST", ":EAST-14", "AB1", "ABC24", "ABC1DEF,M3.5.0/-1,J9", "/dev/null"];
    for (job, zone) in zones.into_iter().enumerate() {
        let refused = in_zone(&node, zone, &format!("day --at-most-once {job}")).ends_as("not_started", 2);
        let warned = in_zone(&node, zone, &format!("day {job}")).ends_as("succeeded", 0);
        for stderr in [refused.stderr, warned.stderr] {
            assert!(stderr.contains(&format!("TZ is {zone:?}")) && stderr.contains("tzdata"), "{stderr}");
        }
    }
    assert_eq!(in_zone(&node, "Nowhere", "1h --at-most-once job").ends_as("succeeded", 0).stderr, "");
}

/// The zones of a pair are over 24 hours apart, so equal dates would show a silent fallback.
#[test]
fn accepted_rule_is_applied() {
    let node = Server::start();
    let rules = ["<+03>±13:30:15", "ABC±14DEF,M3.5.0,M10.5.0/3", " ABCDEFG±23DEF±22,J60/24,300/1:30"];
    for (job, rule) in rules.into_iter().enumerate() {
        for zone in ["+", "-"].map(|sign| rule.replace('±', sign)) {
            let run = in_zone(&node, &zone, &format!("day --at-most-once {job}"));
            assert_eq!(run.ends_as("succeeded", 0).stderr, "", "{zone}");
        }
    }
}

#[test]
fn remember_below_the_unit_is_a_warning() {
    let node = Server::start();
    let stderr = |args| in_zone(&node, "", args).ends_as("succeeded", 0).stderr;
    assert!(stderr("day --remember 23h a").contains("(--remember) is 23h"));
    assert_eq!(stderr("day --remember 24h b"), "");
}

#[test]
fn skip_warns_of_another_unit() {
    let node = Server::start();
    let unit: TimeUnit = "24h".parse().unwrap();
    let now_ms = time::OffsetDateTime::now_utc().unix_timestamp() * 1_000;
    // Midnight may pass during the test.
    let keys = [now_ms, now_ms + 86_400_000].map(|ms| unit.key_at(ms));
    let run = |key: &str| start(&node, &format!("--once-for {key} job"), "true").ends_as("succeeded", 0);
    let warns = || in_zone(&node, "", "24h job").ends_as("skipped", 0).stderr.contains("another unit");
    for key in &keys {
        run(key);
    }
    assert!(!warns());
    run(&keys[0].replace("T00", "T01"));
    assert!(warns());
}
