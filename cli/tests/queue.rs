//! `acquire`, `transfer`, `revoke`, `pin`, `watch` and `check` against a real server.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::Value;
use support::{Process, Server, columns, until};

#[test]
fn acquire_follows_a_release_and_watch_reports_both() {
    let node = Server::start();
    let mut watch = Process::spawn(node.command(&["watch", "--prefix", "db/", "--after", "0", "--json"]));
    let held = node.done(&["claim", "db/a", "--holder", "h1"]);
    let held = columns(&held)[0].to_owned();
    let mut next = Process::spawn(node.command(&["acquire", "db/a", "--holder", "h2", "--ttl", "1m"]));
    // The acquire succeeds whether it arrives before or after the release.
    assert_eq!(node.done(&["release", "db/a", "--token", &held]), format!("{held}\tdb/a\treleased\n"));
    let line = next.line();
    let [token, name, ttl, _hold] = columns(&line)[..] else { panic!("{line:?}") };
    assert_eq!((name, ttl), ("db/a", "1m0s"));
    assert!(node.done(&["get", "db/a"]).contains("\th2\t"), "the grant outlives the command");
    assert!(node.done(&["check", "db/a", token]).contains("\th2\t"));
    assert!(node.done(&["check", "db/a", "--token", token]).contains("\th2\t"));
    let stderr = node.fails(&["check", "db/a", &held], 1);
    assert!(stderr.contains("error[stale_token]: ") && stderr.ends_with("reject it\n"), "{stderr}");
    let mut seen: Vec<String> = Vec::new();
    while !seen.iter().any(|what| what == "ended") || seen.len() < 3 {
        let event: Value = serde_json::from_str(&watch.line()).expect("a line is an event");
        let what = ["granted", "confirmed", "ended"].into_iter().find(|what| event.get(what).is_some());
        seen.push(what.expect("nothing else happens").to_owned());
    }
    assert_eq!(seen[..3], ["granted", "ended", "granted"], "{seen:?}");
}

#[test]
fn acquire_timeout_names_the_flag() {
    let node = Server::start();
    node.done(&["claim", "a", "--holder", "h1"]);
    let stderr = node.fails(&["acquire", "a", "--holder", "h2", "--timeout", "1s"], 1);
    assert!(stderr.contains("error[still_held]: ") && stderr.contains("--timeout"), "{stderr}");
}

#[test]
fn forced_transfer_appears_in_history() {
    let node = Server::start();
    let held = node.done(&["claim", "a", "--holder", "h1", "--instance", "7", "--seq", "1"]);
    let held = columns(&held)[0];
    let to = ["transfer", "a", "--token", held, "--instance", "7", "--to", "h2"];
    let stderr = node.fails(&to, 1);
    assert!(stderr.contains("error[not_waiting]: "), "{stderr}");
    let forced = node.done(&[&to[..], &["--force"]].concat());
    assert_eq!(forced, format!("{held}\ta\ttransferred\n"));
    let taken = node.done(&["claim", "a", "--holder", "h2"]);
    assert!(columns(&taken)[0].parse::<u64>().expect("a token") > held.parse().expect("a token"));
    let history = node.done(&["history", "a"]);
    assert_eq!(columns(&history)[..5], ["a", held, "h1", "transferred", "-"]);
    assert!(columns(&history)[6].ends_with("s left"), "the duration has a label: {history}");
}

#[test]
fn revoke_names_the_holder_and_records_the_reason() {
    let node = Server::start();
    let stderr = node.fails(&["revoke", "a"], 1);
    assert!(stderr.contains("error[lost]: \"a\""), "{stderr}");
    let held = node.done(&["claim", "a", "--holder", "h1"]);
    let held = columns(&held)[0];
    let revoked = node.tenure(&["revoke", "a", "--why", "maintenance"]);
    let told = String::from_utf8_lossy(&revoked.stderr).into_owned();
    assert!(told.contains(&format!("\"h1\", token {held}")), "{told}");
    assert!(String::from_utf8_lossy(&revoked.stdout).starts_with(&format!("{held}\ta\tending\t")));
    let json = |args: &[&str]| -> Value {
        serde_json::from_str(&node.done(&[args, &["--json"]].concat())).expect("JSON")
    };
    let ending = json(&["revoke", "a", "--token", held, "--why", "maintenance"]);
    assert!(
        ending["ending"] == true && ending["remaining_ms"].is_u64() && ending["token"] == *held,
        "{ending}"
    );
    let stderr = node.fails(&["extend", "a", "--token", held], 1);
    assert!(stderr.contains("error[ending]: "), "{stderr}");
    let now = node.done(&["revoke", "a", "--token", held, "--now", "--why", "at once"]);
    assert_eq!(now, format!("{held}\ta\trevoked\n"));
    let history = node.done(&["history", "--json"]);
    let ends: Value = serde_json::from_str(&history).expect("JSON");
    assert_eq!(ends["ends"][0]["end"]["reason"], "at once");
    let held = node.done(&["claim", "b", "--holder", "h1"]);
    let ended = json(&["revoke", "b", "--now"]);
    assert!(ended["ending"] == false && ended["token"] == *columns(&held)[0], "{ended}");
    let long = "x".repeat(257);
    assert!(
        node.fails(&["revoke", "a", "--why", &long], 2).contains("257 bytes"),
        "the message states the size"
    );
}

