//! Creates grants, and reads the metrics and the status that show them.

use api::wire::ClusterStatus;
use serde_json::{Value, json};
use support::{Node, token, until};

pub(crate) fn value(text: &str, series: &str) -> Option<f64> {
    text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok())
}

pub(crate) fn metric(node: &Node, series: &str) -> f64 {
    value(&node.get("/metrics").text, series).expect(series)
}

pub(crate) fn status(node: &Node) -> ClusterStatus {
    serde_json::from_value(node.get("/v1/status").json()).unwrap()
}

pub(crate) fn claim_of(name: &str, holder: &str, ttl_ms: u64) -> Value {
    json!({"name": name, "holder": holder, "instance": "7", "seq": "1", "ttl_ms": ttl_ms})
}

/// Claims a lease, and returns the fields that identify its grant.
pub(crate) fn claim(node: &Node, name: &str, ttl_ms: u64) -> Value {
    let mut grant = Value::Null;
    until("the claim is granted", || {
        grant = node.post("/v1/claim", &claim_of(name, "h", ttl_ms).to_string()).json();
        grant["token"].is_string()
    });
    json!({"name": name, "token": token(&grant), "instance": "7"})
}
