//! Reads and changes the records of jobs.

use std::time::Duration;

use api::calls::{Call, JobRecordPage, Reply};
use api::wire::{Code, ListJobs};
use tenure_client::{Error, Session};

use crate::connect::unexpected_reply;
use crate::exit::{Exit, Failure};

pub(super) struct Records<'a> {
    session: &'a Session,
    patience: Duration,
}

impl<'a> Records<'a> {
    pub(super) fn new(session: &'a Session, patience: Duration) -> Records<'a> {
        Records { session, patience }
    }

    /// Sends a call that changes a record.
    pub(super) async fn change(&self, call: Call) -> Result<Reply, Failure> {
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
        let mut all = JobRecordPage::default();
        loop {
            let reply = self.session.execute(Call::JobRecords(request.clone()), self.patience).await?;
            let Reply::JobRecords(page) = reply else { return Err(unexpected_reply()) };
            all.jobs.extend(page.jobs);
            all.now_ms = page.now_ms;
            if page.next.is_none() {
                return Ok(all);
            }
            request.after = page.next;
        }
    }
}
