//! The PostgreSQL store, with the real binary and real PostgreSQL servers.

mod backups;
mod connecting;
mod dumps;
mod etcd_port;
mod failover;
mod first_start;
mod first_token;
mod juju;
mod leaseholders;
mod locks;
mod moving;
mod places;
mod revoked;
mod security;
mod tls;

use std::process::Command;

use serde_json::Value;
use support::Database;
use support::folder::{Folder, Member, until};

/// The severity and the message of one check of `doctor`. Other checks may fail on a test machine.
#[track_caller]
fn finding(mut doctor: Command, check: &str) -> (String, String) {
    let output = doctor.args(["--json", "--ttl", "1m"]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let found = report["findings"].as_array().unwrap().iter().find(|finding| finding["check"] == check);
    let text = |field| found.expect(check)[field].as_str().unwrap().to_owned();
    (text("severity"), text("message"))
}

/// Starts two development servers, and returns the leader first.
fn leader_and_follower(folder: &Folder, url: &str) -> (Member, Member) {
    let (mut first, mut second) = (folder.serve_store(url), folder.serve_store(url));
    until("a server leads", || {
        std::mem::swap(&mut first, &mut second);
        first.leads()
    });
    (first, second)
}

/// A URL that lists the standby first, so that servers have to look for the primary.
fn url_of_both(primary: &Database, standby: &Database) -> String {
    format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres", standby.port(), primary.port())
}