#[test]
fn pin_owner_defaults_to_the_host() {
    let node = Server::start();
    assert!(node.done(&["pin", "a", "--why", "upgrade"]).ends_with("\tpinned\n"));
    assert!(node.done(&["pin", "a", "--entity", "m1"]).starts_with("a\tm1\t"));
    let lease: Value = serde_json::from_str(&node.done(&["get", "a", "--json"])).expect("JSON");
    assert_eq!(lease["pins"].as_array().map(Vec::len), Some(2), "{lease}");
    node.done(&["claim", "a", "--holder", "h"]);
    let host = columns(&node.done(&["unpin", "b"]))[1].to_owned();
    assert!(node.done(&["get", "a"]).contains("\tpinned by "));
    let unpin = |args: &[&str]| {
        let output = node.tenure(args);
        assert_eq!(output.status.code(), Some(0));
        String::from_utf8(output.stderr).expect("UTF-8")
    };
    let other = ["unpin", "a", "--entity", "m2"];
    let stderr = unpin(&other);
    assert!(stderr.starts_with("\"a\" was not pinned by \"m2\"; it is still pinned by "), "{stderr}");
    assert!(stderr.contains("\"m1\"") && stderr.contains(&host), "{stderr}");
    assert_eq!(unpin(&["unpin", "a"]), "\"a\": it is still pinned by \"m1\"\n");
    assert_eq!(node.done(&["unpin", "a", "--entity", "m1"]), "a\tm1\tunpinned\n");
    assert_eq!(unpin(&other), "\"a\" was not pinned by \"m2\"; no pin remains\n");
    for entity in ["m1", "m3"] {
        node.done(&["pin", "a", "--entity", entity]);
    }
    for was_pinned in [true, false] {
        let done = node.done(&["unpin", "a", "--entity", "m3", "--json"]);
        let body: Value = serde_json::from_str(&done).expect("JSON");
        assert_eq!((&body["was_pinned"], &body["state"]), (&was_pinned.into(), &"unpinned".into()), "{body}");
        assert_eq!(body["pins"], serde_json::json!(["m1"]), "the remaining pins");
    }
}

#[test]
fn refusal_names_the_pin_that_prevents_expiry() {
    let node = Server::start();
    node.done(&["claim", "a", "--holder", "h1", "--ttl", "1s"]);
    node.done(&["pin", "a", "--entity", "m1"]);
    let early = node.fails(&["claim", "a", "--holder", "h2"], 1);
    assert!(
        early.contains("error[held]: ") && !early.contains("pinned"),
        "the deadline has not passed: {early}"
    );
    // Only a pin can keep a lease held past its deadline.
    until("the deadline has passed", || columns(&node.done(&["get", "a"]))[3] == "0s");
    for (args, code) in [
        (&["claim", "a", "--holder", "h2"][..], "held"),
        (&["acquire", "a", "--holder", "h2", "--timeout", "300ms"], "still_held"),
        (&["wait", "a", "--timeout", "300ms"], "still_held"),
        (&["run", "a", "--timeout", "300ms", "--", "true"], "still_held"),
    ] {
        let stderr = node.fails(args, 1);
        let pinned = "pinned by \"m1\"; use `tenure unpin`";
        assert!(
            stderr.contains(&format!("error[{code}]: ")) && stderr.contains(pinned),
            "{args:?}: {stderr}"
        );
    }
}

