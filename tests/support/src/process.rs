//! A background process.

use std::borrow::BorrowMut;
use std::io::{BufRead, BufReader};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};

use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::NamedTempFile;

use crate::wait::{PATIENCE, until, until_within};

/// A process that is killed on drop. A failed test prints its log.
pub struct Process {
    pub child: Child,
    /// A test closes the pipe by setting this to `None`.
    pub stdout: Option<BufReader<ChildStdout>>,
    log: NamedTempFile,
}

impl Process {
    /// Starts a command. Its stdin stays open, as `--until-stdin-ends` requires.
    pub fn spawn(mut command: impl BorrowMut<Command>) -> Process {
        let log = NamedTempFile::new().unwrap();
        let command = command.borrow_mut().stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.stderr(log.reopen().unwrap()).spawn().unwrap();
        Process { stdout: child.stdout.take().map(BufReader::new), child, log }
    }

    pub fn pid(&self) -> Pid {
        Pid::from_raw(self.child.id().cast_signed())
    }

    /// Waits for the next line of stdout. The line is empty at the end.
    pub fn line(&mut self) -> String {
        let stdout = self.stdout.as_mut().unwrap();
        until_within(6 * PATIENCE, "the process prints or exits", || {
            let pipe = PollFd::new(stdout.get_ref().as_fd(), PollFlags::POLLIN);
            !stdout.buffer().is_empty() || poll(&mut [pipe], 1000_u16) == Ok(1)
        });
        let mut line = String::new();
        stdout.read_line(&mut line).unwrap();
        line
    }

    /// Its stderr so far.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap()).into_owned()
    }

    /// Waits until `times` whole lines of the log contain `text`, and returns the last of them.
    #[track_caller]
    pub fn logged(&self, text: &str, times: usize) -> String {
        let mut found = None;
        until(&format!("{text:?} is logged {times} times"), || {
            let log = self.log();
            let lines = log.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
            found = lines.filter(|line| line.contains(text)).nth(times - 1).map(str::to_owned);
            found.is_some()
        });
        found.unwrap()
    }

    pub fn signal(&self, signal: Signal) {
        kill(self.pid(), signal).unwrap();
    }

    /// Waits for the exit. [`Child::wait`] would close stdin, which a server counts as a signal.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        until_within(3 * PATIENCE, "the process exits", || self.child.try_wait().unwrap().is_some());
        self.child.wait().unwrap()
    }

    /// Sends a signal, expects a clean exit, and returns the log.
    #[track_caller]
    pub fn end(&mut self, signal: Signal) -> String {
        self.signal(signal);
        assert_eq!(self.wait().code(), Some(0));
        self.log()
    }

    /// Sends SIGKILL, and waits for the exit. Unlike a power loss, this keeps unsynced writes.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            println!("log of process {}:\n{}", self.pid(), self.log());
        }
    }
}
