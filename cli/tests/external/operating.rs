//! Runs the commands of docs/guide/operating.md as they are written.

use std::path::Path;
use std::process::Output;

use support::{Port, Server, init, program};
use tempfile::TempDir;

/// The step of a rolling restart that waits for a member, with this port in its URL, for the
/// member of the folder `tenure`.
fn readiness_script(port: u16) -> String {
    let page = include_str!("../../../docs/guide/operating.md");
    let mut scripts = page.split("```sh\n").skip(1).filter_map(|rest| rest.split("```").next());
    let script = scripts.find(|script| script.contains("b.example:7400/readyz")).expect("the step exists");
    script.replace("b.example:7400", &format!("localhost:{port}")).replace("/etc/tenure", "tenure")
}

/// Runs a script in `folder`. The exit code is 124 if the script does not end.
fn run(script: &str, folder: &Path) -> Output {
    let mut command = program("timeout");
    command.args(["30", "sh", "-c", script]).current_dir(folder);
    command.output().expect("it runs")
}

/// Without a credential, `/readyz` omits the details.
#[test]
fn wait_for_readiness_succeeds_or_gives_up() {
    let (parent, closed) = (TempDir::new().expect("a temporary folder"), Port::reserve());
    let member = Server::of(&init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]));
    let script = readiness_script(member.port());
    let output = run(&script, parent.path());
    assert!(output.status.success(), "{output:?}");

    let script = readiness_script(closed.address.port());
    let output = run(&script.replace("--retry 120", "--retry 1"), parent.path());
    assert_eq!(output.status.code(), Some(7), "curl cannot connect: {output:?}");
}
