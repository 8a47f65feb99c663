//! An operator sees which application fills a limit, and makes room.

use serde_json::{Value, json};
use support::guarded::Guarded;
use support::{Server, Session, ask, columns, said, until};

/// Leaves `count` leases under `prefix` in the cooldown of a release.
fn finish_jobs(node: &Server, prefix: &str, count: usize) {
    let mut session = Session::open(node.clients());
    let mut bulk = |steps: Vec<Value>| ask(&mut session, 1, "bulk", steps.into())["bulk"].take();
    let claim = |at| json!({"claim": {"name": format!("{prefix}{at}"), "holder": "h", "ttl_ms": 600_000}});
    let release = |reply: &Value| {
        let grant = &reply["granted"];
        json!({"release": {"name": grant["name"], "token": grant["token"], "cooldown_ms": 3_600_000}})
    };
    let grants = bulk((0..count).map(claim).collect());
    let releases = bulk(grants.as_array().unwrap().iter().map(release).collect());
    assert!(releases.as_array().unwrap().iter().all(|reply| reply["released"].is_object()));
}

fn json_of(node: &Server, args: &[&str]) -> Value {
    serde_json::from_str(&node.done(&[args, &["--json"]].concat())).unwrap()
}

#[test]
fn full_namespace_shows_its_largest_user_and_the_remedy() {
    let node = Server::start();
    let warns = || {
        json_of(&node, &["status"])["reasons"].as_array().unwrap().iter().any(|it| it["code"] == "limit_high")
    };
    node.done(&["namespace", "set", "default", "--leases-max", "10"]);
    finish_jobs(&node, "orders/for/", 8);
    assert!(!warns());
    finish_jobs(&node, "mail/for/", 2);
    assert!(warns());
    let status = json_of(&node, &["status"]);
    assert_eq!(status["health"], "warning");
    let largest = json!({"application": "orders/", "used": 8});
    let usage =
        json!({"name": "leases", "namespace": "default", "used": 10, "limit": 10, "largest": largest});
    assert_eq!(status["limits"][0], usage);
    let lines = node.on_terminal("status");
    assert!(lines.iter().any(|line| line == "leases namespace default 10/10 orders/ (8)"), "{lines:#?}");
    let series =
        r#"tenure_limit_usage_ratio{limit="leases",limit_namespace="default",application="orders/"} 1"#;
    assert!(support::get(node.clients(), "/metrics").text.contains(series));

    let refusal = node.fails(&["claim", "billing/leader"], 1);
    assert!(refusal.contains("tenure revoke --cooldowns --prefix") && !refusal.contains("orders"));
    node.done(&["revoke", "--cooldowns", "--prefix", "orders/", "--now"]);
    node.done(&["claim", "billing/leader"]);
    assert!(!warns());
}

#[test]
fn count_reports_cooldowns() {
    let node = Server::start();
    finish_jobs(&node, "orders/for/", 3);
    assert_eq!(node.done(&["count"]), "0\n");
    node.fails(&["jobs", "--forget", "--prefix", ""], 2);
    assert!(said(&mut node.command(&["count"])).1.starts_with("3 more"));
    assert_eq!(json_of(&node, &["count"])["cooldowns"], 3);
    assert_eq!(json_of(&node, &["count", "--prefix", "mail/"])["cooldowns"], 0);
}

#[test]
fn only_the_cooldowns_of_releases_under_the_prefix_end() {
    let node = Server::start();
    node.done(&["namespace", "set", "default", "--cooldown", "1h", "--history-max", "0"]);
    node.done(&["claim", "orders/expired", "--ttl", "1s"]);
    node.done(&["run", "orders/leader", "--", "true"]);
    node.done(&["claim", "orders/leader", "--ttl", "1h"]);
    finish_jobs(&node, "orders/for/", 1_001);
    finish_jobs(&node, "mail/for/", 1);
    until("the grant expires", || node.done(&["count"]) == "1\n");

    node.fails(&["revoke", "--cooldowns", "--now"], 2);
    node.fails(&["revoke", "--cooldowns", "--prefix", "", "--now"], 2);
    let none = node.tenure(&["revoke", "--cooldowns", "--prefix", "other/", "--now"]);
    assert!(none.stdout == b"0\n" && none.stderr.is_empty(), "{none:?}");
    node.fails(&["revoke", "--prefix", "orders/", "--now"], 2);
    node.fails(&["revoke", "orders/leader", "--prefix", "orders/", "--now"], 2);
    assert!(node.fails(&["revoke", "--cooldowns", "--prefix", "orders/"], 2).contains(" 1001 "));
    let ended = node.tenure(&["revoke", "--cooldowns", "--prefix", "orders/", "--now", "--patience", "30s"]);
    assert!(ended.stdout == b"1001\n" && ended.stderr.starts_with(b"warning: "), "{ended:?}");
    let list = node.done(&["list"]);
    let names: Vec<_> = list.lines().map(|line| columns(line)[0]).collect();
    assert_eq!(names, ["mail/for/0", "orders/expired", "orders/leader"]);
}

#[test]
fn only_roles_of_the_whole_cluster_see_who_fills_a_limit() {
    let member = Guarded::start();
    let scope = json!({"namespace": "default"});
    let (_, app) = member.token("orders", "app", &scope);
    let (_, operator) = member.token("local", "operator", &scope);
    let _sessions = [(); 8].map(|()| member.session(&app));
    let status = member.get(Some(&member.admin), "/v1/status").json();
    let connections = status["limits"].as_array().unwrap().iter().find(|it| it["name"] == "connections");
    assert_eq!(connections.unwrap()["largest"], json!({"application": "default/orders", "used": 8}));
    for token in [app, operator] {
        assert_eq!(["/v1/status", "/metrics"].map(|path| member.get(Some(&token), path).status), [403; 2]);
    }
}
