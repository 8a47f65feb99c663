//! `tenure join`: a token admits one specific member, once.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use support::{Cluster, Port, Server, tenure};

use crate::common::steps;

/// A new member's data folder and reserved peer port.
pub(crate) struct Newcomer {
    pub(crate) data: PathBuf,
    pub(crate) address: SocketAddr,
    _held: Port,
    serving: Option<Server>,
}

impl Newcomer {
    pub(crate) fn new(parent: &Path, name: &str) -> Newcomer {
        let held = Port::reserve();
        let address = held.address;
        Newcomer { data: parent.join(name), address, _held: held, serving: None }
    }

    /// Builds the `tenure join` command.
    fn command(&self, token: &str) -> Command {
        let address = self.address.to_string();
        let data = self.data.to_str().unwrap();
        tenure(&["join", "--dev", "--data", data, "--address", &address, "--token", token])
    }

    /// Joins, and returns the exit code and stderr.
    pub(crate) fn join(&self, token: &str, more: &[&str]) -> (Option<i32>, String) {
        let output = self.command(token).args(more).output().unwrap();
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    }

    #[track_caller]
    fn refused(&self, token: &str, code: i32, parts: &[&str]) {
        let (found, stderr) = self.join(token, &["--patience", "100ms"]);
        assert_eq!(found, Some(code), "{stderr}");
        assert!(parts.iter().all(|part| stderr.contains(part)), "{parts:?} are not in: {stderr}");
    }

    /// Starts or restarts the server, and returns its client address.
    pub(crate) fn serve(&mut self) -> SocketAddr {
        self.stop();
        let peers = self.address.to_string();
        let serving = Server::start_on(&self.data, &["--peer-listen", &peers]);
        self.serving.insert(serving).clients()
    }

    /// The running server.
    pub(crate) fn serving(&self) -> &Server {
        self.serving.as_ref().unwrap()
    }

    fn stop(&mut self) {
        self.serving = None;
    }
}

fn invite(cluster: &Cluster, id: &str) -> String {
    invited(&cluster.done(&["members", "invite", id, "--json"]), id)
}

/// Creates a join token through the given server.
pub(crate) fn invite_at(serving: &Server, id: &str) -> String {
    invited(&serving.done(&["members", "invite", id, "--json"]), id)
}

fn invited(printed: &str, id: &str) -> String {
    let printed: Value = serde_json::from_str(printed).unwrap();
    assert_eq!((&printed["member"], &printed["expires_in_ms"]), (&id.into(), &3_600_000.into()));
    printed["token"].as_str().unwrap().to_owned()
}

#[test]
fn join_token_admits_one_member_once() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(folder.path(), 3, 0);
    cluster.done(&["claim", "a", "--holder", "h1", "--ttl", "10m"]);
    let token = invite(&cluster, "4");
    let mut new = Newcomer::new(folder.path(), "new");
    let (code, stderr) = new.join(&token, &[]);
    assert!(code == Some(0) && stderr.contains("`tenure serve --dev --data "), "{stderr}");
    // A retry with the same folder succeeds, as it must after a lost response.
    assert_eq!(new.join(&token, &[]).0, Some(0));
    let other = Newcomer::new(folder.path(), "other");
    other.refused(&token, 1, &["already used", "member 4", "members invite 5"]);
    assert!(!other.data.exists(), "a refused join leaves no folder");

    let clients = new.serve().to_string();
    support::until("the new member has caught up", || {
        let counted = tenure(&["count"]).args(["--endpoints", &clients]).output().unwrap();
        counted.stdout == b"1\n"
    });
    support::until("the identity file records the first start", || {
        std::fs::read_to_string(new.data.join("identity.toml")).unwrap().contains("begun = true")
    });
    new.refused(&token, 3, &["is in use by the process"]);
    new.stop();
    new.refused(&token, 1, &["the token was already used: ", "has run already", "tenure serve"]);

    // A restart reads the identity from the folder, without flags.
    new.serve();
    support::until("the member has caught up again", || {
        cluster.done(&["members", "list"]).contains(&format!("4\tobserver\t{}\t0\t", new.address))
    });
    new.stop();
    cluster.done(&["members", "remove", "4"]);
    other.refused(&token, 1, &["member 4 was removed", "such as 5"]);
    let stderr = cluster.refused(&["members", "invite", "4"]);
    assert!(stderr.contains("member 4 was removed") && stderr.contains("such as 5"), "{stderr}");
    let stderr = cluster.refused(&["members", "invite", "1"]);
    assert!(stderr.contains("member 1 already exists"), "{stderr}");
}

