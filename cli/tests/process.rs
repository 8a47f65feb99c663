//! `tenure serve` as a process: startup output, signals, exit codes and restarts.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::sys::signal::Signal;
use serde_json::json;
use support::{Server, Session, http, post_request, program, tenure, token};

fn command(data: &Path) -> Command {
    let mut command = tenure(&["serve"]);
    command
        .args((!data.exists()).then_some("--first-start"))
        .env("TENURE_INSECURE_NO_AUTHENTICATION", "true")
        .env("TENURE_DATA", data)
        .env("TENURE_LISTEN", "127.0.0.1:0")
        .env("TENURE_ALLOW_VOLATILE_DATA", "true");
    command
}

fn claim(server: &Server, name: &str) -> String {
    let body = json!({"name": name, "holder": "h1", "ttl_ms": 60_000});
    let answer = http(server.clients(), &post_request("/v1/claim", &body));
    assert_eq!(answer.status, 200, "{answer:?}");
    token(&answer.json())
}

fn token_of(server: &Server, name: &str) -> String {
    token(&support::get(server.clients(), &format!("/v1/leases/default/{name}")).json()["held"])
}

/// Runs a server that must fail to start, and returns its exit code and stderr.
fn refused(command: &mut Command) -> (Option<i32>, String) {
    Server::try_spawn(command).err().expect("it never listened")
}

fn segments(data: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> =
        fs::read_dir(data.join("log")).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.file_name().unwrap().to_str().unwrap().starts_with("segment-"));
    files.sort();
    files
}

#[test]
fn signal_stops_gracefully_and_grants_survive() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    for signal in [Signal::SIGTERM, Signal::SIGINT] {
        let mut process = Server::spawn(command(&data));
        let held = claim(&process, &format!("of-{signal}"));
        let mut session = Session::open(process.clients());
        assert!(session.ask(r#"{"id":1,"call":{"count":{}}}"#)["reply"].is_object());
        process.signal(signal);
        let (frames, code) = session.rest();
        assert_eq!(frames[0]["push"]["going"]["why"], "this member is stopping");
        assert_eq!(code, Some(1001));
        assert_eq!(process.wait().code(), Some(0));
        let process = Server::spawn(command(&data));
        assert_eq!(token_of(&process, &format!("of-{signal}")), held);
    }
}

#[test]
fn grants_survive_sigkill() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let mut tokens = Vec::new();
    for round in 0..5 {
        let process = Server::spawn(command(&data));
        for (before, token) in tokens.iter().enumerate() {
            assert_eq!(&token_of(&process, &format!("round/{before}")), token);
        }
        let token = claim(&process, &format!("round/{round}"));
        let higher =
            tokens.last().is_none_or(|last: &String| last.parse::<u64>().unwrap() < token.parse().unwrap());
        assert!(higher, "tokens rise over restarts");
        tokens.push(token);
    }
}

#[test]
fn a_folder_in_use_names_the_process() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Server::spawn(command(&data));
    let (code, stderr) = refused(&mut command(&data));
    assert_eq!(code, Some(3));
    assert!(stderr.contains(&format!("pid {}", process.child.id())), "{stderr}");
    claim(&process, "still-serves");
}

#[test]
fn port_in_use_creates_no_folder() {
    let parent = tempfile::tempdir().unwrap();
    let process = Server::spawn(command(&parent.path().join("data")));
    let other = parent.path().join("other");
    let (code, stderr) = refused(command(&other).env("TENURE_LISTEN", &process.address));
    assert_eq!(code, Some(3), "{stderr}");
    assert!(stderr.contains("another process") && !other.exists(), "{stderr}");
}

#[test]
fn a_bad_file_at_sighup_changes_nothing_and_is_logged() {
    let parent = tempfile::tempdir().unwrap();
    let file = parent.path().join("tenure.toml");
    fs::write(&file, "log.level = \"info\"\n").unwrap();
    let process = Server::spawn(command(&parent.path().join("data")).env("TENURE_CONFIG", &file));
    let line = process.logged("leadership", 1);
    assert!(line.contains("leader=none") || line.contains("leader=1"), "{line}");
    let wait_for = |text| process.logged(text, 1);
    fs::write(&file, "log.levle = \"debug\"\n").unwrap();
    process.signal(Signal::SIGHUP);
    let line = wait_for("SIGHUP: invalid configuration");
    assert!(line.contains("did you mean") && line.contains("log.level"), "{line}");
    claim(&process, "still-serves");
    fs::write(&file, "log.level = \"debug\"\nmember = 1\n").unwrap();
    process.signal(Signal::SIGHUP);
    wait_for("SIGHUP: only log.level");
    let line = wait_for("SIGHUP: configuration reloaded");
    assert!(line.contains("log.level=debug"), "{line}");
}

#[test]
fn corrupt_log_is_reported_and_left_unchanged() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Server::spawn(command(&data));
    for number in 0..20 {
        claim(&process, &format!("l{number}"));
    }
    drop(process);
    let segment = segments(&data).remove(0);
    let file = fs::OpenOptions::new().read(true).write(true).open(&segment).unwrap();
    let mut byte = [0];
    // This offset is in the first batch, well inside the synced part.
    file.read_exact_at(&mut byte, 600).unwrap();
    file.write_all_at(&[byte[0] ^ 1], 600).unwrap();
    let before = fs::read(&segment).unwrap();
    let (code, stderr) = refused(&mut command(&data));
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stderr.contains(segment.to_str().unwrap()) && stderr.contains("byte"), "{stderr}");
    assert!(fs::read(&segment).unwrap() == before, "nothing was changed");
}

