//! Upgrades a loaded cluster from an earlier release. `tests/released/upgrade` builds those
//! programs, and passes them with their format versions, as in `TENURE_PREVIOUS=1=PATH:3=PATH`.
//! Without that variable, the test upgrades from the current program, which amounts to rolling
//! restarts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use api::rules::{APP_ROLE_SINCE, CLUSTER_VERSION_KNOWN, LOCKS_SINCE};
use support::{Cluster, Process, Server, binary, tenure, until};
use tenure_client::{Acquire, Session};

use crate::cluster::connect;
use crate::extends::wait_for_extends;

/// The number of leases held throughout the test.
const LEASES: usize = 50;
const TTL: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn rolling_upgrade_and_rollback_lose_no_lease() {
    let current = format!("{CLUSTER_VERSION_KNOWN}={}", binary());
    for entry in std::env::var("TENURE_PREVIOUS").unwrap_or(current).split(':') {
        let (version, program) = entry.split_once('=').expect("VERSION=PATH");
        println!("upgrading from format version {version}");
        upgrade_from(version.parse().unwrap(), program).await;
    }
}

async fn upgrade_from(version: u32, old: &str) {
    let (new, is_older) = (binary(), version < CLUSTER_VERSION_KNOWN);
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_as(old, folder.path(), &[]);
    // Creating these tokens raises the cluster version to the highest that the old program
    // supports.
    cluster.done(&["token", "create", "t", "--role", if version == 1 { "auditor" } else { "backup" }]);
    let session = connect(&cluster).await;
    let mut guards = Vec::new();
    for n in 0..LEASES {
        guards.push(session.hold(acquire(&format!("db/{n}"))).await.unwrap());
    }
    let stop = Arc::new(AtomicBool::new(false));
    let load = tokio::spawn(claim_and_release(connect(&cluster).await, Arc::clone(&stop)));

    restart(&mut cluster, &[1], new);
    if is_older {
        until("the status shows mixed versions", || has_reason(&cluster, "mixed_versions"));
        assert_eq!(run(&cluster, &["members", "upgrade"], &[]).0, Some(1));
    }
    let has_mixed_locks = old != new && version >= LOCKS_SINCE;
    if has_mixed_locks {
        assert_locks_work(&cluster, [old, new], "new-leader");
    }
    restart(&mut cluster, &[2, 3], new);
    until("the status shows the next step", || has_reason(&cluster, "upgrade_pending") == is_older);
    if version < LOCKS_SINCE {
        let (code, stdout, stderr) = run_once(&cluster);
        assert!(code == Some(1) && stdout.is_empty() && stderr.contains("error[version]"), "{stderr}");
    }
    wait_for_extends(&guards).await;

    // The old program must read everything that the new one wrote, as leader and as follower.
    restart(&mut cluster, &[3], old);
    if has_mixed_locks {
        assert_locks_work(&cluster, [old, new], "old-leader");
    }
    restart(&mut cluster, &[2, 1], old);
    wait_for_extends(&guards).await;

    restart(&mut cluster, &[1, 2, 3], new);
    let create_app = ["token", "create", "billing", "--role", "app", "--namespace", "prod"];
    if version < APP_ROLE_SINCE {
        // The token must not raise the cluster version, because that would prevent a rollback.
        let (code, _, stderr) = run(&cluster, &create_app, &[]);
        assert!(code == Some(1) && stderr.contains("error[version]"), "{stderr}");
    }
    assert_eq!(cluster.done(&["members", "upgrade"]).trim(), CLUSTER_VERSION_KNOWN.to_string());
    assert_eq!(run_once(&cluster).1, "ran\n");
    cluster.done(&create_app);
    assert!(!has_reason(&cluster, "upgrade_pending") && !has_reason(&cluster, "mixed_versions"));
    wait_for_extends(&guards).await;

    stop.store(true, Ordering::Relaxed);
    assert!(load.await.unwrap() > guards[LEASES - 1].token(), "the load got no grant");
    let seen = cluster.done(&["list", "--prefix", "db/"]);
    for guard in &guards {
        assert!(seen.contains(&format!("\t{}\t", guard.token())), "the same grants as before: {seen}");
    }
    if is_older {
        assert_late_rollback_is_harmless(old);
    }
}

