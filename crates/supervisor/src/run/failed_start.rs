//! Tells the cluster of a job whose program cannot be started. The error would otherwise reach only
//! cron's mail.

use std::ffi::OsStr;
use std::time::Duration;

use api::calls::Runner;
use command::exit::Failure;
use tenure_client::{JobEnd, Starter};

use super::args::Run;
use super::job::JobRequest;
use super::program::Fault;

/// How long the report may delay the error.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The key under which `--repeat` reports that it cannot begin. A failure of the latest scheduled
/// time would make the other replicas retry that.
const STARTUP_KEY: &str = "startup";

/// Tries to report a failed attempt, and returns the error of the run.
pub(super) async fn report(args: &Run, job: Option<&JobRequest>, program: &OsStr, fault: &Fault) -> Failure {
    let Some(job) = job else { return fault.failure(program, "nothing was claimed") };
    let effect = match tokio::time::timeout(TIMEOUT, record(args, job, fault)).await {
        Ok(Ok(true)) => "this attempt of the job has failed",
        _ => "the job was not started",
    };
    fault.failure(program, effect)
}

/// Returns whether the cluster has granted an attempt. Ignores `--at-most-once`, because nothing runs.
async fn record(args: &Run, job: &JobRequest, fault: &Fault) -> Result<bool, Failure> {
    let session = args.cluster.connect().await?;
    let mut call = job.call(&session).await;
    call.runner.at_most_once = false;
    call.again = false;
    if args.repeat {
        call.runner = Runner { cron: None, zone: None, repeat: false, attempts: None, ..call.runner };
        call.key = Some(STARTUP_KEY.to_owned());
        // The default may exceed the namespace's limit.
        call.remember_ms = Some(1_000);
    }
    let Ok(mut attempt) = Starter::new(&session, call).start(Some(Duration::ZERO)).await? else {
        return Ok(false);
    };
    Ok(attempt.end(JobEnd::FAILED, Some(fault.reason.to_owned())).await.release.is_ok())
}
