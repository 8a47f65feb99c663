//! Several names in `tenure run` and `tenure claim`.

use nix::sys::signal::Signal;
use support::{Server, until};

use crate::common::locks::{finish, holder, is_free, json, next_token, start, waiter};

#[test]
fn claim_takes_all_or_none() {
    let node = Server::start();
    let first = next_token(&node);
    let [c, b] = [first, first + 1].map(|token| token.to_string());
    for _retry in 0..2 {
        let grants = &json(&node, "claim c b --holder h --instance 5 --seq 1 --ttl 1h", 0)["grants"];
        assert_eq!([&grants[0]["name"], &grants[0]["token"], &grants[1]["token"]], ["c", &c, &b]);
    }
    let error = &json(&node, "claim a b", 1)["error"];
    assert_eq!([&error["code"], &error["name"], &error["holder"]], ["held", "b", "h"]);
    assert!(is_free(&node, "a"));
    assert_eq!(node.done(&["claim", "a", "d", "--ttl", "1h"]).lines().count(), 2);
    assert_eq!(node.done(&["count"]), "4\n");
}

#[test]
fn opposite_orders_do_not_deadlock() {
    let node = Server::start();
    let first = holder(&node, "a b");
    let script =
        "echo $TENURE_LEASES; set -- $TENURE_LEASES $TENURE_TOKENS; $T check $1 $3 >&2 && $T check $2 $4 >&2";
    let waiters = ["b a", "a b"].map(|names| (names, waiter(&node, names, script)));
    finish(first);
    for (names, run) in waiters {
        assert_eq!(run.ends_as("succeeded", 0).output(), names);
    }
    assert_eq!(node.done(&["count"]), "0\n");
}

#[test]
fn timeout_or_signal_releases_the_acquired_leases() {
    let node = Server::start();
    json(&node, "claim b --ttl 1h", 0);
    for timeout in ["0", "3s"] {
        let ended =
            start(&node, &format!("a b --ttl 1h -E 75 --timeout {timeout}"), "true").ends_as("conflict", 75);
        assert_eq!(ended.report()["error"]["name"], "b");
        until("a is free", || is_free(&node, "a"));
    }
    let run = waiter(&node, "a b --ttl 1h", "true");
    until("a is held", || !is_free(&node, "a"));
    run.signal(Signal::SIGTERM);
    assert_eq!(run.end().report()["exit_code"], 143);
    until("a is free", || is_free(&node, "a"));
}

#[test]
fn loss_of_any_lease_ends_the_command_and_releases_the_others() {
    for revoke in ["revoke b --now", "revoke b"] {
        let node = Server::start();
        let run = holder(&node, "a b --ttl 5s");
        json(&node, revoke, 0);
        let ended = run.ends_as("terminated", 1);
        assert!(ended.stderr.contains("error[lost]: lease \"b\""), "{}", ended.stderr);
        assert_eq!(json(&node, "get a", 0)["last_end"]["why"], "released");
    }
}