#[test]
fn watch_rejects_a_future_revision_and_conflicting_filters() {
    let node = Server::start();
    let stderr = node.fails(&["watch", "--after", "99"], 2);
    assert!(stderr.contains("error[index_ahead]: "), "{stderr}");
    assert!(node.fails(&["watch", "a", "--prefix", "b"], 2).contains("--prefix"));
}

#[test]
fn closed_stdout_ends_a_watch_quietly() {
    let node = Server::start();
    node.done(&["claim", "a", "--holder", "h1"]);
    node.done(&["claim", "b", "--holder", "h1"]);
    let mut watch = Process::spawn(node.command(&["watch", "--after", "0"]));
    assert!(watch.line().contains("\tgranted\t"));
    watch.stdout = None;
    node.done(&["claim", "c", "--holder", "h1"]);
    assert!(watch.wait().success());
}

#[test]
fn acquire_with_an_instance_is_confirmed_and_transferable() {
    let node = Server::start();
    let held = node.done(&["claim", "a", "--holder", "h1"]);
    let flags = ["--holder", "h2", "--instance", "9", "--seq", "3", "--value", "there", "--ttl", "1m"];
    let mut next = Process::spawn(node.command(&[&["acquire", "a"], &flags[..]].concat()));
    node.done(&["release", "a", "--token", columns(&held)[0]]);
    let line = next.line();
    let token = columns(&line)[0];
    let seen = node.done(&["get", "a"]);
    assert_eq!(columns(&seen)[4..], ["held", "there"], "{seen}");
    assert!(node.fails(&["acquire", "a", "--instance", "9"], 2).contains("--seq"));
    let to = ["transfer", "a", "--token", token, "--instance", "9", "--to", "h3", "--force"];
    assert_eq!(node.done(&to), format!("{token}\ta\ttransferred\n"));
}

#[test]
fn json_results_name_their_lease() {
    let node = Server::start();
    let claim = |seq| {
        let flags = ["--holder", "h", "--instance", "7", "--seq", seq, "--namespace", "n"];
        columns(&node.done(&[&["claim", "a"], &flags[..]].concat()))[0].to_owned()
    };
    let json = |args: &[&str], field: &str| {
        let output = node.done(&[args, &["--namespace", "n", "--json"]].concat());
        let body: Value = serde_json::from_str(&output).expect("JSON");
        assert_eq!((&body["namespace"], &body["name"]), (&"n".into(), &"a".into()), "{args:?}: {body}");
        assert!(body[field].is_string() || body[field].is_number(), "{args:?}: {body}");
    };
    json(&["wait", "a"], "revision");
    json(&["release", "a", "--token", &claim("1")], "token");
    let token = claim("2");
    json(&["transfer", "a", "--token", &token, "--instance", "7", "--to", "h2", "--force"], "token");
    json(&["revoke", "a"], "remaining_ms");
    json(&["revoke", "a", "--now"], "token");
    json(&["pin", "a"], "entity");
    json(&["unpin", "a"], "state");
}

#[test]
fn watch_prints_a_dash_for_an_empty_detail() {
    let node = Server::start();
    let held = node.done(&["claim", "a", "--holder", "h1", "--ttl", "1m"]);
    node.done(&["revoke", "a"]);
    let mut watch = Process::spawn(node.command(&["watch", "a", "--after", "0"]));
    assert_eq!(columns(&watch.line())[2..], ["granted", columns(&held)[0], "h1"]);
    assert_eq!(columns(&watch.line())[2..], ["ending", columns(&held)[0], "-"]);
}

#[test]
fn watch_announces_its_filter_and_revision() {
    let node = Server::start();
    let lease: Value = serde_json::from_str(&node.done(&["get", "a", "--json"])).expect("JSON");
    let now = lease["revision"].as_str().expect("a revision").to_owned();
    for (args, what, from) in [
        (&["watch", "a", "--after", "0"][..], "lease \"a\"", "0"),
        (&["watch", "--prefix", "b/"][..], "every lease with prefix \"b/\"", &now),
        (&["watch"][..], "every lease", &now),
    ] {
        let mut watch = node.command(args);
        let mut watch = watch.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts");
        let mut stderr = String::new();
        BufReader::new(watch.stderr.take().expect("a pipe")).read_line(&mut stderr).expect("UTF-8");
        watch.kill().and_then(|()| watch.wait()).expect("it runs");
        assert_eq!(stderr, format!("watching {what} in namespace \"default\" after revision {from}\n"));
    }
}
