//! The output and exit codes of the basic commands, against a real server.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::ExitStatusExt;
use std::process::Stdio;

use serde_json::Value;
use support::{Relay, Server, closed_pipe, columns};

#[test]
fn lease_is_claimed_extended_read_and_released() {
    let node = Server::start();
    let claimed =
        node.done(&["claim", "db/primary", "--holder", "mysql/0", "--ttl", "1m", "--value", "10.0.0.1:3306"]);
    let [token, name, ttl, _hold] = columns(&claimed)[..] else { panic!("{claimed:?}") };
    assert_eq!((name, ttl), ("db/primary", "1m0s"));

    let seen = node.done(&["get", "db/primary"]);
    let [name, seen_token, holder, _, state, value] = columns(&seen)[..] else { panic!("{seen:?}") };
    assert_eq!((name, seen_token, holder, state), ("db/primary", token, "mysql/0", "held"));
    assert_eq!(value, "10.0.0.1:3306");

    let extended = node.done(&["extend", "db/primary", "--token", token, "--ttl", "2m"]);
    assert_eq!(columns(&extended)[..3], [token, "db/primary", "2m0s"]);
    assert_eq!(
        node.done(&["release", "db/primary", "--token", token]),
        format!("{token}\tdb/primary\treleased\n")
    );
    assert_eq!(node.done(&["get", "db/primary"]), "db/primary\t-\t-\t-\tfree\t-\n");
}

#[test]
fn refused_claim_names_holder_and_remaining_time() {
    let node = Server::start();
    let token = node.done(&["claim", "a", "--holder", "h1"]);
    let message = node.fails(&["claim", "a", "--holder", "h2"], 1);
    assert!(message.contains("error[held]: ") && message.contains("h1"), "{message}");

    let refused = node.tenure(&["claim", "a", "--holder", "h2", "--json"]);
    let json: Value = serde_json::from_slice(&refused.stdout).expect("a body as over HTTP");
    assert_eq!(json["error"]["code"], "held");
    assert_eq!(json["error"]["token"].as_str(), Some(columns(&token)[0]));
    assert!(json["error"]["remaining_ms"].as_u64().is_some_and(|millis| millis <= 15_000), "{json}");
}

#[test]
fn stale_release_names_the_current_holder() {
    let node = Server::start();
    let first = node.done(&["claim", "a", "--holder", "h1"]);
    node.done(&["release", "a", "--token", columns(&first)[0]]);
    node.done(&["claim", "a", "--holder", "h2"]);
    let message = node.fails(&["release", "a", "--token", columns(&first)[0]], 1);
    assert!(message.contains("error[lost]: ") && message.contains("\"h2\" holds it now"), "{message}");
    assert!(node.done(&["get", "a"]).contains("\th2\t"), "the lease is still held");
}

#[test]
fn default_holder_is_unique_and_printed() {
    let node = Server::start();
    let output = node.tenure(&["claim", "a"]);
    let message = String::from_utf8_lossy(&output.stderr).into_owned();
    let holder = message
        .strip_prefix("holder ")
        .and_then(|rest| rest.split(' ').next())
        .expect("the holder is printed");
    assert_eq!(holder.split(':').count(), 3, "host:pid:random: {holder}");
    assert!(node.done(&["get", "a"]).contains(holder));
    node.fails(&["claim", "a"], 1);
}

#[test]
fn claim_with_the_same_instance_and_seq_is_idempotent() {
    let node = Server::start();
    let claim = |seq| ["claim", "a", "--holder", "h", "--instance", "7", "--seq", seq];
    let first = node.done(&claim("2"));
    assert_eq!(node.done(&claim("2")), first, "the same grant");
    assert!(node.fails(&claim("1"), 3).contains("error[late]: "), "an older claim is rejected");
    assert!(node.fails(&["claim", "a", "--instance", "7"], 2).contains("--seq"));
}

#[test]
fn lists_and_counts_are_filtered_by_prefix_holder_and_namespace() {
    let node = Server::start();
    for (name, holder, namespace) in
        [("a/1", "h1", "default"), ("a/2", "h2", "default"), ("b", "h1", "other")]
    {
        node.done(&["claim", name, "--holder", holder, "--namespace", namespace]);
    }
    let names = |args: &[&str]| -> Vec<String> {
        node.done(args).lines().map(|line| columns(line)[0].to_owned()).collect()
    };
    assert_eq!(names(&["list"]), ["a/1", "a/2"]);
    assert_eq!(names(&["list", "--prefix", "a/2"]), ["a/2"]);
    assert_eq!(
        names(&["list", "--holder", "h1", "--all-namespaces"]),
        ["default", "other"],
        "namespace first"
    );
    assert_eq!(node.done(&["count"]), "2\n");
    assert_eq!(node.done(&["count", "--all-namespaces", "--holder", "h1"]), "2\n");
    let list: Value = serde_json::from_str(&node.done(&["list", "--json"])).expect("JSON");
    assert_eq!(list.as_array().map(Vec::len), Some(2));
    let count: Value = serde_json::from_str(&node.done(&["count", "--json"])).expect("JSON");
    assert_eq!(count["held"], 2);
}

