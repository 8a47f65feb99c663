//! `--slots` in `tenure run` and `tenure acquire`.

use support::Server;

use crate::common::locks::{finish, holder, is_free, json, start, waiter};

#[test]
fn waiter_gets_the_slot_that_becomes_free() {
    let node = Server::start();
    let (first, second) =
        (holder(&node, "--slots 2 gpu"), holder(&node, "--slots 2 --timeout 0 --value v gpu"));
    assert_eq!([first.stdout(), second.stdout()], ["gpu/0\n", "gpu/1\n"]);
    assert_eq!(json(&node, "get gpu/1", 0)["held"]["value"], "v");
    start(&node, "--slots 2 --timeout 0 -E 75 gpu", "true").ends_as("conflict", 75);
    let third = waiter(&node, "--slots 2 gpu", "echo $TENURE_LEASE $TENURE_SLOT");
    finish(second);
    let ended = third.ends_as("succeeded", 0);
    assert_eq!((ended.output(), ended.report()["leases"][0]["slot"].as_u64()), ("gpu/1 1", Some(1)));
}

#[test]
fn acquire_returns_a_confirmed_slot() {
    let node = Server::start();
    let variants = ["--timeout 0", "--value v", "--instance 5 --seq 1", "--instance 6 --seq 1 --value v"];
    for (slot, flags) in variants.into_iter().enumerate() {
        assert_eq!(json(&node, &format!("acquire --slots 4 --ttl 1h gpu {flags}"), 0)["slot"], slot);
        let held = &json(&node, &format!("get gpu/{slot}"), 0)["held"];
        assert_eq!(held["confirmed"], true);
        assert_eq!(held["value"] == "v", flags.contains("--value"));
    }
    assert_eq!(json(&node, "acquire --slots 4 --timeout 0 gpu", 1)["error"]["code"], "still_held");
}

#[test]
fn failed_health_check_releases_the_slot() {
    let node = Server::start();
    start(&node, "--slots 2 --ttl 1h --health false --health-every 100ms gpu", "sleep 1000")
        .ends_as("terminated", 3);
    assert!(is_free(&node, "gpu/0"));
}

#[test]
fn writer_and_readers_exclude_each_other() {
    let node = Server::start();
    let (read, write) = ("--slots 2 db", "db/writer db/0 db/1");
    let writer = holder(&node, write);
    assert_eq!(writer.stdout(), "db/writer\n");
    let reader = waiter(&node, read, "true");
    finish(writer);
    reader.ends_as("succeeded", 0);
    let reader = holder(&node, read);
    let writer = waiter(&node, write, "true");
    finish(reader);
    writer.ends_as("succeeded", 0);
}