#[test]
fn invalid_foreign_or_expired_token_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(folder.path(), 1, 0);
    let token = invite(&cluster, "2");
    let new = Newcomer::new(folder.path(), "new");
    new.refused("abc", 2, &["tenure-join-"]);
    new.refused(&token[..80], 2, &["the token was cut or altered", "members invite"]);
    let data = new.data.to_str().unwrap();
    let nowhere = ["join", "--dev", "--data", data, "--address", "nowhere", "--token", &token];
    let stderr = String::from_utf8(tenure(&nowhere).output().unwrap().stderr).unwrap();
    assert!(stderr.contains("\"nowhere\"") && stderr.contains("--address"), "{stderr}");
    assert!(!new.data.exists(), "nothing was created");

    // A folder of another cluster, then a folder with unrelated content.
    let elsewhere = tempfile::tempdir().unwrap();
    let others = Cluster::start_with(elsewhere.path(), 1, 0);
    let theirs = invite(&others, "2");
    assert_eq!(new.join(&theirs, &[]).0, Some(0));
    new.refused(&token, 1, &["member 2 of cluster ", "name the right folder"]);
    let strange = Newcomer::new(folder.path(), "strange");
    std::fs::create_dir(&strange.data).unwrap();
    std::fs::write(strange.data.join("notes"), "x").unwrap();
    strange.refused(&token, 2, &["not empty", "\"notes\"", "nothing was changed"]);

    // The token's cluster is unreachable.
    others.end(nix::sys::signal::Signal::SIGTERM);
    let late = Newcomer::new(folder.path(), "late");
    late.refused(&theirs, 3, &["member 1 at 127.0.0.1:", "nothing was changed", "try again"]);
    assert!(!late.data.exists());

    let brief = cluster.done(&["members", "invite", "2", "--expires", "1s"]);
    let brief = brief.trim_end();
    // Until the token expires, the invalid address causes a usage error.
    let data = late.data.to_str().unwrap();
    let words = ["join", "--dev", "--data", data, "--address", "nowhere", "--token", brief];
    support::until("the token has expired", || tenure(&words).output().unwrap().status.code() == Some(1));
    late.refused(brief, 1, &["expired", "clock", "members invite"]);
    assert!(!late.data.exists());
}

#[test]
fn server_may_start_before_the_join() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(folder.path(), 1, 0);
    let id = cluster.cluster_id();
    for (member, runs) in [("2", true), ("3", false)] {
        let mut new = Newcomer::new(folder.path(), member);
        let peers = new.address.to_string();
        let flags = ["--peer-join", "--cluster", &id, "--member", member, "--peer-listen", &peers];
        new.serving = Some(Server::start_on(&new.data, &flags));
        if !runs {
            new.stop();
        }
        let token = invite(&cluster, member);
        let (code, stderr) = new.join(&token, &[]);
        assert_eq!(code, Some(0), "{stderr}");
        if !runs {
            new.serve();
        }
        let row = format!("{member}\tobserver\t{peers}\t0\t");
        support::until("the member has caught up", || cluster.done(&["members", "list"]).contains(&row));
    }
}

#[test]
fn an_address_without_a_listener_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = Cluster::start_with(folder.path(), 1, 0);
    let new = Newcomer::new(folder.path(), "new");
    let config = folder.path().join("new.toml");
    std::fs::write(&config, "data = \"new\"\npeer.listen = \"127.0.0.1:1\"\n").unwrap();
    let token = invite(&cluster, "2");
    let (code, stderr) = new.join(&token, &["--config", config.to_str().unwrap()]);
    assert!(code == Some(2) && stderr.contains("127.0.0.1:1"), "{code:?} {stderr}");
    assert!(!new.data.exists());
}

mod slow {
    use super::*;

    #[test]
    fn killed_join_is_complete_or_can_be_repeated() {
        let folder = tempfile::tempdir().unwrap();
        let cluster = Cluster::start_with(folder.path(), 1, 0);
        // Each step needs a new member, because ids are never reused.
        let new = |step: u32| Newcomer::new(folder.path(), &format!("new-{step}"));
        let mut tokens = std::collections::BTreeMap::new();
        let mut joining = std::collections::BTreeMap::new();
        let steps = steps::killed_at_each_step(
            |step| {
                let id = (step + 1).to_string();
                tokens.insert(step, invite(&cluster, &id));
                joining.insert(step, new(step));
                joining[&step].command(&tokens[&step])
            },
            |_| {},
        );
        assert!(steps > 15, "{steps}");
        for step in 1..=steps {
            let (new, id) = (&joining[&step], (step + 1).to_string());
            let data = new.data.to_str().unwrap();
            let served = new.data.exists().then(|| steps::try_serve(&["serve", "--dev", "--data", data]));
            if let Some(Ok(_)) = served {
                let is_member = cluster.done(&["members", "list"]).contains(&format!("\n{id}\tobserver\t"));
                assert!(is_member, "step {step}: the server runs but is not a member");
            } else {
                if let Some(Err((code, stderr))) = served {
                    assert!(code == Some(1) && stderr.contains("`tenure join`"), "step {step}: {stderr}");
                }
                let (code, stderr) = new.join(&tokens[&step], &[]);
                assert_eq!(code, Some(0), "step {step}: {stderr}");
            }
            cluster.done(&["members", "remove", &id]);
        }
    }
}
