//! Runs a TLS member for a test: `tenure init` in a temporary folder, then `tenure serve --config`
//! on a free port.

#![allow(dead_code, reason = "each test file uses its own part")]

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;
use tokio::net::TcpSocket;

/// The timeout for any expected event.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// A `tenure` command without inherited `TENURE_*` variables.
pub(crate) fn tenure(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_tenure"));
    command.args(args).stdin(Stdio::null());
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("TENURE_")) {
        command.env_remove(name);
    }
    command
}

/// Runs a command, and returns its exit code and stderr.
pub(crate) fn said(command: &mut Command) -> (Option<i32>, String) {
    let Output { status, stderr, .. } = command.output().expect("the binary runs");
    (status.code(), String::from_utf8(stderr).expect("messages are UTF-8"))
}

/// Reserves a free port. A server can still listen on it with SO_REUSEADDR.
pub(crate) fn hold() -> TcpSocket {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_reuseaddr(true).expect("an option");
    socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a port");
    socket
}

/// Runs `tenure init`, and returns the folder.
pub(crate) fn init(folder: &Path, args: &[&str]) -> PathBuf {
    let mut command = tenure(&["init"]);
    let (code, said) = said(command.arg(folder).args(args));
    assert_eq!(code, Some(0), "{said}");
    folder.to_owned()
}

/// A running member, killed on drop.
pub(crate) struct Member {
    child: Child,
    pub(crate) port: u16,
    pub(crate) folder: PathBuf,
    log: PathBuf,
    /// The temporary folder, if this member owns it.
    parent: Option<TempDir>,
}

/// Builds the `tenure serve` command for a folder.
pub(crate) fn serve(folder: &Path) -> Command {
    let mut command = tenure(&["serve", "--config"]);
    command.arg(folder.join("tenure.toml")).env("TENURE_ALLOW_VOLATILE_DATA", "true");
    command
}

impl Member {
    /// Starts a new cluster's first member, with a certificate for the default hosts.
    pub(crate) fn start() -> Member {
        Member::start_with(&[])
    }

    /// Like [`Member::start`], with environment variables.
    pub(crate) fn start_with(settings: &[(&str, &str)]) -> Member {
        let parent = TempDir::new().expect("a temporary folder");
        let folder = init(&parent.path().join("tenure"), &["--listen", "127.0.0.1:0"]);
        let mut member = Member::of_with(&folder, settings);
        member.parent = Some(parent);
        member
    }

    /// Starts the member of an existing folder.
    pub(crate) fn of(folder: &Path) -> Member {
        Member::of_with(folder, &[])
    }

    /// Like [`Member::of`], with environment variables.
    pub(crate) fn of_with(folder: &Path, settings: &[(&str, &str)]) -> Member {
        let log = folder.join("log.txt");
        let mut command = serve(folder);
        command.envs(settings.iter().copied());
        command.stdout(Stdio::piped()).stderr(File::create(&log).expect("a file for the log"));
        let mut child = command.spawn().expect("the member starts");
        let mut line = String::new();
        let stdout = child.stdout.take().expect("a pipe");
        BufReader::new(stdout).read_line(&mut line).expect("the member prints its address");
        let port = line.trim_end().rsplit_once(':').and_then(|(_, port)| port.parse().ok());
        let Some(port) = port else {
            let _ = child.kill();
            let _ = child.wait();
            panic!("{line:?}: {}", fs::read_to_string(&log).unwrap_or_default())
        };
        Member { child, port, folder: folder.to_owned(), log, parent: None }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends SIGHUP, so that the member reloads its files.
    pub(crate) fn hang_up(&self) {
        kill(Pid::from_raw(self.child.id() as i32), Signal::SIGHUP).expect("it runs");
    }

    pub(crate) fn endpoint(&self) -> String {
        format!("https://localhost:{}", self.port)
    }

    /// A path in its folder, as text.
    pub(crate) fn path(&self, name: &str) -> String {
        self.folder.join(name).to_str().expect("UTF-8").to_owned()
    }

    /// Builds a command with the operator's certificate.
    pub(crate) fn operator(&self, args: &[&str]) -> Command {
        let mut command = self.anonymous(args);
        command.env("TENURE_CERT", self.path("operator/admin.crt"));
        command.env("TENURE_KEY", self.path("operator/admin.key"));
        command
    }

    /// Builds a command that trusts the member's CA but has no credentials.
    pub(crate) fn anonymous(&self, args: &[&str]) -> Command {
        let mut command = tenure(args);
        command.env("TENURE_ENDPOINTS", self.endpoint()).env("TENURE_CA", self.path("ca/client.crt"));
        command
    }

    /// The member's log so far.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Waits until `text` occurs at least `times` times in the log.
    pub(crate) fn logged(&self, text: &str, times: usize) {
        let start = Instant::now();
        while self.log().matches(text).count() < times {
            assert!(start.elapsed() < PATIENCE, "expected {text:?} {times} times in {}", self.log());
            std::thread::sleep(Duration::from_millis(5));
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
