//! `tenure __reaper`: the command's parent. It kills the process tree if `tenure` and the guardian
//! are killed together.
//!
//! PR_SET_PDEATHSIG kills the command when its parent dies, but not the command's descendants. The
//! reaper is their nearest subreaper, so it adopts them. It sends the command's exit code to the
//! guardian, and stays until the tree is empty. If the guardian dies, the reaper kills the tree.
//!
//! The reaper leaves the process group of `tenure`, because `timeout -s KILL` and many supervisors
//! signal that whole group. The command stays in it, under the terminal's job control.
//!
//! The reaper leaves the session too. A process group is *orphaned* if no member has a parent in
//! another group of the same session, and the group of a session's leader usually is. A reaper in
//! the same session would end that state for as long as the command runs. At the command's exit,
//! the kernel would then send SIGHUP to the whole group, including the caller of `tenure`, if any
//! member is stopped (see [setpgid(2)](https://man7.org/linux/man-pages/man2/setpgid.2.html)).

use std::ffi::OsString;
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use command::output::say;
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::{Pid, getppid, setsid};
use rustix::io::Errno;
use rustix::process::{WaitOptions, wait};

use super::tree::{Tree, is_childless};
use super::wire::{receive_file, send_file};
use super::{child, exit_code, pid_of};

/// The exit code of a program that died of SIGKILL.
const KILLED: u8 = 128 + 9;

/// The bounds of the delay between rounds of SIGKILL. The delay doubles, because a process in
/// uninterruptible sleep may linger.
const KILL_INTERVAL_MIN: Duration = Duration::from_millis(2);
const KILL_INTERVAL_MAX: Duration = Duration::from_secs(1);

/// A descendant that dies this soon after the program is taken for a helper that the program stopped.
const HELPER_STOPS_WITHIN: Duration = Duration::from_millis(500);

/// The end of a reaper's program.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ProgramExit {
    /// The shell-style exit code.
    pub(crate) code: u8,
    /// The pid that the program had, or 0 if it is unknown.
    pub(crate) pid: i32,
    /// The program has left no descendant, so the reaper is about to exit.
    pub(crate) is_last: bool,
}

/// The guardian's handle to a reaper, which runs the command or a health check.
pub(crate) struct ReaperHandle {
    /// The reaper's process.
    pub(crate) reaper: Pid,
    socket: UnixStream,
}

impl ReaperHandle {
    /// Starts a reaper, which starts the program with this stdin and stderr. A variable with the
    /// value `None` is removed from the program's environment.
    pub(crate) fn start(
        program: &[OsString],
        environment: &[(String, Option<String>)],
        stdin: impl AsFd,
        stderr: Option<OwnedFd>,
    ) -> io::Result<ReaperHandle> {
        let (socket, theirs) = UnixStream::pair()?;
        send_file(&socket, stdin)?;
        socket.set_nonblocking(true)?;
        let mut reaper = Command::new("/proc/self/exe");
        reaper.arg0(super::GUARD_NAME).arg(super::REAPER).arg(std::process::id().to_string()).args(program);
        child::set_variables(&mut reaper, environment);
        reaper.stderr(stderr.map_or_else(Stdio::inherit, Stdio::from));
        reaper.stdin(Stdio::from(OwnedFd::from(theirs)));
        Ok(ReaperHandle { reaper: pid_of(&reaper.spawn()?), socket })
    }

    /// The program's end, if it has exited.
    pub(crate) fn ended(&self) -> Option<ProgramExit> {
        let mut message = [0; 6];
        let length = (&self.socket).read(&mut message);
        let [code, is_last, pid @ ..] = message;
        match length {
            Ok(6) => Some(ProgramExit { code, pid: i32::from_ne_bytes(pid), is_last: is_last != 0 }),
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => None,
            // The reaper was killed, and the program with it.
            Ok(_) | Err(_) => Some(ProgramExit { code: KILLED, pid: 0, is_last: false }),
        }
    }

