//! Three members in this process, over real sockets.

use support::{Node, three_with, token, until};

#[test]
fn members_elect_a_leader_and_replicate() {
    let (_reserved, mut nodes) = three_with(|_| {});
    until("one leads", || nodes.iter().any(Node::leads));
    let leader = nodes.iter().find(|node| node.leads()).unwrap();
    until("it grants", || {
        leader.post("/v1/claim", r#"{"name":"a","holder":"h","ttl_ms":60000}"#).status == 200
    });
    until("all members have the grant", || nodes.iter().all(|node| node.server().status().held == 1));
    // Every member responds as the leader would.
    for (at, node) in nodes.iter().enumerate() {
        let name = format!("b{at}");
        let claimed = node.post(
            "/v1/claim",
            &format!(r#"{{"name":"{name}","holder":"h","instance":"1","seq":"1","ttl_ms":60000}}"#),
        );
        assert_eq!(claimed.status, 200, "{claimed:?}");
        let token = token(&claimed.json());
        for other in &nodes {
            let extend = format!(r#"{{"name":"{name}","token":"{token}","instance":"1"}}"#);
            let extended = other.post("/v1/extend", &extend);
            assert_eq!((extended.status, extended.json()["ttl_ms"].as_u64()), (200, Some(60_000)));
            let seen = other.get(&format!("/v1/leases/default/{name}")).json();
            assert_eq!(seen["held"]["token"], token.as_str(), "a read sees all acknowledged changes: {seen}");
        }
    }
    assert!(nodes.iter().all(|node| node.get("/readyz").status == 200));
    // A member without a quorum reports that, and asks its sessions to move.
    let mut session = nodes[2].session();
    drop(nodes.drain(..2).collect::<Vec<_>>());
    let going = session.next()["push"]["going"].clone();
    assert!(going["why"].is_string(), "{going}");
    let not_ready = nodes[0].get("/readyz");
    let (status, code, _) = not_ready.problem();
    assert_eq!((status, code.as_str()), (503, "behind"));
}
