//! End-to-end tests of `tenure claimer` against a real server.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use crate::common::claimer;
use serde_json::Value;
use support::{Server, tenure};

fn assert_shape(json: &Value) {
    let fields: Vec<&str> = json.as_object().expect("an object").keys().map(String::as_str).collect();
    let mut promised = [
        "leases",
        "holders",
        "connections",
        "held",
        "lost",
        "errors",
        "timeouts",
        "verdict",
        "claim_ms",
        "extend_ms",
        "wait_ms",
        "held_over_time",
        "servers",
        "timeline",
    ];
    promised.sort_unstable();
    assert_eq!(fields, promised);
    for latency in ["claim_ms", "extend_ms", "wait_ms"] {
        for quantile in ["p50", "p99", "p999", "max"] {
            assert!(json[latency][quantile].is_number(), "{latency}.{quantile}");
        }
    }
}

#[test]
fn embedded_run_is_clean() {
    let (json, stderr) = claimer(&[
        "--embedded",
        "--leases",
        "20",
        "--units",
        "3",
        "--claimtime",
        "4s",
        "--renewtime",
        "1s",
        "--duration",
        "6s",
        "--json",
        "-",
    ]);
    assert_shape(&json);
    assert_eq!(json["verdict"], "clean", "{stderr}");
    assert_eq!(
        (&json["leases"], &json["holders"], &json["held"], &json["lost"]),
        (&20.into(), &60.into(), &20.into(), &0.into())
    );
    assert_eq!(json["connections"], 60);
    assert!(json["extend_ms"]["max"].as_f64().is_some_and(|max| max > 0.0), "extends were measured: {json}");
    let server = &json["servers"][0];
    assert!(server["rss_bytes"].as_u64().is_some_and(|bytes| bytes > 1_000_000), "{server}");
    let pid = server["pid"].as_u64().expect("a pid");
    assert!(
        !std::path::Path::new(&format!("/proc/{pid}")).exists(),
        "the embedded server exits with the run"
    );
    for part in ["claimed leadership of \"a0000\" for \"a0000/", "renewing after 1s", "verdict   clean"] {
        assert!(stderr.contains(part), "{part:?} not in {stderr}");
    }
}

/// Variables meant for other servers.
const OTHERS: [(&str, &str); 3] = [
    ("TENURE_ENDPOINTS", "https://others.invalid:1"),
    ("TENURE_CA", "/no/such/ca.crt"),
    ("TENURE_TOKEN_FILE", "/no/such/token"),
];

/// Runs the claimer with the first `set` of those variables.
fn beside_others(set: usize, args: &[&str]) -> (Option<i32>, String) {
    let output = tenure(&["claimer", "a/0", "a/1", "--sleep", "0s", "--duration", "3s"])
        .args(args)
        .envs(OTHERS.into_iter().take(set))
        .output()
        .expect("the binary runs");
    (output.status.code(), String::from_utf8(output.stderr).expect("messages are UTF-8"))
}

#[test]
fn flags_override_variables_for_other_servers() {
    let model = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";
    for wire in [&["--target", "tenure"][..], &["--target", "juju", "--uuid", model]] {
        let (code, stderr) =
            beside_others(OTHERS.len(), &[&["--embedded", "--processes", "2"], wire].concat());
        assert!(code == Some(0) && stderr.contains("verdict   clean"), "{stderr}");
    }
    let (code, stderr) = beside_others(1, &["--hosts", "127.0.0.1", "--port", "1"]);
    assert_eq!(code, Some(3), "{stderr}");
    assert!(stderr.contains("127.0.0.1:1 (") && !stderr.contains("others"), "{stderr}");
    for place in [&["--embedded"][..], &["--hosts", "127.0.0.1"]] {
        let (code, stderr) = beside_others(0, &[place, &["--endpoints", "127.0.0.1:1"]].concat());
        assert_eq!(code, Some(2), "{stderr}");
        assert!(stderr.contains(&format!("{} cannot be used with --endpoints", place[0])), "{stderr}");
    }
}

#[test]
fn closed_stdout_ends_the_run_quietly() {
    let mut claimer =
        tenure(&["claimer", "--embedded", "--leases", "3", "--claimtime", "2s", "--sleep", "0s"])
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary runs");
    let mut line = String::new();
    BufReader::new(claimer.stdout.take().expect("a pipe")).read_line(&mut line).expect("UTF-8");
    assert!(line.contains("connected ["), "{line}");
    let output = claimer.wait_with_output().expect("it ends");
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(0), ""));
}

