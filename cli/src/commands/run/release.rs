//! Releases the leases of a run after its process tree is gone, with a cooldown for `--once-per`.

use std::time::Duration;

use api::wire::{Call, Code, Release};
use tenure_client::{Error, Grant, Guard, LossReason, Session};
use tokio::task::JoinSet;

use super::args::Run;
use super::report::{Outcome, Report};
use super::stop::StopReason;
use crate::commands::lease_commands::millis;
use crate::connect::ClusterArgs;
use crate::exit::{Failure, escaped, quoted};
use crate::output::say;

/// The timeout of a release.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout of a release with a cooldown. It is longer, because the job runs again if the
/// release fails.
const COOLDOWN_TIMEOUT: Duration = Duration::from_nanos(api::rules::DEADLINE_MAX.as_nanos());

/// Releases the leases that are still ours, and records the results in the report. A failure is
/// only a warning: the exit code remains the command's.
pub(crate) async fn release_all(
    args: &Run,
    session: &Session,
    guards: &[Guard],
    why: Option<&StopReason>,
    report: &mut Report,
) {
    let mut releases = JoinSet::new();
    let cooldown = guards.first().and_then(|_| cooldown(args, report));
    for grant in guards.iter().map(|guard| guard.grant().clone()) {
        let (session, cluster) = (session.clone(), args.cluster.clone());
        match why {
            Some(StopReason::Unhealthy(_)) => releases
                .spawn(async move { (release_in_new_session(&cluster, &grant, cooldown).await, grant) }),
            Some(StopReason::Lost(name, LossReason::Ended(_))) if name == grant.name() => continue,
            _ if grant.is_over() => continue,
            // A release is pointless once the grant has expired.
            _ => releases.spawn(async move {
                let timeout = if cooldown.is_some() { COOLDOWN_TIMEOUT } else { TIMEOUT };
                (release(&session, &grant, cooldown, grant.remaining().min(timeout)).await, grant)
            }),
        };
    }
    for (result, grant) in releases.join_all().await {
        match result {
            Ok(cooldown) => {
                if let Some(lease) = report.leases.iter_mut().find(|lease| lease.token == grant.token()) {
                    lease.released = true;
                    report.cooldown_ms = cooldown.map(millis);
                }
            }
            Err(failure) => {
                let (name, cause) = (quoted(grant.name()), escaped(&failure.message));
                say(format!("could not release {name}, so it will expire after its ttl: {cause}"));
            }
        }
    }
    if cooldown.is_some() && report.cooldown_ms.is_none() {
        say("warning: the cluster did not confirm the cooldown, so the job may run again in this period");
    }
}

/// The rest of the period, if this run marks the job as done.
fn cooldown(args: &Run, report: &Report) -> Option<Duration> {
    // Many programs exit with 0 at SIGTERM, although their work is unfinished.
    let is_complete = report.outcome == Outcome::Succeeded && !report.interrupted;
    let counts = is_complete || (args.count_failures && report.outcome != Outcome::NotStarted);
    let cooldown = args.once_per?.cooldown(Duration::from_millis(report.ran_ms.unwrap_or_default()));
    (counts && millis(cooldown) > 0).then_some(cooldown)
}

/// Releases a grant, and returns the cooldown that the cluster has accepted. If the cluster refuses
/// the cooldown, releases the grant without it.
async fn release(
    session: &Session,
    grant: &Grant,
    cooldown: Option<Duration>,
    timeout: Duration,
) -> Result<Option<Duration>, Failure> {
    let call = |cooldown: Option<Duration>| {
        Call::Release(Release {
            namespace: grant.namespace().to_owned(),
            name: grant.name().to_owned(),
            token: grant.token(),
            instance: Some(grant.instance()),
            cooldown_ms: cooldown.map(millis),
            deadline_ms: None,
        })
    };
    match session.call(call(cooldown), timeout).await {
        Ok(_) => Ok(cooldown),
        Err(error) if cooldown.is_some() && error.is_cooldown_refused() => {
            let (name, cause) = (quoted(grant.name()), escaped(&Failure::from(error).message));
            say(format!("{cause}\nreleasing {name} without its cooldown instead"));
            match session.call(call(None), timeout.min(TIMEOUT)).await {
                // The session's own cleanup may have released the grant first.
                Err(Error::Refused(problem)) if problem.code == Code::Lost => Ok(None),
                result => Ok(result.map(|_| None)?),
            }
        }
        Err(error) => Err(error.into()),
    }
}

/// Releases through a new session, because the original one was closed to stop its extends.
async fn release_in_new_session(
    cluster: &ClusterArgs,
    grant: &Grant,
    cooldown: Option<Duration>,
) -> Result<Option<Duration>, Failure> {
    release(&cluster.connect().await?, grant, cooldown, TIMEOUT).await
}
