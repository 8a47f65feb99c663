//! `tenure run`: runs a command under a lease, and stops it before the lease ends.
//!
//! The *process tree* is the command with all its descendants. A *subreaper* is a process that
//! adopts its orphaned descendants (see
//! [prctl(2)](https://man7.org/linux/man-pages/man2/prctl.2.html)). Three subreapers watch the
//! tree:
//!
//! ```text
//!   tenure run ── acquires and extends the lease          supervisor, guardian_handle, drain, pauses,
//!      │                                                  revocation, signals, health, stop, systemd
//!      │ socket: deadlines, start, signals, stop          wire
//!      ▼
//!   guardian ──── stops the tree before the deadline      guardian, schedule, forward
//!      ▼
//!   reaper ────── kills the tree if the guardian dies     reaper
//!      ▼
//!   command ────▶ descendants                             child, tree, killed
//! ```
//!
//! `tenure run` itself goes through these stages:
//!
//! ```text
//!   args, program, job ─▶ outage, cron ─▶ nesting, reuse ─▶ acquisition, held ─▶ environment
//!       ─▶ supervisor ─▶ release ─▶ report ─▶ with --repeat, back to outage
//! ```
//!
//! A command can exit before its work is done, as `bash -c 'dump > >(xz >out)'` does. A job therefore
//! *drains*: it keeps its leases, and waits a limited time for descendants in the command's session.
//!
//! Guarantees:
//! * The tree is gone before `safe_until`. Without a successful extend, the tree gets SIGTERM when
//!   a fifth of the hold time (see `schedule`) remains. It gets SIGKILL when a twentieth remains,
//!   but at least 100 ms before `safe_until`. SIGKILL repeats until the tree is empty.
//! * This also holds if either `tenure` or the guardian is killed or stopped: the other one acts.
//! * If both are killed, the reaper kills the tree at once.
//! * The lease is released only after the tree is empty.
//!
//! In these cases only the fencing token protects the resource (see docs/reference/contract.md):
//! * A process is in uninterruptible sleep, has switched to another user, or forks and exits faster
//!   than it can be killed.
//! * `tenure` and the guardian are both stopped.
//! * All three subreapers are killed together, without `--pid-namespace`. The command dies, but its
//!   descendants survive.

mod acquisition;
mod args;
mod child;
mod cron;
mod drain;
mod environment;
mod forward;
mod guardian;
mod guardian_handle;
mod health;
mod held;
mod job;
mod killed;
mod nesting;
mod outage;
mod pauses;
mod program;
mod reaper;
mod release;
mod report;
mod reuse;
mod revocation;
mod schedule;
mod signals;
mod stop;
mod supervisor;
mod systemd;
mod tree;
mod wire;

use std::ffi::{CString, OsString};
use std::process::ExitCode;
use std::time::Duration;

use api::wire::Code;
use nix::unistd::Pid;
use rustix::process::WaitStatus;
use tenure_client::{Guard, Session};

use super::lease_commands::millis;
use crate::connect::runtime;
use crate::exit::{Exit, Failure, quoted_list};
use crate::output::say;

use acquisition::Acquisition;
pub(crate) use args::Run;
use cron::Cron;
use guardian_handle::GuardianHandle;
use held::Held;
use job::JobRequest;
use report::{Outcome, Report};
use signals::{ReceivedSignal, Signals};
use supervisor::Supervisor;
use systemd::Relay;
use wire::Program;

/// The first argument with which this binary starts its helper processes.
const REAPER: &str = "__reaper";
const GUARDIAN: &str = "__guardian";
const CHILD: &str = "__child";

/// The name of the reaper and the guardian in `ps`. It must not match `pkill -f tenure`.
const GUARD_NAME: &str = "lease-guard";

/// Sets the kernel's name for this process. The list of killed processes omits that name.
fn set_guard_name() -> std::io::Result<()> {
    Ok(nix::sys::prctl::set_name(&CString::new(GUARD_NAME)?)?)
}

