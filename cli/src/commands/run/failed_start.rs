//! Tells the cluster of a job whose program cannot be started. The error would otherwise reach only
//! cron's mail.

use std::ffi::OsStr;
use std::time::Duration;

use tenure_client::{Acquire, JobEnd, Once, OnceOptions, Session};

use super::args::Run;
use super::cron::Cron;
use super::job::JobRequest;
use super::program::Fault;
use crate::exit::Failure;

/// How long the report may delay the error.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The key under which `--repeat` reports that it cannot begin. A failure of the latest scheduled
/// time would make the other replicas retry that.
const STARTUP_KEY: &str = "startup";

/// Tries to report a failed attempt, and returns the error of the run.
pub(super) async fn report(
    args: &Run,
    cron: Option<&mut Cron>,
    job: Option<&JobRequest>,
    program: &OsStr,
    fault: &Fault,
) -> Failure {
    if cron.is_none() && job.is_none() {
        return fault.failure(program, "nothing was claimed");
    }
    let effect = match tokio::time::timeout(TIMEOUT, record(args, cron, job, fault)).await {
        Ok(Ok(true)) => "this attempt of the job has failed",
        _ => "the job was not started",
    };
    fault.failure(program, effect)
}

/// Returns whether this run has won the leases, which a report needs.
async fn record(
    args: &Run,
    cron: Option<&mut Cron>,
    job: Option<&JobRequest>,
    fault: &Fault,
) -> Result<bool, Failure> {
    let session = match cron.as_ref().and_then(|cron| cron.session.clone()) {
        Some(session) => session,
        None => args.cluster.connect().await?,
    };
    let acquire = Acquire {
        timeout: Some(Duration::ZERO),
        ..args.acquire(&args.names[0], args.holder.as_deref().unwrap_or_default())
    };
    let once = match (job, cron) {
        (Some(job), _) => take(job, &session, acquire).await?,
        (None, Some(cron)) if args.repeat => {
            session.register_job(&cron.request).await;
            // The default may exceed the namespace's limit.
            let options = OnceOptions::default().remember(Duration::from_secs(1)).stop_margin(Duration::ZERO);
            Some(session.once_for(acquire, STARTUP_KEY, options).await?)
        }
        (None, Some(cron)) => {
            take(&cron.next(args, &session, Duration::ZERO).await?, &session, acquire).await?
        }
        (None, None) => None,
    };
    let Some(Once::Due(job)) = once else { return Ok(false) };
    let _ = job.end_with_reason(JobEnd::FAILED, Some(fault.reason.to_owned())).await;
    Ok(true)
}

/// Ignores `--at-most-once`, because nothing runs.
async fn take(job: &JobRequest, session: &Session, acquire: Acquire) -> Result<Option<Once>, Failure> {
    Ok(job.acquire(session, acquire, false).await?.ok())
}