#[test]
fn wait_ends_on_release_or_timeout() {
    let node = Server::start();
    assert!(node.done(&["wait", "a"]).starts_with("a\tfree\t"));
    let token = node.done(&["claim", "a", "--holder", "h", "--ttl", "1h"]);
    let message = node.fails(&["wait", "a", "--timeout", "200ms"], 1);
    let named = "error[still_held]: lease \"a\" in namespace \"default\" was not free within --timeout";
    assert!(message.contains(named), "{message}");

    let waiting = node.command(&["wait", "a"]).stdout(Stdio::piped()).spawn().expect("it starts");
    node.done(&["release", "a", "--token", columns(&token)[0]]);
    let output = waiting.wait_with_output().expect("it ends");
    assert!(output.status.success() && output.stdout.starts_with(b"a\tfree\t"), "{output:?}");
}

#[test]
fn wait_notice_appears_only_for_a_held_lease() {
    let node = Server::start();
    let silent = |args: &[&str]| {
        let done = node.tenure(args);
        assert_eq!((done.status.code(), String::from_utf8_lossy(&done.stderr).as_ref()), (Some(0), ""));
    };
    silent(&["wait", "a"]);
    silent(&["acquire", "a", "--holder", "h1"]);
    let message = node.fails(&["wait", "a", "--timeout", "600ms"], 1);
    assert!(message.starts_with("waiting until \"a\" is free\n"), "{message}");
    let message = node.fails(&["acquire", "a", "--holder", "h2", "--timeout", "600ms"], 1);
    assert!(message.starts_with("waiting in the queue for \"a\"\n"), "{message}");
}

#[test]
fn change_is_reported_on_stderr_if_stdout_fails() {
    let node = Server::start();
    let onto_a_full_disk = |args: &[&str]| {
        let full = std::fs::OpenOptions::new().write(true).open("/dev/full").expect("/dev/full exists");
        let output = node.command(args).stdout(full).output().expect("the binary runs");
        assert_eq!(output.status.code(), Some(4), "it was done, so never 3: {output:?}");
        String::from_utf8(output.stderr).expect("UTF-8")
    };
    let message = onto_a_full_disk(&["claim", "x", "--holder", "h"]);
    let held: Value = serde_json::from_str(&node.done(&["get", "x", "--json"])).expect("JSON");
    let token = held["held"]["token"].as_str().expect("it is held");
    let done = format!("error[unknown]: lease x was claimed, token {token};");
    assert!(message.starts_with(&done) && message.contains("No space left on device"), "{message}");
    let message = onto_a_full_disk(&["release", "x", "--token", token]);
    assert!(message.contains(&format!("lease x was released, token {token};")), "{message}");

    let mut claim = node.command(&["claim", "y", "--holder", "h"]);
    let output = claim.stdout(closed_pipe()).output().expect("it runs");
    let held: Value = serde_json::from_str(&node.done(&["get", "y", "--json"])).expect("JSON");
    let token = held["held"]["token"].as_str().expect("it is held");
    let message = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{message}");
    assert!(message.starts_with(&format!("lease y was claimed, token {token};")), "{message}");
}

#[test]
fn interrupted_wait_explains_and_dies_of_the_signal() {
    let node = Server::start();
    node.done(&["claim", "a", "--holder", "h", "--ttl", "1h"]);
    let mut waiting = node.command(&["wait", "a"]).stderr(Stdio::piped()).spawn().expect("it starts");
    // The signal handling is set up before the notice is printed.
    let mut stderr = BufReader::new(waiting.stderr.take().expect("a pipe"));
    let mut message = String::new();
    stderr.read_line(&mut message).expect("UTF-8");
    assert_eq!(message, "waiting until \"a\" is free\n");
    let pid = i32::try_from(waiting.id()).expect("a pid");
    nix::sys::signal::kill(nix::unistd::Pid::from_raw(pid), nix::sys::signal::Signal::SIGINT)
        .expect("it runs");
    // Death by signal makes a shell report 130 and abort its loop.
    assert_eq!(waiting.wait().expect("it ends").signal(), Some(2));
    stderr.read_to_string(&mut message).expect("UTF-8");
    assert!(message.contains("error[interrupted]: ") && message.contains("no cleanup"), "{message}");
}

