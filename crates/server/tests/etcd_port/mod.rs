//! The etcd port of a member, through its JSON gateway. The crate `etcd` tests the protocol itself.

mod access;
mod cluster;
mod limits;
mod revisions;

use member::config::Config;
use serde_json::{Value, json};
use support::etcd::{Gateway, base64, code};
use support::{Node, http, until};

/// The name of the etcd lease with id 26.
const LEASE: &str = "etcd/000000000000001a";

// gRPC's status codes.
const INVALID_ARGUMENT: u64 = 3;
const PERMISSION_DENIED: u64 = 7;
const FAILED_PRECONDITION: u64 = 9;
const UNAVAILABLE: u64 = 14;
const UNAUTHENTICATED: u64 = 16;

fn with_port(config: &mut Config) {
    config.etcd_listen = "127.0.0.1:0".parse().ok();
}

fn started() -> (Node, Gateway) {
    let node = Node::start_with(with_port);
    let gateway = Gateway::of(node.server());
    (node, gateway)
}

fn lease(node: &Node) -> Value {
    node.get(&format!("/v1/leases/etcd/{LEASE}")).json()
}

#[test]
fn port_is_off_by_default() {
    let node = Node::start();
    assert_eq!(node.server().etcd_address(), None);
    assert_eq!(node.post("/v3/kv/range", "{}").status, 404);
}

#[test]
fn get_shows_the_first_keys_of_a_lease() {
    let (node, gateway) = started();
    assert_eq!(code(&gateway.grant(26)), 0);
    assert_eq!(lease(&node)["held"]["holder"], "127.0.0.1");
    assert_eq!(lease(&node)["keys"], Value::Null);
    let numbered: Vec<String> = (10..27).map(|number| format!("k{number}")).collect();
    let put = |key: &str| json!({"request_put": {"key": base64(key), "lease": 26}});
    let puts: Vec<Value> = numbered.iter().map(String::as_str).chain(["a\n\u{202e}"]).map(put).collect();
    gateway.done("kv/txn", &json!({"success": puts}));
    assert_eq!(code(&gateway.put("b", "without a lease", 0)), 0);
    let first = [&[r"a\n\xe2\x80\xae".to_owned()], &numbered[..15]].concat();
    assert_eq!(lease(&node)["keys"], json!({"count": 18, "first": first}));
}

#[test]
fn keep_alive_does_not_extend_the_successor_of_a_revoke() {
    let (node, gateway) = started();
    assert_eq!((code(&gateway.grant(26)), code(&gateway.put("k", "v", 26))), (0, 0));
    assert!(gateway.keep_alive(26));
    let token = lease(&node)["held"]["token"].clone();
    let revoke = json!({"namespace": "etcd", "name": LEASE, "token": token, "why": "test"});
    assert_eq!(node.post("/v1/revoke", &revoke.to_string()).status, 200);
    assert_eq!((gateway.keep_alive(26), gateway.value("k").as_deref()), (false, Some("v")));

    let mut now = revoke;
    (now["now"], now["heir"], now["heir_ttl_ms"]) = (json!(true), json!("127.0.0.1"), json!(600_000));
    assert_eq!(node.post("/v1/revoke", &now.to_string()).status, 200);
    let claim = json!({"namespace": "etcd", "name": LEASE, "holder": "127.0.0.1", "ttl_ms": 600_000});
    assert_eq!(node.post("/v1/claim", &claim.to_string()).status, 200);
    assert_eq!((gateway.keep_alive(26), gateway.value("k")), (false, None));
}

#[test]
fn keep_alive_keeps_its_ttl_under_new_limits_of_the_namespace() {
    let (node, gateway) = started();
    assert_eq!(code(&gateway.grant(26)), 0);
    let change = json!({"change": {"namespace": "etcd", "ttl_ms_max": 50_000}});
    assert_eq!(node.post("/v1/namespaces", &change.to_string()).status, 200);
    let response = gateway.call("lease/keepalive", &json!({"ID": 26})).json();
    let seconds: u64 = response["result"]["TTL"].as_str().unwrap_or("0").parse().unwrap();
    assert!((51..=600).contains(&seconds), "{response}");
}

#[test]
fn metrics_count_calls_keys_and_watches() {
    let (node, gateway) = started();
    let watch = gateway.watch("k");
    assert_eq!((code(&gateway.put("k", "v", 0)), code(&gateway.put("", "v", 0))), (0, INVALID_ARGUMENT));
    let has = |start: &str, end: &str| {
        node.get("/metrics").text.lines().any(|line| line.starts_with(start) && line.ends_with(end))
    };
    assert!(has("tenure_etcd_calls_total{", r#"Put",code="0"} 1"#));
    assert!(has("tenure_etcd_calls_total{", r#"Put",code="3"} 1"#));
    assert!(has("tenure_keyspace_keys{", r#"keyspace="etcd"} 1"#));
    assert!(has("tenure_key_watches", " 1"));
    drop(watch);
    until("the watch ends with its connection", || has("tenure_key_watches", " 0"));
}

#[test]
fn web_pages_of_other_sites_are_refused() {
    let (_node, gateway) = started();
    let body = json!({"key": base64("k"), "value": base64("v")}).to_string();
    let put = |headers: &str| {
        let head = format!("POST /v3/kv/put HTTP/1.0\r\n{headers}\r\ncontent-length: {}", body.len());
        code(&http(gateway.address, &format!("{head}\r\n\r\n{body}")))
    };
    assert_eq!(put("host: localhost\r\norigin: http://other.example"), PERMISSION_DENIED);
    assert_eq!(put("host: other.example"), PERMISSION_DENIED);
    assert_eq!(gateway.value("k"), None);
    assert_eq!(put("host: localhost\r\norigin: http://localhost"), 0);
}

#[test]
fn both_ports_share_the_connection_limit() {
    let node = Node::start_with(|config| {
        with_port(config);
        config.connections = 1;
    });
    let gateway = Gateway::of(node.server());
    until("the probe is gone", || node.server().connections() == 0);
    let session = node.session();
    assert_eq!(code(&gateway.range("k")), UNAVAILABLE);
    assert_eq!(http(gateway.address, "GET /health HTTP/1.0\r\n\r\n").status, 200);
    drop(session);
    until("there is room again", || code(&gateway.range("k")) == 0);
}

#[test]
fn stop_ends_streams() {
    let (node, gateway) = started();
    let watch = gateway.watch("k");
    node.stop();
    assert_eq!(watch.end(), UNAVAILABLE);
}
