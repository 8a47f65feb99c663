//! The output of `tenure-bench`, on temporary and on existing servers. Speed is not tested.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test stops at its first failure")]

mod guard;

use std::process::Command;

use serde_json::{Value, json};
use support::{Database, Server, binary, done, program, said};

const BENCH: &str = env!("CARGO_BIN_EXE_tenure-bench");

fn bench(args: &[&str]) -> Command {
    let mut command = program(BENCH);
    command.args(args).env("TENURE_BIN", binary());
    command
}

/// Checks the exit code, and returns stderr.
fn fails(args: &[&str], code: i32) -> String {
    let (actual, stderr) = said(&mut bench(args));
    assert_eq!(actual, Some(code), "{args:?}: {stderr}");
    stderr
}

/// Runs a benchmark, and returns its text and JSON output.
fn measured(args: &[&str]) -> (String, Value) {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("figures.json");
    let ended = bench(args).arg("--json").arg(&file).output().expect("it runs");
    let stderr = String::from_utf8_lossy(&ended.stderr).into_owned();
    assert!(ended.status.success(), "{stderr}");
    let text = String::from_utf8(ended.stdout).expect("UTF-8");
    let report: Value = serde_json::from_slice(&std::fs::read(file).expect("a file")).expect("JSON");
    assert_eq!(report["bench"], args[0]);
    (text, report)
}

/// Reads required figures of one service.
fn figures<const N: usize>(report: &Value, service: &str, names: [&str; N]) -> [f64; N] {
    names.map(|name| report["results"][service][name].as_f64().unwrap_or_else(|| panic!("{name}: {report}")))
}

/// Checks that no lease was lost, no request failed, and server memory was measured.
fn assert_is_sound(report: &Value, service: &str) {
    assert_eq!(figures(report, service, ["lost", "errors"]), [0.0, 0.0], "{report}");
    let each = report["results"][service]["rss_bytes_each"].as_array().expect("a list");
    assert_eq!(each.len(), 3, "{report}");
    assert!(each.iter().all(|rss| rss.as_u64() > Some(1 << 20)), "{report}");
}

fn assert_are_times(report: &Value, figures: &[&str]) {
    for figure in figures {
        let figures = &report["results"]["tenure"][figure];
        let [p50, p99, max] = ["p50", "p99", "max"].map(|name| figures[name].as_f64().expect("a number"));
        assert!(0.0 < p50 && p50 <= p99 && p99 <= max, "{report}");
    }
}

#[test]
fn handover_reports_text_and_json() {
    let (text, report) = measured(&["handover", "--waiters", "120", "--runs", "5"]);
    assert!(text.starts_with("handover: 5 releases with 120 waiters; a temporary server"), "{text}");
    assert!(text.contains("each of 25 releases woke exactly one waiter"), "{text}");
    assert_are_times(&report, &["release_to_grant_ms", "release_to_confirmed_ms"]);
}

#[test]
fn expiry_ends_each_lease_once_and_not_early() {
    let (text, report) = measured(&["expiry", "--leases", "1100", "--runs", "1", "--members", "1"]);
    assert!(text.contains("each of 1100 leases ended once, and by expiry"), "{text}");
    assert_are_times(&report, &["last_told_ms", "lateness_ms"]);
}

#[test]
fn failover_loses_no_lease() {
    let (text, report) = measured(&["failover", "--leases", "200", "--runs", "2"]);
    assert!(
        text.starts_with(
            "failover: 2 kills of the leader of 3 members, with 200 leases held; a temporary cluster of 3"
        ),
        "{text}"
    );
    assert_are_times(&report, &["gap_ms", "new_leader_ms"]);
    assert_eq!(report["results"]["tenure"]["lost"], 0, "{report}");
}

#[test]
fn failover_loses_no_lease_on_a_slow_disk() {
    // An extend also waits for the other session's sync. So a session cannot extend its 100 leases
    // one by one within their ttl of 15 s.
    let slow_syncs = ["--trace=fdatasync", "--inject=fdatasync:delay_enter=100ms"];
    let mut strace = program("strace");
    strace.args(["--follow-forks", "--seccomp-bpf", "--output=/dev/null"]).args(slow_syncs);
    strace
        .env("TENURE_BIN", binary())
        .args([BENCH, "failover", "--leases", "200", "--runs", "2", "--json", "-"]);
    let report: Value = serde_json::from_str(&done(strace)).expect("JSON on stdout");
    assert_eq!(report["results"]["tenure"]["lost"], 0, "{report}");
}

