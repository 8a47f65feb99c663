//! Runs `tenure serve --dev` for a test, in a temporary folder and on a free port.

#![allow(dead_code, reason = "each test file uses its own part")]

use std::ffi::OsStr;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use tempfile::TempDir;

/// A server that is killed on drop. It keeps its address across restarts.
pub(crate) struct Node {
    child: Child,
    pub(crate) address: String,
    folder: TempDir,
    more: ExtraSettings,
}

/// Extra flags and environment variables.
type ExtraSettings = (&'static [&'static str], &'static [(&'static str, &'static str)]);

impl Node {
    /// Starts a node, and returns once it serves.
    pub(crate) fn start() -> Node {
        Node::start_in(TempDir::new().expect("a temporary folder"))
    }

    /// Starts a node with further flags and settings, and returns once it serves.
    pub(crate) fn start_with(
        flags: &'static [&'static str],
        settings: &'static [(&'static str, &'static str)],
    ) -> Node {
        let folder = TempDir::new().expect("a temporary folder");
        let more = (flags, settings);
        let (child, address) = serve(&folder, "127.0.0.1:0", more);
        Node { child, address, folder, more }
    }

    /// Starts a node whose data is in `data` of this folder, and returns once it serves.
    pub(crate) fn start_in(folder: TempDir) -> Node {
        let more: ExtraSettings = (&[], &[]);
        let (child, address) = serve(&folder, "127.0.0.1:0", more);
        Node { child, address, folder, more }
    }

    /// Sends SIGKILL to the node, and waits for it to exit.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("the node runs");
        self.child.wait().expect("the node ends");
    }

    /// Starts it again on the same data and port.
    pub(crate) fn start_again(&mut self) {
        (self.child, _) = serve(&self.folder, &self.address, self.more);
    }

    /// Its data folder.
    pub(crate) fn data(&self) -> String {
        self.folder.path().join("data").display().to_string()
    }

    /// The node's process.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Runs a command against this node.
    pub(crate) fn tenure<S: AsRef<OsStr>>(&self, args: &[S]) -> Output {
        self.command(args).output().expect("the binary runs")
    }

    /// Builds a command against this node.
    pub(crate) fn command<S: AsRef<OsStr>>(&self, args: &[S]) -> Command {
        let mut command = self.program(env!("CARGO_BIN_EXE_tenure"));
        command.args(args);
        command
    }

    /// Builds a command for any program, with this node in `TENURE_ENDPOINTS`.
    pub(crate) fn program(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.env("TENURE_ENDPOINTS", &self.address).stdin(Stdio::null());
        command.env_remove("TENURE_HOLDER").env_remove("TENURE_NAMESPACE");
        command
    }

    /// Runs a command that must succeed, and returns its stdout.
    pub(crate) fn done(&self, args: &[&str]) -> String {
        let output = self.tenure(args);
        assert!(output.status.success(), "{args:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("output is UTF-8")
    }

    /// See [`on_terminal`].
    pub(crate) fn on_terminal(&self, line: &str) -> Vec<String> {
        on_terminal(self.program("script"), line)
    }

    /// Runs a command that must exit with `code`, and returns its stderr.
    pub(crate) fn fails(&self, args: &[&str], code: i32) -> String {
        let output = self.tenure(args);
        let stderr = String::from_utf8(output.stderr).expect("messages are UTF-8");
        assert_eq!(output.status.code(), Some(code), "{args:?}: {stderr}");
        stderr
    }
}

/// Runs a command line that must succeed, on the terminal that the program `script` provides.
/// Returns the lines of stdout and stderr, with single spaces.
pub(crate) fn on_terminal(mut script: Command, line: &str) -> Vec<String> {
    let line = format!("'{}' {line}", env!("CARGO_BIN_EXE_tenure"));
    let output = script.args(["-qec", &line, "/dev/null"]).output().expect("script runs");
    let text = String::from_utf8(output.stdout).expect("output is UTF-8");
    assert!(output.status.success(), "{line}: {text}");
    text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

/// The extra time allowed on a machine that is busy with other tests.
pub(crate) const BUSY: Duration = Duration::from_secs(15);

/// Waits for a condition that is expected within a second, and returns the elapsed time.
pub(crate) fn until(what: &str, mut is_so: impl FnMut() -> bool) -> Duration {
    let start = Instant::now();
    while !is_so() {
        assert!(start.elapsed() < Duration::from_secs(1) + BUSY, "{what}: not within {:?}", start.elapsed());
        std::thread::sleep(Duration::from_millis(5));
    }
    start.elapsed()
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn serve(folder: &TempDir, listen: &str, (flags, settings): ExtraSettings) -> (Child, String) {
    let mut child = Command::new(env!("CARGO_BIN_EXE_tenure"))
        .args(["serve", "--dev", "--listen", listen, "--log-level", "error", "--data"])
        .arg(folder.path().join("data"))
        .args(flags)
        .env_remove("TENURE_CONFIG")
        .envs(settings.iter().copied())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the node starts");
    let mut line = String::new();
    BufReader::new(child.stdout.take().expect("a pipe"))
        .read_line(&mut line)
        .expect("the node prints its address");
    let address = line.trim_end().strip_prefix("listening on ").expect(&line).to_owned();
    (child, address)
}
