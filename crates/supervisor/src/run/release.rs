//! Releases the leases of a run after its process tree is gone, and records the results in the
//! report. A failure is only a warning: the exit code remains the command's.

use std::time::Duration;

use command::connect::ClusterArgs;
use command::exit::{Failure, escaped, quoted};
use command::output::say;
use command::parse::millis;
use nix::sys::signal::Signal;
use tenure_client::{Grant, Guard, Job, JobEnd, JobReceipt, LossReason, Session};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::args::Run;
use super::output_tail::Output;
use super::report::{Outcome, Report};
use super::signals::Signals;
use super::stop::StopReason;
use super::{SIGNALLED, bequest, child, program};

/// The timeout of a release without a cooldown.
const TIMEOUT: Duration = Duration::from_secs(5);

/// After this time, the wait for the release of a job is explained on stderr.
const NOTICE_AFTER: Duration = Duration::from_secs(5);

/// Releases the leases that are still ours.
pub(crate) async fn release_all(
    args: &Run,
    session: &Session,
    guards: &[Guard],
    why: Option<&StopReason>,
    report: &mut Report,
) {
    let mut releases = JoinSet::new();
    for grant in guards.iter().map(|guard| guard.grant().clone()) {
        let (session, cluster) = (session.clone(), args.cluster.clone());
        match why {
            Some(StopReason::Unhealthy(_)) => {
                releases.spawn(async move { (release_in_new_session(&cluster, &grant).await, grant) })
            }
            Some(StopReason::Lost(name, LossReason::Ended(_))) if name == grant.name() => continue,
            _ if grant.is_over() => continue,
            // A release is pointless once the grant has expired.
            _ => releases.spawn(async move {
                (release(&session, &grant, grant.remaining().min(TIMEOUT)).await, grant)
            }),
        };
    }
    for (result, grant) in releases.join_all().await {
        record(&grant, result, report);
    }
}

/// Ends a job. If it counts as done, this waits through an outage, unless a signal arrives.
pub(crate) async fn end_job(
    args: &Run,
    mut job: Job,
    why: Option<&StopReason>,
    output: Option<Output>,
    signals: &mut Signals,
    report: &mut Report,
) {
    let grant = job.grant().clone();
    let has_timed_out = matches!(why, Some(StopReason::MaxTime(_)));
    let end = match report.outcome {
        _ if report.is_success() => JobEnd::SUCCEEDED,
        _ if has_timed_out => JobEnd::TIMED_OUT,
        Outcome::Failed if !report.interrupted => JobEnd::FAILED,
        // The cluster would offer a terminated run again, whatever `--attempts` says.
        _ if args.cron.is_some() && matches!(why, Some(StopReason::Unhealthy(_))) => JobEnd::FAILED,
        _ => JobEnd::TERMINATED,
    };
    // The cluster reads the reason of a terminated run, so that gets no message.
    let is_failure = end == JobEnd::FAILED || end == JobEnd::TIMED_OUT;
    let message =
        output.as_ref().filter(|_| is_failure && args.report_messages).and_then(|it| it.last_line.clone());
    // A deployment's stop must not replace the output of a real failure.
    if let Some(output) = output.filter(|_| is_failure || matches!(why, Some(StopReason::Unhealthy(_)))) {
        job.attach_output(output.text, args.report_messages);
    }
    // A job that an outage or a revoke has stopped did not fail, so another machine must run it.
    let is_lost = matches!(why, Some(StopReason::NotExtended | StopReason::Lost(..)));
    let has_failed = report.outcome != Outcome::NotStarted && !is_lost;
    // A job that leaves a helper behind must not run on every machine.
    let has_exited_well = report.command_exit_code == Some(0) && !report.interrupted;
    let counts = has_exited_well || (args.count_failures && has_failed);
    let end = if counts { end.count_as_done() } else { end }.exit_code(report.command_exit_code);
    let starts_cooldown = counts && !args.at_most_once;
    let reason = why.map_or_else(|| reason_of_exit(report), |why| why.summary()).map(str::to_owned);
    let reason = match (reason, message, why) {
        // Without a reason, the library would name the limit itself.
        (_, Some(message), Some(StopReason::MaxTime(limit))) => {
            Some(format!("time limit of {limit}: {message}"))
        }
        (Some(reason), Some(message), _) => Some(format!("{reason}: {message}")),
        (reason, message, _) => reason.or(message),
    };
    let shuts_down = report.interrupted || (!args.finish_within().is_zero() && signals.has_ended);
    let receipt = tokio::select! {
        biased;
        receipt = job.end_with_reason(end, reason) => Some(receipt),
        () = cancellation(signals, shuts_down, starts_cooldown) => None,
    };
    match receipt {
        Some(JobReceipt { cooldown, release, .. }) => {
            report.cooldown_ms = cooldown.ok().flatten().map(millis);
            record(&grant, release.map_err(Failure::from), report);
        }
        None => {
            report.cooldown_ms = None;
            record(&grant, Err(Failure::unavailable("a signal ended the wait for the cluster")), report);
        }
    }
    if starts_cooldown && report.cooldown_ms.is_none() {
        say("warning: the cluster did not confirm the cooldown, so this occurrence may run again");
    }
}

/// Why a command that has exited by itself is no success. Reads its exit code as a shell does.
fn reason_of_exit(report: &Report) -> Option<&'static str> {
    match report.command_exit_code? {
        _ if report.interrupted => Some("shutdown"),
        child::CANNOT_RUN => Some(program::NOT_EXECUTABLE),
        127 => Some(program::NOT_FOUND),
        code => Signal::try_from(i32::from(code) - SIGNALLED).ok().map(Signal::as_str),
    }
}

/// Resolves some time after a signal. That signal may be the one that ended the command, so the
/// release still gets its usual time.
async fn cancellation(signals: &mut Signals, is_interrupted: bool, starts_cooldown: bool) {
    if !is_interrupted && tokio::time::timeout(NOTICE_AFTER, signals.interruption()).await.is_err() {
        if starts_cooldown {
            say("the command has ended; waiting for the cluster to record that the job is done");
        }
        signals.interruption().await;
        return;
    }
    sleep(TIMEOUT).await;
}

fn record(grant: &Grant, result: Result<(), Failure>, report: &mut Report) {
    match result {
        Ok(()) => {
            if let Some(lease) = report.leases.iter_mut().find(|lease| lease.token == grant.token()) {
                lease.released = true;
            }
        }
        Err(failure) => {
            let (name, cause) = (quoted(grant.name()), escaped(&failure.message));
            say(format!("could not release {name}, so it will expire after its ttl: {cause}"));
        }
    }
}

async fn release(session: &Session, grant: &Grant, timeout: Duration) -> Result<(), Failure> {
    session.execute(bequest::release_of(grant), timeout).await?;
    Ok(())
}

/// Releases through a new session, because the original one was closed to stop its extends.
async fn release_in_new_session(cluster: &ClusterArgs, grant: &Grant) -> Result<(), Failure> {
    // A long `--patience` must not delay the exit, after which a supervisor restarts the command.
    let mut cluster = cluster.clone();
    cluster.patience = cluster.patience.min(TIMEOUT);
    release(&cluster.connect().await?, grant, TIMEOUT).await
}
