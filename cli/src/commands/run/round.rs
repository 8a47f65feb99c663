//! One round of `tenure run`: waits for an occurrence and for its leases, and runs the command.

use std::ffi::OsString;
use std::time::Duration;

use api::wire::Code;
use tenure_client::{Guard, Session};

use super::acquisition::{self, Acquisition};
use super::args::Run;
use super::cron::Cron;
use super::guardian_handle::GuardianHandle;
use super::held::Held;
use super::job::JobRequest;
use super::report::{Outcome, Report};
use super::signals::{ReceivedSignal, Signals};
use super::supervisor::Supervisor;
use super::systemd::{self, Relay};
use super::wire::Program;
use super::{child, environment, failed_start, outage, program};
use crate::commands::lease_commands::millis;
use crate::exit::{Exit, Failure, quoted_list};
use crate::output::say;

pub(super) fn cannot(error: std::io::Error) -> Failure {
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
    let (session, outage) = match cron.session.take() {
        Some(session) => (session, Duration::ZERO),
        None => outage::connect(args, cron.outage_timeout).await?,
    };
    cron.session = Some(session.clone());
    *job = Some(cron.next(args, &session, outage).await?);
    Ok((session, if args.repeat { Duration::ZERO } else { outage }))
}

pub(super) async fn execute(
    args: &Run,
    argv: &[OsString],
    mut cron: Option<&mut Cron>,
    job: &mut Option<JobRequest>,
    signals: &mut Signals,
    report: &mut Report,
) -> Result<Exit, Failure> {
    let start = || GuardianHandle::start(args.pid_namespace, args.report_messages).map_err(cannot);
    let ready = async |process| {
        let mut guardian = GuardianHandle::register(process).map_err(cannot)?;
        guardian.ready().await.ok_or_else(|| guardian_failed(args)).map(|id| (guardian, id))
    };
    let offer = cron.as_ref().and_then(|cron| cron.offer.as_ref());
    let variables = offer.map(|offer| offer.variables.clone()).unwrap_or_default();
    let process = start()?;
    let relay = Relay::from_env();
    let (mut guardian, mut guardian_id) = ready(process).await?;
    let wait = async {
        let (session, outage) = tokio::select! {
            connected = reach(args, cron.as_deref_mut(), job) => connected?,
            received = signals.interruption() => return Err(interrupted(args, received)),
        };
        // A deployment may have removed the program during the sleep, and the next may restore it.
        if args.repeat
            && let Err(fault) = program::check(&argv[0])
        {
            let failure = failed_start::report(args, cron, job.as_ref(), &argv[0], &fault).await;
            return Err(Failure { exit: Exit::Command(child::CANNOT_RUN), ..failure });
        }
        // An idle guardian sends nothing, unless it has died during the sleep.
        if cron.is_some() && tokio::time::timeout(Duration::ZERO, guardian.next()).await.is_ok() {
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
    if let Some(key) = report.occurrence.as_ref().filter(|_| args.offer_on_stdin) {
        say(format!("starting {key}"));
    }
    let mut environment = Vec::from_iter(variables.into_iter().map(|(name, value)| (name, Some(value))));
    environment.extend(environment::variables(args, &cluster, report, marker, guardian_id));
    environment.extend(relay.as_ref().map(Relay::variable));
    let program = Program {
        argv: argv.to_vec(),
        environment,
        command_only: systemd::pid_variables(),
        drains: !args.children_timeout().is_zero(),
    };
    Supervisor::new(args, session, held, guardian, signals, report).run(program).await
}

/// Waits for the leases, or for a signal. Returns `None` if the job is done, or may not start.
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
        Ok((Acquisition::Declined(verdict), _)) => {
            report.declined = Some(verdict);
            Ok(None)
        }
        Err(mut failure) => {
            // Leave the queue and free any acquired lease now, not when the cluster notices the
            // disconnect. A session that stays does so in the background.
            if !args.repeat || signals.has_ended {
                session.clone().close().await;
            }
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
