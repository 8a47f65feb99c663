//! `tenure test-server`, on which the clients' test kits rely.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;

const TENURE: &str = env!("CARGO_BIN_EXE_tenure");

#[test]
fn test_server_asks_for_frequent_extends_and_leaves_nothing_behind() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Command::new(TENURE)
        .arg("test-server")
        .env("TMPDIR", folder.path())
        .env("TENURE_STORE_URL", "not a URL, and never read")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let line = BufReader::new(server.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let endpoint = line.strip_prefix("listening on ").unwrap();

    let granted = |args: &[&str]| -> Value {
        let flags = ["--json", "--patience", "30s", "--endpoints", endpoint];
        let output = Command::new(TENURE).args(args).args(flags).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    };
    assert_eq!(granted(&["claim", "a"])["extend_after_ms"], 100);
    assert_eq!(granted(&["acquire", "b"])["extend_after_ms"], 100);
    assert_eq!(granted(&["claim", "c", "d"])["grants"][1]["extend_after_ms"], 100);
    assert_eq!(folder.path().read_dir().unwrap().count(), 1);

    drop(server.stdin.take());
    assert!(server.wait().unwrap().success());
    assert_eq!(folder.path().read_dir().unwrap().count(), 0);
}
