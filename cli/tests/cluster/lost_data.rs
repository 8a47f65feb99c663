//! A voter that was caught with lost data stays out of its cluster.

use std::fs;

use support::{Cluster, Process, program, tenure, until};

/// Starts a member that must exit because its data is lost, and returns its exit code.
fn refused_start(cluster: &Cluster, id: u64, under_systemd: bool) -> Option<i32> {
    let config = cluster.data(id).with_extension("toml");
    let mut serve = tenure(&["serve", "--dev", "--until-stdin-ends", "--config", config.to_str().unwrap()]);
    if under_systemd {
        serve.env("NOTIFY_SOCKET", config.with_extension("socket"));
    }
    let mut member = Process::spawn(serve);
    let status = member.wait();
    let message = member.log();
    assert!(message.contains(&format!("tenure members replace {id}")), "{message}");
    status.code()
}

// promise:one-believer
#[test]
fn voter_remembers_that_its_data_is_lost() {
    let folder = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(folder.path(), &[]);
    let (older, original) = (folder.path().join("older"), folder.path().join("original"));
    let voter = cluster.leader() % 3 + 1;
    cluster.stop(voter);
    assert!(program("cp").arg("-a").arg(cluster.data(voter)).arg(&older).status().unwrap().success());
    let leader = cluster.leader();
    let absent = 6 - leader - voter;
    cluster.start_by_hand(voter);
    until("the voter is ready", || cluster.is_ready(voter));
    cluster.stop(absent);
    cluster.done_at(cluster.member(leader), &["claim", "db", "--holder", "first", "--ttl", "1h"]);

    cluster.kill(voter);
    fs::rename(cluster.data(voter), &original).unwrap();
    fs::rename(&older, cluster.data(voter)).unwrap();
    let caught = refused_start(&cluster, voter, true);

    // With the absent member, the voter would now form a quorum that lacks the grant.
    cluster.kill(leader);
    cluster.start_by_hand(absent);
    assert_eq!(refused_start(&cluster, voter, false), Some(3));
    assert_eq!([caught, refused_start(&cluster, voter, true)], [Some(1), Some(1)]);

    let mut recover = tenure(&["recover", "--allow-volatile-data", "--sole-survivor"]);
    let (code, message) =
        support::said(recover.arg(cluster.data(voter)).arg("--data").arg(folder.path().join("new")));
    assert!(code == Some(0) && message.contains("caught with lost data"), "{message}");

    fs::remove_dir_all(cluster.data(voter)).unwrap();
    fs::rename(&original, cluster.data(voter)).unwrap();
    cluster.start_by_hand(voter);
    assert!(cluster.done(&["get", "db"]).contains("first"));
}
