//! `tenure serve` as a process: startup output, signals, exit codes and restarts.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::SocketAddr;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Instant;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use support::{PATIENCE, Session, http, token, until};

/// A node in a process of its own.
struct Process {
    child: Child,
    address: SocketAddr,
}

fn command(data: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tenure"));
    command
        .arg("serve")
        .env_remove("TENURE_CONFIG")
        .env("TENURE_DATA", data)
        .env("TENURE_LISTEN", "127.0.0.1:0")
        .env("TENURE_ALLOW_VOLATILE_DATA", "true");
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

impl Process {
    fn start(command: &mut Command) -> Process {
        let mut child = command.spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let address = line.strip_prefix("listening on ").and_then(|address| address.trim_end().parse().ok());
        let Some(address) = address else {
            let _ = child.kill();
            panic!("{line:?}: {:?}", child.wait_with_output())
        };
        Process { child, address }
    }

    fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.child.id() as i32), signal).unwrap();
    }

    /// Waits for the exit, and returns the status and stderr.
    fn end(mut self) -> (ExitStatus, String) {
        let mut stderr = String::new();
        self.child.stderr.take().unwrap().read_to_string(&mut stderr).unwrap();
        (self.child.wait().unwrap(), stderr)
    }

    /// Kills the process. Unlike a power loss, this keeps unsynced writes.
    fn kill(self) {
        drop(self);
    }

    fn claim(&self, name: &str) -> String {
        let body = format!(r#"{{"name":"{name}","holder":"h1","ttl_ms":60000}}"#);
        let length = body.len();
        let head = "POST /v1/claim HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\n";
        let answer = http(self.address, &format!("{head}content-length: {length}\r\n\r\n{body}"));
        assert_eq!(answer.status, 200, "{answer:?}");
        token(&answer.json())
    }

    fn token_of(&self, name: &str) -> String {
        let get =
            format!("GET /v1/leases/default/{name} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
        token(&http(self.address, &get).json()["held"])
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a server that must fail to start, and returns its exit code and stderr.
fn refused(command: &mut Command) -> (Option<i32>, String) {
    let mut process =
        Process { child: command.spawn().unwrap(), address: SocketAddr::from(([0, 0, 0, 0], 0)) };
    until("it ends", || process.child.try_wait().unwrap().is_some());
    let mut listened = String::new();
    process.child.stdout.take().unwrap().read_to_string(&mut listened).unwrap();
    assert_eq!(listened, "", "it never listened");
    let (status, stderr) = process.end();
    (status.code(), stderr)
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
        let process = Process::start(&mut command(&data));
        let held = process.claim(&format!("of-{signal}"));
        let mut session = Session::open(process.address);
        assert!(session.ask(r#"{"id":1,"call":{"count":{}}}"#)["reply"].is_object());
        process.signal(signal);
        let (frames, code) = session.rest();
        assert_eq!(frames[0]["push"]["going"]["why"], "this member is stopping");
        assert_eq!(code, Some(1001));
        let (status, stderr) = process.end();
        assert_eq!(status.code(), Some(0), "{stderr}");
        let process = Process::start(&mut command(&data));
        assert_eq!(process.token_of(&format!("of-{signal}")), held);
        process.kill();
    }
}

#[test]
fn grants_survive_sigkill() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let mut tokens = Vec::new();
    for round in 0..5 {
        let process = Process::start(&mut command(&data));
        for (before, token) in tokens.iter().enumerate() {
            assert_eq!(&process.token_of(&format!("round/{before}")), token);
        }
        let token = process.claim(&format!("round/{round}"));
        let higher =
            tokens.last().is_none_or(|last: &String| last.parse::<u64>().unwrap() < token.parse().unwrap());
        assert!(higher, "tokens rise over restarts");
        tokens.push(token);
        process.kill();
    }
}

#[test]
fn a_folder_in_use_names_the_process() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Process::start(&mut command(&data));
    let (code, stderr) = refused(&mut command(&data));
    assert_eq!(code, Some(3));
    assert!(stderr.contains(&format!("pid {}", process.child.id())), "{stderr}");
    process.claim("still-serves");
    process.kill();
}

#[test]
fn port_in_use_creates_no_folder() {
    let parent = tempfile::tempdir().unwrap();
    let process = Process::start(&mut command(&parent.path().join("data")));
    let other = parent.path().join("other");
    let (code, stderr) = refused(command(&other).env("TENURE_LISTEN", process.address.to_string()));
    assert_eq!(code, Some(3), "{stderr}");
    assert!(stderr.contains("another process") && !other.exists(), "{stderr}");
    process.kill();
}

#[test]
fn a_bad_file_at_sighup_changes_nothing_and_is_logged() {
    let parent = tempfile::tempdir().unwrap();
    let file = parent.path().join("tenure.toml");
    fs::write(&file, "log.level = \"info\"\n").unwrap();
    let mut process = Process::start(command(&parent.path().join("data")).env("TENURE_CONFIG", &file));
    let mut lines = BufReader::new(process.child.stderr.take().unwrap()).lines();
    let line = lines.by_ref().map_while(Result::ok).find(|line| line.contains("leadership")).unwrap();
    assert!(line.contains("leader=none") || line.contains("leader=1"), "{line}");
    let began = Instant::now();
    let mut wait_for = |text: &str| loop {
        let line = lines.next().unwrap_or_else(|| panic!("the log ended without: {text}")).unwrap();
        // At level `debug`, the log may never pause.
        assert!(began.elapsed() < PATIENCE, "not logged: {text}");
        if line.contains(text) {
            break line;
        }
    };
    fs::write(&file, "log.levle = \"debug\"\n").unwrap();
    process.signal(Signal::SIGHUP);
    let line = wait_for("SIGHUP: invalid configuration");
    assert!(line.contains("did you mean") && line.contains("log.level"), "{line}");
    process.claim("still-serves");
    fs::write(&file, "log.level = \"debug\"\nmember = 1\n").unwrap();
    process.signal(Signal::SIGHUP);
    wait_for("SIGHUP: only log.level");
    let line = wait_for("SIGHUP: configuration reloaded");
    assert!(line.contains("log.level=debug"), "{line}");
    process.kill();
}

#[test]
fn corrupt_log_is_reported_and_left_unchanged() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Process::start(&mut command(&data));
    for number in 0..20 {
        process.claim(&format!("l{number}"));
    }
    process.kill();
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
    let process = Process::start(&mut command(&data));
    process.claim("a");
    process.kill();
    // Zero the last bytes to simulate a torn write. This loses a synced record, whereas a real torn
    // write would never have been acknowledged.
    let segment = segments(&data).remove(0);
    let bytes = fs::read(&segment).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap();
    let file = fs::OpenOptions::new().write(true).open(&segment).unwrap();
    file.write_all_at(&[0; 4], end as u64 - 3).unwrap();
    let mut process = Process::start(&mut command(&data));
    let mut stderr = BufReader::new(process.child.stderr.take().unwrap()).lines().map_while(Result::ok);
    assert!(stderr.any(|line| line.contains("THE LOG'S END WAS CUT")));
    process.claim("b");
    process.kill();
}

#[test]
fn member_without_its_log_refuses_to_start() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let process = Process::start(&mut command(&data));
    process.claim("a");
    process.kill();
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
    let process = Process::start(&mut command(&parent.path().join("data")));
    for _ in 0..50 {
        let mut stream = support::connect(process.address);
        stream.write_all(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n").unwrap();
        // The server may close or reset the connection.
        let _ = stream.read_to_end(&mut Vec::new());
    }
    process.signal(Signal::SIGTERM);
    let (status, stderr) = process.end();
    let lines = stderr.lines().filter(|line| line.contains("does not use HTTP")).count();
    assert!((1..25).contains(&lines), "{lines} lines for 50 connections: {stderr}");
    assert_eq!(status.code(), Some(0));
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
    Process::start(&mut command).claim("a");
}

#[test]
fn data_folder_opens_after_fs_group_has_changed_it() {
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let token = Process::start(&mut command(&data)).claim("a");
    for folder in [&data, &data.join("log"), &data.join("snapshots")] {
        fs::set_permissions(folder, fs::Permissions::from_mode(0o2770)).unwrap();
    }
    assert_eq!(Process::start(&mut command(&data)).token_of("a"), token);
}

#[test]
fn connection_limit_may_be_a_million_and_follows_open_files() {
    let parent = tempfile::tempdir().unwrap();
    let plain = command(&parent.path().join("data"));
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -n 1000; exec "$0" serve"#]).arg(plain.get_program());
    command.envs(plain.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.env("TENURE_LIMITS_CONNECTIONS", "1000000").stdout(Stdio::piped()).stderr(Stdio::piped());
    let process = Process::start(&mut command);
    process.signal(Signal::SIGTERM);
    let (_, stderr) = process.end();
    assert!(stderr.contains("wanted=1000000 fits=744") && stderr.contains("connections=744"), "{stderr}");
}

#[test]
fn logs_escape_invisible_characters() {
    for format in ["json", "text"] {
        let folder = tempfile::tempdir().unwrap();
        let audit = folder.path().join("audit");
        let mut command = command(&folder.path().join("a\u{202e}"));
        let node = Process::start(command.env("TENURE_LOG_FORMAT", format).env("TENURE_AUDIT_FILE", &audit));
        node.claim("b\u{e0041}");
        node.signal(Signal::SIGTERM);
        let logs = node.end().1 + &fs::read_to_string(audit).unwrap();
        assert!(logs.contains(r"a\u202e") && logs.contains(r"b\udb40\udc41"), "{logs}");
        assert!(!logs.contains(['\u{202e}', '\u{e0041}']), "{logs}");
    }
}
