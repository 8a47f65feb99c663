//! Runs servers and commands in a test's own folder.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

pub(crate) use database::temporary::Server as Database;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;
use tempfile::{NamedTempFile, TempDir};

use crate::steps::tenure;

/// The timeout for any expected event.
const PATIENCE: Duration = Duration::from_secs(90);

/// Waits for a condition.
#[track_caller]
pub(crate) fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !is_so() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Runs a command that must succeed, and returns its stdout.
#[track_caller]
pub(crate) fn done(mut command: Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a command that must exit with `code`, and returns all its output.
#[track_caller]
pub(crate) fn exits(code: i32, mut command: Command) -> String {
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A server that starts unexpectedly stops when its stdin closes.
    let stdin = child.stdin.take();
    std::thread::spawn(move || {
        std::thread::sleep(PATIENCE);
        drop(stdin);
    });
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{command:?}: {text}");
    text
}

/// The severity and the message of one check of `doctor`. Other checks may fail on a test machine.
#[track_caller]
pub(crate) fn finding(mut doctor: Command, check: &str) -> (String, String) {
    let output = doctor.args(["--json", "--ttl", "1m"]).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let found = report["findings"].as_array().unwrap().iter().find(|finding| finding["check"] == check);
    let text = |field| found.expect(check)[field].as_str().unwrap().to_owned();
    (text("severity"), text("message"))
}

/// The fencing token in the output of `claim` or `acquire`.
pub(crate) fn token(output: &str) -> u64 {
    output.split('\t').next().unwrap().parse().expect(output)
}

/// Builds a command from the words of `line`, without the user's own PostgreSQL settings.
fn command_in(folder: &Path, line: &str) -> Command {
    let mut command = tenure(&line.split_whitespace().collect::<Vec<_>>());
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("PG")) {
        command.env_remove(name);
    }
    command.current_dir(folder).env("HOME", folder);
    command
}

/// The working directory of a test's commands.
pub(crate) struct Folder(TempDir);

