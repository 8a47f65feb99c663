//! The revision in the response of a revoke, while other clients write.

use std::sync::atomic::{AtomicBool, Ordering};

use support::{Answer, three_with};

use super::*;

/// The body of a response. A loaded machine may change the leader, and a call then has none.
fn body(answer: &Answer) -> Option<Value> {
    assert!(matches!(code(answer), 0 | UNAVAILABLE), "{answer:?}");
    (code(answer) == 0).then(|| answer.json())
}

/// Revokes a new lease with one key, and checks that the reported revision has deleted that key.
fn check_revoke(gateway: &Gateway, id: i64) -> Option<()> {
    body(&gateway.grant(id))?;
    body(&gateway.put("k", "v", id))?;
    let response = body(&gateway.call("lease/revoke", &json!({"ID": id})))?;
    let revoked: i64 = response["header"]["revision"].as_str().unwrap().parse().unwrap();
    let exists_at = |revision: i64| {
        let range = json!({"key": base64("k"), "revision": revision, "serializable": true});
        Some(body(&gateway.call("kv/range", &range))?["kvs"].is_array())
    };
    assert_eq!((exists_at(revoked - 1)?, exists_at(revoked)?), (true, false), "revision {revoked}");
    Some(())
}

#[test]
fn revoke_reports_its_own_revision_at_every_member() {
    let (_reserved, nodes) = three_with(with_port);
    let gateways: Vec<Gateway> = nodes.iter().map(|node| Gateway::of(node.server())).collect();
    let is_over = AtomicBool::new(false);
    let write = |gateway: &Gateway| {
        while !is_over.load(Ordering::Relaxed) {
            gateway.put("other", "v", 0);
        }
    };
    let revoke = || {
        let mut ids = 1..;
        for gateway in gateways.iter().cycle().take(15) {
            until("a revoke is checked", || check_revoke(gateway, ids.next().unwrap()).is_some());
        }
    };
    std::thread::scope(|scope| {
        for gateway in &gateways {
            scope.spawn(|| write(gateway));
        }
        // The writers must also end if a check fails.
        let result = scope.spawn(revoke).join();
        is_over.store(true, Ordering::Relaxed);
        result.unwrap();
    });
}
