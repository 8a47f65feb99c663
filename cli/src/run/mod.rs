//! `tenure run`: runs a command under a lease, and stops it before the lease ends.
//!
//! The *process tree* is the command with all its descendants. A *subreaper* is a process that
//! adopts its orphaned descendants (see
//! [prctl(2)](https://man7.org/linux/man-pages/man2/prctl.2.html)). Three subreapers watch the
//! tree:
//!
//! ```text
//!   tenure run ── acquires and extends the lease          supervisor, guardian_handle,
//!      │                                                  revocation, signals, program
//!      │ socket: deadlines, start, signals, stop          wire
//!      ▼
//!   guardian ──── stops the tree before the deadline      guardian, schedule, forward
//!      ▼
//!   reaper ────── kills the tree if the guardian dies     reaper
//!      ▼
//!   command ────▶ descendants                             child, tree
//! ```
//!
//! Guarantees:
//! * The tree is gone before `safe_until`. Without a successful extend, the tree gets SIGTERM when
//!   a fifth of the hold time (see `schedule`) remains. It gets SIGKILL when a twentieth remains,
//!   or 100 ms if that is more. SIGKILL repeats until the tree is empty.
//! * This also holds if either `tenure` or the guardian is killed or stopped: the other one acts.
//! * If both are killed, the reaper kills the tree at once.
//! * The lease is released only after the tree is empty.
//!
//! In these cases only the fencing token protects the resource (see docs/contract.md):
//! * A process is in uninterruptible sleep, has switched to another user, or forks and exits faster
//!   than it can be killed.
//! * `tenure` and the guardian are both stopped.
//! * All three subreapers are killed together, without `--pid-namespace`. The command dies, but its
//!   descendants survive.

mod child;
mod forward;
mod guardian;
mod guardian_handle;
mod program;
mod reaper;
mod revocation;
mod schedule;
mod signals;
mod supervisor;
mod tree;
mod wire;

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use input::duration::GoDuration;
use nix::unistd::Pid;
use rustix::process::WaitStatus;
use tenure_client::{Acquire, Guard, Session};

use crate::connect::{NamespaceArgs, holder_default, runtime};
use crate::exit::{Exit, Failure, quoted};
use crate::output::say;
use crate::parse;
use crate::still_held::explain_timeout;
use crate::wait_notice::{self, Notice};

use guardian_handle::GuardianHandle;
use signals::{ReceivedSignal, Signals};
use supervisor::Supervisor;

/// The first argument with which this binary starts its helper processes.
const REAPER: &str = "__reaper";
const GUARDIAN: &str = "__guardian";
const CHILD: &str = "__child";

/// The name of the reaper and the guardian in `ps`. It must not match `pkill -f tenure`.
const GUARD_NAME: &str = "lease-guard";