/// Runs jobs with both command lines, at a member of each version. The jobs take a slot from the
/// leader's queue, claim several leases, and release with a cooldown.
fn assert_locks_work(cluster: &Cluster, programs: [&str; 2], phase: &str) {
    for (index, program) in programs.into_iter().enumerate() {
        for member in [1, 3] {
            let name = format!("{phase}/{index}/{member}");
            let endpoint = cluster.member(member).clients.to_string();
            let jobs = [
                (format!("{name}/pool --slots 2"), "ran\n"),
                (format!("{name}/a {name}/b"), "ran\n"),
                (format!("{name}/job --once-for v1"), "ran\n"),
                (format!("{name}/job --once-for v1"), ""),
            ];
            for (job, expected) in jobs {
                let line = format!("run {job} --ttl 1m --patience 60s --endpoints {endpoint} -- echo ran");
                let output = support::program(program).args(line.split(' ')).output().unwrap();
                let is_expected = output.status.success() && output.stdout == expected.as_bytes();
                assert!(is_expected, "{program} {line}: {output:?}");
            }
        }
    }
}

/// The old program must refuse a newer data folder and backup, and leave the folder usable.
fn assert_late_rollback_is_harmless(old: &str) {
    let folder = tempfile::tempdir().unwrap();
    let start = || Server::start_on(&folder.path().join("data"), &[]);
    let exit_code = |program: &str, line: &str| {
        Process::spawn(support::program(program).args(line.split(' ')).current_dir(&folder)).wait().code()
    };
    let succeeds = |server: &Server, line: &str| {
        let line = format!("{line} --patience 60s --endpoints {}", server.address);
        assert_eq!(exit_code(binary(), &line), Some(0), "{line}");
    };
    let server = start();
    succeeds(&server, "claim a --ttl 1h");
    succeeds(&server, "backup file");
    drop(server);

    assert_eq!(exit_code(old, "serve --dev --data data --listen 127.0.0.1:0 --until-stdin-ends"), Some(1));
    assert_eq!(exit_code(old, "restore file --data restored"), Some(1));
    assert!(!folder.path().join("restored").exists());
    succeeds(&start(), "check a 1");
}

fn acquire(name: &str) -> Acquire {
    Acquire { ttl: TTL, ..Acquire::new(name, "h") }
}

/// Restarts each member as docs/guide/operating.md describes, and then makes it the leader. So both
/// versions get to lead a mixed cluster.
fn restart(cluster: &mut Cluster, members: &[u64], program: &str) {
    for &member in members {
        let id = member.to_string();
        let succeeds = |cluster: &Cluster, words: &[&str]| {
            until(&words.join(" "), || run(cluster, words, &[]).0 == Some(0));
        };
        succeeds(cluster, &["members", "drain", &id]);
        cluster.stop(member);
        cluster.start_by_hand_as(program, member);
        succeeds(cluster, &["members", "drain", &id, "--end"]);
        until("the member is ready", || cluster.is_ready(member));
        succeeds(cluster, &["members", "transfer-leadership", &id]);
        cluster.done(&["claim", &format!("new/{}", cluster.member(member).pid), "--patience", "20s"]);
    }
}

/// Claims and releases leases until `stop` is set. Every claim must succeed. Returns the last
/// token.
async fn claim_and_release(session: Session, stop: Arc<AtomicBool>) -> u64 {
    let mut last = 0;
    while !stop.load(Ordering::Relaxed) {
        let guard = session.hold(acquire(&format!("load/{last}"))).await.unwrap();
        assert!(guard.token() > last, "tokens must rise");
        last = guard.token();
        guard.release().await.unwrap();
        tokio::time::sleep(Duration::from_millis(25)).await;
    }
    last
}

fn has_reason(cluster: &Cluster, code: &str) -> bool {
    let status: api::wire::ClusterStatus =
        serde_json::from_str(&run(cluster, &["status", "--json"], &[]).1).unwrap();
    status.reasons.iter().any(|reason| reason.code == code)
}

fn run_once(cluster: &Cluster) -> (Option<i32>, String, String) {
    run(cluster, &["run", "--once-for", "v1", "job"], &["--", "echo", "ran"])
}

/// Runs a command at member 1. Returns its exit code, stdout and stderr.
fn run(cluster: &Cluster, words: &[&str], more: &[&str]) -> (Option<i32>, String, String) {
    let endpoint = cluster.member(1).clients.to_string();
    let output = tenure(words).args(more).env("TENURE_ENDPOINTS", endpoint).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}
