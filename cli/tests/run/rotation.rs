//! Three replicas of `tenure run`, whose credential is replaced three times.

use std::fs;
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use member::setup::join::wall_seconds;
use serde_json::Value;
use support::{Server, done, until};

use crate::common::runs::RunProcess;
use crate::tokens::{by_token, certify_until, cluster_of};

const TTL_MS: u64 = 12_000;
const CERTIFICATE_SECONDS: u64 = 5;

fn operate(member: &Server, args: &[&str]) -> String {
    done(member.operator(args).args(["--patience", "20s"]))
}

fn grant(member: &Server) -> Value {
    let output = member.operator(&["get", "job", "--json", "--patience", "20s"]).output().unwrap();
    serde_json::from_slice::<Value>(&output.stdout).unwrap()["held"].take()
}

fn connected_waiters(member: &Server) -> Vec<String> {
    let queue = operate(member, &["queue", "job"]);
    let connected = queue.lines().filter(|line| line.contains("\tconnected\t"));
    connected.map(|line| line.split('\t').nth(1).unwrap().to_owned()).collect()
}

/// `rotate` returns when the previous credential is invalid.
fn assert_no_disruption(member: &Server, replica: impl Fn(&[&str]) -> Command, mut rotate: impl FnMut()) {
    let ttl = format!("{TTL_MS}ms");
    let mut runs = Vec::new();
    for holder in ["a", "b", "c", "last"] {
        let args =
            ["run", "job", "--holder", holder, "--ttl", &ttl, "--patience", "20s", "--", "sleep", "600"];
        // The last credential stays valid. A replica that loses its place returns behind that waiter.
        let mut command = if holder == "last" { member.operator(&args) } else { replica(&args) };
        runs.push(RunProcess::of(&mut command));
        until("it holds or waits", || {
            !grant(member).is_null() && connected_waiters(member).len() == runs.len() - 1
        });
    }
    let token = grant(member)["token"].take();
    for _ in 0..3 {
        rotate();
    }
    let rotated_ms = grant(member)["held_for_ms"].as_u64().unwrap();
    let mut waiters = Vec::new();
    until("the holder extends", || {
        for run in &mut runs {
            assert!(!run.has_ended(), "{}", run.stderr());
        }
        let held = grant(member);
        assert_eq!(held["token"], token);
        let end_ms = held["held_for_ms"].as_u64().unwrap() + held["remaining_ms"].as_u64().unwrap();
        waiters = connected_waiters(member);
        end_ms > rotated_ms + TTL_MS && waiters.len() == 3
    });
    assert_eq!(waiters, ["b", "c", "last"]);
}

#[test]
fn replicas_outlast_their_tokens() {
    let member = Server::secured();
    let file = member.path("app.token");
    let issue = || {
        let staged = member.path("new.token");
        let id =
            operate(&member, &["token", "create", "job", "--role", "app", "-n", "default", "--out", &staged]);
        fs::rename(staged, &file).unwrap();
        id
    };
    let mut id = issue();
    let rotate = || {
        let old = std::mem::replace(&mut id, issue());
        operate(&member, &["token", "revoke", old.trim()]);
        until("the waiters return", || connected_waiters(&member).len() == 3);
    };
    assert_no_disruption(&member, |args| by_token(&member, &file, args), rotate);
}

#[test]
fn unusable_token_file_is_reported() {
    let member = Server::secured();
    let file = member.path("operator/admin.token");
    let mut run = RunProcess::of(&mut by_token(
        &member,
        &file,
        &["run", "job", "--patience", "20s", "--", "sleep", "600"],
    ));
    until("it holds", || !grant(&member).is_null());
    for (content, cause) in
        [(&fs::read(&file).unwrap()[..40], "no complete token"), (b"\xff\xfet\0e\0", "not UTF-8")]
    {
        fs::write(&file, content).unwrap();
        until(cause, || run.stderr().lines().any(|line| line.contains("TOKEN_FILE") && line.contains(cause)));
    }
    assert!(!run.has_ended());
}

#[test]
fn replicas_outlast_their_certificates() {
    let member = Server::secured();
    let uri = format!("tenure://{}/app/default/job", cluster_of(&member));
    let issue = || certify_until(&member, &uri, wall_seconds() + CERTIFICATE_SECONDS);
    let replica = |args: &[&str]| {
        let mut command = member.command(args);
        command.env("TENURE_CERT", member.path("own.crt")).env("TENURE_KEY", member.path("own.key"));
        command
    };
    let rotate = || {
        let expiry = wall_seconds() + CERTIFICATE_SECONDS;
        until("the certificate expires", || wall_seconds() > expiry);
    };
    issue();
    std::thread::scope(|scope| {
        let (_running, ended) = mpsc::channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(Duration::from_millis(500)) == Err(RecvTimeoutError::Timeout) {
                issue();
            }
        });
        assert_no_disruption(&member, replica, rotate);
    });
}
