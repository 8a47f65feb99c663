//! One round of `tenure run`: waits for an occurrence and for its leases, and runs the command.

use std::ffi::{OsStr, OsString};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

use api::calls::{Started, Verdict};
use api::wire::Code;
use command::exit::{Exit, Failure, escaped, quoted_list};
use command::output::say;
use command::parse::millis;
use command::usage::is_given;
use futures_util::FutureExt as _;
use input::duration::GoDuration;
use tenure_client::{Guard, JobEnd, Session};

use super::acquisition::{self, Acquisition, Held};
use super::args::Run;
use super::guardian_handle::{Copied, GuardianHandle};
use super::job::{self, JobRequest};
use super::report::{Declined, Outcome, Report};
use super::signals::{ReceivedSignal, Signals};
use super::supervisor::Supervisor;
use super::systemd::{self, Relay};
use super::wire::Program;
use super::{bequest, child, environment, program};

pub(super) fn cannot(error: std::io::Error) -> Failure {
    Failure::unavailable(format!("cannot set up the command's supervision: {error}"))
}

/// Connects, unless an earlier round has. Also returns the part of the timeout that an outage has used up.
async fn reach(args: &Run, job: Option<&mut JobRequest>) -> Result<(Session, Duration), Failure> {
    let Some(job) = job else { return connect_in_outage(args, None).await };
    if let Some(session) = &job.session {
        return Ok((session.clone(), Duration::ZERO));
    }
    let (session, outage) = connect_in_outage(args, job.timeout(args).map(|(timeout, _)| timeout)).await?;
    job.session = Some(session.clone());
    Ok((session, outage))
}

/// Resolves at a signal. A child of `tenure crontab` already has an attempt, so it leaves the signal to
/// its supervisor.
async fn interruption(args: &Run, signals: &mut Signals) -> Failure {
    if args.offer_on_stdin {
        return std::future::pending().await;
    }
    interrupted(args, signals.interruption().await)
}

/// `pause` is the time until the job's next attempt.
pub(super) async fn execute(
    args: &Run,
    argv: &[OsString],
    mut job: Option<&mut JobRequest>,
    pause: Duration,
    signals: &mut Signals,
    report: &mut Report,
) -> Result<Exit, Failure> {
    let own_stderr = std::io::stderr();
    let offered_stderr = job.as_mut().and_then(|job| job.stderr.take());
    let stderr = offered_stderr.as_ref().map_or(own_stderr.as_fd(), AsFd::as_fd);
    let copied = match job {
        None => Copied::Nothing,
        // Like cron's mail, a crontab line's output has both.
        Some(_) if args.offer_on_stdin => Copied::StderrAndStdout,
        Some(_) => Copied::Stderr,
    };
    let start = || GuardianHandle::start(args.pid_namespace, stderr, copied).map_err(cannot);
    let ready = async |process| {
        let mut guardian = GuardianHandle::register(process).map_err(cannot)?;
        guardian.ready().await.ok_or_else(|| guardian_failed(args)).map(|id| (guardian, id))
    };
    let process = start()?;
    let relay = Relay::from_env();
    let (mut guardian, mut guardian_id) = ready(process).await?;
    let wait = async {
        let connect = async {
            if !pause.is_zero() {
                tokio::time::sleep(pause).await;
            }
            reach(args, job.as_deref_mut()).await
        };
        let (session, outage) = tokio::select! {
            connected = connect => connected?,
            failure = interruption(args, signals) => return Err(failure),
        };
        let held = wait_for_leases(args, job.as_deref_mut(), (&session, outage), signals, report).await?;
        Ok((session, held))
    };
    let (session, Some(held)) = systemd::reset_watchdog_during(relay.as_ref(), wait).await? else {
        return Ok(Exit::Done);
    };
    let held = check_program(args, &argv[0], held).await?;
    let mut environment = Vec::new();
    if let Some(job) = job {
        job.describe(report);
        environment.extend(job.variables.iter().map(|(name, value)| (name.clone(), Some(value.clone()))));
        // An idle guardian sends nothing, unless it has died during the wait.
        if guardian.next().now_or_never().is_some() {
            (guardian, guardian_id) = ready(start()?).await?;
        }
    }
    let cluster = session.cluster().unwrap_or_default();
    let marker = held.marker().map(Guard::grant);
    environment.extend(environment::variables(args, &cluster, report, marker, guardian_id));
    environment.extend(relay.as_ref().map(Relay::variable));
    let program = Program {
        argv: argv.to_vec(),
        environment,
        command_only: systemd::pid_variables(),
        drains: !args.children_timeout(0).is_zero(),
        bequest: held.guards().map(|guard| bequest::release_of(guard.grant())).collect(),
    };
    Supervisor::new(args, session, held, guardian, signals, report).run(program).await
}

