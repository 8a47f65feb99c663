//! Test support for `tenure run`: starts it, observes its command, and kills it on drop.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use support::{Server, done, folder_in_memory, program, until, until_within};
use tempfile::TempDir;

/// A `tenure run` in a process of its own.
pub(crate) struct RunProcess {
    tenure: Child,
    folder: TempDir,
}

/// The result of a run.
pub(crate) struct RunResult {
    pub(crate) code: Option<i32>,
    /// The signal that it died of.
    pub(crate) signal: Option<i32>,
    pub(crate) stderr: String,
    pub(crate) stdout: String,
}

impl RunProcess {
    /// Starts `tenure run job`, by default with the minimum ttl.
    pub(crate) fn start(node: &Server, flags: &[&str], command: &[&str]) -> RunProcess {
        let ttl: &[&str] =
            if flags.iter().any(|flag| flag.starts_with("--ttl")) { &[] } else { &["--ttl", "1s"] };
        let args = [&["run", "job"], ttl, flags, &["--"], command].concat();
        RunProcess::of(&mut node.command(&args))
    }

    /// Starts a command that is or execs `tenure run`.
    pub(crate) fn of(command: &mut Command) -> RunProcess {
        let folder = folder_in_memory();
        let file = |name: &str| fs::File::create(folder.path().join(name)).expect("a file");
        let tenure = command.stderr(file("said")).stdout(file("printed")).spawn();
        RunProcess { tenure: tenure.expect("it starts"), folder }
    }

    /// Its stderr so far.
    pub(crate) fn stderr(&self) -> String {
        fs::read_to_string(self.folder.path().join("said")).expect("UTF-8")
    }

    /// What its command has printed so far.
    pub(crate) fn stdout(&self) -> String {
        fs::read_to_string(self.folder.path().join("printed")).expect("UTF-8")
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill(pid(&self.tenure), signal).expect("it runs");
    }

    pub(crate) fn pid(&self) -> Pid {
        pid(&self.tenure)
    }

    /// Its guardian's process.
    pub(crate) fn guardian(&self) -> Pid {
        self.guardian_beside(&[])
    }

    /// The guardian's pid, ignoring the earlier children in `others`.
    pub(crate) fn guardian_beside(&self, others: &[Pid]) -> Pid {
        only_child(self.pid(), others)
    }

    /// The pid of the reaper, which is the command's parent.
    pub(crate) fn reaper(&self) -> Pid {
        only_child(self.guardian(), &[])
    }

    /// Its command's process.
    pub(crate) fn command(&self) -> Pid {
        only_child(self.reaper(), &[])
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        self.tenure.try_wait().expect("its status can be read").is_some()
    }

    /// Waits for it to exit.
    pub(crate) fn end(mut self) -> RunResult {
        until_within(Duration::from_secs(30), "the run exits", || self.has_ended());
        let status = self.tenure.wait().expect("it has ended");
        RunResult {
            code: status.code(),
            signal: status.signal(),
            stderr: self.stderr(),
            stdout: self.stdout(),
        }
    }
}

impl Drop for RunProcess {
    fn drop(&mut self) {
        // The guardian then terminates the command.
        let _ = self.tenure.kill();
        let _ = self.tenure.wait();
        if std::thread::panicking() {
            println!("stderr of run {}:\n{}", self.pid(), self.stderr());
        }
    }
}

fn pid(child: &Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id()).expect("a pid"))
}

pub(crate) fn is_alive(pid: Pid) -> bool {
    stat(pid).is_some_and(|(state, _)| state != "Z")
}

fn processes() -> impl Iterator<Item = Pid> {
    let entries = fs::read_dir("/proc").expect("there is a /proc");
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok().map(Pid::from_raw))
}

/// The only child of a process, ignoring `others`.
pub(crate) fn only_child(parent: Pid, others: &[Pid]) -> Pid {
    let mut children = children(parent);
    children.retain(|child| !others.contains(child));
    assert_eq!(children.len(), 1, "{parent} has one child");
    children[0]
}

/// A process and all its descendants.
pub(crate) fn family(root: Pid) -> Vec<Pid> {
    let descendants = children(root).into_iter().flat_map(family);
    std::iter::once(root).chain(descendants).collect()
}

