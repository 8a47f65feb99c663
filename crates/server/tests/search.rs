//! The search for leases, as a list and as a tree.

use serde_json::{Value, json};
use support::{Node, until};

fn claim(node: &Node, name: &str, holder: &str) -> Value {
    let claim = json!({"name": name, "holder": holder, "ttl_ms": 600_000});
    json!({"name": name, "token": node.post("/v1/claim", &claim.to_string()).json()["token"]})
}

fn post(node: &Node, path: &str, mut grant: Value, more: Value) {
    grant.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let answer = node.post(path, &grant.to_string());
    assert!(answer.status < 300, "{answer:?}");
}

/// The names of all rows, read two at a time.
fn found(node: &Node, query: &str) -> Vec<String> {
    let (mut names, mut after) = (Vec::new(), String::new());
    loop {
        let page = node.get(&format!("/v1/search?limit=2&{query}{after}")).json();
        names.extend(
            page["rows"].as_array().unwrap().iter().map(|row| row["name"].as_str().unwrap().to_owned()),
        );
        let Some(next) = page["next"].as_str() else { return names };
        after = format!("&after={next}");
    }
}

#[test]
fn text_matches_any_part_in_any_case_and_spelling() {
    let node = Node::start();
    for (name, holder) in
        [("db/Primary", "pod-7"), ("cache", "PRIMARY-pod"), ("CAFÉ/a", "pod-77"), ("ΟΔΟΣΑ", "h")]
    {
        claim(&node, name, holder);
    }
    assert_eq!(found(&node, "text=rIMa"), ["cache", "db/Primary"]);
    assert_eq!(found(&node, "holder=Pod-7"), ["CAFÉ/a", "db/Primary"]);
    assert_eq!(found(&node, "holder=pod-7&text=db"), ["db/Primary"]);
    // A decomposed é, and a word that ends with a sigma.
    assert_eq!(found(&node, "text=fe%CC%81"), ["CAFÉ/a"]);
    assert_eq!(found(&node, "text=%CE%BF%CF%82"), ["ΟΔΟΣΑ"]);
    assert_eq!(found(&node, "text=pod&namespace=other"), [""; 0]);
}

#[test]
fn tree_counts_whole_folders_on_every_page() {
    let node = Node::start();
    // Later folders come first, so that rows fall off the page during the scan.
    for name in ["z/a", "order/17", "gpu/1", "gpu", "db/eu/a", "z/b", "gpu/0", "db/0", "db/eu/b", "a"] {
        claim(&node, name, "h");
    }
    assert_eq!(found(&node, "tree=true"), ["a", "db/", "gpu", "gpu/", "order/", "z/"]);
    assert_eq!(found(&node, "tree=true&prefix=db/"), ["db/0", "db/eu/"]);
    let page = node.get("/v1/search?tree=true&limit=5").json();
    let folder = |leases, pool| json!({"leases": leases, "held": leases, "pool": pool});
    let folders = [1, 3, 4].map(|row| page["rows"][row]["folder"].clone());
    assert_eq!(folders, [folder(3, false), folder(2, true), folder(1, false)]);
    assert_eq!((&page["matches"], &page["rows"][0]["lease"]["held"]["holder"]), (&json!(10), &json!("h")));
}

#[test]
fn states_select_leases_and_markers_are_hidden() {
    let node = Node::start();
    post(&node, "/v1/release", claim(&node, "done", "h"), json!({"cooldown_ms": 600_000}));
    post(&node, "/v1/release", claim(&node, "old/for/1", "h"), json!({"cooldown_ms": 600_000}));
    post(&node, "/v1/release", claim(&node, "released", "h"), json!({}));
    post(&node, "/v1/revoke", claim(&node, "revoked", "h"), json!({"now": true}));
    post(&node, "/v1/pin", json!({"name": "pinned"}), json!({"entity": "e"}));
    post(&node, "/v1/report", claim(&node, "job", "h"), json!({"occurrence": "1", "started_at_ms": 1}));
    post(&node, "/v1/claim", json!({"name": "expired"}), json!({"holder": "h", "ttl_ms": 1_000}));
    claim(&node, "job/for/1", "h");
    claim(&node, "waiting/for/godot", "h");
    until("a lease expires", || found(&node, "state=lost") == ["expired", "revoked"]);
    assert_eq!(found(&node, ""), ["done", "job", "pinned", "waiting/for/godot"]);
    assert_eq!(found(&node, "state=held&markers=true"), ["job", "job/for/1", "waiting/for/godot"]);
    assert_eq!(found(&node, "state=cooldown&markers=true"), ["done", "old/for/1"]);
    assert_eq!(found(&node, "state=pinned"), ["pinned"]);
    assert_eq!(node.get("/v1/search?state=free").field().as_deref(), Some("state"));
    assert!(node.get("/v1/search?stale=true").json()["stale"].is_object());
}