#[test]
fn several_processes_form_one_run_in_scaled_time() {
    let (json, stderr) = claimer(&[
        "--embedded",
        "--leases",
        "10",
        "--units",
        "3",
        "--claimtime",
        "20s",
        "--renewtime",
        "10s",
        "--sleep",
        "5s",
        "--duration",
        "40s",
        "--scale-time",
        "10",
        "--processes",
        "2",
        "--quiet",
        "--json",
        "-",
    ]);
    assert_eq!(
        (json["verdict"].as_str(), &json["held"], &json["connections"]),
        (Some("clean"), &10.into(), &30.into())
    );
    let pids: BTreeMap<&str, usize> = stderr.lines().fold(BTreeMap::new(), |mut pids, line| {
        if let Some(pid) = line.split("connected [").nth(1).and_then(|rest| rest.split(']').next()) {
            *pids.entry(pid.trim()).or_default() += 1;
        }
        pids
    });
    assert_eq!(pids.values().copied().collect::<Vec<_>>(), [15, 15], "two processes, 15 connections each");
    // The run takes 4 s of real time. A claim's latency adds to the 10 s, ten times over.
    let mut held =
        stderr.split("held for ").filter_map(|rest| rest.split_once("s in")?.0.parse::<u32>().ok());
    assert!(held.any(|seconds| (10..20).contains(&seconds)), "the output shows unscaled durations: {stderr}");
}

#[test]
fn server_crash_loses_no_lease() {
    let mut node = Server::start();
    let mut claimer = node
        .command(&[
            "claimer",
            "--leases",
            "12",
            "--units",
            "3",
            "--claimtime",
            "20s",
            "--renewtime",
            "1s",
            "--sleep",
            "0s",
            "--duration",
            "12s",
            "--quiet",
            "--json",
            "-",
        ])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("it starts");
    let mut lines = BufReader::new(claimer.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
    // Every lease has been claimed once each of them has been extended.
    let mut extended = std::collections::BTreeSet::new();
    while extended.len() < 12 {
        let line = lines.next().expect("the run goes on");
        if let Some(holder) = line.split(" extended ").nth(1).and_then(|rest| rest.split('/').next()) {
            extended.insert(holder.to_owned());
        }
    }
    let before = tokens(&node);
    assert_eq!(before.len(), 12);
    node.kill();
    node.start_again();
    assert_eq!(tokens(&node), before, "every acknowledged grant survives with its token");

    let stderr: Vec<String> = lines.collect();
    let output = claimer.wait_with_output().expect("it ends");
    let json: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {stderr:#?}"));
    assert_eq!(json["verdict"], "clean", "{stderr:#?}");
    assert_eq!((&json["lost"], &json["held"]), (&0.into(), &12.into()), "{json}");
    assert_eq!(tokens(&node), before, "the holders kept extending the same grants");
}

fn tokens(node: &Server) -> BTreeMap<String, String> {
    let list = node.done(&["list"]);
    list.lines()
        .filter_map(|line| line.split('\t').collect::<Vec<_>>()[..2].to_vec().try_into().ok())
        .map(|[name, token]: [&str; 2]| (name.to_owned(), token.to_owned()))
        .collect()
}

#[test]
fn unreachable_server_is_reported_once() {
    let output = tenure(&[
        "claimer",
        "--leases",
        "2",
        "--endpoints",
        "127.0.0.1:1",
        "--sleep",
        "0s",
        "--duration",
        "2s",
    ])
    .output()
    .expect("the binary runs");
    let stderr = String::from_utf8(output.stderr).expect("messages are UTF-8");
    assert_eq!(output.status.code(), Some(3), "{stderr}");
    assert!(stderr.contains("error[unavailable]: ") && stderr.contains("127.0.0.1:1 ("), "{stderr}");
    assert_eq!(
        stderr.matches("failed to connect to 127.0.0.1:1").count(),
        1,
        "six holders, one cause: {stderr}"
    );
}

#[test]
fn invalid_store_is_rejected_without_its_password() {
    for args in [
        &["--store", "postgres"][..],
        &["--target", "postgres-rows"],
        &["--embedded", "--store", "mysql://me:sesame@localhost"],
    ] {
        let (code, stderr) = beside_others(0, args);
        assert!(code == Some(2) && stderr.contains("--store") && !stderr.contains("sesame"), "{stderr}");
    }
}
