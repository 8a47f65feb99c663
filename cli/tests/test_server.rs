//! `tenure test-server`, on which the clients' test kits rely.

use std::time::Duration;

use serde_json::Value;
use support::{Server, done, tenure};
use tenure_client::testing::TestServer;

#[test]
fn test_server_asks_for_frequent_extends_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = tenure(&["test-server"]);
    command.env("TMPDIR", folder.path()).env("TENURE_STORE_URL", "not a URL, and never read");
    let mut server = Server::spawn(command);

    let granted = |args: &[&str]| -> Value {
        done(server.command(args).args(["--json", "--patience", "30s"])).parse().unwrap()
    };
    assert_eq!(granted(&["claim", "a"])["extend_after_ms"], 100);
    assert_eq!(granted(&["acquire", "b"])["extend_after_ms"], 100);
    assert_eq!(granted(&["claim", "c", "d"])["grants"][1]["extend_after_ms"], 100);
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);

    server.child.stdin = None;
    assert!(server.wait().success());
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

#[test]
fn test_server_without_stdin_says_why_it_does_not_start() {
    let output = tenure(&["test-server"]).stdin(std::process::Stdio::null()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(output.stdout.is_empty(), "{output:?}");
    let message = String::from_utf8_lossy(&output.stderr);
    assert!(message.contains("not started") && message.contains("use --listen"), "{output:?}");
}

#[test]
fn test_server_leaves_nothing_if_stdin_closes_during_its_start() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = tenure(&["test-server"]);
    let output = command.env("TMPDIR", folder.path()).stdin(std::process::Stdio::piped()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(output.stdout.starts_with(b"listening on "), "{output:?}");
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}

#[tokio::test]
async fn attached_tests_have_their_own_namespaces() {
    let mut shared = Server::spawn(tenure(&["test-server", "--listen", "127.0.0.1:0"]));
    // A container has no stdin.
    shared.child.stdin = None;
    let lead = async || {
        let server = TestServer::attach(&format!(" http://{}/ ", shared.address)).unwrap();
        let session = server.session().await.unwrap();
        let term = session.election("leader").campaign().await.unwrap();
        assert!(session.get(server.namespace().unwrap().as_str(), "leader").await.unwrap().held.is_some());
        let refused = session.claim(tenure_client::Claim::new("lock", "me")).await.unwrap_err();
        assert!(refused.to_string().contains("TestServer::namespace"), "{refused}");
        (server, term)
    };
    let (first, term) = lead().await;
    let (second, _term) = tokio::time::timeout(Duration::from_secs(30), lead()).await.unwrap();
    first.lose("leader").await.unwrap();
    term.cancelled().await;
    assert!(first.stop().unwrap_err().to_string().contains("other tests share it"));
    drop(first);
    second.lose("leader").await.unwrap();
}

#[test]
fn attach_names_a_bad_address() {
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let closed = closed.local_addr().unwrap().to_string();
    let error = |address: &str| TestServer::attach(address).unwrap_err().to_string();
    assert!(error(&closed).starts_with(&format!("cannot reach {closed}")));
    assert!(error(&format!("https://{closed}")).contains("not one endpoint without TLS"));
}
