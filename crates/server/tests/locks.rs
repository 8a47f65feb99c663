//! Cooldowns, pools, claims of several leases and the cluster version, over HTTP and sessions.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use support::guarded::Guarded;
use support::{Node, Session, ask, call, http, token, until};

const HOUR_MS: u64 = 3_600_000;

/// A verb and its body.
type Call = (&'static str, Value);

fn post(node: &Node, verb: &str, body: Value) -> Value {
    node.post(&format!("/v1/{verb}"), &body.to_string()).json()
}

/// Claims a lease for an hour, and returns its token.
fn hold(node: &Node, name: &str) -> String {
    token(&post(node, "claim", json!({"name": name, "holder": "a", "ttl_ms": HOUR_MS})))
}

fn until_queued(node: &Node, name: &str) {
    until("a client waits", || node.get(&format!("/v1/queue?name={name}")).json()["total"] == 1);
}

#[test]
fn release_with_a_cooldown_refuses_everyone_until_a_revoke() {
    let node = Node::start();
    let (held, mut session) = (hold(&node, "job"), node.session());
    let claim = json!({"name": "job", "holder": "b"});
    call(&mut session, 1, "acquire", claim.clone());
    until_queued(&node, "job");
    let released = post(&node, "release", json!({"name": "job", "token": held, "cooldown_ms": 48 * HOUR_MS}));
    assert_eq!(released, json!({"token": held}));

    let waiter = session.next()["reply"].take();
    for reply in [waiter, post(&node, "claim", claim.clone()), post(&node, "acquire", claim)] {
        let error = &reply["error"];
        assert!(
            error["code"] == "cooldown" && error["remaining_ms"].as_u64() > Some(47 * HOUR_MS),
            "{reply}"
        );
        assert!(error["end"]["why"] == "released" && error["end"]["token"] == held, "{reply}");
    }
    assert_eq!(post(&node, "revoke", json!({"name": "job", "token": held}))["error"]["code"], "lost");
    assert_eq!(post(&node, "revoke", json!({"name": "job", "token": held, "now": true})), released);

    let again = hold(&node, "job");
    post(&node, "release", json!({"name": "job", "token": again, "cooldown_ms": 0}));
    assert_ne!(hold(&node, "job"), again, "a cooldown of 0 is a plain release");
}

#[test]
fn extend_sets_the_value_and_keeps_the_age() {
    let node = Node::start();
    let token = hold(&node, "db");
    let held = || node.get("/v1/leases/default/db").json()["held"].take();
    until("the grant ages", || held()["held_for_ms"].as_u64() >= Some(300));
    let steps = json!([
        {"extend": {"name": "db", "token": token, "value": "phase 2"}},
        {"extend": {"name": "db", "token": token}},
    ]);
    let reply = ask(&mut node.session(), 1, "bulk", steps);
    assert_eq!(reply["bulk"][0]["granted"]["ttl_ms"], HOUR_MS, "{reply}");
    for held in [held(), node.get("/v1/leases").json()["leases"][0]["held"].take()] {
        assert!(held["value"] == "phase 2" && held["held_for_ms"].as_u64() >= Some(300), "{held}");
    }
}

#[test]
fn pool_grants_the_lowest_free_slot_in_the_callers_spelling() {
    let node = Node::start();
    hold(&node, "b\u{fc}ro/0");
    let grant =
        post(&node, "acquire", json!({"name": "bu\u{308}ro", "slots": 3, "holder": "w", "timeout_ms": 0}));
    assert!(grant["name"] == "bu\u{308}ro/1" && grant["slot"] == 1, "{grant}");
    assert!(grant["confirmed"] == false && grant["hold_ms"] == 0, "{grant}");
}

#[test]
fn full_pool_times_out_or_serves_its_waiter() {
    let node = Node::start();
    let (_, second, mut session) = (hold(&node, "gpu/0"), hold(&node, "gpu/1"), node.session());
    for timeout_ms in [0, 50] {
        let reply = post(
            &node,
            "acquire",
            json!({"name": "gpu", "slots": 2, "holder": "w", "timeout_ms": timeout_ms}),
        );
        assert_eq!(reply["error"]["code"], "still_held", "{reply}");
    }
    call(&mut session, 1, "acquire", json!({"name": "gpu", "slots": 2, "holder": "w"}));
    until_queued(&node, "gpu/1");
    post(&node, "release", json!({"name": "gpu/1", "token": second}));
    assert_eq!(session.next()["reply"]["granted"]["slot"], 1);
}

/// Fills the pool `gpu`, and queues `count` waiters of the holder `w`. Returns the slots' tokens.
fn contended_pool(node: &Node, waiters: &mut Session, count: u64) -> Vec<String> {
    // A pool's first grant shows that the leader's grace is over.
    token(&post(node, "acquire", json!({"name": "other", "slots": 1, "holder": "a"})));
    let claim = |slot| json!({"name": format!("gpu/{slot}"), "holder": "a", "ttl_ms": HOUR_MS, "instance": "9", "seq": "1", "manual": true});
    let tokens = (0..8).map(|slot| token(&post(node, "claim", claim(slot)))).collect();
    for id in 1..=count {
        let acquire =
            json!({"name": "gpu", "slots": 8, "holder": "w", "instance": id.to_string(), "seq": "1"});
        call(waiters, id, "acquire", acquire);
    }
    until("all wait", || node.get("/v1/queue?name=gpu/0").json()["total"] == count);
    tokens
}

/// Sends a call for each slot in one packet, and returns how many have succeeded.
fn call_for_each_slot(node: &Node, tokens: &[String], call: impl Fn(usize) -> Call) -> usize {
    let mut session = node.session();
    for (slot, token) in tokens.iter().enumerate() {
        let (verb, mut body) = call(slot);
        body["name"] = json!(format!("gpu/{slot}"));
        body["token"] = json!(token);
        let frame = json!({"id": slot, "call": {verb: body}});
        session.0.write(frame.to_string().into()).unwrap();
    }
    session.0.flush().unwrap();
    tokens.iter().filter(|_| session.next()["reply"]["error"].is_null()).count()
}

/// The number of slots that the first `count` waiters get.
fn granted_slots(waiters: &mut Session, count: usize) -> usize {
    let slots: BTreeSet<_> =
        (0..count).map(|_| waiters.next()["reply"]["granted"]["slot"].as_u64()).collect();
    slots.into_iter().flatten().count()
}

fn waiter_count(node: &Node) -> Value {
    node.get("/v1/queue?name=gpu/0").json()["total"].take()
}

fn transfer() -> Call {
    ("transfer", json!({"to": "w", "instance": "9"}))
}

#[test]
fn concurrent_handovers_to_one_holder_choose_different_waiters() {
    let calls: [fn(usize) -> Call; 3] = [
        |_| transfer(),
        |_| ("revoke", json!({"heir": "w", "now": true})),
        |slot| if slot % 2 == 0 { transfer() } else { ("release", json!({})) },
    ];
    for call in calls {
        let node = Node::start();
        let mut waiters = node.session();
        let tokens = contended_pool(&node, &mut waiters, 8);
        assert_eq!(call_for_each_slot(&node, &tokens, call), 8);
        assert_eq!(waiter_count(&node), 0, "{:?}", call(1));
        assert_eq!(granted_slots(&mut waiters, 8), 8);
    }
}

#[test]
fn transfers_beyond_the_waiters_of_a_holder_are_refused() {
    let node = Node::start();
    let mut waiters = node.session();
    let tokens = contended_pool(&node, &mut waiters, 3);
    assert_eq!(call_for_each_slot(&node, &tokens, |_| transfer()), 3);
    assert_eq!(granted_slots(&mut waiters, 3), 3);
}

#[test]
fn pending_revokes_to_one_holder_choose_different_waiters() {
    let node = Node::start();
    let mut waiters = node.session();
    let tokens = contended_pool(&node, &mut waiters, 8);
    for verb in ["revoke", "release"] {
        for (slot, token) in tokens.iter().enumerate() {
            let mut body = json!({"name": format!("gpu/{slot}"), "token": token});
            if verb == "revoke" {
                body["heir"] = json!("w");
            }
            assert!(post(&node, verb, body)["error"].is_null());
        }
    }
    assert_eq!(waiter_count(&node), 0);
    assert_eq!(granted_slots(&mut waiters, 8), 8);
}

#[test]
fn claim_of_several_grants_all_or_names_the_obstacle() {
    let node = Node::start();
    let (held, mut session) = (hold(&node, "\u{e4}"), node.session());
    let claim =
        json!({"names": ["z", "a\u{308}"], "holder": "h", "instance": "7", "seq": "1", "ttl_ms": HOUR_MS});
    let refused = node.post("/v1/claim", &claim.to_string());
    assert_eq!(refused.status, 409);
    for reply in [refused.json(), ask(&mut session, 1, "claim", claim.clone())] {
        let error = &reply["error"];
        assert!(error["code"] == "held" && error["name"] == "a\u{308}" && error["token"] == held, "{reply}");
    }
    assert_eq!(node.get("/v1/count").json()["held"], 1);
    let metrics = node.get("/metrics").text;
    for line in ["tenure_rejections_total{code=\"held\"} 2", "tenure_claim_duration_seconds_count 3"] {
        assert!(metrics.contains(line), "{line}: {metrics}");
    }

    post(&node, "release", json!({"name": "\u{e4}", "token": held}));
    let (first, retry) = (post(&node, "claim", claim.clone()), ask(&mut session, 2, "claim", claim.clone()));
    for index in 0..2 {
        assert_eq!(first["grants"][index]["name"], claim["names"][index], "{first}");
        assert_eq!(token(&first["grants"][index]), token(&retry["grants"][index]));
    }
}

#[test]
fn invalid_fields_are_named() {
    let node = Node::start();
    let many: Vec<_> = (0..17).map(|index| index.to_string()).collect();
    let cases = [
        ("claim", json!({"names": []}), "bad_request", Some("names")),
        ("claim", json!({"names": ["a"]}), "bad_request", Some("names")),
        ("claim", json!({"names": many}), "bad_request", Some("names")),
        ("claim", json!({"names": ["\u{e4}", "a\u{308}"]}), "bad_request", Some("names")),
        ("claim", json!({"names": ["a", ""]}), "bad_name", Some("names")),
        ("claim", json!({"names": ["a", "b"], "name": "c"}), "bad_request", None),
        ("claim", json!({}), "bad_request", Some("name")),
        ("claim", json!({"name": "a", "slots": 2}), "bad_request", Some("slots")),
        ("acquire", json!({"name": "a", "slots": 0}), "bad_request", Some("slots")),
        ("acquire", json!({"name": "a", "slots": 1_025}), "bad_request", Some("slots")),
        ("acquire", json!({"name": "a".repeat(254), "slots": 11}), "bad_name", Some("name")),
        ("acquire", json!({"name": "a", "timeout_ms": 0}), "bad_request", Some("timeout_ms")),
        ("extend", json!({"name": "a", "value": "v".repeat(1_025)}), "too_large", Some("value")),
        (
            "release",
            json!({"name": "a", "cooldown_ms": 366 * 24 * HOUR_MS + 1}),
            "bad_request",
            Some("cooldown_ms"),
        ),
    ];
    for (verb, mut body, code, field) in cases {
        body[if matches!(verb, "claim" | "acquire") { "holder" } else { "token" }] = json!("1");
        let error = post(&node, verb, body.clone())["error"].take();
        assert!(error["code"] == code && error["field"].as_str() == field, "{body}: {error}");
    }
    assert_eq!(node.get("/v1/count").json()["held"], 0);
}

#[test]
fn new_cluster_has_the_newest_version() {
    let (node, newest) = (Node::start(), lease::CLUSTER_VERSION_KNOWN);
    assert_eq!(node.get(&format!("/v1/hello?needs={newest}")).json()["cluster_version"], newest);
    assert_eq!(node.get("/v1/hello?needs=99").problem().1, "version");
    let mut session = node.session();
    let mut hello =
        |needs| ask(&mut session, 1, "hello", json!({"version": 1, "agent": "a", "needs": needs}));
    assert_eq!(hello(99)["error"]["code"], "version");
    assert_eq!(hello(newest)["welcome"]["cluster_version_max"], newest);
    assert_eq!(post(&node, "upgrade", json!({"to": 1})), json!({"cluster_version": newest}));
    assert_eq!(post(&node, "upgrade", json!({"to": 99}))["error"]["code"], "members");
}

#[test]
fn request_for_another_cluster_is_rejected() {
    let node = Node::start();
    let own = node.get("/v1/hello").json()["cluster"].take();
    for (id, status) in [(own.as_str().unwrap(), 200), ("0123456789abcdef0123456789abcdef", 421), ("x", 421)]
    {
        let request = format!("GET /v1/count HTTP/1.1\r\nTenure-Cluster: {id}\r\nconnection: close\r\n\r\n");
        assert_eq!(http(node.address(), &request).status, status, "{id}");
    }
}

#[test]
fn each_lease_needs_the_right_and_counts_against_the_rate() {
    let node = Guarded::start();
    let limits = json!({"namespace": "default", "lease": "db/1", "claims_per_second": 1});
    let (_, unit) = node.token("u", "unit", &limits);
    let status = |path, body| node.post(Some(&unit), path, &body).status;
    assert_eq!(status("/v1/claim", json!({"names": ["db/1", "web"], "holder": "u"})), 403);
    assert_eq!(status("/v1/claim", json!({"names": ["db/1/a", "db/1/b"], "holder": "other"})), 403);
    assert_eq!(status("/v1/acquire", json!({"name": "db", "slots": 2, "holder": "u"})), 403);
    assert_eq!(status("/v1/upgrade", json!({})), 403);
    assert_eq!(node.get(Some(&unit), "/v1/hello?needs=3").status, 200);
    assert_eq!(node.get(None, "/v1/hello").status, 401);

    let foreign = token(&node.claim(&node.admin, "default", "db/1", "other").json());
    assert_eq!(status("/v1/extend", json!({"name": "db/1", "token": foreign, "value": "v"})), 409);
    assert_eq!(status("/v1/release", json!({"name": "db/1", "token": foreign, "cooldown_ms": 1})), 409);

    let names: Vec<_> = (0..16).map(|index| format!("db/1/{index}")).collect();
    assert_eq!(status("/v1/claim", json!({"names": names, "holder": "u"})), 200);
    assert_eq!(node.claim(&unit, "default", "db/1/x", "u").problem().1, "overloaded");
}

#[test]
fn audit_log_describes_each_change() {
    let node = Guarded::start();
    let post = |path, body| node.post(Some(&node.admin), path, &body).json();
    let grants =
        post("/v1/claim", json!({"names": ["a", "b"], "holder": "h", "ttl_ms": HOUR_MS}))["grants"].take();
    let (a, b) = (&grants[0]["token"], &grants[1]["token"]);
    post("/v1/extend", json!({"name": "a", "token": a}));
    post("/v1/extend", json!({"name": "a", "token": a, "value": "private"}));
    post("/v1/release", json!({"name": "a", "token": a, "cooldown_ms": HOUR_MS}));
    post("/v1/revoke", json!({"name": "a", "token": a, "now": true}));
    let slot = post("/v1/acquire", json!({"name": "p", "slots": 2, "holder": "h"}));
    post("/v1/upgrade", json!({"to": 3}));
    node.audited("the upgrade", |entry| entry["verb"] == "change members");

    let entries = node.audit().into_iter().filter(|entry| entry["verb"].is_string());
    let seen: Value =
        entries.map(|it| json!([it["verb"], it["name"], it["what"], it["outcome"], it["token"]])).collect();
    let expected = json!([
        ["claim", "a", "one of 2 leases", "granted", a],
        ["claim", "b", "one of 2 leases", "granted", b],
        ["extend", "a", "value", "extended", a],
        ["release", "a", "cooldown 1h0m0s", "released", a],
        ["revoke", "a", "now", "released", a],
        ["claim", "p", "slot 0", "granted", slot["token"]],
        ["change members", null, "upgrade to cluster version 3", "done", null],
    ]);
    assert_eq!(seen, expected);
}