/// Acquire a lease and run a command while holding it.
///
/// Waits in the queue if the lease is held. When the command exits, its remaining child processes
/// are terminated and the lease is released.
///
/// If the lease cannot be extended in time, the command and all its descendants get SIGTERM and
/// then SIGKILL, before another holder can get the lease. This also works if tenure is killed or
/// suspended. The signals INT, TERM, HUP, QUIT, USR1 and USR2 are forwarded to the command without
/// duplicates.
///
/// The command's environment has TENURE_TOKEN (the fencing token), TENURE_LEASE, TENURE_NAMESPACE,
/// TENURE_HOLDER and TENURE_ENDPOINTS. Present the token to the protected resource before the first
/// read. If in use, TENURE_CA, TENURE_CERT, TENURE_KEY, TENURE_TOKEN_FILE and the secret
/// TENURE_CREDENTIAL are set too, so `tenure check $TENURE_LEASE $TENURE_TOKEN` uses the same
/// cluster and identity.
///
/// The exit code is the command's, or 128 + N if signal N killed it. Otherwise it is 1 if the lease
/// was taken away, for example by an operator; 2 if the command or its interpreter was not found; 3
/// if the lease could not be extended in time or the health check failed; 126 if the command could
/// not be executed.
#[derive(Debug, Args)]
pub(crate) struct Run {
    /// The lease's name.
    #[arg(value_parser = parse::name())]
    name: String,
    /// The holder's name [default: a unique host:pid:random].
    #[arg(long, env = "TENURE_HOLDER", value_parser = parse::holder())]
    holder: Option<String>,
    /// How long the grant lasts after each extend, at least 1s. If tenure dies, the command is
    /// terminated within this time.
    #[arg(long, default_value = "15s", allow_hyphen_values = true, value_parser = parse::run_ttl(schedule::TTL_MIN))]
    ttl: Duration,
    /// A value that readers of the lease can see, such as the holder's address.
    #[arg(long, value_parser = parse::value())]
    value: Option<String>,
    /// How long to wait in the queue before failing with still_held [default: no limit].
    #[arg(long, visible_alias = "wait", value_name = "TIME", allow_hyphen_values = true, value_parser = parse::timeout())]
    timeout: Option<Duration>,
    /// A shell command to run as a health check. If it fails or takes longer than --health-every,
    /// extends stop and the command is terminated.
    #[arg(long, value_name = "SCRIPT", value_parser = parse::script())]
    health: Option<String>,
    /// The interval before each health check, at most --ttl [default: a third of --ttl].
    #[arg(long, value_name = "TIME", requires = "health", allow_hyphen_values = true, value_parser = parse::timeout())]
    health_every: Option<Duration>,
    /// Run the command in its own PID namespace, so that the kernel kills its descendants even if
    /// all of tenure's processes are killed. The command can see and signal only processes that it
    /// started. Requires root or user namespaces; sudo does not work in a user namespace.
    #[arg(long)]
    pid_namespace: bool,
    #[command(flatten)]
    cluster: NamespaceArgs,
    /// The command and its arguments, after `--`.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<OsString>,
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

pub(crate) fn run(args: &Run) -> Result<Exit, Failure> {
    check(args)?;
    let cannot = |error: std::io::Error| {
        Failure::unavailable(format!("cannot set up the command's supervision: {error}"))
    };
    let mut signals = Signals::block().map_err(cannot)?;
    let guardian = GuardianHandle::start(args.pid_namespace).map_err(cannot)?;
    runtime()?.block_on(async {
        let mut guardian = GuardianHandle::register(guardian).map_err(cannot)?;
        if !guardian.is_ready().await {
            return Err(guardian_failed(args));
        }
        let session = tokio::select! {
            session = args.cluster.connect_reporting_outages() => session?,
            received = stop(&mut signals) => return Err(interrupted(args, received)),
        };
        let held = tokio::select! {
            held = hold(args, &session) => held?,
            received = stop(&mut signals) => {
                // Leave the queue now, instead of when the cluster notices the disconnect.
                session.close().await;
                return Err(interrupted(args, received));
            }
        };
        Supervisor::new(args, held, guardian, signals).run().await
    })
}

/// The failure for a guardian that did not start. The guardian or `unshare` has already printed the
/// cause.
fn guardian_failed(args: &Run) -> Failure {
    let remedy = if args.pid_namespace {
        ". This machine may not allow PID namespaces: run as root, or omit --pid-namespace"
    } else {
        ""
    };
    Failure::unavailable(format!("the command's guardian process did not start; nothing was claimed{remedy}"))
}

fn check(args: &Run) -> Result<(), Failure> {
    if let Some(every) = args.health_every.filter(|every| *every > args.ttl) {
        let (every, ttl) = (GoDuration::from(every), GoDuration::from(args.ttl));
        let message = format!(
            "--health-every is {every}, but --ttl is {ttl}, so the lease would be extended without a \
             health check; use {ttl} or less"
        );
        return Err(Failure::new(Exit::Usage, "bad_duration", message));
    }
    program::check(&args.command[0])
}

/// An acquired lease, and the session that extends it.
struct HeldLease {
    holder: String,
    session: Session,
    guard: Guard,
}

/// Acquires the lease, waiting in its queue if necessary.
async fn hold(args: &Run, session: &Session) -> Result<HeldLease, Failure> {
    let holder = args.holder.clone().unwrap_or_else(holder_default);
    let acquire = Acquire {
        namespace: args.cluster.namespace.clone(),
        name: args.name.clone(),
        holder: holder.clone(),
        ttl: args.ttl,
        value: args.value.clone(),
        timeout: args.timeout,
    };
    let queued = |lease: &api::Lease| {
        format!("waiting in the queue for {}: {}", quoted(&args.name), wait_notice::describe_holder(lease))
    };
    let lease = (session, args.cluster.namespace.as_str(), args.name.as_str());
    let (guard, notice) = wait_notice::with_notice(session.hold(acquire), lease, Some(&holder), queued).await;
    let guard = match guard {
        Ok(guard) => guard,
        Err(failure) => return Err(explain_timeout(failure.into(), lease, "acquired").await),
    };
    if notice == Notice::Printed {
        say(format!("holding {} under token {}", quoted(&args.name), guard.token()));
    }
    Ok(HeldLease { holder, session: session.clone(), guard })
}

async fn stop(signals: &mut Signals) -> ReceivedSignal {
    loop {
        let received = signals.next().await;
        if received.ends() {
            return received;
        }
    }
}

fn interrupted(args: &Run, received: ReceivedSignal) -> Failure {
    let message = format!(
        "{} interrupted the wait for {}. tenure has left the queue; the command was not run, and no \
         cleanup is needed",
        received.signal,
        quoted(&args.name)
    );
    Failure::interrupted(received.signal, message)
}