#[test]
fn conditions_measure_each_system() {
    let selection = ["--conditions", "rtt-0", "--systems", "raft,postgres-3,etcd"];
    let (text, report) =
        measured(&[&["conditions", "--seconds", "8", "--parallel", "3"], &selection[..]].concat());
    assert_eq!(text.lines().filter(|line| line.starts_with("| rtt-0 ")).count(), 3, "{text}");
    for (at, system) in ["raft", "postgres-3", "etcd"].into_iter().enumerate() {
        let row = &report["rows"][at];
        assert_eq!((&row["system"], &row["outcome"]), (&json!(system), &json!("served")), "{report}");
        assert_eq!(row["lost"], 0, "{row}");
        assert!(row["elections"].is_u64(), "{row}");
        assert!(row["lifetime"]["seconds"].as_f64() > Some(1.9), "{row}");
        assert_eq!(row["failover"]["finished"], true, "{row}");
    }
}

#[test]
fn slow_voter_causes_no_election() {
    let (_, report) =
        measured(&["conditions", "--seconds", "8", "--conditions", "slow-voter-900", "--systems", "raft"]);
    let row = &report["rows"][0];
    assert!(row["evidence"]["round_trip_s"].as_f64() >= Some(0.9), "{row}");
    assert_eq!((&row["elections"], &row["lost"]), (&json!(0), &json!(0)), "{row}");
    assert_eq!(row["failover"]["finished"], true, "{row}");
}

#[test]
fn bench_leaves_no_lease_on_an_existing_server() {
    let node = Server::start();
    let json = done(bench(&["handover", "--runs", "2", "--endpoints", &node.address, "--json", "-"]));
    let report: Value = serde_json::from_str(&json).expect("JSON on stdout");
    assert_eq!(report["setting"]["endpoints"][0], node.address.as_str());
    assert_eq!(node.done(&["count"]), "0\n");
    done(bench(&["handover", "--runs", "2", "--waiters", "250", "--endpoints", &node.address]));
    assert_eq!(node.done(&["count"]), "0\n", "waiters leave no lease either");
    let stderr = fails(&["handover", "--waiters", "0"], 2);
    assert!(stderr.contains("--waiters"), "{stderr}");
}

#[test]
fn existing_server_is_used_only_with_its_namespace_and_credentials() {
    let member = Server::secured();
    let handover = ["handover", "--runs", "3", "--endpoints", &member.endpoint()];
    let (code, stderr) = said(bench(&handover).env("TENURE_NAMESPACE", "staging"));
    assert!(code == Some(2) && stderr.contains("TENURE_NAMESPACE"), "{stderr}");
    assert!(fails(&handover, 2).contains("TENURE_CA"));
    let (ca, token) = (member.path("ca/client.crt"), member.path("operator/admin.token"));
    done(bench(&handover).args(["--ca", &ca, "--token-file", &token]));
}

#[test]
fn missing_server_program_is_named() {
    let (code, stderr) = said(bench(&["claim"]).env("TENURE_BIN", "/nonexistent/tenure"));
    assert!(code == Some(2) && stderr.contains("/nonexistent/tenure"), "{stderr}");
}

