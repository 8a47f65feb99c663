//! `tenure __child`: the setup between the fork and the exec of the command. It arranges to be
//! killed if the reaper dies, unblocks all signals, waits until the reaper has left the session,
//! fills in its pid for systemd, and execs the command.

use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use command::exit::quoted;
use command::output::say;
use nix::sys::prctl;
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{getppid, getsid};

use super::systemd::{OWN_PID, PID_VARIABLES};

/// The shell's exit code for a command that exists but cannot be executed.
pub(crate) const CANNOT_RUN: u8 = 126;

/// The delay between checks of the reaper's session. The first check usually succeeds.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Builds the command line with which the reaper starts `program`.
pub(crate) fn command(program: &[OsString]) -> Command {
    let mut command = Command::new("/proc/self/exe");
    // `/proc/self/exe` is the reaper's own binary, even if the file has been replaced since.
    command.arg0("tenure").arg(super::CHILD).arg(std::process::id().to_string()).args(program);
    command
}

/// Sets each variable, or removes it if its value is `None`.
pub(crate) fn set_variables(command: &mut Command, variables: &[(String, Option<String>)]) {
    for (name, value) in variables {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
}

/// Execs the command. Returns only on failure.
pub(crate) fn run(args: &[OsString]) -> u8 {
    let reaper = args.first().and_then(|pid| pid.to_str()?.parse::<i32>().ok());
    let (Some(reaper), Some(program)) = (reaper, args.get(1)) else { return super::misused() };
    let tied = prctl::set_pdeathsig(Signal::SIGKILL).and_then(|()| SigSet::empty().thread_set_mask());
    if let Err(error) = tied {
        say(format!("error[unavailable]: cannot set up the command's signals: {error}"));
        return CANNOT_RUN;
    }
    // The reaper may have died before the parent-death signal was set.
    if getppid().as_raw() != reaper {
        return CANNOT_RUN;
    }
    // Until the reaper has left, SIGKILL to the process group would kill it, and the command's
    // descendants could survive.
    while getsid(None).is_ok_and(|own| getsid(Some(getppid())) == Ok(own)) {
        std::thread::sleep(POLL_INTERVAL);
    }
    let mut error = exec(Command::new(program).args(&args[2..]));
    // For a script without `#!`, glibc starts the shell by itself, but musl does not.
    if error.raw_os_error() == Some(nix::libc::ENOEXEC) {
        error = exec(Command::new("/bin/sh").args(["-c", r#"exec "$0" "$@""#]).args(&args[1..]));
    }
    say(format!("error[usage]: cannot execute {}: {error}", quoted(&program.to_string_lossy())));
    CANNOT_RUN
}

fn exec(command: &mut Command) -> std::io::Error {
    for name in PID_VARIABLES {
        if std::env::var_os(name).is_some_and(|value| value == OWN_PID) {
            command.env(name, std::process::id().to_string());
        }
    }
    command.exec()
}
