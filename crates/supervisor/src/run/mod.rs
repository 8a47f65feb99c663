//! `tenure run`: runs a command under a lease, and stops it before the lease ends.
//!
//! The *process tree* is the command with all its descendants. A *subreaper* is a process that
//! adopts its orphaned descendants (see
//! [prctl(2)](https://man7.org/linux/man-pages/man2/prctl.2.html)). Three subreapers watch the
//! tree:
//!
//! ```text
//!   tenure run ── acquires and extends the lease          supervisor, guardian_handle, drain,
//!      │                                                  signals, health, stop, systemd
//!      │ socket: deadlines, start, signals, stop          wire
//!      ▼
//!   guardian ──── stops the tree before the deadline      guardian, kill_times, forward,
//!      │                                                  line_signals, bequest
//!      ▼
//!   reaper ────── kills the tree if the guardian dies     reaper
//!      ▼
//!   command ────▶ descendants                             child, tree, killed
//! ```
//!
//! `tenure run` itself goes through these stages. One pass is a `round`, and `runner` decides
//! whether another one follows:
//!
//! ```text
//!   args, job, shell_line, shell_syntax ─▶ program, failed_start ─▶ nesting ─▶ acquisition
//!       ─▶ environment ─▶ supervisor ─▶ output_tail, release ─▶ report
//! ```
//!
//! With `--shards`, one process has a guardian for each shard, and `shards` replaces the rounds.
//!
//! A command can exit before its work is done, as `bash -c 'dump > >(xz >out)'` does. A lock or a job
//! therefore *drains*: it keeps its leases, and waits a limited time for descendants in the command's session.
//! A line of `-c` also drains after a signal, because its shell dies before its programs have cleaned up.
//!
//! Guarantees:
//! * The tree is gone before `safe_until`. Without a successful extend, the tree gets SIGTERM when
//!   a fifth of the hold time (see `kill_times`) remains. It gets SIGKILL when a twentieth remains,
//!   but at least 100 ms before `safe_until`. SIGKILL repeats until the tree is empty.
//! * This also holds if either `tenure` or the guardian is killed or stopped: the other one acts.
//! * If both are killed, the reaper kills the tree at once.
//! * The lease is released only after the tree is empty. If `tenure` is killed, the guardian releases it.
//!
//! In these cases only the fencing token protects the resource (see docs/reference/contract.md):
//! * A process is in uninterruptible sleep, has switched to another user, or forks and exits faster
//!   than it can be killed.
//! * `tenure` and the guardian are both stopped.
//! * All three subreapers are killed together, without `--pid-namespace`. The command dies, but its
//!   descendants survive.

mod acquisition;
mod args;
mod bequest;
mod child;
mod drain;
mod environment;
mod failed_start;
mod forward;
mod guardian;
mod guardian_handle;
mod health;
mod job;
mod kill_times;
mod killed;
mod line_signals;
mod nesting;
mod output_tail;
mod program;
mod reaper;
mod release;
mod report;
mod round;
mod runner;
mod shards;
mod shell_line;
mod shell_syntax;
mod signals;
mod stop;
mod supervisor;
mod systemd;
mod tree;
mod wire;

use std::ffi::{CString, OsString};
use std::process::ExitCode;

use command::exit::Exit;
use command::output::say;
use command::parse::millis;
use nix::unistd::Pid;
use rustix::process::WaitStatus;

pub use args::Run;
pub(crate) use job::Offer;
pub(crate) use kill_times::TTL_MIN;
pub use runner::run;
pub(crate) use shell_line::crontab_command;
pub(crate) use signals::Signals;

/// The first argument with which this binary starts its helper processes.
const REAPER: &str = "__reaper";
const GUARDIAN: &str = "__guardian";
const CHILD: &str = "__child";
const RELEASE: &str = "__release";
/// Follows the guardian's other argument if it must start a session.
const OWN_SESSION: &str = "own-session";

/// The name of the reaper and the guardian in `ps`. It must not match `pkill -f tenure`.
const GUARD_NAME: &str = "lease-guard";

/// Sets the kernel's name for this process. The list of killed processes omits that name.
fn set_guard_name() -> std::io::Result<()> {
    Ok(nix::sys::prctl::set_name(&CString::new(GUARD_NAME)?)?)
}

/// Runs one of the helpers, if this process was started as one.
pub fn run_internal(args: &[OsString]) -> Option<ExitCode> {
    let (part, rest) = args.get(1..)?.split_first()?;
    match part.to_str()? {
        REAPER => Some(reaper::run(rest).into()),
        GUARDIAN => Some(guardian::run(rest).into()),
        CHILD => Some(child::run(rest).into()),
        RELEASE => Some(bequest::run().into()),
        _ => None,
    }
}

/// A shell reports death by signal N as this number plus N.
const SIGNALLED: i32 = 128;

/// The exit code as a shell reports it, or `None` if the process has not exited. Uses the raw
/// status, because real-time signals have no name.
fn exit_code(status: WaitStatus) -> Option<u8> {
    let signalled = status.terminating_signal().map(|signal| SIGNALLED + signal);
    let code = status.exit_status().or(signalled)?;
    Some(u8::try_from(code).unwrap_or(u8::MAX))
}

fn pid_of(child: &std::process::Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id()).unwrap_or(i32::MAX))
}

fn misused() -> u8 {
    say("error[usage]: this is an internal part of `tenure run`; do not start it directly");
    Exit::Usage.code()
}

/// The wall clock in Unix milliseconds.
#[allow(clippy::disallowed_types, reason = "it chooses an occurrence; no deadline depends on it")]
pub(crate) fn wall_ms() -> u64 {
    millis(std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}
