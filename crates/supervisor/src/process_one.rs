//! Lets `tenure` be process 1 of a container.
//!
//! Process 1 has two duties that an ordinary program does not fulfil (pid_namespaces(7)). It must
//! handle signals, because the kernel discards them instead of applying their default action. It
//! must also reap orphans. So process 1 runs the command in a child process, and performs only
//! these two duties.

use std::ffi::OsString;
use std::io;
use std::process::Command;

use command::exit::{Exit, Failure};
use command::signals::BlockedSignals;
use nix::libc::SI_KERNEL;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::SignalFd;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

const FORWARDED: [Signal; 6] =
    [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT, Signal::SIGUSR1, Signal::SIGUSR2];

/// Runs the command line `args` in a child, and returns its exit code, or 128 plus its signal.
pub fn supervise(args: &[OsString]) -> Result<Exit, Failure> {
    let code = run(args).map_err(|error| {
        Failure::unavailable(format!(
            "cannot run the command as process 1: {error}; check the limit on processes"
        ))
    })?;
    Ok(Exit::Command(code as u8))
}

fn run(args: &[OsString]) -> io::Result<i32> {
    // The child inherits the signal mask, and unblocks only SIGINT and SIGTERM. So block the other
    // signals only after the child has started.
    BlockedSignals::block();
    // Without /proc, only the first argument names the program.
    let program = std::env::current_exe().or_else(|error| args.first().map(Into::into).ok_or(error))?;
    let child = Pid::from_raw(Command::new(program).args(args.iter().skip(1)).spawn()?.id().cast_signed());
    crate::arguments::hide(|_, following| following + 2 < args.len());
    let mask: SigSet = FORWARDED.into_iter().chain([Signal::SIGCHLD]).collect();
    mask.thread_block()?;
    let signals = SignalFd::new(&mask)?;
    loop {
        if let Some(code) = reap(child)? {
            return Ok(code);
        }
        let Some(info) = signals.read_signal()? else { continue };
        let signal = Signal::try_from(info.ssi_signo.cast_signed())?;
        // A terminal sends Ctrl-C to the child too. A second SIGINT would cut its shutdown short.
        let is_from_keyboard = info.ssi_code == SI_KERNEL && signal != Signal::SIGHUP;
        if signal != Signal::SIGCHLD && !is_from_keyboard {
            kill(child, signal)?;
        }
    }
}

/// Reaps all processes that have ended. Returns the exit code of `child` if it is among them.
fn reap(child: Pid) -> io::Result<Option<i32>> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::Exited(pid, code) if pid == child => return Ok(Some(code)),
            WaitStatus::Signaled(pid, signal, _) if pid == child => return Ok(Some(128 + signal as i32)),
            WaitStatus::StillAlive => return Ok(None),
            _ => {}
        }
    }
}
