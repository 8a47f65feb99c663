//! `tenure status` against real servers.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::Value;
use support::{Port, Server, columns, init_three, until};

#[test]
fn status_has_one_line_for_a_member() {
    let node = Server::start();
    node.done(&["claim", "a", "--ttl", "5m"]);
    let text = node.done(&["status"]);
    let cells = columns(&text);
    assert_eq!(cells[..5], ["1", "-", env!("CARGO_PKG_VERSION"), "leader", "0"]);
    assert!(cells.len() == 10 && cells[5].ends_with("iB") && cells[8] == "-", "{text}");
    let status: api::wire::ClusterStatus = serde_json::from_str(&node.done(&["status", "--json"])).unwrap();
    assert_eq!((status.held, status.leader, status.store.as_str()), (1, Some(1), "raft"));
    node.fails(&["status", "--interval", "1s"], 2);
}

#[test]
fn refusals_of_a_taken_lease_are_no_errors() {
    let node = Server::start();
    node.done(&["claim", "a", "--ttl", "5m"]);
    node.fails(&["claim", "a"], 1);
    node.fails(&["acquire", "a", "--timeout", "50ms"], 1);
    node.fails(&["extend", "b", "--token", "1"], 1);
    let status: Value = serde_json::from_str(&node.done(&["status", "--json"])).unwrap();
    assert!(status["members"][0]["report"]["rejections"]["held"].as_u64() >= Some(1), "{status}");
    let lines = node.on_terminal("status");
    assert!(lines.iter().any(|line| line.ends_with(", errors 1")), "only the extend: {lines:#?}");
}

#[test]
fn status_needs_a_credential_and_shows_the_certificate() {
    let member = Server::secured();
    until("it serves", || member.operator(&["status"]).output().unwrap().status.success());
    let text = String::from_utf8(member.operator(&["status"]).output().unwrap().stdout).unwrap();
    let days: u32 = columns(&text)[8].strip_suffix('d').unwrap().parse().unwrap();
    assert!(days > 30, "{text}");
    assert_eq!(support::said(&mut member.command(&["status", "--watch"])).0, Some(1));
}

#[test]
fn watch_outlasts_an_outage_and_ends_with_its_reader() {
    let mut node = Server::start();
    let mut command =
        node.command(&["status", "--watch", "--json", "--interval", "20ms", "--patience", "1s"]);
    let mut watch = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    let mut next = || serde_json::from_str::<Value>(&lines.next().unwrap().unwrap()).unwrap();
    until("the first update", || next()["held"] == 0);
    node.kill();
    until("the outage", || next()["error"]["code"] == "unavailable");
    node.fails(&["status", "--patience", "100ms"], 3);
    node.start_again();
    node.done(&["claim", "a", "--ttl", "5m"]);
    until("the claim", || next()["held"] == 1);
    drop(lines);
    assert!(watch.wait().unwrap().success());
}

#[test]
fn members_that_wait_for_the_last_voter_are_not_unreachable() {
    let parent = tempfile::tempdir().unwrap();
    let (_peers, voters) = Port::of_voters();
    let _clients = init_three(parent.path(), ["--voters", &voters]);
    let [first, _second] = ["1", "2"].map(|id| Server::of(&parent.path().join(id)));
    let token = first.path("operator/admin.token");
    std::thread::scope(|scope| {
        for name in ["status", "doctor"] {
            let mut command = first.command(&[name, "--token-file", &token, "--patience", "4500ms"]);
            scope.spawn(move || {
                let (code, stderr) = support::said(&mut command);
                assert!(code == Some(3) && stderr.starts_with("error[no_leader]"), "{stderr}");
            });
        }
    });
}
