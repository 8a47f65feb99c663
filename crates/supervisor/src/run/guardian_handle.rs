//! The handle through which `tenure` starts and controls the guardian. It can also kill the process
//! tree if the guardian fails.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::Duration;

use nix::sys::prctl;
use rustix::process::getuid;
use tenure_client::Instant;
use tokio::io::AsyncReadExt;

use super::bequest;
use super::killed::KillList;
use super::output_tail::OutputTail;
use super::tree::{ProcessId, Tree};
use super::wire::{Event, LineBuffer, Order, line, send_file};

/// The delay between rounds of SIGKILL.
const KILL_INTERVAL: Duration = Duration::from_millis(2);

/// The connection to a running guardian.
pub(crate) struct GuardianSocket {
    orders: UnixStream,
    events: tokio::net::UnixStream,
    lines: LineBuffer,
}

/// The only guardian of this process.
pub(crate) struct GuardianHandle {
    tree: Tree,
    socket: GuardianSocket,
    /// `None` unless the command's output is copied.
    pub(super) output: Option<OutputTail>,
}

/// A guardian that is not yet registered with a runtime.
pub(crate) struct GuardianProcess {
    tree: Tree,
    socket: UnixStream,
    output: Option<OutputTail>,
}

/// Which output of the command passes through this process.
#[derive(Clone, Copy)]
pub(super) enum Copied {
    Nothing,
    Stderr,
    StderrAndStdout,
}

impl GuardianHandle {
    /// Starts a guardian, optionally as init of a new PID namespace. This process becomes a
    /// subreaper, so that it adopts the guardian's children if the guardian dies.
    pub(super) fn start(
        is_isolated: bool,
        stderr: BorrowedFd<'_>,
        copied: Copied,
    ) -> io::Result<GuardianProcess> {
        prctl::set_child_subreaper(true)?;
        let tree = Tree::of_this_process()?;
        let stdout = io::stdout();
        let copy = match copied {
            Copied::Nothing => None,
            Copied::Stderr => Some(OutputTail::start(&[stderr])?),
            Copied::StderrAndStdout => Some(OutputTail::start(&[stderr, stdout.as_fd()])?),
        };
        let (output, files) = copy.unzip();
        let mut files = files.into_iter().flatten();
        let copied_stderr = files.next();
        let (ours, mut guardian) =
            connect(is_isolated, io::stdin(), copied_stderr.as_ref().map_or(stderr, AsFd::as_fd))?;
        if let Some(copied_stdout) = files.next() {
            guardian.stdout(copied_stdout);
        }
        guardian.spawn()?;
        Ok(GuardianProcess { tree, socket: ours, output })
    }

    /// Registers the guardian's socket with the current runtime.
    pub(crate) fn register(process: GuardianProcess) -> io::Result<GuardianHandle> {
        let GuardianProcess { tree, socket, output } = process;
        Ok(GuardianHandle { tree, socket: GuardianSocket::register(socket)?, output })
    }

    /// See [`GuardianSocket::ready`].
    pub(crate) async fn ready(&mut self) -> Option<ProcessId> {
        self.socket.ready().await
    }

    /// See [`GuardianSocket::send`].
    pub(crate) fn send(&mut self, order: &Order) {
        self.socket.send(order);
    }

    /// See [`GuardianSocket::next`].
    pub(crate) async fn next(&mut self) -> Option<Event> {
        self.socket.next().await
    }

    /// Kills all processes of this run, including the guardian. Returns the pids of the children
    /// that still exist at `until`. Children that predate the run are spared.
    ///
    /// # Errors
    /// If `/proc` cannot be read. Any process may then still be running.
    pub(crate) fn kill_all(&mut self, now: impl Fn() -> Instant, until: Instant) -> io::Result<Vec<i32>> {
        loop {
            let left = self.tree.kill()?;
            if left.is_empty() || now() >= until {
                return Ok(left);
            }
            std::thread::sleep(KILL_INTERVAL);
        }
    }

