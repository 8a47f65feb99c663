//! `tenure test-server`, on which the clients' test kits rely.

use serde_json::Value;
use support::{Server, done, tenure};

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
