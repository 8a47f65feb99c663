//! Waits for the cluster at the start of a job. Cron starts the job on all machines at once, so a
//! short outage at that moment would otherwise drop the run.

use std::time::{Duration, Instant};

use input::duration::GoDuration;
use tenure_client::Session;

use super::args::Run;
use crate::exit::{Exit, Failure, escaped};
use crate::output::say;
use crate::usage::is_given;

/// The pause between two attempts to reach the cluster.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Connects. For a job, retries for `--patience` if that is given, and otherwise for its
/// `timeout`. Also returns the time that the failed attempts took.
pub(crate) async fn connect(args: &Run, timeout: Option<Duration>) -> Result<(Session, Duration), Failure> {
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