/// A deployment may have removed a scheduler's program during its wait, and the next may restore it.
async fn check_program(args: &Run, program: &OsStr, held: Held) -> Result<Held, Failure> {
    match (args.repeat.then(|| program::check(program)), held) {
        (Some(Err(fault)), Held::Job(job)) => {
            let _ = job.end_with_reason(JobEnd::FAILED, Some(fault.reason.to_owned())).await;
            let failure = fault.failure(program, "this attempt of the job has failed");
            Err(Failure { exit: Exit::Command(child::CANNOT_RUN), ..failure })
        }
        (_, held) => Ok(held),
    }
}

/// Waits for the leases, or for a signal. Returns `None` if the job is done, or may not start.
async fn wait_for_leases(
    args: &Run,
    job: Option<&mut JobRequest>,
    (session, outage): (&Session, Duration),
    signals: &mut Signals,
    report: &mut Report,
) -> Result<Option<Held>, Failure> {
    let start = session.now();
    let result = tokio::select! {
        result = acquisition::obtain(args, job, session, outage) => result,
        failure = interruption(args, signals) => Err(failure),
    };
    // A scheduler waits for its time, not for its leases.
    if !args.repeat {
        report.waited_ms = millis(outage + start.until(session.now()));
    }
    match result {
        Ok((Acquisition::Held(held), leases)) => {
            report.leases = leases;
            Ok(Some(held))
        }
        Ok((Acquisition::Refused(refusal), _)) if refusal.verdict == Verdict::Done => {
            job::skip(args, *refusal, report).map(|()| None)
        }
        Ok((Acquisition::Refused(refusal), _)) => {
            let Started { verdict, wait_ms, message, .. } = *refusal;
            report.declined = Some(Declined { verdict, wait_ms, message });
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
pub(super) fn guardian_failed(args: &Run) -> Failure {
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

// Waits for the cluster at the start of a job. Cron starts the job on all machines at once, so a
// short outage at that moment would otherwise drop the run.

/// The pause between two attempts to reach the cluster.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Connects. For a job, retries for `--patience` if that is given, and otherwise for its
/// `timeout`. Also returns the time that the failed attempts took.
pub(crate) async fn connect_in_outage(
    args: &Run,
    timeout: Option<Duration>,
) -> Result<(Session, Duration), Failure> {
    if args.job_flag().is_none() {
        return args.cluster.connect_reporting_outages(args.timeout).await;
    }
    let timeout = if is_given("--patience") && !args.repeat { Some(args.cluster.patience) } else { timeout };
    let (began, mut spent) = (Instant::now(), Duration::ZERO);
    loop {
        let failure = match probe(args).await {
            Ok(session) => return Ok((session, spent)),
            Err(failure) => failure,
        };
        let left = timeout.map_or(Duration::MAX, |timeout| timeout.saturating_sub(began.elapsed()));
        if failure.exit != Exit::Unavailable || left.is_zero() {
            return Err(failure);
        }
        if spent.is_zero() {
            let limit = timeout.map(|timeout| format!(" for up to {}", GoDuration::from(timeout)));
            say(format!(
                "waiting for the cluster{}: {}",
                limit.unwrap_or_default(),
                escaped(&failure.message)
            ));
        }
        tokio::time::sleep(RETRY_PAUSE.min(left)).await;
        spent = began.elapsed();
    }
}

/// Connects, and checks that the cluster serves. A member also accepts sessions without a leader.
async fn probe(args: &Run) -> Result<Session, Failure> {
    // The caller retries, and reports the outage.
    let session = args.cluster.connect_once().await?;
    match session.get(&args.cluster.namespace, &args.names[0]).await {
        Err(error @ tenure_client::Error::Unavailable(_)) => Err(error.into()),
        // The job's own calls report a refusal.
        _ => Ok(session),
    }
}
