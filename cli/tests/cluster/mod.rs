//! Clusters of real processes: a holder keeps its lease when any member dies.

mod join;
mod recover;

#[path = "."]
mod slow {
    mod clones;
    mod juju;
    mod lost_data;
    mod members;
    mod timeouts;
    mod upgrade;
}

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use support::{Cluster, PATIENCE, Process, tenure, until};
use tenure_client::{Acquire, Guard, Options, Session};

const TTL: Duration = Duration::from_secs(5);
/// How long a grant is safe to use after its request was sent.
const HOLD: Duration = Duration::from_millis(4_900);

async fn connect(cluster: &Cluster) -> Session {
    let endpoints = cluster.members.iter().map(|member| member.clients.to_string().parse().unwrap());
    Session::connect(Options { deadline: PATIENCE, ..Options::new(endpoints.collect()) }).await.unwrap()
}

/// Waits until an extend sent after this call succeeds, and checks that the lease stays held.
async fn is_extended(session: &Session, guard: &Guard) {
    let (asked, began) = (session.now(), Instant::now());
    while guard.safe_until().is_none_or(|until| asked.until(until) < HOLD) {
        assert!(guard.is_held(), "lost after {:?}: {:?}", began.elapsed(), guard.ending());
        assert!(began.elapsed() < PATIENCE, "no extend was answered");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[test]
fn every_member_serves_requests() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(folder.path(), &[]);
    for member in &cluster.members {
        let (name, held) = (format!("a/{}", member.id), format!("{}\n", member.id));
        let claimed = cluster.done_at(member, &["claim", &name, "--holder", "h1", "--ttl", "10m"]);
        let token = claimed.split('\t').next().unwrap().to_owned();
        for other in &cluster.members {
            cluster.done_at(other, &["extend", &name, "--token", &token, "--ttl", "10m"]);
            assert_eq!(cluster.done_at(other, &["count"]), held, "every member sees the grant");
            cluster.done_at(other, &["check", &name, &token]);
        }
    }
    cluster.end(Signal::SIGTERM);
}

#[test]
fn report_shows_leader_workers_stopped_on_followers() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(folder.path(), &[]);
    let leader = cluster.leader();
    for member in &cluster.members {
        let of = |report: &str, worker: &str| {
            let from = report
                .split(&format!("\n  {worker}:\n"))
                .nth(1)
                .unwrap_or_else(|| panic!("{report}"))
                .to_owned();
            from.split("\n    state: ")
                .nth(1)
                .unwrap_or_default()
                .lines()
                .next()
                .unwrap_or_default()
                .to_owned()
        };
        let (leads, state) =
            if member.id == leader { ("Leader", "started") } else { ("Follower", "stopped") };
        // A leader anchors its clock shortly after its election.
        until("the report matches the member's role", || {
            let report = cluster.done_at(member, &["report"]);
            report.contains(&format!("      state: {leads}\n"))
                && ["raft-clusterer", "raft-forwarder", "lease-clock-updater"]
                    .iter()
                    .all(|it| of(&report, it) == state)
                && ["raft", "raft-leader-flag", "lease-manager"].iter().all(|it| of(&report, it) == "started")
                && report.matches("suffrage: Voter").count() == 3
                && report.contains("\"raft-leader-flag\" not set: dependency not available")
                    == (state == "stopped")
        });
    }
    cluster.end(Signal::SIGTERM);
}

// The rig's calls block this thread, so the session needs another one for its extends.
// promise:leader-changes promise:automatic-recovery
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn lease_survives_two_leader_crashes() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    let session = connect(&cluster).await;
    let acquire = Acquire { ttl: TTL, ..Acquire::new("db/primary", "h1") };
    let guard = session.hold(acquire).await.unwrap();
    let token = guard.token().to_string();

    let first = cluster.leader();
    cluster.kill(first);
    is_extended(&session, &guard).await;
    let second = cluster.leader();
    assert_ne!(first, second);

    // The first leader must catch up, or killing the second would lose the quorum.
    cluster.start_by_hand(first);
    until("the dead member serves again", || cluster.is_ready(first));
    let seen = cluster.done_at(cluster.member(first), &["get", "db/primary"]);
    assert!(seen.contains(&format!("\t{token}\th1\t")), "{seen}");
    cluster.kill(second);
    is_extended(&session, &guard).await;
    let seen = cluster.done(&["get", "db/primary"]);
    assert!(seen.contains(&format!("\t{token}\th1\t")), "{seen}");
    cluster.end(Signal::SIGTERM);
}

