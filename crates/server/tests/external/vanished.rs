//! The server detects a client machine that disappears without closing its connections, and cancels
//! its waits.
//!
//! The test reruns itself in a private network namespace and takes the loopback interface down. It
//! is skipped without the permission to create namespaces.

use std::io::Write;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use support::{Node, ask, call, connect, done, program, said, skip, test_name, until};

const INSIDE: &str = "TENURE_TEST_IN_A_NETWORK_OF_ITS_OWN";

fn link(state: &str) {
    done(program("ip").args(["link", "set", "lo", state]));
}

fn unshare() -> Command {
    let mut command = program("unshare");
    command.args(["--user", "--map-root-user", "--net"]);
    command
}

#[test]
fn unreachable_client_is_detected_and_its_waits_end() {
    if std::env::var_os(INSIDE).is_some() {
        return inside();
    }
    if said(unshare().arg("true")).0 != Some(0) {
        return skip("cannot create a network namespace");
    }
    let mut again = unshare();
    again.arg(std::env::current_exe().unwrap()).args(["--exact", &test_name(), "--nocapture"]);
    let summary = done(again.env(INSIDE, "1"));
    assert!(summary.contains(" 1 passed;"), "no test ran: {summary}");
}

fn inside() {
    link("up");
    // The session timeout is long, so only TCP keepalive can detect the loss.
    let node = Node::start_with(|config| {
        config.ping_every = Duration::from_secs(2);
        config.dead_after = Duration::from_secs(3_600);
    });
    let mut holder = node.session();
    ask(&mut holder, 1, "claim", json!({"name": "a", "holder": "h1", "ttl_ms": 60_000}));
    let mut waiter = node.session();
    call(&mut waiter, 1, "wait", json!({"name": "a"}));
    let mut next = node.session();
    call(&mut next, 1, "acquire", json!({"name": "a", "holder": "h2", "ttl_ms": 60_000}));
    let mut poll = connect(node.address());
    poll.write_all(b"GET /v1/wait?name=a&timeout_ms=3600000 HTTP/1.1\r\nhost: localhost\r\n\r\n").unwrap();
    let server = node.server();
    let all_wait = || server.status().waits == 2 && server.status().in_line == 1;
    until("all wait", all_wait);
    assert_eq!((server.sessions(), server.connections()), (3, 4));
    link("down");
    until("the connections are closed", || server.connections() == 0);
    assert_eq!((server.sessions(), server.status().waits), (0, 0));
    until("the waiter has left the queue", || server.status().acquires == 0);
    // Closing these earlier would have notified the server.
    drop((holder, waiter, next, poll));
}
