//! Commands that time out while the cluster has no leader.

use std::process::Stdio;

use nix::sys::signal::Signal;
use support::{Cluster, http, tenure, until};

/// The endpoints of all members but these.
fn endpoints_without(cluster: &Cluster, gone: &[u64]) -> String {
    let left = cluster.members.iter().filter(|member| !gone.contains(&member.id));
    left.map(|member| member.clients.to_string()).collect::<Vec<_>>().join(",")
}

#[test]
fn timeout_during_an_election_leaks_no_lease() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &["--restart"]);
    for round in 0..3 {
        let leader = cluster.leader();
        let endpoints = endpoints_without(&cluster, &[leader]);
        cluster.kill(leader);
        let runs = (0..8).map(|run| {
            let name = format!("job-{round}-{run}");
            let words = ["run", &name, "--ttl", "10m", "--timeout", "10ms", "--endpoints", &endpoints];
            tenure(&words).args(["--", "true"]).stderr(Stdio::null()).spawn().unwrap()
        });
        for mut run in runs.collect::<Vec<_>>() {
            let code = run.wait().unwrap().code();
            assert!(matches!(code, Some(0 | 3 | 4)), "a free lease is not refused: {code:?}");
        }
        cluster.next_member();
        // The ttl is ten minutes, so expiry cannot explain this.
        until("no lease is held", || cluster.done(&["count"]) == "0\n");
    }
    cluster.end(Signal::SIGTERM);
}

#[test]
fn free_lease_without_quorum_is_unavailable() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    let leader = cluster.leader();
    let (other, left) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.kill(other);
    cluster.kill(leader);
    until("the member has no leader", || !cluster.is_ready(left));
    let last = endpoints_without(&cluster, &[leader, other]);
    for words in [
        &["run", "free", "--timeout", "100ms", "--", "true"][..],
        &["acquire", "free", "--timeout", "100ms"],
        &["wait", "free", "--timeout", "100ms"],
    ] {
        let output = tenure(words).env("TENURE_ENDPOINTS", &last).output().unwrap();
        assert_eq!(output.status.code(), Some(3), "{words:?}: {output:?}");
    }
    let address = last.parse().unwrap();
    let wait =
        "GET /v1/wait?name=free&timeout_ms=50 HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n";
    let body = r#"{"name":"free","holder":"h","timeout_ms":50}"#;
    let acquire = format!(
        "POST /v1/acquire HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    for request in [wait, &acquire] {
        let answer = http(address, request);
        assert_eq!(answer.status, 503, "{answer:?}");
    }
}