#[test]
fn torn_last_record_is_truncated_and_logged() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Server::spawn(command(&data));
    claim(&process, "a");
    drop(process);
    // Zero the last bytes to simulate a torn write. This loses a synced record, whereas a real torn
    // write would never have been acknowledged.
    let segment = segments(&data).remove(0);
    let bytes = fs::read(&segment).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    let file = fs::OpenOptions::new().write(true).open(&segment).unwrap();
    file.write_all_at(&[0; 4], end as u64 - 3).unwrap();
    let process = Server::spawn(command(&data));
    process.logged("THE LOG'S END WAS CUT", 1);
    claim(&process, "b");
}

#[test]
fn member_without_its_log_refuses_to_start() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Server::spawn(command(&data));
    claim(&process, "a");
    drop(process);
    for file in fs::read_dir(data.join("log")).unwrap() {
        fs::remove_file(file.unwrap().path()).unwrap();
    }
    let (code, stderr) = refused(&mut command(&data));
    assert_eq!(code, Some(1), "{stderr}");
    assert!(stderr.contains(data.join("log").to_str().unwrap()), "{stderr}");
}

#[test]
fn invalid_connections_cannot_flood_the_log() {
    let parent = tempfile::tempdir().unwrap();
    let mut process = Server::spawn(command(&parent.path().join("data")));
    for _ in 0..50 {
        let mut stream = support::connect(process.clients());
        stream.write_all(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n").unwrap();
        // The server may close or reset the connection.
        let _ = stream.read_to_end(&mut Vec::new());
    }
    let stderr = process.end(Signal::SIGTERM);
    let lines = stderr.lines().filter(|line| line.contains("does not use HTTP")).count();
    assert!((1..25).contains(&lines), "{lines} lines for 50 connections: {stderr}");
}

#[test]
fn a_wrong_configuration_is_a_usage_error() {
    let parent = tempfile::tempdir().unwrap();
    let (code, stderr) = refused(command(&parent.path().join("data")).env("TENURE_LISTEN", "0.0.0.0:0"));
    assert_eq!(code, Some(2));
    assert!(stderr.contains("--insecure-plain-listener"), "{stderr}");
    assert!(!parent.path().join("data").exists(), "nothing was created");
}

#[test]
fn missing_listen_address_is_a_temporary_failure() {
    let parent = tempfile::tempdir().unwrap();
    for setting in ["TENURE_LISTEN", "TENURE_PEER_LISTEN"] {
        let mut command = command(&parent.path().join("data"));
        // No machine has this address (RFC 5737). Binding it sends nothing.
        let (code, stderr) = refused(command.arg("--insecure-plain-listener").env(setting, "203.0.113.1:0"));
        assert_eq!(code, Some(3), "{stderr}");
        assert!(stderr.contains("this machine has no such address"), "{stderr}");
    }
}

#[test]
fn variables_of_a_kubernetes_service_are_ignored() {
    let parent = tempfile::tempdir().unwrap();
    let mut command = command(&parent.path().join("data"));
    command.env("TENURE_STORE_SERVICE_HOST", "127.0.0.1").env("TENURE_STORE_PORT", "tcp://127.0.0.1:1");
    claim(&Server::spawn(command), "a");
}

#[test]
fn data_folder_opens_after_fs_group_has_changed_it() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let token = claim(&Server::spawn(command(&data)), "a");
    for folder in [&data, &data.join("log"), &data.join("snapshots")] {
        fs::set_permissions(folder, fs::Permissions::from_mode(0o2770)).unwrap();
    }
    assert_eq!(token_of(&Server::spawn(command(&data)), "a"), token);
}

#[test]
fn connection_limit_may_be_a_million_and_follows_open_files() {
    let parent = tempfile::tempdir().unwrap();
    let plain = command(&parent.path().join("data"));
    let mut command = program("sh");
    command.args(["-c", r#"ulimit -n 1000; exec "$0" "$@""#]).arg(plain.get_program()).args(plain.get_args());
    command.envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.env("TENURE_LIMITS_CONNECTIONS", "1000000");
    let stderr = Server::spawn(command).end(Signal::SIGTERM);
    assert!(stderr.contains("wanted=1000000 fits=744") && stderr.contains("connections=744"), "{stderr}");
}

#[test]
fn logs_escape_invisible_characters() {
    for format in ["json", "text"] {
        let folder = tempfile::tempdir().unwrap();
        let audit = folder.path().join("audit");
        let mut command = command(&folder.path().join("a\u{202e}"));
        let mut node =
            Server::spawn(command.env("TENURE_LOG_FORMAT", format).env("TENURE_AUDIT_FILE", &audit));
        claim(&node, "b\u{e0041}");
        let logs = node.end(Signal::SIGTERM) + &fs::read_to_string(audit).unwrap();
        assert!(logs.contains(r"a\u202e") && logs.contains(r"b\udb40\udc41"), "{logs}");
        assert!(!logs.contains(['\u{202e}', '\u{e0041}']), "{logs}");
    }
}