#[test]
fn extend_reports_a_rate_and_keeps_all_leases() {
    let (text, report) = measured(&["extend", "--leases", "120", "--holders", "40", "--seconds", "1"]);
    assert!(text.contains("of 120 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
    let [rate, p50, p99, p999] = figures(&report, "tenure", ["ops_per_s", "p50_ms", "p99_ms", "p999_ms"]);
    assert!(rate > 0.0 && 0.0 < p50 && p50 <= p99 && p99 <= p999, "{report}");
    assert_eq!(report["setting"]["tls"], false);
    assert!(report["ratio"].is_null(), "no ratio without --vs: {report}");
}

#[test]
fn claim_stops_at_the_lease_limit() {
    let (text, report) = measured(&["claim", "--leases", "300", "--holders", "30", "--seconds", "30"]);
    assert!(text.contains("of 300 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
}

#[test]
fn storm_ends_with_one_holder_per_lease() {
    let args = ["storm", "--leases", "300", "--holders", "3", "--ttl", "6", "--seconds", "4"];
    let (text, report) = measured(&args);
    assert!(text.contains("of 300 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
    let names = ["all_held_s", "connections", "claim_p99_ms", "extend_p99_ms"];
    let [all_held, connections, claim, extend] = figures(&report, "tenure", names);
    assert!(all_held > 0.0 && claim > 0.0 && extend > 0.0, "{report}");
    assert_eq!(connections, 900.0, "{report}");
}

#[test]
fn storm_resumes_only_when_it_reconnects() {
    let args = "storm --tls --reconnect --leases 40 --ttl 6 --seconds 3 --runs 1";
    let (_, report) = measured(&args.split(' ').collect::<Vec<_>>());
    let names = ["resumed_share", "reconnect_resumed_share", "reconnect_all_held_s", "reconnect_connections"];
    let [first, again, held_s, connections] = figures(&report, "tenure", names);
    // On an overloaded machine, some holders fail over during the first storm, and resume.
    assert!(first < 0.5 && again > 0.5, "{report}");
    assert!(held_s > 0.0 && connections == 120.0, "{report}");
}

#[test]
fn storm_uses_observers() {
    let args =
        ["storm", "--leases", "60", "--holders", "3", "--ttl", "6", "--seconds", "4", "--observers", "1"];
    let (text, report) = measured(&args);
    assert!(text.contains("temporary cluster of 4"), "{text}");
    assert_eq!(figures(&report, "tenure", ["lost", "errors"]), [0.0, 0.0], "{report}");
    assert_eq!(report["setting"]["endpoints"].as_array().map(Vec::len), Some(4), "{report}");
}

#[test]
fn storm_too_short_for_an_extend_is_rejected() {
    let stderr = fails(&["storm", "--seconds", "5"], 2);
    assert!(stderr.contains("--seconds 30"), "{stderr}");
}

#[test]
fn bench_works_over_tls() {
    let (text, report) = measured(&["extend", "--holders", "10", "--seconds", "1", "--tls"]);
    assert!(text.contains("cluster of 3, TLS"), "{text}");
    assert_is_sound(&report, "tenure");
    assert_eq!(report["setting"]["tls"], true);
    assert!(report["setting"]["endpoints"][0].as_str().expect("an endpoint").starts_with("https://"));
}

/// About 100 connections fit into memory that the allocator already has, so this needs more.
#[test]
fn memory_is_reported_per_connection_and_lease() {
    let (text, report) = measured(&["memory", "--leases", "20000", "--holders", "600", "--members", "1"]);
    assert!(text.contains("20201 leases are held"), "{text}");
    let names = ["rss_bytes_per_connection", "rss_bytes_per_lease"];
    assert!(figures(&report, "tenure", names).into_iter().all(|bytes| bytes > 0.0), "{report}");
}

#[test]
fn memory_is_reported_for_juju_agents_over_tls() {
    let (text, report) =
        measured(&["memory", "--target", "juju", "--tls", "--leases", "0", "--connections", "150"]);
    assert!(text.contains("each of 350 agents was still logged in at the end"), "{text}");
    assert!(text.contains("Juju protocol, TLS"), "{text}");
    assert!(figures(&report, "tenure", ["rss_bytes_per_connection"])[0] > 0.0, "{report}");
    assert!(report["results"]["tenure"]["rss_bytes_per_lease"].is_null(), "{report}");
}

#[test]
fn juju_storm_ends_with_one_holder_per_lease() {
    let storm = ["storm", "--target", "juju", "--tls"];
    let args = ["--leases", "60", "--holders", "3", "--ttl", "6", "--seconds", "4"];
    let (text, report) = measured(&[&storm[..], &args].concat());
    assert!(text.contains("of 60 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
    assert_eq!(figures(&report, "tenure", ["connections"]), [180.0], "{report}");
    let stderr = fails(&[&storm[..], &["--ttl", "301", "--seconds", "301"]].concat(), 2);
    assert!(stderr.contains("--ttl 301: ") && stderr.contains("5 s to 300 s"), "{stderr}");
}

#[test]
fn single_peer_is_reported_line_by_line() {
    let args = ["--holders", "10", "--seconds", "1", "--runs", "1", "--vs", "etcd"];
    for bench in ["extend", "claim"] {
        let (text, report) = measured(&[&[bench], &args[..]].concat());
        assert!(text.contains("compared with etcd"), "{text}");
        assert!(text.contains("\n  etcd  ops_per_s ") && text.contains("\n  ratio  "), "{text}");
        assert_eq!(report["run"]["vs"], "etcd");
        assert_is_sound(&report, "tenure");
        assert_is_sound(&report, "etcd");
        assert!(report["ratio"].as_f64() > Some(0.0), "{report}");
    }
}

/// Runs a benchmark through Tenure's etcd port.
fn through_etcd_api(args: &str) -> (String, Value) {
    let (text, report) = measured(&format!("{args} --api etcd --runs 1").split(' ').collect::<Vec<_>>());
    assert!(text.contains(", etcd API; "), "{text}");
    assert_eq!((&report["setting"]["door"], &report["run"]["api"]), (&json!("etcd"), &json!("etcd")));
    (text, report)
}

#[test]
fn etcd_client_claims_at_both_services() {
    let (text, report) = through_etcd_api("claim --leases 80 --holders 8 --seconds 30 --vs etcd");
    assert!(text.contains("of 80 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
    assert_is_sound(&report, "etcd");
    assert_eq!(column(&report, "/on_disk"), json!(["two log entries", "two log entries"]));
}

#[test]
fn etcd_client_keeps_leases_alive_at_each_member() {
    let (text, report) = through_etcd_api("extend --leases 30 --holders 6 --seconds 1");
    assert!(text.contains("of 30 leases, all but 0 are held"), "{text}");
    assert_is_sound(&report, "tenure");
}

#[test]
fn unusable_flags_of_the_etcd_api_are_rejected() {
    let node = Server::start();
    for (args, hint) in [
        ("claim --api etcd --tls", "--tls"),
        (&format!("claim --api etcd --endpoints {}", node.address), "omit --endpoints"),
        ("extend --api etcd --leases 100001", "100000"),
        ("extend --api etcd --vs tenure-bulk", "omit -bulk"),
    ] {
        let stderr = fails(&args.split(' ').collect::<Vec<_>>(), 2);
        assert!(stderr.contains(hint), "{args}: {stderr}");
    }
}

/// Runs one round of each form, and checks that each has a row without losses or errors.
fn compared(args: &str, forms: &[&str]) -> Value {
    let args = format!("{args} --holders 8 --connections 2 --runs 1 --vs {}", forms.join(","));
    let (text, report) = measured(&args.split(' ').collect::<Vec<_>>());
    for (row, form) in ["tenure"].iter().chain(forms).enumerate() {
        assert_eq!(report["comparison"][row]["name"], *form);
        assert_eq!(figures(&report, form, ["lost", "errors"]), [0.0, 0.0], "{report}");
        assert!(text.contains(&format!("\n| {form} ")), "{text}");
    }
    report
}

/// One field of each row of a comparison.
fn column(report: &Value, pointer: &str) -> Value {
    let rows = report["comparison"].as_array().expect("a list");
    rows.iter().map(|row| row.pointer(pointer).cloned()).collect()
}

#[test]
fn extends_are_compared_like_for_like() {
    let forms = ["tenure-leader-mux", "etcd-leader-pipeline", "redis-mux"];
    let report = compared("extend --leases 300 --seconds 2", &forms);
    assert_eq!(column(&report, "/connections"), json!([8, 2, 2, 2]));
    assert_eq!(column(&report, "/copies/synced"), json!([2, 2, 0, 1]));
    assert_eq!(column(&report, "/ratios/baseline"), json!([null, null, "tenure-leader-mux", "tenure"]));
    let [[ours], [theirs], _] = forms.map(|form| figures(&report, form, ["ops_per_s"]));
    let ratio = column(&report, "/ratios/rate")[2].as_f64().expect("a number");
    assert!((ratio * theirs / ours - 1.0).abs() < 0.01, "{report}");
}

#[test]
fn claims_are_compared_with_their_durability() {
    let report = compared("claim --leases 80 --seconds 30", &["etcd-mux", "etcd-leader-session", "redis"]);
    assert_eq!(
        column(&report, "/on_disk"),
        json!(["log entry", "two log entries", "log entry", "AOF record"])
    );
}

#[test]
fn rate_counts_leases_even_if_a_request_extends_many() {
    let report = compared("extend --leases 40 --rate 100 --seconds 2", &["tenure-bulk", "etcd-mux-session"]);
    for (form, leases_per_request) in [("tenure", 1.0), ("tenure-bulk", 5.0), ("etcd-mux-session", 5.0)] {
        let [leases, requests] = figures(&report, form, ["ops_per_s", "requests_per_s"]);
        assert_eq!((leases / requests).round(), leases_per_request, "{report}");
        // A stall can move the warm-up's requests into the window.
        assert!(leases < 300.0, "{report}");
    }
}

#[test]
fn hold_keeps_leases_alive_beyond_their_ttl() {
    // The check follows each lease's claim by more than the ttl.
    let report = compared("hold --leases 30 --ttl 3 --seconds 2", &["etcd-mux", "redis"]);
    for form in ["tenure", "etcd-mux", "redis"] {
        let [rate, percent, each] =
            figures(&report, form, ["keep_alives_per_s", "server_cpu_percent", "server_cpu_us_per_op"]);
        assert!((15.0..45.0).contains(&rate), "one a second for each lease: {report}");
        assert!((each * rate / 1e4 / percent - 1.0).abs() < 0.05, "{report}");
    }
    let [[ours, syncs], [theirs, _]] =
        ["tenure", "etcd-mux"].map(|form| figures(&report, form, ["server_cpu_percent", "syncs_per_s"]));
    assert!(syncs > 0.0 && report["results"]["redis"]["syncs_per_s"].is_null(), "{report}");
    let ratio = column(&report, "/ratios/server_cpu")[1].as_f64().expect("a number");
    assert!((ratio * ours / theirs - 1.0).abs() < 0.01, "{report}");
}

#[test]
fn hold_measures_an_idle_cluster_of_another_binary() {
    let other = &*format!("tenure@{}", binary());
    let args = ["hold", "--leases", "1", "--ttl", "60", "--seconds", "1", "--runs", "1", "--vs", other];
    let (text, report) = measured(&args);
    assert!(text.contains("of 1 leases, all but 0 are held"), "{text}");
    for form in ["tenure", other] {
        let [rate, percent] = figures(&report, form, ["keep_alives_per_s", "server_cpu_percent"]);
        assert!(rate == 0.0 && percent > 0.0, "{report}");
        assert!(report["results"][form]["server_cpu_us_per_op"].is_null(), "{report}");
    }
    assert_eq!(column(&report, "/ratios/baseline"), json!([null, "tenure"]));
}

#[test]
fn unreachable_rate_shows_in_the_latency() {
    let args = ["extend", "--members", "1", "--holders", "1", "--rate", "200000", "--seconds", "1"];
    let (text, report) = measured(&args);
    let [unsent, p50] = figures(&report, "tenure", ["unsent", "p50_ms"]);
    assert!(unsent > 0.0 && p50 > 500.0 && text.contains("--rate"), "{report}");
}

#[test]
fn shared_sessions_leave_no_lease_on_an_existing_server() {
    let node = Server::start();
    let report = compared(&format!("claim --leases 80 --endpoints {}", node.address), &["tenure-mux"]);
    assert_eq!(column(&report, "/copies"), json!([null, null]));
    assert_eq!(node.done(&["count"]), "0\n");
}

#[test]
fn unusable_comparison_is_rejected() {
    let node = Server::start();
    for (args, code, hint) in [
        (&["etcd-fast"][..], 2, "etcd[-leader]"),
        (&["tenure-bulk"], 2, "only to extends"),
        (&["etcd", "--connections", "2"], 2, "etcd-mux"),
        (&["tenure-leader", "--endpoints", &node.address], 2, "omit --endpoints"),
        (&["tenure@old", "--store", "postgres"], 2, "temporary Raft cluster"),
        (&["tenure@/nonexistent/tenure"], 3, "not a usable tenure binary"),
        (&["etcd@/nonexistent/etcd"], 3, "apt-get install etcd-server"),
        (&["redis@/nonexistent/redis"], 3, "apt-get install redis-server"),
    ] {
        let stderr = fails(&[&["claim", "--vs"], args].concat(), code);
        assert!(stderr.contains(hint), "{stderr}");
    }
}

#[test]
fn store_is_compared_with_rows() {
    for bench in ["extend", "claim"] {
        let args = [bench, "--holders", "10", "--seconds", "1", "--runs", "1"];
        let (_, report) =
            measured(&[&args[..], &["--store", "postgres", "--vs", "postgres", "--pool", "4"]].concat());
        assert!(report["setting"]["store"].is_string() && report["ratio"].as_f64() > Some(0.0), "{report}");
        // The three processes are two servers and PostgreSQL.
        assert_eq!(report["run"]["members"], 2);
        assert_is_sound(&report, "tenure");
        let [lost, errors, cpu] =
            figures(&report, "postgres-rows", ["lost", "errors", "server_cpu_us_per_op"]);
        assert!(lost == 0.0 && errors == 0.0 && cpu > 0.0, "{report}");
    }
}

#[test]
fn store_failover_loses_no_lease_and_leaves_no_schema() {
    let postgres = Database::start().expect("PostgreSQL starts");
    let (_, report) = measured(&["failover", "--leases", "200", "--runs", "2", "--store", &postgres.url()]);
    assert_are_times(&report, &["gap_ms", "new_leader_ms"]);
    assert_eq!(report["results"]["tenure"]["lost"], 0, "{report}");
    assert_eq!(
        postgres.psql("SELECT nspname FROM pg_namespace WHERE nspname LIKE 'tenure%'").expect("a list"),
        ""
    );
}