/// Runs the guardian, reaper or child if this process was started as one of them.
pub(crate) fn run_internal(args: &[OsString]) -> Option<ExitCode> {
    let (part, rest) = args.get(1..)?.split_first()?;
    match part.to_str()? {
        REAPER => Some(reaper::run(rest).into()),
        GUARDIAN => Some(guardian::run(rest).into()),
        CHILD => Some(child::run(rest).into()),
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

/// Runs the command, and reports the result. Prints its own error, which is part of the report.
pub(crate) fn run(args: &Run) -> Result<Exit, Failure> {
    let file = args.report.as_deref().map(report::create_file).transpose()?;
    let mut signals = Signals::block().map_err(cannot)?;
    let mut cron = None;
    let mut request = Cron::of(args).and_then(|of_args| {
        cron = of_args;
        args::check(args)?;
        JobRequest::of(args)
    });
    loop {
        let mut report = Report::default();
        let mut job = None;
        let result = request.and_then(|requested| {
            job = requested;
            execute(args, cron.as_mut(), &mut job, &mut signals, &mut report)
        });
        let shuts_down = args.repeat && (signals.has_ended || report.interrupted);
        if shuts_down && job.is_none() {
            return Ok(Exit::Done);
        }
        let exit = conclude(args, job.as_ref(), result, &mut report);
        if let Err(error) = report.write(args.json, file.as_ref()) {
            say(format!("warning: cannot write the report: {error}"));
        }
        if shuts_down {
            return Ok(Exit::Done);
        }
        // The next run would be refused too, or could overlap with processes that are stuck.
        let is_final = |error: &Failure| {
            error.exit == Exit::Usage || [Code::Forbidden.as_str(), "stuck"].contains(&&*error.code)
        };
        if !args.repeat || job.is_none() || report.error.as_ref().is_some_and(is_final) {
            return Ok(exit);
        }
        // Earlier guardians have exited.
        while let Ok(Some(_)) = rustix::process::wait(rustix::process::WaitOptions::NOHANG) {}
        request = Ok(None);
    }
}

/// Prints how a run has ended, and completes its report.
fn conclude(
    args: &Run,
    job: Option<&JobRequest>,
    result: Result<Exit, Failure>,
    report: &mut Report,
) -> Exit {
    report.killed.print();
    let exit = result.unwrap_or_else(|failure| {
        say(&failure);
        report.error.insert(failure).exit
    });
    report.exit_code = exit.shell_code();
    if args.repeat && report.outcome == Outcome::Failed {
        say(format!("job {} failed: the command exited with {}", quoted_list(&args.names), report.exit_code));
    }
    if args.repeat && report.interrupted && report.command_exit_code == Some(0) {
        say("a signal interrupted the command, so this run is no success");
    }
    if let Some(job) = job {
        job.describe(report);
        job.print_repeat(args, report);
    }
    exit
}

fn cannot(error: std::io::Error) -> Failure {
    Failure::unavailable(format!("cannot set up the command's supervision: {error}"))
}

/// Connects, and sets `job` to the next occurrence of `cron`. Also returns the part of the job's
/// timeout that an outage has used up.
async fn reach(
    args: &Run,
    cron: Option<&mut Cron>,
    job: &mut Option<JobRequest>,
) -> Result<(Session, Duration), Failure> {
    let Some(cron) = cron else {
        return outage::connect(args, job.as_ref().and_then(|job| Some(job.timeout(args)?.0))).await;
    };
    let (session, outage) = outage::connect(args, cron.patience).await?;
    *job = Some(cron.next(args, &session, outage).await?);
    Ok((session, if args.repeat { Duration::ZERO } else { outage }))
}

fn execute(
    args: &Run,
    cron: Option<&mut Cron>,
    job: &mut Option<JobRequest>,
    signals: &mut Signals,
    report: &mut Report,
) -> Result<Exit, Failure> {
    let start = || GuardianHandle::start(args.pid_namespace).map_err(cannot);
    let ready = async |process| {
        let mut guardian = GuardianHandle::register(process).map_err(cannot)?;
        guardian.ready().await.ok_or_else(|| guardian_failed(args)).map(|id| (guardian, id))
    };
    let process = start()?;
    let relay = Relay::from_env();
    runtime()?.block_on(async {
        let (mut guardian, mut guardian_id) = ready(process).await?;
        let wait = async {
            let (session, outage) = tokio::select! {
                connected = reach(args, cron, job) => connected?,
                received = signals.interruption() => return Err(interrupted(args, received)),
            };
            // An idle guardian sends nothing, unless it has died during the sleep.
            if args.repeat && tokio::time::timeout(Duration::ZERO, guardian.next()).await.is_ok() {
                (guardian, guardian_id) = ready(start()?).await?;
            }
            let held = wait_for_leases(args, job.as_ref(), (&session, outage), signals, report).await?;
            Ok((session, held))
        };
        let (session, Some(held)) = systemd::reset_watchdog_during(relay.as_ref(), wait).await? else {
            return Ok(Exit::Done);
        };
        if let Some(job) = job {
            job.describe(report);
        }
        let cluster = session.cluster().unwrap_or_default();
        let marker = held.marker().map(Guard::grant);
        let mut environment = environment::variables(args, &cluster, report, marker, guardian_id);
        environment.extend(relay.as_ref().map(Relay::variable));
        let program = Program {
            argv: args.command.clone(),
            environment,
            command_only: systemd::pid_variables(),
            drains: !args.children_timeout().is_zero(),
        };
        Supervisor::new(args, session, held, guardian, signals, report).run(program).await
    })
}

/// Waits for the leases, or for a signal. Returns `None` if the job is done.
async fn wait_for_leases(
    args: &Run,
    job: Option<&JobRequest>,
    (session, outage): (&Session, Duration),
    signals: &mut Signals,
    report: &mut Report,
) -> Result<Option<Held>, Failure> {
    let start = session.now();
    let result = tokio::select! {
        result = acquisition::obtain(args, job, session, outage) => result,
        received = signals.interruption() => Err(interrupted(args, received)),
    };
    report.waited_ms = millis(outage + start.until(session.now()));
    match result {
        Ok((Acquisition::Held(held), leases)) => {
            report.leases = leases;
            Ok(Some(held))
        }
        Ok((Acquisition::Done(refusal), _)) => {
            if let Some(job) = job {
                job.skip(args, *refusal, report);
            }
            Ok(None)
        }
        Err(mut failure) => {
            // Leave the queue and free any acquired lease now, not when the cluster notices the
            // disconnect.
            session.clone().close().await;
            if is_conflict(&failure) {
                report.outcome = Outcome::Conflict;
                failure.exit = args.conflict_exit_code.map_or(failure.exit, Exit::Command);
            }
            Err(failure)
        }
    }
}

/// Whether the cluster refused a lease because of another holder, a waiter or a cooldown.
fn is_conflict(failure: &Failure) -> bool {
    let code = failure.problem.as_ref().map(|problem| problem.code);
    matches!(code, Some(Code::Held | Code::StillHeld | Code::Queued | Code::Cooldown))
}

/// The failure for a guardian that did not start. The guardian or `unshare` has already printed the
/// cause.
fn guardian_failed(args: &Run) -> Failure {
    let remedy = if args.pid_namespace {
        ". This machine may not allow PID namespaces, or lack util-linux 2.35: run as root, or omit --pid-namespace"
    } else {
        ""
    };
    Failure::unavailable(format!("the command's guardian process did not start; nothing was claimed{remedy}"))
}

fn interrupted(args: &Run, received: ReceivedSignal) -> Failure {
    let message = format!(
        "{} interrupted the wait for {}. tenure has left the queue; the command was not run, and no \
         cleanup is needed",
        received.signal,
        quoted_list(&args.names)
    );
    Failure::interrupted(received.signal, message)
}
