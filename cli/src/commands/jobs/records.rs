//! Reads the records of jobs, or what an older cluster has in their place.

use std::time::Duration;

use api::calls::{Call, JobRecordPage, JobRecordView, Reply};
use api::rules::JOB_RECORDS_SINCE;
use api::wire::{Code, Hello, JobPage, ListJobs};
use tenure_client::{Error, Session};

use crate::connect::unexpected_reply;
use crate::exit::{Exit, Failure};

pub(super) struct Records<'a> {
    session: &'a Session,
    patience: Duration,
    cluster_version: u32,
}

impl<'a> Records<'a> {
    pub(super) async fn open(session: &'a Session, patience: Duration) -> Result<Records<'a>, Failure> {
        let hello = Call::Hello(Hello { version: api::VERSION, ..Hello::default() });
        let Reply::Welcome(welcome) = session.execute(hello, patience).await? else {
            return Err(unexpected_reply());
        };
        Ok(Records { session, patience, cluster_version: welcome.cluster_version.unwrap_or(0) })
    }

    pub(super) fn has_version(&self, version: u32) -> bool {
        self.cluster_version >= version
    }

    /// Fails unless the cluster has a version.
    pub(super) async fn require(&mut self, version: u32) -> Result<(), Failure> {
        if !self.has_version(version) {
            // A member that has just started may not know the version yet. With `needs`, it asks the leader.
            let hello = Hello { version: api::VERSION, needs: Some(version), ..Hello::default() };
            let reply = self.session.execute(Call::Hello(hello), self.patience).await;
            let Reply::Welcome(welcome) =
                reply.map_err(|error| Failure::from(error).of_new_command("this option"))?
            else {
                return Err(unexpected_reply());
            };
            self.cluster_version = welcome.cluster_version.unwrap_or(version);
        }
        Ok(())
    }

    /// Sends a call that changes a record.
    pub(super) async fn change(&mut self, call: Call) -> Result<Reply, Failure> {
        self.require(JOB_RECORDS_SINCE).await?;
        let reply = self.session.execute(call, self.patience).await;
        reply.map_err(|error| match error {
            Error::Refused(it) if it.code == Code::NotFound => {
                Failure::new(Exit::Refused, "no_job", it.message)
            }
            error => Failure::of_call(error, ". Check with `tenure jobs NAME`"),
        })
    }

    /// Reads all pages, and joins them.
    pub(super) async fn read(&self, mut request: ListJobs) -> Result<JobRecordPage, Failure> {
        let call = if self.cluster_version < JOB_RECORDS_SINCE { Call::Jobs } else { Call::JobRecords };
        let mut all = JobRecordPage::default();
        loop {
            let reply = self.session.execute(call(request.clone()), self.patience).await;
            let page = match reply.map_err(|error| Failure::from(error).of_new_command("`tenure jobs`"))? {
                Reply::JobRecords(page) => page,
                Reply::Jobs(page) => without_records(page),
                _ => return Err(unexpected_reply()),
            };
            all.jobs.extend(page.jobs);
            all.now_ms = page.now_ms;
            if page.next.is_none() {
                return Ok(all);
            }
            request.after = page.next;
        }
    }
}

fn without_records(JobPage { jobs, next, now_ms }: JobPage) -> JobRecordPage {
    let mut page = JobRecordPage::default();
    page.next = next;
    page.now_ms = now_ms;
    for job in jobs {
        let mut record = JobRecordView::default();
        record.job = job;
        page.jobs.push(record);
    }
    page
}
