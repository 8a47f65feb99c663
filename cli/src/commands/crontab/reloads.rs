//! Reports a refused reload as a failed job, so that the dashboard shows it. The old lines keep
//! running, so nothing else would tell the cluster that an edit has had no effect.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire::ListJobs;
use tenure_client::{Acquire, Error, JobEnd, Once, OnceOptions, Session};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::commands::run::wall_ms;
use crate::connect::NamespaceArgs;

/// A refusal is reported again after this time, because a machine with a good file ends it.
const REPORT_EVERY: Duration = Duration::from_secs(60);

pub(super) struct Reloads {
    session: Session,
    cluster: NamespaceArgs,
    job: String,
}

impl Reloads {
    /// The job is below `first_line`, because a token that allows a name also allows those.
    pub(super) fn new(session: Session, cluster: NamespaceArgs, first_line: &str) -> Reloads {
        Reloads { session, cluster, job: format!("{first_line}/crontab") }
    }

    /// Follows the cause for which the file is refused, until its sender is dropped.
    pub(super) async fn follow(self, mut refusal: watch::Receiver<Option<String>>) {
        while refusal.has_changed().is_ok() {
            let cause = refusal.borrow_and_update().clone();
            let is_settled = match cause {
                Some(cause) => self.report(JobEnd::FAILED, Some(cause)).await.map(|()| false),
                None => self.end_failure().await,
            };
            let pause = if matches!(is_settled, Ok(true)) { Duration::MAX } else { REPORT_EVERY };
            let _ = timeout(pause, refusal.changed()).await;
        }
    }

    /// Returns whether no failure remains. A file that was never refused gets no job.
    async fn end_failure(&self) -> Result<bool, Error> {
        if self.shows_no_failure().await? {
            return Ok(true);
        }
        self.report(JobEnd::SUCCEEDED, None).await?;
        // That call also succeeds if the report is lost, so read the job again.
        self.shows_no_failure().await
    }

    async fn shows_no_failure(&self) -> Result<bool, Error> {
        let list = ListJobs {
            namespace: Some(self.cluster.namespace.clone()),
            name: Some(self.job.clone()),
            attempts: Some(1),
            ..ListJobs::default()
        };
        let Reply::JobRecords(page) =
            self.session.execute(Call::JobRecords(list), self.cluster.patience).await?
        else {
            return Ok(false);
        };
        Ok(page
            .jobs
            .iter()
            .flat_map(|record| &record.job.attempts)
            .all(|attempt| attempt.state == "succeeded"))
    }

    /// Reports nothing unless this process wins the job's leases.
    async fn report(&self, end: JobEnd, cause: Option<String>) -> Result<(), Error> {
        let acquire = Acquire {
            namespace: self.cluster.namespace.clone(),
            timeout: Some(self.cluster.patience),
            ..Acquire::new(&self.job, "")
        };
        let options = OnceOptions::default().remember(Duration::from_secs(1)).stop_margin(Duration::ZERO);
        // With a fixed key, a success would make the next report count as done.
        let key = wall_ms().to_string();
        if let Once::Due(job) = self.session.once_for(acquire, &key, options).await? {
            let _ = job.end_with_reason(end, cause.as_deref().map(reason)).await;
        }
        Ok(())
    }
}

/// Keeps only the numbers of the wrong lines, because their messages can quote a secret.
fn reason(cause: &str) -> String {
    let mut lines = cause.lines();
    let summary = lines.next().unwrap_or_default();
    let faults = lines.filter_map(|line| line.strip_prefix("  line ")?.split([' ', ':']).next());
    let numbers: Vec<_> = faults.collect();
    if numbers.is_empty() {
        return summary.to_owned();
    }
    format!("{summary} check line {} with `tenure crontab FILE --check`, or read the log", numbers.join(", "))
}
