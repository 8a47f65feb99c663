//! Which members accept each other's tickets.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use support::{Database, PATIENCE, Port, Server, init_three};
use tempfile::TempDir;
use tenure_client::{Claim, ClientCertFiles, Options, Session, Tls, TlsFiles};

use super::openssl::{Outcome, Ticket, resumed_handshakes};
use super::{operate, until};

/// The folders and reserved ports of three members. Each folder has the operator's certificate.
struct Voters {
    folders: [PathBuf; 3],
    ports: Vec<Port>,
    _parent: TempDir,
}

impl Voters {
    fn new() -> Voters {
        let (peers, list) = Port::of_voters();
        let mut voters = Voters::on(["--voters", &list]);
        voters.ports.extend(peers);
        voters
    }

    fn on(store: [&str; 2]) -> Voters {
        let parent = TempDir::new().unwrap();
        let ports = init_three(parent.path(), store).into();
        let folders = ["1", "2", "3"].map(|id| parent.path().join(id));
        for folder in &folders[1..] {
            std::os::unix::fs::symlink(folders[0].join("operator"), folder.join("operator")).unwrap();
        }
        Voters { folders, ports, _parent: parent }
    }
}

fn start(folders: &[PathBuf; 3]) -> [Server; 3] {
    let members = folders.each_ref().map(|folder| Server::of(folder));
    for member in &members {
        operate(member, &["list"]);
    }
    members
}

/// Gets a ticket from `issuer`, and waits until `other` accepts it.
fn shared_ticket(issuer: &Server, other: &Server) -> Ticket {
    let ticket = Ticket::of_operator(issuer);
    until(|| ticket.present(other) == Outcome::RESUMED);
    ticket
}

fn assert_keys_live_in_the_members_memory(folders: &[PathBuf; 3]) {
    let [one, two, three] = start(folders);
    let ticket = shared_ticket(&one, &two);
    until(|| ticket.present(&three) == Outcome::RESUMED);
    drop(one);
    let one = Server::of(&folders[0]);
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
    let database = Database::start().unwrap();
    assert_keys_live_in_the_members_memory(&Voters::on(["--store", &database.url()]).folders);
}

#[test]
fn rotated_keys_reach_the_members_that_resume() {
    let voters = Voters::new();
    let short = [("TENURE_TLS_TICKET_LIFETIME", "6s")];
    let [one, two] = [0, 1].map(|at| Server::of_with(&voters.folders[at], &short));
    let off = Server::of_with(&voters.folders[2], &[("TENURE_TLS_RESUMPTION", "false")]);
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
        let lines = Vec::from_iter(["insecure_plain_listener = true"].into_iter().chain(plain));
        fs::write(file, lines.join("\n")).unwrap();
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
    let port = Port::reserve();
    operate(&one, &["members", "add", "4", &port.address.to_string()]);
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
    let endpoints = [one.endpoint(), format!("https://127.0.0.1:{}", two.port())];
    let session = Session::connect(options(&endpoints)).await.unwrap();
    shared_ticket(&one, &two);
    let before = resumed_handshakes(&two);
    drop(one);
    session.claim(Claim::new("a", "me")).await.unwrap();
    assert!(resumed_handshakes(&two) > before);

    session.close().await;
    drop((two, three));
    let without_keys = Server::of(&voters.folders[0]);
    let endpoints = options(&[without_keys.endpoint()]).endpoints;
    tenure_client::fetch(&endpoints, (Some(&tls), None), "/metrics", PATIENCE).await.unwrap();
    assert_eq!(resumed_handshakes(&without_keys), 0);
}