    /// The processes that [`GuardianHandle::kill_all`] has killed.
    pub(crate) fn killed(&self) -> KillList {
        self.tree.killed.clone()
    }
}

impl GuardianSocket {
    /// Starts one of many guardians, and also returns the pid of the new child. Its command has an
    /// empty stdin. This process becomes a subreaper.
    pub(crate) fn start_for_shard(is_isolated: bool) -> io::Result<(GuardianSocket, i32)> {
        prctl::set_child_subreaper(true)?;
        let (ours, mut guardian) = connect(is_isolated, File::open("/dev/null")?, io::stderr())?;
        let socket = GuardianSocket::register(ours)?;
        // Ctrl-C must reach a command only once, and `kill 0` in a command must spare the others. In a
        // session of its own, a guardian also finds its processes without reading those of the others.
        let guardian = if is_isolated { guardian.process_group(0) } else { guardian.arg(super::OWN_SESSION) };
        let child = guardian.spawn()?;
        Ok((socket, super::pid_of(&child).as_raw()))
    }

    fn register(socket: UnixStream) -> io::Result<GuardianSocket> {
        let events = tokio::net::UnixStream::from_std(socket.try_clone()?)?;
        Ok(GuardianSocket { orders: socket, events, lines: LineBuffer::default() })
    }

    /// Waits for the guardian to start. Returns `None` if it failed; the cause is then on stderr.
    pub(crate) async fn ready(&mut self) -> Option<ProcessId> {
        if let Event::Ready(guardian) = self.next().await? { Some(guardian) } else { None }
    }

    /// Sends an order and ignores errors. If the guardian is dead, [`GuardianSocket::next`] reports
    /// that. If it is suspended, its acknowledgement never arrives.
    pub(crate) fn send(&mut self, order: &Order) {
        if let Ok(line) = line(order) {
            let _ = self.orders.write_all(&line);
        }
    }

    /// Receives the next event, or `None` if the guardian has exited. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<Event> {
        loop {
            if let Some(event) = self.lines.next() {
                return event.ok();
            }
            let mut bytes = [0; 4096];
            match self.events.read(&mut bytes).await {
                Ok(0) | Err(_) => return None,
                Ok(read) => self.lines.push(&bytes[..read]),
            }
        }
    }
}

/// Our end of the socket, and the command that starts a guardian at its other end.
fn connect(is_isolated: bool, stdin: impl AsFd, stderr: impl AsFd) -> io::Result<(UnixStream, Command)> {
    let (ours, theirs) = UnixStream::pair()?;
    for file in [stdin.as_fd(), stderr.as_fd(), bequest::lifeline()?] {
        send_file(&ours, file)?;
    }
    ours.set_nonblocking(true)?;
    let mut guardian = if is_isolated { isolated_guardian()? } else { guardian() };
    guardian.stdin(Stdio::from(OwnedFd::from(theirs)));
    Ok((ours, guardian))
}

fn guardian() -> Command {
    let mut command = Command::new("/proc/self/exe");
    command.arg0(super::GUARD_NAME).arg(super::GUARDIAN).arg(std::process::id().to_string());
    command
}

/// Starts the guardian in a PID namespace through `unshare`. Our dependencies have no safe API to
/// mount a private `/proc` without root.
fn isolated_guardian() -> io::Result<Command> {
    // After an upgrade, the current path is that of a deleted file.
    static PROGRAM: std::sync::OnceLock<std::path::PathBuf> = std::sync::OnceLock::new();
    let program = std::env::current_exe()?;
    let mut command = Command::new("unshare");
    command.args(["--pid", "--fork", "--kill-child", "--mount-proc", "--propagation=slave"]);
    if !getuid().is_root() {
        command.args(["--user", "--map-current-user"]);
    }
    // `/proc/self/exe` would refer to `unshare`. A parent outside the namespace has pid 0.
    command.arg("--").arg(PROGRAM.get_or_init(|| program)).args([super::GUARDIAN, "0"]);
    Ok(command)
}
