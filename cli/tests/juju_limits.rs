//! What the commands for Juju refuse to do without an explicit flag.

use std::fs;

use support::folder::exits;
use support::{Server, done, tenure};

const MODEL: &str = "8e6e52a5-6aca-4bd4-8e1f-3b0c6e9a7a11";

#[test]
fn load_test_sends_no_secret_to_an_unverified_server() {
    let member = Server::secured_with(&[("TENURE_JUJU_ENABLED", "true")]);
    let (token, port) = (member.path("operator/admin.token"), member.port().to_string());
    // 0.0.0.0 leads to the same member, but is no loopback address.
    for flags in [
        &["--hosts", "localhost", "--token-file", &token][..],
        &["--hosts", "0.0.0.0", "--password", "sesame"],
        &["--hosts", "0.0.0.0", "--password", "sesame", "--no-tls"],
    ] {
        let mut claimer = tenure(&["claimer", "--target", "juju", "--uuid", MODEL, "--port", &port]);
        claimer.args(["--sleep", "0s", "--duration", "1s"]).args(flags);
        let message = exits(2, claimer);
        assert!(message.contains("refusing to send") && message.contains("--ca"), "{message}");
    }
}

#[test]
fn import_stays_within_the_selected_namespace() {
    let node = Server::start();
    let (file, namespace) = (node.path("state.bin"), format!("application-leadership:{MODEL}"));
    let key = format!("{{namespace: application-leadership, model-uuid: {MODEL}, lease: mysql}}");
    let entry = "{holder: mysql/0, start: 0001-01-01T00:00:00Z, duration: 1h0m0s}";
    let time = "global-time: 0001-01-01T00:00:00Z";
    fs::write(&file, format!("version: 1\nentries:\n  ? {key}\n  : {entry}\n{time}\n")).unwrap();
    let import = |flags: &[&str]| {
        let mut command = node.command(&["juju", "import", &file]);
        command.args(flags).env("TENURE_NAMESPACE", "staging");
        command
    };
    assert!(exits(2, import(&[])).contains("--all-namespaces"));
    assert_eq!(node.done(&["count", "-n", &namespace]), "0\n");
    done(import(&["--all-namespaces"]));
    assert_eq!(node.done(&["count", "-n", &namespace]), "1\n");
}
