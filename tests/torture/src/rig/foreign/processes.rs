//! The processes of the foreign clients, which their threads start and a nemesis signals.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use torture::history::ClientKind;

use crate::rig::member::{Setup, in_namespace};
use crate::rig::net::endpoints;

/// The interval between two checks whether a process has exited.
pub(super) const POLL: Duration = Duration::from_millis(10);

/// Starts processes in the clients' network namespace.
pub(super) struct Processes {
    /// The binary under test.
    pub(super) tenure: PathBuf,
    folder: PathBuf,
    namespace: String,
    members: u64,
    /// Counts the commands, so that each prefers another member.
    commands: AtomicU64,
    /// The processes that are not reaped yet. Their pids cannot be reused.
    children: Mutex<BTreeMap<u32, Child>>,
}

/// The pipes of a running process.
pub(super) struct Process {
    pub(super) pid: u32,
    pub(super) input: ChildStdin,
    pub(super) output: BufReader<ChildStdout>,
}

impl Processes {
    pub(super) fn new(setup: &Setup, namespace: String) -> Processes {
        let (tenure, folder, members) = (setup.tenure.clone(), setup.folder.clone(), setup.members);
        Processes {
            tenure,
            folder,
            namespace,
            members,
            commands: AtomicU64::new(0),
            children: Mutex::default(),
        }
    }

    /// A command whose environment names the rig's cluster, and no other setting of Tenure.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command = in_namespace(&self.namespace);
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("TENURE_"))
        {
            command.env_remove(name);
        }
        let first = self.commands.fetch_add(1, Ordering::Relaxed);
        command.env("TENURE_ENDPOINTS", endpoints(self.members, first)).arg(program);
        command
    }

    /// Starts a process, with its stderr in the log of its kind. It dies with the calling thread.
    pub(super) fn spawn(&self, kind: ClientKind, command: &mut Command) -> io::Result<Process> {
        let log = OpenOptions::new().create(true).append(true).open(self.log(kind))?;
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).spawn()?;
        let (pid, pipes) = (child.id(), child.stdin.take().zip(child.stdout.take()));
        self.children().insert(pid, child);
        let (input, output) = pipes.ok_or_else(|| io::Error::other("a client process has no pipes"))?;
        Ok(Process { pid, input, output: BufReader::new(output) })
    }

    /// The file with the stderr of this kind of client.
    pub(super) fn log(&self, kind: ClientKind) -> PathBuf {
        self.folder.join(format!("{kind}.log"))
    }

    /// Sends a signal to all processes.
    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(self.children().keys().try_for_each(|pid| kill(Pid::from_raw(pid.cast_signed()), signal))?)
    }

    /// Waits for a process to exit.
    pub(super) fn wait(&self, pid: u32) -> io::Result<ExitStatus> {
        loop {
            let mut children = self.children();
            let child =
                children.get_mut(&pid).ok_or_else(|| io::Error::other("a process was reaped twice"))?;
            if let Some(status) = child.try_wait()? {
                children.remove(&pid);
                return Ok(status);
            }
            drop(children);
            std::thread::sleep(POLL);
        }
    }

    fn children(&self) -> MutexGuard<'_, BTreeMap<u32, Child>> {
        self.children.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