impl Folder {
    pub(crate) fn new() -> Folder {
        Folder(TempDir::new().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn command(&self, line: &str) -> Command {
        command_in(self.0.path(), line)
    }

    /// A `serve` command on a free port. The server stops when its stdin closes.
    pub(crate) fn serve_command(&self, flags: &str) -> Command {
        self.command(&format!("serve --listen 127.0.0.1:0 --until-stdin-ends {flags}"))
    }

    /// Starts a development server on the store at `url`, and waits until it is ready.
    pub(crate) fn serve_store(&self, url: &str) -> Server {
        let server = self.serve(&format!("--dev --store {url}"));
        server.wait_until_ready();
        server
    }

    /// Starts a server from a folder that `init` or `restore` made. Its commands use the first
    /// operator's certificate, from the folder `tenure`.
    pub(crate) fn serve_secured(&self, folder: &str) -> Server {
        let mut server = self.serve(&format!("--config {folder}/tenure.toml --peer-listen 127.0.0.1:0"));
        server.endpoint = format!("https://{} --ca tenure/ca/client.crt", server.endpoint);
        server.credential = "--cert tenure/operator/admin.crt --key tenure/operator/admin.key";
        server
    }

    /// Starts a server, and returns once it listens.
    pub(crate) fn serve(&self, flags: &str) -> Server {
        let log = NamedTempFile::new().unwrap();
        let mut command = self.serve_command(flags);
        command.stdin(Stdio::piped()).stderr(log.reopen().unwrap());
        let mut process = Process::spawn(command);
        let line = process.line();
        let Some(address) = line.trim_end().strip_prefix("listening on ") else {
            panic!("{}", fs::read_to_string(&log).unwrap())
        };
        Server { process, endpoint: address.to_owned(), credential: "", folder: self.path(""), log }
    }
}

/// A background process, which is killed with SIGKILL on drop.
pub(crate) struct Process(Child);

impl Process {
    pub(crate) fn spawn(mut command: Command) -> Process {
        Process(command.stdout(Stdio::piped()).spawn().unwrap())
    }

    /// Waits for the first line of its stdout.
    pub(crate) fn line(&mut self) -> String {
        let mut line = String::new();
        BufReader::new(self.0.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        line
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended by itself.
        drop(self.0.kill().and_then(|()| self.0.wait()));
    }
}

/// A running `tenure serve`, which is killed with SIGKILL on drop.
pub(crate) struct Server {
    process: Process,
    /// The value of `--endpoints`, followed by `--ca` if the server has TLS.
    endpoint: String,
    /// The flags with which commands authenticate.
    pub(crate) credential: &'static str,
    folder: PathBuf,
    log: NamedTempFile,
}

impl Server {
    /// Builds a command against this server.
    pub(crate) fn command(&self, line: &str) -> Command {
        let patience = if line.contains("--patience") { "" } else { "--patience 60s" };
        command_in(
            &self.folder,
            &format!("{line} {patience} --endpoints {} {}", self.endpoint, self.credential),
        )
    }

    /// The URL of a server with TLS.
    pub(crate) fn url(&self) -> &str {
        self.endpoint.split(' ').next().unwrap()
    }

    /// Claims a lease for longer than any test runs, and returns its fencing token.
    #[track_caller]
    pub(crate) fn claim(&self, name: &str) -> u64 {
        token(&done(self.command(&format!("claim {name} --holder first --ttl 10m"))))
    }

    #[track_caller]
    pub(crate) fn json(&self, line: &str) -> Value {
        serde_json::from_str(&done(self.command(&format!("{line} --json")))).unwrap()
    }

    /// The fencing token of a lease, if it is held.
    #[track_caller]
    pub(crate) fn held(&self, name: &str) -> Option<u64> {
        Some(self.json(&format!("get {name}"))["held"]["token"].as_str()?.parse().unwrap())
    }

    /// The body of an HTTP response, from a server without TLS.
    pub(crate) fn get(&self, path: &str) -> String {
        let mut stream = TcpStream::connect(&self.endpoint).unwrap();
        stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: localhost\r\n\r\n").as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response.split_once("\r\n\r\n").unwrap().1.to_owned()
    }

    /// Whether exactly one acquire is pending at this server.
    pub(crate) fn has_one_acquire(&self) -> bool {
        self.get("/metrics").lines().any(|line| line == "tenure_acquires 1")
    }

    pub(crate) fn readiness(&self) -> Value {
        serde_json::from_str(&self.get("/readyz")).unwrap()
    }

    /// Waits until the server is ready, and returns its id.
    pub(crate) fn wait_until_ready(&self) -> String {
        let mut id = None;
        until("the server is ready", || {
            id = self.readiness()["member"].as_str().map(str::to_owned);
            id.is_some()
        });
        id.unwrap()
    }

    pub(crate) fn leads(&self) -> bool {
        let status = self.readiness();
        status["ready"] == true && status["member"] == status["leader"]
    }

    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    /// Stops the server with SIGTERM, and expects a clean exit.
    pub(crate) fn stop(mut self) {
        kill(Pid::from_raw(self.process.0.id() as i32), Signal::SIGTERM).unwrap();
        // `wait` would close stdin, which counts as a second signal.
        let _stdin = self.process.0.stdin.take();
        assert!(self.process.0.wait().unwrap().success());
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The test runner shows this only after a failure.
        println!("log of {}:\n{}", self.endpoint, self.log());
    }
}

/// Starts two development servers, and returns the leader first.
pub(crate) fn leader_and_follower(folder: &Folder, url: &str) -> (Server, Server) {
    let (mut first, mut second) = (folder.serve_store(url), folder.serve_store(url));
    until("a server leads", || {
        std::mem::swap(&mut first, &mut second);
        first.leads()
    });
    (first, second)
}

/// A URL that lists the standby first, so that servers have to look for the primary.
pub(crate) fn url_of_both(primary: &Database, standby: &Database) -> String {
    format!("postgres://postgres@127.0.0.1:{},127.0.0.1:{}/postgres", standby.port(), primary.port())
}
