//! Which members accept each other's tickets.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::TempDir;
use tenure_client::{Claim, ClientCertFiles, Options, Session, Tls, TlsFiles};
use tokio::net::TcpSocket;

use super::openssl::{Outcome, Ticket, resumed_handshakes};
use super::{operate, until};
use crate::secured::{Member, PATIENCE, hold, init};

/// Creates the folders of three members. Each has the operator's certificate.
fn folders(parent: &Path, store: [&str; 2]) -> [PathBuf; 3] {
    let listen = ["--listen", "127.0.0.1:0"];
    let first = init(&parent.join("1"), &[listen, store].concat());
    let [second, third] = ["2", "3"].map(|id| {
        let folder =
            init(&parent.join(id), &[listen, ["--node", id], ["--from", first.to_str().unwrap()]].concat());
        std::os::unix::fs::symlink(first.join("operator"), folder.join("operator")).unwrap();
        folder
    });
    [first, second, third]
}

/// The folders and reserved peer ports of three Raft voters.
struct Voters {
    folders: [PathBuf; 3],
    _resources: (TempDir, [TcpSocket; 3]),
}

impl Voters {
    fn new() -> Voters {
        let (parent, ports) = (TempDir::new().unwrap(), [hold(), hold(), hold()]);
        let [a, b, c] = ports.each_ref().map(|port| port.local_addr().unwrap());
        let folders = folders(parent.path(), ["--voters", &format!("1={a},2={b},3={c}")]);
        Voters { folders, _resources: (parent, ports) }
    }
}

fn start(folders: &[PathBuf; 3]) -> [Member; 3] {
    let members = folders.each_ref().map(|folder| Member::of(folder));
    for member in &members {
        operate(member, &["list"]);
    }
    members
}

/// Gets a ticket from `issuer`, and waits until `other` accepts it.
fn shared_ticket(issuer: &Member, other: &Member) -> Ticket {
    let ticket = Ticket::of_operator(issuer);
    until(|| ticket.present(other) == Outcome::RESUMED);
    ticket
}

fn assert_keys_live_in_the_members_memory(folders: &[PathBuf; 3]) {
    let [one, two, three] = start(folders);
    let ticket = shared_ticket(&one, &two);
    until(|| ticket.present(&three) == Outcome::RESUMED);
    drop(one);
    let one = Member::of(&folders[0]);
    until(|| ticket.present(&one) == Outcome::RESUMED);

    drop((one, two, three));
    let [one, two, _three] = start(folders);
    shared_ticket(&two, &one);
    assert_eq!(ticket.present(&one), Outcome::DECLINED, "no key was stored");
}

#[test]
fn raft_members_share_keys_in_memory() {
    assert_keys_live_in_the_members_memory(&Voters::new().folders);
}

#[test]
fn postgres_servers_share_keys_in_memory() {
    let (parent, database) = (TempDir::new().unwrap(), database::temporary::Server::start().unwrap());
    assert_keys_live_in_the_members_memory(&folders(parent.path(), ["--store", &database.url()]));
}

#[test]
fn rotated_keys_reach_the_members_that_resume() {
    let voters = Voters::new();
    let short = [("TENURE_TLS_TICKET_LIFETIME", "6s")];
    let [one, two] = [0, 1].map(|at| Member::of_with(&voters.folders[at], &short));
    let off = Member::of_with(&voters.folders[2], &[("TENURE_TLS_RESUMPTION", "false")]);
    let is_shared = || Ticket::of_operator(&one).present(&two) == Outcome::RESUMED;
    until(is_shared);
    // A key is replaced long before its tickets expire.
    let first = Ticket::of_operator(&one);
    assert_eq!(first.present(&off), Outcome::DECLINED);
    until(|| first.present(&one) == Outcome::DECLINED);
    until(is_shared);
}

#[test]
fn keys_are_not_shared_without_peer_tls() {
    let voters = Voters::new();
    for file in voters.folders.iter().map(|folder| folder.join("tenure.toml")) {
        let text = fs::read_to_string(&file).unwrap();
        let plain = text.lines().filter(|line| !line.contains("/peer.") && *line != "[peer.tls]");
        fs::write(file, plain.collect::<Vec<_>>().join("\n")).unwrap();
    }
    let [one, two, _three] = start(&voters.folders);
    let ticket = shared_ticket(&one, &one);
    // There is no event to wait for. An exchange would have started eight times by now.
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(ticket.present(&two), Outcome::DECLINED);
}

#[test]
fn removal_of_a_member_replaces_the_keys() {
    let voters = Voters::new();
    let [one, two, three] = start(&voters.folders);
    let ticket = shared_ticket(&three, &one);
    // An observer that never starts is enough: any removal counts.
    let port = hold();
    operate(&one, &["members", "add", "4", &port.local_addr().unwrap().to_string()]);
    assert_eq!(ticket.present(&one), Outcome::RESUMED);
    operate(&one, &["members", "remove", "4"]);
    for member in [&one, &two, &three] {
        until(|| ticket.present(member) == Outcome::DECLINED);
    }
    shared_ticket(&one, &two);
}

#[tokio::test(flavor = "multi_thread")]
async fn rust_client_resumes_after_a_failover_and_falls_back() {
    let voters = Voters::new();
    let [one, two, three] = start(&voters.folders);
    let [ca, cert, key] =
        ["ca/client.crt", "operator/admin.crt", "operator/admin.key"].map(|name| one.folder.join(name));
    let tls = Tls::load(TlsFiles { ca, own: Some(ClientCertFiles { cert, key }) }).unwrap();
    let options = |endpoints: &[String]| Options {
        tls: Some(tls.clone()),
        deadline: 3 * PATIENCE,
        connect_timeout: PATIENCE,
        ..Options::new(endpoints.iter().map(|endpoint| endpoint.parse().unwrap()).collect())
    };
    // The second member has another host, which the first member's certificate names too.
    let endpoints = [one.endpoint(), format!("https://127.0.0.1:{}", two.port)];
    let session = Session::connect(options(&endpoints)).await.unwrap();
    shared_ticket(&one, &two);
    let before = resumed_handshakes(&two);
    drop(one);
    session.claim(Claim::new("a", "me")).await.unwrap();
    assert!(resumed_handshakes(&two) > before);

    session.close().await;
    drop((two, three));
    let without_keys = Member::of(&voters.folders[0]);
    let endpoints = options(&[without_keys.endpoint()]).endpoints;
    tenure_client::fetch(&endpoints, (Some(&tls), None), "/metrics", PATIENCE).await.unwrap();
    assert_eq!(resumed_handshakes(&without_keys), 0);
}
