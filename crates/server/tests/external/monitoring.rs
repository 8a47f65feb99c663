//! The metrics under promtool, and the overview of servers on PostgreSQL.

use api::wire::Severity;
use serde_json::json;
use support::guarded::Guarded;
use support::{Database, Node, program, until};

use crate::observe::{claim, metric, status, value};

#[test]
fn promtool_objects_only_to_the_six_released_counters() {
    let member = Guarded::start();
    member.token("prometheus", "auditor", &json!({"valid_for_ms": 86_400_000}));
    let text = member.get(Some(&member.admin), "/metrics").text;
    let expiry = value(&text, r#"tenure_token_expiry_timestamp_seconds{role="auditor"}"#).unwrap();
    let days = (expiry - value(&text, "process_start_time_seconds").unwrap()) / 86_400.0;
    assert!((0.99..1.01).contains(&days), "{days}");
    let file = member.folder.path().join("metrics.txt");
    std::fs::write(&file, text).unwrap();
    let checked =
        program("promtool").args(["check", "metrics"]).stdin(std::fs::File::open(file).unwrap()).output();
    let findings = String::from_utf8(checked.expect("install promtool (package prometheus)").stderr).unwrap();
    let released = [
        "juju_raft_state_follower",
        "juju_raft_state_leader",
        "tenure_lease_clock_skipped_seconds",
        "tenure_raft_applied_index",
        "tenure_raft_term",
        "tenure_reads",
    ];
    let names: Vec<_> = findings.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(names, released, "{findings}");
}

#[test]
fn servers_on_postgresql_report_on_each_other() {
    let mut database = Database::start().unwrap();
    let nodes =
        [(); 2].map(|()| Node::start_with(|config| config.store = Some(database.url().parse().unwrap())));
    let grant = claim(&nodes[0], "a", 600_000);
    let reports = |node| -> Vec<_> { status(node).members.into_iter().filter_map(|it| it.report).collect() };
    for node in &nodes {
        until("both report the lease", || {
            reports(node).iter().filter(|it| it.held == 1 && it.disk.is_none()).count() == 2
        });
        until("the leader shows the queue", || {
            node.get("/v1/queue?name=a").json()["grant"]["token"] == grant["token"]
        });
        assert_eq!(status(node).store, "postgresql");
    }
    assert_eq!(nodes.iter().map(|node| metric(node, "tenure_grants_total")).sum::<f64>(), 1.0);
    database.crash().unwrap();
    until("the outage shows", || {
        status(&nodes[0]).health == Severity::Critical && reports(&nodes[0]).len() == 2
    });
    database.restart().unwrap();
    until("it recovers", || status(&nodes[0]).health == Severity::Ok);
}