    /// After [`ReaperHandle::ended`]: whether a signal has killed a descendant since. `None` if the
    /// reaper still runs, and has reported none.
    pub(crate) fn has_killed_descendant(&self) -> Option<bool> {
        let has_killed = self.ended()?.pid != 0;
        // Once the reaper is gone, the empty tree needs no scan of `/proc`.
        if !has_killed {
            self.wait();
        }
        Some(has_killed)
    }

    /// Blocks until the reaper has exited, or is stopped. It may have been reaped already.
    pub(crate) fn wait(&self) {
        let _ = waitpid(self.reaper, Some(WaitPidFlag::WUNTRACED));
    }

    /// A descriptor that becomes readable when the program exits.
    pub(crate) fn exit_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Runs a program, and waits until its process tree is empty.
pub(crate) fn run(args: &[OsString]) -> u8 {
    let guardian = args.first().and_then(|pid| pid.to_str()?.parse().ok());
    let Some(guardian) = guardian.filter(|_| args.len() > 1) else { return super::misused() };
    let Ok(socket) = io::stdin().as_fd().try_clone_to_owned().map(UnixStream::from) else {
        return super::misused();
    };
    if let Err(error) = reap(Pid::from_raw(guardian), &args[1..], &socket) {
        say(format!("error[unavailable]: cannot supervise the command: {error}"));
        send(&socket, child::CANNOT_RUN, 0);
    }
    0
}

fn reap(guardian: Pid, program: &[OsString], socket: &UnixStream) -> io::Result<()> {
    SigSet::all().thread_block()?;
    // The guardian's death wakes this process, even if it is stopped.
    prctl::set_pdeathsig(Signal::SIGCONT)?;
    prctl::set_child_subreaper(true)?;
    super::set_guard_name()?;
    crate::arguments::hide(|_, following| following < program.len());
    let mut tree = Tree::of_this_process()?;
    let command = start(program, socket)?;
    let wakers: SigSet = [Signal::SIGCHLD, Signal::SIGCONT].into_iter().collect();
    // The time of the command's exit, until a killed descendant is reported.
    let mut exited_at: Option<Instant> = None;
    loop {
        match wait(WaitOptions::NOHANG) {
            Ok(Some((pid, status))) if pid.as_raw_nonzero().get() == command.as_raw() => {
                if let Some(code) = exit_code(status) {
                    send(socket, code, command.as_raw());
                    exited_at = Some(Instant::now());
                }
            }
            Ok(Some((pid, status))) => {
                if let Some(code) = exit_code(status).filter(|code| is_killed(*code))
                    && exited_at.take_if(|at| at.elapsed() > HELPER_STOPS_WITHIN).is_some()
                {
                    send(socket, code, pid.as_raw_nonzero().get());
                }
            }
            Err(Errno::INTR) => {}
            Ok(None) if getppid() != guardian => return end_all(&mut tree),
            Ok(None) => {
                wakers.wait()?;
            }
            Err(Errno::CHILD) => return Ok(()),
            Err(error) => return Err(error.into()),
        }
    }
}

/// Whether this is the exit code of a killed process, or of a shell whose last command was killed.
/// SIGPIPE only means that the reader had enough.
fn is_killed(code: u8) -> bool {
    Signal::try_from(i32::from(code) - super::SIGNALLED).is_ok_and(|signal| signal != Signal::SIGPIPE)
}

/// Starts the program in the process group of `tenure`, and then moves the reaper to a new session.
/// The [child] waits for that move before it executes the program.
fn start(program: &[OsString], socket: &UnixStream) -> io::Result<Pid> {
    let command = child::command(program).stdin(Stdio::from(receive_file(socket)?)).spawn()?;
    setsid()?;
    Ok(pid_of(&command))
}

/// Sends the program's end to the guardian, if it is still alive.
fn send(mut socket: &UnixStream, code: u8, pid: i32) {
    let _ = socket.write_all(&[&[code, u8::from(is_childless())][..], &pid.to_ne_bytes()].concat());
}

fn end_all(tree: &mut Tree) -> io::Result<()> {
    let mut pause = KILL_INTERVAL_MIN;
    while !tree.kill()?.is_empty() {
        std::thread::sleep(pause);
        pause = (pause * 2).min(KILL_INTERVAL_MAX);
    }
    Ok(())
}
