//! `tenure recover`: creates a new cluster from a survivor, but only with `--sole-survivor`.
// promise:restore

use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::{Value, json};
use support::{Cluster, Server, Session, tenure, until};

use super::join::{Newcomer, invite_at};

/// Runs a recovery, and returns its exit code, stdout and stderr.
fn recover(survivor: &Path, data: &Path, more: &[&str]) -> (Option<i32>, String, String) {
    let words =
        ["recover", survivor.to_str().unwrap(), "--data", data.to_str().unwrap(), "--allow-volatile-data"];
    let output = tenure(&words).args(more).output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code(), text(output.stdout), text(output.stderr))
}

/// Runs a command against a server, and returns its exit code and combined output.
fn at(serving: &Server, args: &[&str]) -> (Option<i32>, String) {
    let output = serving.tenure(args);
    let said = [output.stdout, output.stderr].concat();
    (output.status.code(), String::from_utf8(said).unwrap())
}

#[test]
fn recovery_keeps_known_grants_and_raises_tokens() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(folder.path(), &[]);
    let claimed = cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let token = claimed.split('\t').next().unwrap().to_owned();
    cluster.done(&["claim", "b", "--holder", "h1", "--ttl", "10m"]);
    let left = cluster.leader();
    let (survivor, data) = (cluster.data(left), folder.path().join("new"));

    let (code, _, said) = recover(&survivor, &data, &["--sole-survivor"]);
    assert_eq!(code, Some(3), "{said}");
    assert!(said.contains("is in use by the process with pid "), "{said}");
    cluster.end(Signal::SIGTERM);

    let (code, _, said) = recover(&survivor, &data, &[]);
    assert!(code == Some(2) && said.contains("--sole-survivor"), "{said}");
    let (code, printed, said) = recover(&survivor, &data, &["--sole-survivor", "--json"]);
    assert_eq!(code, Some(0), "{said}");
    assert!(said.contains(&format!("member {left} as a new cluster (old voters: 1, 2, 3; ")), "{said}");
    let made: Value = serde_json::from_str(&printed).unwrap();
    assert_eq!((&made["held"], &made["member"]), (&2.into(), &left.to_string().into()));
    assert_ne!(made["cluster"], made["old_cluster"]);

    let serving = Server::start_on(&data, &[]);
    let (code, said) = at(&serving, &["extend", "a", "--token", &token, "--ttl", "10m"]);
    assert_eq!(code, Some(0), "the holder keeps its lease: {said}");
    let (code, said) = at(&serving, &["claim", "b", "--holder", "h2"]);
    assert!(code == Some(1) && said.contains("error[held]"), "{said}");
    let (code, said) = at(&serving, &["claim", "c", "--holder", "h2"]);
    assert!(code == Some(1) && said.contains("resume-grants"), "{said}");
    serving.done(&["members", "resume-grants"]);
    let (code, said) = at(&serving, &["claim", "c", "--holder", "h2"]);
    assert_eq!(code, Some(0), "{said}");
    let number = |text: &str| text.parse::<u64>().unwrap();
    let (new, next) =
        (number(said.split('\t').next().unwrap()), number(made["next_token"].as_str().unwrap()));
    assert!(new >= next && next > number(&token) + 1, "{new} and {next} exceed all earlier tokens");
    drop(serving);

    // The old folder is unchanged, so it can be recovered again.
    let (code, _, said) = recover(&survivor, &data, &["--sole-survivor"]);
    assert_eq!(code, Some(2), "the new folder is not empty: {said}");
    let again = folder.path().join("again");
    assert_eq!(recover(&survivor, &again, &["--sole-survivor"]).0, Some(0));
}

#[test]
fn recovery_rejects_a_folder_without_a_member() {
    let folder = tempfile::tempdir().unwrap();
    let (empty, data) = (folder.path().join("empty"), folder.path().join("new"));
    let (code, _, said) = recover(&empty, &data, &["--sole-survivor"]);
    assert!(code == Some(2) && said.contains(empty.to_str().unwrap()), "{code:?} {said}");
    std::fs::create_dir(&empty).unwrap();
    let (code, _, said) = recover(&empty, &data, &["--sole-survivor"]);
    assert!(code == Some(2) && said.contains("no identity.toml"), "{code:?} {said}");
    assert!(!data.exists(), "nothing was created");
}

/// The predecessor clusters in a member's welcome; null if it does not accept sessions yet.
fn predecessors(serving: &Server) -> Value {
    let mut session = Session::open(serving.clients());
    let frame = session.ask(r#"{"id":1,"call":{"hello":{"version":1,"agent":"test"}}}"#);
    frame["reply"]["welcome"]["predecessors"].clone()
}

#[test]
fn every_member_of_a_recovered_cluster_names_its_predecessor() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(folder.path(), 1, 0);
    cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let survivor = cluster.data(1);
    cluster.end(Signal::SIGTERM);
    let first = Newcomer::new(folder.path(), "first");
    let (code, printed, said) = recover(&survivor, &first.data, &["--sole-survivor", "--json"]);
    assert_eq!(code, Some(0), "{said}");
    let made: Value = serde_json::from_str(&printed).unwrap();
    let old = json!([made["old_cluster"]]);

    let peers = first.address.to_string();
    drop(Server::start_on(&first.data, &["--peer-listen", &peers]));
    // The peer address from the first start is remembered.
    let serving = Server::start_on(&first.data, &[]);
    assert_eq!(predecessors(&serving), old);
    let (code, said) = at(&serving, &["members", "set-address", "1", &peers]);
    assert_eq!(code, Some(0), "{said}");
    let mut second = Newcomer::new(folder.path(), "second");
    let token = invite_at(&serving, "2");
    assert_eq!(second.join(&token, &[]).0, Some(0));
    second.serve();
    until("the second member has the cluster's state", || {
        at(second.serving(), &["members", "list"]).1.contains("2\tobserver\t")
            && at(second.serving(), &["count"]) == (Some(0), "1\n".to_owned())
    });
    assert_eq!(predecessors(second.serving()), old);
    second.serve();
    assert_eq!(predecessors(second.serving()), old, "after a restart too");

    // A restore ends all grants, so the new cluster has no predecessor.
    let backup = folder.path().join("backup");
    assert_eq!(at(&serving, &["backup", backup.to_str().unwrap()]).0, Some(0));
    let restored = folder.path().join("restored");
    let words = ["restore", backup.to_str().unwrap(), "--allow-volatile-data", "--data"];
    assert!(tenure(&words).args([restored.to_str().unwrap()]).output().unwrap().status.success());
    assert_eq!(predecessors(&Server::start_on(&restored, &[])), Value::Null);
}
