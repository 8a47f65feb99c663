//! Who waits, for what, and for how long; and the members' recent counters.

use serde_json::{Value, json};
use support::{Node, Session, call, three_with, until};

fn claim(node: &Node, name: &str) {
    let claim = json!({"name": name, "holder": "owner", "ttl_ms": 600_000});
    until("the claim succeeds", || node.post("/v1/claim", &claim.to_string()).status == 200);
}

fn acquire(name: &str, holder: &str, slots: Option<u32>) -> Value {
    json!({"name": name, "holder": holder, "slots": slots, "instance": "1", "seq": "1", "ttl_ms": 600_000})
}

fn wait(node: &Node, name: &str, holder: &str, slots: Option<u32>) -> Session {
    let mut session = node.session();
    call(&mut session, 1, "acquire", acquire(name, holder, slots));
    until("it waits", || node.get(&format!("/v1/queue?name={name}")).text.contains(holder));
    session
}

#[test]
fn every_member_lists_the_longest_wait_first() {
    let (_ports, nodes) = three_with(|_| {});
    for name in ["a", "z", "gpu/0", "gpu/1", "idle/3", "order/x"] {
        claim(&nodes[0], name);
    }
    let _waiters = [
        wait(&nodes[0], "z", "first", None),
        wait(&nodes[1], "gpu", "second", Some(2)),
        wait(&nodes[2], "a", "third", None),
        wait(&nodes[0], "gpu", "fourth", Some(2)),
    ];
    for node in &nodes {
        let queues = node.get("/v1/queues").json()["queues"].clone();
        let row =
            |at: usize| ["name", "slots", "held", "holder", "waiters"].map(|field| queues[at][field].clone());
        let expected =
            json!([["z", null, 1, "owner", 1], ["gpu", 2, 2, null, 2], ["a", null, 1, "owner", 1]]);
        assert_eq!(json!([0, 1, 2].map(row)), expected);
        let first = node.get("/v1/queues?limit=1").json();
        assert_eq!((&first["total"], &first["queues"][0]["first"]["holder"]), (&json!(3), &json!("first")));
        assert_eq!(node.get("/v1/queues?namespace=default&prefix=g").json()["total"], 1);

        let pool = |name: &str| node.get(&format!("/v1/queue?name={name}")).json()["pool"].clone();
        let gpu = pool("gpu");
        assert_eq!(
            json!([gpu["slots"], gpu["held"][1]["slot"], gpu["waiters"][1]["holder"]]),
            json!([2, 1, "fourth"])
        );
        assert_eq!(
            json!([pool("idle")["total"], pool("idle")["slots"], pool("order")]),
            json!([0, null, null])
        );
    }
}

#[test]
fn repeated_acquire_keeps_its_waiting_time() {
    let node = Node::start();
    claim(&node, "a");
    let waiter = || node.get("/v1/queue?name=a").json()["waiters"][0].clone();
    let _first = wait(&node, "a", "patient", None);
    until("it has waited a second", || waiter()["waited_ms"].as_u64() >= Some(1_000));
    let mut poll = acquire("a", "patient", None);
    poll["timeout_ms"] = json!(1);
    assert_eq!(node.post("/v1/acquire", &poll.to_string()).problem().1, "still_held");
    let waiter = waiter();
    assert!(waiter["waited_ms"].as_u64() >= Some(1_000) && waiter["exact"] == true, "{waiter}");
}

#[test]
fn waiting_time_is_a_lower_bound_after_a_leader_change() {
    let (_ports, mut nodes) = three_with(|_| {});
    claim(&nodes[0], "a");
    let leader = nodes.remove(nodes.iter().position(Node::leads).unwrap());
    let _waiter = wait(&nodes[0], "a", "patient", None);
    leader.stop();
    until("the new leader has the waiter", || {
        nodes[0].get("/v1/queue?name=a").json()["waiters"][0]["exact"] == false
    });
}

#[test]
fn healthy_grant_from_an_acquire_ends_with_its_whole_ttl_left() {
    let node = Node::start();
    // The first acquire comes through the queue, because a new leader is in its grace.
    for name in ["queued", "free"] {
        let token = node.post("/v1/acquire", &acquire(name, "h", None).to_string()).json();
        let grant = json!({"name": name, "token": token["token"], "instance": "1"}).to_string();
        if token["confirmed"] == false {
            assert_eq!(node.post("/v1/extend", &grant).status, 200);
        }
        assert_eq!(node.post("/v1/release", &grant).status, 200);
        assert_eq!(
            node.get(&format!("/v1/history?name={name}")).json()["ends"][0]["end"]["remained_ms"],
            600_000
        );
    }
}

#[test]
fn recent_status_has_past_counters_of_all_members() {
    let (_ports, nodes) = three_with(|_| {});
    claim(&nodes[0], "a");
    until("a sample has the grant", || {
        let recent = nodes[1].get("/v1/status/recent").json();
        let members = recent["members"].as_array().unwrap();
        let last_grants = |member: &Value| member["samples"].as_array()?.last()?["grants"].as_u64();
        members.len() == 3 && members.iter().filter_map(last_grants).sum::<u64>() == 1
    });
}

#[test]
fn standbys_of_all_members_are_counted_while_they_wait() {
    let (_ports, nodes) = three_with(|_| {});
    claim(&nodes[0], "a");
    let _blocked = wait(&nodes[0], "a", "blocked", None);
    let mut sessions: Vec<_> = nodes.iter().map(Node::session).collect();
    for (at, session) in sessions.iter_mut().enumerate() {
        let mut request = acquire("a", &format!("standby-{at}"), None);
        request["standby"] = true.into();
        call(session, 1, "acquire", request);
    }
    let queue = |node: &Node| node.get("/v1/queues?standbys=true").json()["queues"][0].clone();
    until("all wait", || nodes.iter().map(queue).all(|it| it["waiters"] == 4 && it["standbys"] == 3));
    sessions.pop();
    until("one has left", || queue(&nodes[0])["standbys"] == 2);
}
