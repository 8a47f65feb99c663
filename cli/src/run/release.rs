//! Releases the leases of a run after its process tree is gone, with a cooldown for `--once-per`.

use std::time::Duration;

use api::wire::{Call, Release};
use tenure_client::{Grant, Guard, LossReason, Session};
use tokio::task::JoinSet;

use super::args::Run;
use super::report::{Outcome, Report};
use super::stop::StopReason;
use crate::connect::ClusterArgs;
use crate::exit::{Failure, escaped, quoted};
use crate::lease_commands::millis;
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
    let cooldown = guards.first().and_then(|guard| cooldown(args, report, guard.grant()));
    for grant in guards.iter().map(|guard| guard.grant().clone()) {
        let (session, cluster) = (session.clone(), args.cluster.clone());
        match why {
            Some(StopReason::Unhealthy(_)) => releases
                .spawn(async move { (release_in_new_session(&cluster, &grant, cooldown).await, grant) }),
            Some(StopReason::Lost(name, LossReason::Ended(_))) if name == grant.name() => continue,
            _ if grant.is_over() => continue,
            _ => releases.spawn(async move { (release(&session, &grant, cooldown).await, grant) }),
        };
    }
    for (result, grant) in releases.join_all().await {
        if let Err(failure) = result {
            let (name, cause) = (quoted(grant.name()), escaped(&failure.message));
            say(format!("could not release {name}, so it will expire after its ttl: {cause}"));
        } else if let Some(lease) = report.leases.iter_mut().find(|lease| lease.token == grant.token()) {
            lease.released = true;
            report.cooldown_ms = cooldown.map(millis);
        }
    }
    if cooldown.is_some() && report.cooldown_ms.is_none() {
        say("warning: the cluster did not confirm the cooldown, so the job may run again in this period");
    }
}

/// The rest of the period, if this run marks the job as done.
fn cooldown(args: &Run, report: &Report, grant: &Grant) -> Option<Duration> {
    // Many programs exit with 0 at SIGTERM, although their work is unfinished.
    let is_complete = report.outcome == Outcome::Succeeded && !report.interrupted;
    let counts = is_complete || (args.count_failures && report.outcome != Outcome::NotStarted);
    let cooldown = args.once_per?.cooldown(grant.held_for());
    (counts && millis(cooldown) > 0).then_some(cooldown)
}

async fn release(session: &Session, grant: &Grant, cooldown: Option<Duration>) -> Result<(), Failure> {
    let timeout = if cooldown.is_some() { COOLDOWN_TIMEOUT } else { TIMEOUT };
    // A release is pointless once the grant has expired.
    let session = session.with_deadline(grant.remaining().min(timeout));
    Ok(session.release_with_cooldown(grant, cooldown.unwrap_or_default()).await?)
}

/// Releases through a new session, because the original one was closed to stop its extends.
async fn release_in_new_session(
    cluster: &ClusterArgs,
    grant: &Grant,
    cooldown: Option<Duration>,
) -> Result<(), Failure> {
    let release = Release {
        namespace: grant.namespace().to_owned(),
        name: grant.name().to_owned(),
        token: grant.token(),
        instance: Some(grant.instance()),
        cooldown_ms: cooldown.map(millis),
        deadline_ms: None,
    };
    cluster.connect().await?.call(Call::Release(release), TIMEOUT).await?;
    Ok(())
}
