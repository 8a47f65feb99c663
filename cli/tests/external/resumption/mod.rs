//! TLS session resumption with real members. The clients are OpenSSL and the Rust client.

mod clusters;
mod openssl;

use std::fs;

use nix::sys::signal::Signal;
use openssl::{Outcome, Ticket};
use serde_json::Value;
use support::{PATIENCE, Server, init, until_within};

#[track_caller]
fn until(condition: impl FnMut() -> bool) {
    until_within(3 * PATIENCE, "the ticket has the expected effect", condition);
}

/// Runs a command as the operator, and returns its output.
fn operate(member: &Server, args: &[&str]) -> Vec<u8> {
    let output = member.operator(args).args(["--patience", "60s"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    output.stdout
}

#[test]
fn ticket_keeps_the_identity_and_allows_no_early_data() {
    let member = Server::secured();
    let ticket = Ticket::of_operator(&member);
    assert!(ticket.transcript.contains("Max Early Data: 0"), "{}", ticket.transcript);
    assert_eq!(ticket.present(&member), Outcome::RESUMED);
    assert_eq!(openssl::resumed_handshakes(&member), 1);
    assert_eq!(ticket.present(&Server::secured()), Outcome::DECLINED, "another cluster");
}

#[test]
fn setting_turns_resumption_off() {
    let member = Server::secured_with(&[("TENURE_TLS_RESUMPTION", "false")]);
    assert!(!Ticket::of_operator(&member).was_issued());
}

#[test]
fn ticket_does_not_keep_a_revoked_token_valid() {
    let member = Server::secured();
    let file = member.path("app.token");
    let created =
        operate(&member, &["token", "create", "app", "--role", "auditor", "--json", "--out", &file]);
    let created: Value = serde_json::from_slice(&created).unwrap();
    let token = fs::read_to_string(file).unwrap();
    let ticket = Ticket::of_token(&member, &token);
    let refused = Outcome { is_resumed: true, is_authenticated: false };
    assert_eq!(ticket.present_with(&member, Some(&token)), Outcome::RESUMED);
    assert_eq!(ticket.present(&member), refused, "the ticket alone grants nothing");
    operate(&member, &["token", "revoke", created["id"].as_str().unwrap()]);
    until(|| ticket.present_with(&member, Some(&token)) == refused);
}

#[test]
fn ticket_ends_when_its_ca_is_removed() {
    let member = Server::secured();
    let other = init(&member.folder.join("other"), &[]);
    let [ours, theirs] =
        [&member.folder, &other].map(|it| fs::read_to_string(it.join("ca/client.crt")).unwrap());
    let trust = |cas: String, reloads| {
        fs::write(member.path("ca/client.crt"), cas).unwrap();
        member.signal(Signal::SIGHUP);
        member.logged("loaded new certificates", reloads);
    };
    trust(format!("{ours}{theirs}"), 1);
    let ticket = Ticket::of_operator(&member);
    trust(format!("{theirs}\n{ours}"), 2);
    assert_eq!(ticket.present(&member), Outcome::RESUMED, "the CAs are the same");
    trust(theirs, 3);
    assert_eq!(ticket.present(&member), Outcome::DECLINED);
}