#[test]
fn run_keeps_its_command_through_a_leader_crash() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    let mut command = tenure(&["run", "job", "--ttl", "8s", "--endpoints", &cluster.endpoints(), "--"]);
    let mut run = Process::spawn(command.args(["sh", "-c", "echo $TENURE_TOKEN; cat"]));
    let token = run.line();
    cluster.kill(cluster.leader());
    until("the grant outlives its ttl", || {
        let lease = cluster.done(&["get", "job", "--json", "--patience", "20s"]);
        let held = &lease.parse::<serde_json::Value>().unwrap()["held"];
        assert_eq!(held["token"], token.trim_end());
        held["held_for_ms"].as_u64() > Some(8_000)
    });
    run.child.stdin = None;
    assert_eq!(run.wait().code(), Some(0), "the command ends only with its input");
    assert_eq!(cluster.done(&["count"]), "0\n");
}

#[test]
fn restart_flag_restarts_a_dead_member() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &["--restart"]);
    let claimed = cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let leader = cluster.leader();
    let before = cluster.member(leader).clone();
    cluster.kill(leader);
    let again = cluster.next_member();
    assert_eq!((again.id, again.clients, again.peers), (before.id, before.clients, before.peers));
    assert_ne!(again.pid, before.pid);
    let token = claimed.split('\t').next().unwrap();
    let seen = cluster.done(&["get", "a"]);
    assert!(seen.contains(&format!("\t{token}\th1\t")), "{seen}");
    let stderr = cluster.end(Signal::SIGINT);
    assert!(stderr.contains(&format!("member {leader} (pid {}) exited: signal: 9", before.pid)), "{stderr}");
}

#[test]
fn dev_cluster_keeps_its_data_and_leaves_no_process() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(folder.path(), &[]);
    let claimed = cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let token = claimed.split('\t').next().unwrap().to_owned();
    let addresses = cluster.addresses();
    cluster.end(Signal::SIGTERM);

    let mut cluster = Cluster::start(folder.path(), &[]);
    assert_eq!(cluster.addresses(), addresses);
    assert!(cluster.done(&["get", "a"]).contains(&format!("\t{token}\th1\t")));
    // The members exit even if `dev-cluster` is killed.
    cluster.process.kill();
    for (clients, _) in addresses {
        until("the member is gone", || std::net::TcpStream::connect(clients).is_err());
    }
}

#[test]
fn dev_cluster_rejects_invalid_options() {
    let folder = tempfile::tempdir().unwrap();
    let refused = |args: &[&str], code, parts: &[&str]| {
        let data = folder.path().join("c");
        let output = tenure(&["dev-cluster", "--data", data.to_str().unwrap()]).args(args).output().unwrap();
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{stderr}");
        assert!(parts.iter().all(|part| stderr.contains(part)), "{parts:?}: {stderr}");
    };
    refused(&["--members", "4"], 2, &["than 3", "1, 3, 5 or 7"]);
    refused(&["--listen-from", "65531"], 2, &["3 members", "at most 65530"]);
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    refused(
        &["--members", "1", "--listen-from", &port],
        3,
        &[&format!("127.0.0.1:{port}"), "stop the process"],
    );
    std::fs::write(folder.path().join("c/notes"), "x").unwrap();
    refused(&[], 2, &["no cluster.json", "\"notes\"", "empty folder"]);
    std::fs::write(folder.path().join("c/cluster.json"), "{}").unwrap();
    refused(&[], 2, &["cluster.json", "missing field"]);
    let kept = r#"{"cluster":"00000000000000000000000000000007","members":[{"id":1,"clients":"127.0.0.1:1","peers":"127.0.0.1:2"}]}"#;
    std::fs::write(folder.path().join("c/cluster.json"), kept).unwrap();
    refused(&["--members", "3"], 2, &["1 voter", "omit --members"]);
    refused(&["--listen-from", "2"], 2, &["starting at 1;", "omit --listen-from"]);
}

