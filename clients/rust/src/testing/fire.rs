//! Runs a scheduled job now, so that a test need not wait for its time.

use std::time::Duration;

use api::calls::{Call, Reply, RunJob};
use api::wire::{Code, ListJobs, Problem};
use tokio::time::{sleep, timeout};

use super::server::TestServer;
use crate::session::unexpected;
use crate::{Error, Session};

const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The end of the attempt that [`TestServer::fire`] has requested.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FiredRun {
    /// The occurrence's key.
    pub key: String,
    /// The attempt's state, such as `succeeded`, `failed`, `timed_out` or `terminated`.
    pub state: String,
    /// Why it did not succeed.
    pub reason: Option<String>,
}

impl TestServer {
    /// Runs the [schedule](Session::schedule) `name` of the [test's namespace](TestServer::namespace)
    /// now, and waits for the end of its first attempt.
    ///
    /// # Errors
    /// After 30 s: `not_found` if no such schedule has started, and `still_held` if the attempt has
    /// not ended.
    pub async fn fire(&self, name: &str) -> Result<FiredRun, Error> {
        self.fire_in(self.namespace().map_err(|error| error.refusal())?.as_str(), name, TIMEOUT_DEFAULT).await
    }

    /// Like [`TestServer::fire`], in this namespace and with this timeout.
    pub async fn fire_in(&self, namespace: &str, name: &str, within: Duration) -> Result<FiredRun, Error> {
        let session = self.session().await?;
        let ends = session.now().after(within);
        let timed_out = |code, what: &str| {
            let message = format!("after {within:?}, job {name:?} in namespace {namespace:?} {what}");
            Error::Refused(Problem::new(code, message))
        };
        let mut job = RunJob::default();
        job.namespace = namespace.to_owned();
        job.name = name.to_owned();
        let Ok(key) = timeout(within, request(&session, &job)).await else {
            return Err(timed_out(Code::NotFound, "is not registered; run its schedule in another task"));
        };
        let ended = timeout(session.now().until(ends), first_end(&session, job, key?)).await;
        ended.map_err(|_| timed_out(Code::StillHeld, "has not ended; check that its schedule still runs"))?
    }
}

/// Waits for the job's registration, and returns the key of the requested run.
async fn request(session: &Session, job: &RunJob) -> Result<String, Error> {
    loop {
        match session.execute(Call::RunJob(job.clone()), session.deadline).await {
            Ok(Reply::Requested(run)) => return Ok(run.key),
            Ok(_) => return Err(unexpected()),
            Err(Error::Refused(problem)) if problem.code == Code::NotFound => sleep(POLL_INTERVAL).await,
            Err(error) => return Err(error),
        }
    }
}

async fn first_end(session: &Session, job: RunJob, key: String) -> Result<FiredRun, Error> {
    let list = ListJobs { namespace: Some(job.namespace), name: Some(job.name), ..ListJobs::default() };
    loop {
        let reply = session.execute(Call::JobRecords(list.clone()), session.deadline).await?;
        let Reply::JobRecords(page) = reply else { return Err(unexpected()) };
        if let Some(record) = page.jobs.first()
            && let Some(attempt) = record.job.attempts.iter().rfind(|it| it.occurrence == key)
            && attempt.state != "running"
        {
            let reason = record.reasons.get(&attempt.token.to_string()).cloned();
            return Ok(FiredRun { key, state: attempt.state.clone(), reason });
        }
        sleep(POLL_INTERVAL).await;
    }
}
