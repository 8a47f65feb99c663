//! Keep-alives that share log entries.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use support::{Node, ask, token};

/// Claims a lease, and returns the body of its extend.
fn claim(node: &Node) -> Value {
    let grant =
        node.post("/v1/claim", r#"{"name":"a","holder":"h","instance":"7","seq":"1","ttl_ms":60000}"#).json();
    json!({ "name": "a", "token": token(&grant), "instance": "7", "ttl_ms": 60_000 })
}

/// Each of three extends in turn joins the next tick, and ticks are 250 ms apart.
fn assert_waits_for_ticks(mut extend: impl FnMut() -> Value) {
    let began = Instant::now();
    (0..3).for_each(|_| assert_eq!(extend()["confirmed"], true));
    assert!(began.elapsed() >= Duration::from_millis(490), "{:?}", began.elapsed());
}

fn post_extend(node: &Node, body: &Value, patience: &str) -> support::Answer {
    let (address, body) = (node.address(), body.to_string());
    let head = format!("host: {address}\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
    let request = format!(
        "POST /v1/extend HTTP/1.1\r\n{head}\r\ntenure-patience-ms: {patience}\r\nconnection: close\r\n\r\n{body}"
    );
    support::http(address, &request)
}

#[test]
fn patient_extend_on_a_session_waits_for_a_tick() {
    let node = Node::start();
    let (mut body, mut session) = (claim(&node), node.session());
    body["patience_ms"] = json!(u64::MAX);
    assert_waits_for_ticks(|| ask(&mut session, 1, "extend", body.clone())["granted"].clone());
}

#[test]
fn header_makes_an_extend_patient() {
    let node = Node::start();
    let body = claim(&node);
    assert_waits_for_ticks(|| post_extend(&node, &body, "250").json());
    let refused = post_extend(&node, &body, "250ms");
    assert_eq!((refused.status, refused.field().as_deref()), (400, Some("Tenure-Patience-Ms")));
}

#[test]
fn grant_keeps_its_ttl_under_a_lower_limit() {
    let node = Node::start();
    let post = |path, body: Value| node.post(path, &body.to_string()).json();
    let grant = post("/v1/claim", json!({"name": "a", "holder": "h", "ttl_ms": 600_000}));
    let acquire = || {
        post(
            "/v1/acquire",
            json!({"name": "pool", "slots": 1, "holder": "h", "instance": "7", "seq": "1", "ttl_ms": 600_000}),
        )
    };
    let slot = post("/v1/extend", json!({"name": "pool/0", "token": acquire()["token"]}));
    post("/v1/namespaces", json!({"change": {"namespace": "default", "ttl_ms_max": 10_000}}));
    let extend = |ttl_ms| post("/v1/extend", json!({"name": "a", "token": grant["token"], "ttl_ms": ttl_ms}));
    assert_eq!(extend(600_000)["ttl_ms"], 600_000);
    assert_eq!(acquire()["token"], slot["token"].as_str().unwrap());
    assert_eq!(extend(600_001)["error"]["code"], "bad_ttl");
}
