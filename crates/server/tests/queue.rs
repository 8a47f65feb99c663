//! Queues, transfers, revokes, watches and fencing, as clients see them.
// promise:waiting-in-order

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use support::{Node, Session, ask, call, connect, token, until};

/// A node past its 500 ms grace period, during which waiters get no grants.
fn node() -> Node {
    let node = Node::start();
    past_grace(&node);
    node
}

fn past_grace(node: &Node) {
    let granted =
        node.post("/v1/acquire", r#"{"name":"first","holder":"h","instance":"1","seq":"1"}"#).json();
    let release = json!({"name": "first", "token": granted["token"], "instance": "1"}).to_string();
    assert_eq!(node.post("/v1/release", &release).status, 200);
}

fn acquire(name: &str, holder: &str, instance: u64) -> Value {
    json!({"name": name, "holder": holder, "instance": instance.to_string(), "seq": "1", "ttl_ms": 60_000})
}

fn claim(session: &mut Session, name: &str, holder: &str, instance: u64) -> String {
    token(&ask(session, 1, "claim", acquire(name, holder, instance))["granted"])
}

/// Waits until the node has this many pending acquires.
fn until_waiting(node: &Node, acquires: u64) {
    until("they wait", || node.server().status().acquires == acquires);
    // After this read, all earlier acquires are in the queue.
    assert_eq!(node.get("/v1/count").status, 200);
}

#[test]
fn next_waiter_is_granted_and_must_confirm() {
    let node = node();
    let (mut holder, mut first, mut second) = (node.session(), node.session(), node.session());
    let held = claim(&mut holder, "a", "h0", 10);
    call(&mut first, 7, "acquire", acquire("a", "h1", 11));
    until_waiting(&node, 1);
    call(&mut second, 8, "acquire", acquire("a", "h2", 12));
    until_waiting(&node, 2);
    ask(&mut holder, 2, "release", json!({"name": "a", "token": held, "instance": "10"}));
    let granted = first.next()["reply"]["granted"].clone();
    assert_eq!((&granted["confirmed"], &granted["hold_ms"]), (&json!(false), &json!(0)));
    let extend = json!({"name": "a", "token": granted["token"], "instance": "11"});
    let extended = ask(&mut first, 9, "extend", extend)["granted"].clone();
    assert_eq!((&extended["confirmed"], &extended["ttl_ms"]), (&json!(true), &json!(60_000)));
    let queue = ask(&mut holder, 4, "queue", json!({"name": "a"}))["queue"].clone();
    assert_eq!((&queue["total"], &queue["waiters"][0]["holder"]), (&json!(1), &json!("h2")));
    assert_eq!(queue["waiters"][0]["connected"], true);
    // A plain claim cannot jump the queue.
    let refused = ask(&mut holder, 3, "claim", acquire("a", "h3", 13));
    assert_eq!(refused["error"]["code"], "held");
    let cancelled = ask(&mut second, 10, "cancel", json!({"id": 8}));
    assert_eq!(cancelled, "cancelled");
    assert_eq!(node.server().status().acquires, 0);
}

#[test]
fn reconnecting_waiter_keeps_its_position() {
    let node = node();
    let (mut holder, mut first, mut second) = (node.session(), node.session(), node.session());
    let held = claim(&mut holder, "a", "h0", 10);
    call(&mut first, 7, "acquire", acquire("a", "h1", 11));
    until_waiting(&node, 1);
    call(&mut second, 8, "acquire", acquire("a", "h2", 12));
    until_waiting(&node, 2);
    drop(first);
    until("its connection is gone", || node.server().status().acquires == 1);
    let mut first = node.session();
    call(&mut first, 1, "acquire", acquire("a", "h1", 11));
    until_waiting(&node, 2);
    ask(&mut holder, 2, "release", json!({"name": "a", "token": held, "instance": "10"}));
    assert!(first.next()["reply"]["granted"].is_object());
}

/// Sends an acquire over HTTP, and leaves the request open.
fn open_request(node: &Node, acquire: &Value) -> TcpStream {
    let (mut stream, body) = (connect(node.address()), acquire.to_string());
    let head = "POST /v1/acquire HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json";
    write!(stream, "{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len()).unwrap();
    stream
}

/// Lets `h0` hold the lease `a`, and queues `h1` over HTTP and then `h2` over a session. Closes the
/// request of `h1`. Returns the token of `h0` and the session of `h2`.
fn close_first_request(node: &Node) -> (String, Session) {
    let held = claim(&mut node.session(), "a", "h0", 10);
    let first = open_request(node, &acquire("a", "h1", 11));
    until_waiting(node, 1);
    let mut second = node.session();
    call(&mut second, 8, "acquire", acquire("a", "h2", 12));
    until_waiting(node, 2);
    drop(first);
    until_waiting(node, 1);
    (held, second)
}

/// Releases the grant of `h0` on the lease `a`, and returns the next holder.
fn next_holder(node: &Node, token: &str) -> Value {
    let release = json!({"name": "a", "token": token, "instance": "10"});
    assert_eq!(node.post("/v1/release", &release.to_string()).status, 200);
    node.get("/v1/leases/default/a").json()["held"]["holder"].clone()
}

#[test]
fn waiter_keeps_its_place_after_a_closed_request() {
    let node = node();
    let (held, _second) = close_first_request(&node);
    let _first = open_request(&node, &acquire("a", "h1", 11));
    until_waiting(&node, 2);
    assert_eq!(next_holder(&node, &held), "h1");
}

#[test]
fn waiter_with_a_closed_request_delays_no_other() {
    let node = node();
    let (held, _second) = close_first_request(&node);
    assert_eq!(next_holder(&node, &held), "h2");
}

#[test]
fn long_poll_keeps_its_place_when_it_is_repeated() {
    let node = node();
    let held = claim(&mut node.session(), "a", "h0", 10);
    let (mut poll, mut second) = (acquire("a", "h1", 11), node.session());
    // The poll takes over the place of this request, which is ahead of the second waiter.
    let _first = open_request(&node, &poll);
    until_waiting(&node, 1);
    call(&mut second, 8, "acquire", acquire("a", "h2", 12));
    until_waiting(&node, 2);
    poll["timeout_ms"] = json!(50);
    assert_eq!(node.post("/v1/acquire", &poll.to_string()).problem().1, "still_held");
    let _repeated = open_request(&node, &acquire("a", "h1", 11));
    until("h1 waits again", || node.get("/v1/queue?name=a").text.matches(r#""connected":true"#).count() == 2);
    assert_eq!(next_holder(&node, &held), "h1");
}

#[test]
fn timed_out_acquire_names_the_holder() {
    let node = node();
    let mut holder = node.session();
    claim(&mut holder, "a", "h0", 10);
    let answer = node.post("/v1/acquire", r#"{"name":"a","holder":"h1","timeout_ms":50}"#);
    let (status, code, message) = answer.problem();
    assert_eq!((status, code.as_str()), (409, "still_held"));
    assert!(message.contains("not this call's turn"), "{message}");
    assert_eq!(answer.json()["error"]["holder"], "h0");
    assert_eq!(node.server().status().acquires, 0, "the waiter has left the queue");
}

#[test]
fn transfer_needs_a_waiting_successor_or_force() {
    let node = node();
    let (mut holder, mut heir) = (node.session(), node.session());
    let held = claim(&mut holder, "a", "h0", 10);
    let transfer = |token: &str, to: &str| json!({"name": "a", "token": token, "instance": "10", "to": to});
    let refused = ask(&mut holder, 2, "transfer", transfer(&held, "h1"));
    assert_eq!(refused["error"]["code"], "not_waiting");
    call(&mut heir, 7, "acquire", acquire("a", "h1", 11));
    until_waiting(&node, 1);
    let done = ask(&mut holder, 3, "transfer", transfer(&held, "h1"));
    assert_eq!(done["released"]["token"], held);
    let granted = heir.next()["reply"]["granted"].clone();
    assert_eq!(granted["confirmed"], false);
    let lost = ask(&mut holder, 4, "extend", json!({"name": "a", "token": held, "instance": "10"}));
    assert_eq!(
        (&lost["error"]["code"], &lost["error"]["end"]["why"]),
        (&json!("lost"), &json!("transferred"))
    );
    let forced = json!({"name": "a", "token": granted["token"], "instance": "11", "to": "h2", "force": true});
    assert!(ask(&mut heir, 8, "transfer", forced)["released"].is_object());
    let taken = ask(&mut holder, 5, "claim", acquire("a", "h2", 12));
    assert_eq!(taken["granted"]["confirmed"], true, "{taken}");
}

#[test]
fn second_revoke_keeps_the_successor_of_the_first() {
    let node = node();
    let (mut holder, mut watcher) = (node.session(), node.session());
    let held = claim(&mut holder, "a", "h0", 10);
    ask(&mut watcher, 1, "watch", json!({"name": "a"}));
    let revoke = |with: Value| {
        let mut body = json!({"name": "a", "token": held});
        body.as_object_mut().unwrap().extend(with.as_object().unwrap().clone());
        assert_eq!(node.post("/v1/revoke", &body.to_string()).status, 200);
    };
    revoke(json!({"why": "maintenance", "heir": "h4"}));
    let seen = watcher.next()["push"]["events"]["events"][0]["ending"].clone();
    assert_eq!((&seen["reason"], &seen["heir"]), (&json!("maintenance"), &json!("h4")));
    revoke(json!({"why": ""}));
    let lease = node.get("/v1/leases/default/a").json()["held"].clone();
    assert_eq!((&lease["ending"], &lease["ending_heir"]), (&json!("maintenance"), &json!("h4")));
    revoke(json!({"why": "now", "now": true}));
    assert_eq!(node.get("/v1/leases/default/a").json()["held"]["holder"], "h4");
    assert_eq!(node.get("/v1/history?name=a").json()["ends"][0]["end"]["reason"], "now");
}

#[test]
fn revoke_blocks_extends_and_records_its_reason() {
    let node = node();
    let mut holder = node.session();
    let held = claim(&mut holder, "a", "h0", 10);
    let revoke = json!({"name": "a", "token": held, "why": "maintenance"}).to_string();
    let ending = node.post("/v1/revoke", &revoke).json();
    assert_eq!(ending["token"], held);
    let refused = ask(&mut holder, 2, "extend", json!({"name": "a", "token": held, "instance": "10"}));
    assert_eq!(refused["error"]["code"], "ending");
    assert_eq!(node.get("/v1/leases/default/a").json()["held"]["ending"], "maintenance");
    let now = json!({"name": "a", "token": held, "why": "at once", "now": true}).to_string();
    assert_eq!(node.post("/v1/revoke", &now).json()["token"], held);
    let ends = node.get("/v1/history?name=a").json();
    assert_eq!(
        (&ends["ends"][0]["end"]["why"], &ends["ends"][0]["end"]["reason"]),
        (&json!("revoked"), &json!("at once"))
    );
    // A revoke requires a token, so that it cannot hit a later holder.
    let without = node.post("/v1/revoke", r#"{"name":"a","why":"x"}"#);
    assert_eq!((without.problem().1.as_str(), without.status), ("bad_request", 400));
    assert!(without.problem().2.contains("token"), "{without:?}");
}

#[test]
fn pinned_grant_expires_after_the_last_unpin() {
    let node = node();
    let grant = node.post("/v1/claim", r#"{"name":"a","holder":"h0","ttl_ms":1000}"#).json();
    for entity in ["m0", "m1"] {
        let pin = format!(r#"{{"name":"a","entity":"{entity}","why":"upgrade"}}"#);
        assert_eq!((node.post("/v1/pin", &pin).status, node.post("/v1/pin", &pin).status), (204, 204));
    }
    let held = |node: &Node| node.get("/v1/leases/default/a").json()["held"]["token"] == grant["token"];
    until("its deadline has passed", || {
        node.get("/v1/leases/default/a").json()["held"]["remaining_ms"] == json!(0)
    });
    assert_eq!(node.post("/v1/unpin", r#"{"name":"a","entity":"m0"}"#).status, 204);
    assert!(held(&node), "one pin is left");
    assert_eq!(node.post("/v1/unpin", r#"{"name":"a","entity":"m1"}"#).status, 204);
    until("it expires", || !held(&node));
}

#[test]
fn check_distinguishes_current_stale_and_lost_tokens() {
    let node = node();
    let mut holder = node.session();
    let old = claim(&mut holder, "a", "h0", 10);
    let check = |token: &str| node.get(&format!("/v1/check?name=a&token={token}"));
    assert_eq!((check(&old).status, &check(&old).json()["holder"]), (200, &json!("h0")));
    ask(&mut holder, 2, "release", json!({"name": "a", "token": old, "instance": "10"}));
    let lost = check(&old);
    assert_eq!(
        (lost.problem().1.as_str(), &lost.json()["error"]["end"]["why"]),
        ("lost", &json!("released"))
    );
    let new = claim(&mut holder, "a", "h1", 11);
    assert_eq!(check(&new).status, 200);
    let stale = check(&old);
    assert_eq!((stale.problem().1.as_str(), &stale.json()["error"]["token"]), ("stale_token", &json!(new)));
    assert_eq!(check(&i64::MAX.to_string()).problem().1, "lost");
    assert_eq!(check("x").status, 400);
}

#[test]
fn session_watch_streams_its_prefix_until_cancelled() {
    let node = node();
    let (mut watcher, mut holder) = (node.session(), node.session());
    let watching = ask(&mut watcher, 5, "watch", json!({"prefix": "db/"}));
    assert!(watching["watching"]["revision"].is_string(), "{watching}");
    claim(&mut holder, "cron", "h0", 10);
    let held = claim(&mut holder, "db/a", "h0", 10);
    ask(&mut holder, 2, "release", json!({"name": "db/a", "token": held, "instance": "10"}));
    let mut seen = Vec::new();
    while seen.len() < 2 {
        let push = watcher.next()["push"]["events"].clone();
        assert_eq!(push["id"], 5);
        seen.extend(push["events"].as_array().unwrap().clone());
    }
    assert_eq!((&seen[0]["name"], &seen[0]["granted"]["token"]), (&json!("db/a"), &json!(held)));
    assert_eq!((&seen[1]["ended"]["why"], &seen[1]["ended"]["token"]), (&json!("released"), &json!(held)));
    assert_eq!(ask(&mut watcher, 6, "cancel", json!({"id": 5})), "cancelled");
    until("the watch has ended", || node.server().status().watches == 0);
    // Closing a session ends its watches.
    ask(&mut watcher, 7, "watch", json!({"name": "a"}));
    drop(watcher);
    until("the watch has ended", || node.server().status().watches == 0);
    let ahead = ask(&mut holder, 8, "watch", json!({"name": "a", "after": "999999"}));
    assert_eq!(ahead["error"]["code"], "index_ahead");
}

#[test]
fn http_watch_resumes_from_the_last_event_id() {
    let node = node();
    let mut holder = node.session();
    let held = claim(&mut holder, "a", "h0", 10);
    let revision: u64 = node.get("/v1/count").json()["revision"].as_str().unwrap().parse().unwrap();
    let mut stream = connect(node.address());
    write!(
        stream,
        "GET /v1/watch?name=a HTTP/1.1\r\nHost: localhost\r\nLast-Event-ID: {}\r\n\r\n",
        revision - 1
    )
    .unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    assert!(lines.next().unwrap().starts_with("HTTP/1.1 200"));
    let mut next = |field: &str| loop {
        let line = lines.next().expect("the stream continues");
        if let Some(value) = line.strip_prefix(&format!("{field}: ")) {
            return value.to_owned();
        }
    };
    assert_eq!(next("content-type"), "text/event-stream");
    let first = [next("id"), next("event"), next("data")];
    assert_eq!((first[0].as_str(), first[1].as_str()), (revision.to_string().as_str(), "granted"));
    let data: Value = serde_json::from_str(&first[2]).unwrap();
    assert_eq!(data["granted"]["token"], held);
    ask(&mut holder, 2, "release", json!({"name": "a", "token": held, "instance": "10"}));
    assert_eq!(next("event"), "ended");
    node.stop();
    assert_eq!(next("event"), "error");
    assert!(next("data").contains("stopping"));
}

#[test]
fn watch_from_a_discarded_revision_is_compacted() {
    let node = Node::start_with(|config| config.watch_bytes = 1 << 20);
    let mut holder = node.session();
    for round in 0..4u64 {
        let steps: Vec<Value> = (0..1_000)
            .map(|at| {
                json!({"claim": {"name": format!("lease/{}", round * 1_000 + at), "holder": "h", "instance": "9", "seq": "1",
                    "value": "v".repeat(300)}})
            })
            .collect();
        ask(&mut holder, 2 + round, "bulk", json!(steps));
    }
    let gone = node.get("/v1/watch?after=0");
    assert_eq!((gone.status, gone.problem().1.as_str()), (410, "compacted"));
    assert!(
        gone.json()["error"]["revision"].is_string(),
        "the error names the first available revision: {gone:?}"
    );
}

mod slow {
    use super::*;

    #[test]
    fn slow_watcher_gets_compacted_without_affecting_others() {
        // Enough for about 2,000 events.
        let node = Node::start_with(|config| {
            config.watch_bytes = 1 << 20;
            // The slow watcher must stay connected, however slow the machine is.
            config.stall_after *= 30;
            config.dead_after *= 30;
        });
        let mut holder = node.session();
        let begin =
            |session: &mut Session| ask(session, 1, "watch", json!({}))["watching"]["revision"].clone();
        let (mut slow, mut quick) = (node.session(), node.session());
        let from: u64 = begin(&mut slow).as_str().unwrap().parse().unwrap();
        begin(&mut quick);
        let reader = std::thread::spawn(move || {
            let mut revisions = Vec::new();
            while revisions.len() < 20_000 {
                let push = quick.next()["push"]["events"]["events"].clone();
                let of = |event: &Value| event["revision"].as_str().unwrap().parse::<u64>().unwrap();
                revisions.extend(push.as_array().unwrap().iter().map(of));
            }
            revisions
        });
        for round in 0..10u64 {
            let steps: Vec<Value> = (0..1_000)
                .map(|at| {
                    json!({"claim": {"name": format!("lease/{}", round * 1_000 + at), "holder": "h",
                    "instance": "9", "seq": "1", "value": "v".repeat(900)}})
                })
                .collect();
            let granted = ask(&mut holder, 2 + 2 * round, "bulk", json!(steps));
            let releases: Vec<Value> = granted["bulk"]
                .as_array()
                .unwrap()
                .iter()
                .map(|granted| {
                    let granted = &granted["granted"];
                    json!({"release": {"name": granted["name"], "token": granted["token"], "instance": "9"}})
                })
                .collect();
            ask(&mut holder, 3 + 2 * round, "bulk", json!(releases));
        }
        let revisions = reader.join().unwrap();
        assert_eq!(revisions, (from + 1..=from + 20_000).collect::<Vec<u64>>(), "in order, none twice");
        // The slow watcher receives the buffered events and then the error.
        let mut last = from;
        loop {
            let frame = slow.next();
            if frame["id"] == 1 {
                assert_eq!(frame["reply"]["error"]["code"], "compacted", "{frame}");
                break;
            }
            for event in frame["push"]["events"]["events"].as_array().unwrap() {
                let revision = event["revision"].as_str().unwrap().parse().unwrap();
                assert_eq!(revision, last + 1, "the buffered events are in order");
                last = revision;
            }
        }
    }
}