#[test]
fn wait_reports_an_outage_once_with_its_cause() {
    let mut node = Server::start();
    node.done(&["claim", "a", "--holder", "h", "--ttl", "1h"]);
    let mut waiting = node.command(&["wait", "a", "--timeout", "30s"]);
    let mut waiting = waiting.stderr(Stdio::piped()).stdout(Stdio::null()).spawn().expect("it starts");
    let mut stderr = BufReader::new(waiting.stderr.take().expect("a pipe"));
    let mut line = || {
        let mut line = String::new();
        stderr.read_line(&mut line).expect("UTF-8");
        line
    };
    assert!(line().starts_with("waiting until"));
    node.kill();
    let message = line();
    assert!(
        message.starts_with(&format!("lost connection to {} (", node.address))
            && message.ends_with("retrying\n"),
        "{message}"
    );
    node.start_again();
    assert_eq!(line(), format!("reconnected to {}\n", node.address), "once each");
    waiting.kill().expect("it runs");
    waiting.wait().expect("it ends");

    let mut short = node.command(&["wait", "a", "--timeout", "1s"]);
    let mut short = short.stderr(Stdio::piped()).spawn().expect("it starts");
    let mut stderr = BufReader::new(short.stderr.take().expect("a pipe"));
    let mut message = String::new();
    stderr.read_line(&mut message).expect("UTF-8");
    node.kill();
    assert_eq!(short.wait().expect("it ends").code(), Some(3));
    stderr.read_to_string(&mut message).expect("UTF-8");
    assert!(message.contains(&format!("{} (connection refused)", node.address)), "{message}");
}

#[test]
fn a_killed_node_comes_back_with_every_grant() {
    let mut node = Server::start();
    for name in ["a", "b", "c"] {
        node.done(&["claim", name, "--holder", "h", "--ttl", "1h"]);
    }
    let grants = |node: &Server| -> Vec<(String, String)> {
        let list = node.done(&["list"]);
        list.lines().map(|line| (columns(line)[0].to_owned(), columns(line)[1].to_owned())).collect()
    };
    let before = grants(&node);
    node.kill();
    let message = node.fails(&["list", "--patience", "1s"], 3);
    assert!(message.contains("error[unavailable]: ") && message.contains(&node.address), "{message}");
    node.start_again();
    assert_eq!(grants(&node), before);
    assert_eq!(before.len(), 3);
}

/// The offset after the upgrade response and the first frame.
fn greeting_end(bytes: &[u8]) -> usize {
    let Some(head) = bytes.windows(4).position(|four| four == b"\r\n\r\n").map(|at| at + 4) else {
        return bytes.len();
    };
    match bytes[head..] {
        [_, 126, high, low, ..] => head + 4 + usize::from(high) * 256 + usize::from(low),
        [_, length, ..] if length < 126 => head + 2 + usize::from(length),
        _ => head,
    }
}

#[test]
fn lost_response_explains_how_to_check_and_retry() {
    let node = Server::start();
    for (subcommand, name) in [("claim", "a"), ("acquire", "b c")] {
        // The proxy drops all responses after the welcome.
        let proxy = Relay::start_with(node.port(), greeting_end).address.to_string();
        let mut args = vec![subcommand, name, "--endpoints", &proxy, "--patience", "1s", "--ttl", "1m"];
        if subcommand == "acquire" {
            args.extend(["--timeout", "1s", "--instance", "7", "--seq", "3"]);
        }
        let message = node.fails(&args, 4);
        assert!(message.contains(&format!("error[unknown]: lease \"{name}\" at {proxy}: ")), "{message}");
        let shows = if subcommand == "claim" { "`tenure get a`" } else { "`tenure get 'b c'`" };
        assert!(message.contains(shows), "{message}");
        let (_, flags) = message.trim_end().split_once("to retry safely, add ").expect(&message);
        let again = node
            .done(&[&[subcommand, name, "--ttl", "1m"], &flags.split(' ').collect::<Vec<_>>()[..]].concat());
        let lease: Value = serde_json::from_str(&node.done(&["get", name, "--json"])).expect("JSON");
        assert_eq!(lease["held"]["token"].as_str(), Some(columns(&again)[0]), "the same grant");
        assert!(lease.get("last_end").is_none(), "there was no other: {lease}");
    }
}

#[test]
fn spellings_of_other_tools_work() {
    let node = Server::start();
    node.done(&["-n", "prod", "claim", "a", "--ttl", "1d"]);
    assert_eq!(columns(&node.done(&["--patience=30s", "ls", "-n=prod"]))[0], "a");
    assert!(node.fails(&["claim", "-namespace", "prod", "a"], 2).contains("--namespace NAME"));
    assert_eq!(node.done(&["ls"]), "");
    assert_eq!(node.done(&["version"]), node.done(&["--version"]));
    assert!(node.fails(&["--endpoints", "127.0.0.1:x", "members", "ls"], 2).contains("--endpoints is"));
    assert!(node.fails(&["ls", "-n", "prod", "--all-namespaces"], 2).contains("give one of them"));
    assert!(node.fails(&["-n", "a", "ls", "--namespace", "b"], 2).contains("given twice"));
}

#[test]
fn unexpanded_namespace_can_be_read_but_takes_no_lease() {
    let node = Server::start();
    let sidecar = "serve --store postgres://127.0.0.1:1/a --app a --access-file a.json";
    for command in ["claim a", "acquire a", "run a -c true", "crontab missing", sidecar] {
        let words = Vec::from_iter(command.split(' ').chain(["--namespace", "${STAGE}"]));
        assert!(node.fails(&words, 2).contains("unexpanded variable"), "{command}");
    }
    assert_eq!(node.done(&["count", "-n", "${STAGE}"]), "0\n");
}