#[test]
fn only_stale_reads_work_without_a_quorum() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let leader = cluster.leader();
    let last = cluster.member(leader).clients;
    let [one, two] = [1, 2].map(|ahead| (leader + ahead - 1) % 3 + 1);
    cluster.kill(one);
    cluster.kill(two);
    until("the member has lost its quorum", || cluster.readyz(leader)["error"]["code"] == "behind");
    let newest = tenure(&["get", "a"])
        .args(["--endpoints", &last.to_string(), "--patience", "500ms"])
        .output()
        .unwrap();
    assert_eq!(newest.status.code(), Some(3), "{newest:?}");
    let member = cluster.member(leader);
    assert!(cluster.done_at(member, &["get", "a", "--stale"]).contains("\th1\t"));
    assert!(cluster.done_at(member, &["list", "--stale"]).contains("\th1\t"));
    assert_eq!(cluster.done_at(member, &["count", "--stale"]), "1\n");
    // A read of the queues would wait for a quorum, for half of the patience.
    let start = Instant::now();
    for command in [["get", "free"], ["list", "--prefix=a"]] {
        let row =
            cluster.done_at(member, &[&command[..], &["--stale", "--waiters", "--patience=1m"]].concat());
        assert!(row.ends_with("\t-\t-\n") && start.elapsed().as_secs() < 30, "{row}");
    }
    let lease: serde_json::Value =
        serde_json::from_str(&cluster.done_at(member, &["get", "a", "--stale", "--json"])).unwrap();
    assert_eq!(lease["stale"]["member"], member.id.to_string(), "{lease}");
    assert!(lease["stale"]["heard_ago_ms"].is_u64(), "{lease}");
    let listed = cluster.done_at(member, &["members", "list", "--stale"]);
    assert_eq!(listed.lines().filter(|line| line.ends_with("\t-\t-")).count(), 3, "{listed}");
    let seen = support::get(last, "/v1/leases/default/a?stale=true");
    assert!(seen.text.contains("\"holder\":\"h1\""), "{seen:?}");
    let seen = support::get(last, "/v1/members?stale=true");
    assert!(seen.text.contains(&format!("\"stale\":{{\"member\":\"{}\"", member.id)), "{seen:?}");
}

/// How many connections this process has to that port.
fn connections_to(address: SocketAddr) -> usize {
    let port = format!(":{:04X}", address.port());
    let sockets = std::fs::read_to_string("/proc/self/net/tcp").unwrap();
    let is_one = |line: &&str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        // The remote port, and the state ESTABLISHED.
        fields[2].ends_with(&port) && fields[3] == "01"
    };
    sockets.lines().filter(is_one).count()
}

// Multi-threaded, so that the session runs while the test blocks.
#[tokio::test(flavor = "multi_thread")]
async fn drain_moves_clients_and_leadership_until_it_is_ended() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    let session = connect(&cluster).await;
    let acquire = Acquire { ttl: TTL, ..Acquire::new("db/primary", "h1") };
    let guard = session.hold(acquire).await.unwrap();
    let (drained, clients) = (cluster.members[0].id, cluster.members[0].clients);
    assert_eq!(connections_to(clients), 1, "the session uses its first endpoint");
    let id = drained.to_string();
    cluster.done(&["members", "transfer-leadership", &id]);

    let listed = cluster.done(&["members", "drain", &id]);
    assert!(
        listed.contains(&format!("{id}\tvoter, draining\t")),
        "drain returns after the leadership transfer: {listed}"
    );
    assert_ne!(cluster.leader(), drained);
    until("the session has gone", || connections_to(clients) == 0);
    is_extended(&session, &guard).await;
    let stderr = cluster.readyz(drained);
    assert_eq!(stderr["error"]["code"], "draining", "{stderr}");
    assert!(
        stderr["error"]["message"].as_str().unwrap().contains(&format!("members drain {id} --end")),
        "{stderr}"
    );
    let member = cluster.member(drained);
    cluster.done_at(member, &["claim", "by/hand", "--holder", "h1", "--ttl", "10m"]);

    cluster.kill(drained);
    cluster.start_by_hand(drained);
    until("draining continues after a restart", || cluster.readyz(drained)["error"]["code"] == "draining");
    let refused = cluster.refused(&["members", "transfer-leadership", &id]);
    assert!(refused.contains(&format!("member {id} is draining")), "{refused}");
    cluster.done(&["members", "drain", &id, "--end"]);
    until("the member is ready again", || cluster.is_ready(drained));
    assert!(guard.is_held());
    cluster.end(Signal::SIGTERM);
}