fn children(parent: Pid) -> Vec<Pid> {
    processes().filter(|pid| stat(*pid).is_some_and(|(_, above)| above == parent.as_raw())).collect()
}

fn stat(pid: Pid) -> Option<(String, i32)> {
    let line = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = line.rsplit_once(')')?.1.split_ascii_whitespace();
    Some((fields.next()?.to_owned(), fields.next()?.parse().ok()?))
}

/// A file in which commands record their token and the time.
pub(crate) struct Journal(TempDir);

impl Journal {
    pub(crate) fn new() -> Journal {
        Journal(folder_in_memory())
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("diary")
    }

    /// A script that appends its token and the system uptime in an endless loop.
    pub(crate) fn script(&self) -> String {
        let path = Path::display(&self.path()).to_string();
        format!(
            "while :; do read up idle < /proc/uptime; echo \"$TENURE_TOKEN $up\" >> {path}; sleep 0.01; done"
        )
    }

    /// Tokens and times, in milliseconds, as they were written.
    pub(crate) fn entries(&self) -> Vec<(u64, u64)> {
        let text = fs::read_to_string(self.path()).unwrap_or_default();
        let entry = |line: &str| {
            let (token, seconds) = line.split_once(' ')?;
            Some((token.parse().ok()?, (seconds.parse::<f64>().ok()? * 1_000.0) as u64))
        };
        text.lines().filter_map(entry).collect()
    }

    /// The live processes that have this file in their command line.
    pub(crate) fn writers(&self) -> Vec<Pid> {
        let path = self.path();
        let path = path.as_os_str().as_encoded_bytes();
        let names_it = |pid: &Pid| {
            let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
            line.windows(path.len()).any(|part| part == path)
        };
        processes().filter(|pid| is_alive(*pid)).filter(names_it).collect()
    }

    /// The tokens in it, each once.
    pub(crate) fn tokens(&self) -> Vec<u64> {
        let mut tokens: Vec<u64> = self.entries().into_iter().map(|(token, _)| token).collect();
        tokens.dedup();
        tokens
    }

    /// Checks that no two commands ran at once, and that tokens increased.
    pub(crate) fn assert_no_overlap(&self) {
        let entries = self.entries();
        for pair in entries.windows(2) {
            assert!(pair[0].0 <= pair[1].0, "token {} wrote after {}", pair[1].0, pair[0].0);
        }
        for token in self.tokens() {
            let last = entries.iter().filter(|(of, _)| *of == token).map(|(_, at)| *at).max();
            let next = entries.iter().filter(|(of, _)| *of > token).map(|(_, at)| *at).min();
            assert!(
                next.is_none() || last <= next,
                "token {token} ran until {last:?}, the next from {next:?}"
            );
        }
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        // A failed test must not leave writers running.
        for pid in self.writers() {
            let _ = kill(pid, Signal::SIGKILL);
        }
    }
}

pub(crate) fn sh(script: &str) -> Vec<&str> {
    vec!["sh", "-c", script]
}

/// A `PATH` whose `sh` accepts `-o pipefail`, as that of Debian 13 does. It is a script in `folder`.
pub(crate) fn path_with_pipefail_sh(folder: &Path) -> String {
    let script = r#"#!/bin/sh
        if [ "$1" = -o ]; then shift 2; fi
        exec /bin/sh "$@""#;
    // If this process wrote the file, another test's fork could hold it open, and its exec would fail.
    let write = r#"echo "$0" > sh && chmod +x sh"#;
    done(program("sh").args(["-c", write, script]).current_dir(folder));
    format!("{}:{}", folder.display(), std::env::var("PATH").expect("a PATH"))
}

/// Starts two runs of a script: one holds the lease, and the other waits.
pub(crate) fn two(node: &Server, journal: &Journal, script: &str) -> (RunProcess, RunProcess) {
    let first = RunProcess::start(node, &[], &sh(script));
    until("the first runs", || !journal.tokens().is_empty());
    let other = RunProcess::start(node, &[], &sh(script));
    until("the other waits", || other.stderr().contains("waiting in the queue for \"job\""));
    (first, other)
}
