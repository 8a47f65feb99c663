//! Reports the start and the end of an occurrence's run, for `tenure jobs` and the dashboard.
//!
//! A report is for display only. It takes at most one request timeout, and its failure never
//! changes the result of a call.

use api::calls::Call;
use api::rules::Quoted;
use api::wire::{self, Code, JOBS_CLUSTER_VERSION, SCHEDULES_CLUSTER_VERSION};
use chrono::Utc;
use tokio::sync::oneshot;

use super::cancellation::Cancellation;
use super::end::JobEnd;
use crate::clock::millis;
use crate::machine::steps::Request;
use crate::mailbox::{CallMode, Command};
use crate::{Error, Grant, Guard, Instant, Session, warning};

/// A run whose end is still to be reported. Dropping it reports a failure in the background.
#[derive(Debug)]
pub(crate) struct Reporter {
    session: Session,
    /// The grant of the job's name.
    grant: Grant,
    started: Instant,
    /// Whether the cluster knows the outcomes of timeouts.
    has_timeouts: bool,
    /// Shared with the job.
    pub(super) cancellation: Cancellation,
    /// The next report. `None` once the end has been sent.
    report: Option<wire::Report>,
}

impl Reporter {
    /// Reports the start of a run. Returns `None` if the cluster keeps no reports: an old member could
    /// not parse the frame, and would fail the other calls in flight with it.
    pub(crate) async fn start(
        welcome: &wire::Welcome,
        guard: &Guard,
        subject: wire::Report,
    ) -> Option<Reporter> {
        let reporter = Reporter::new(welcome, guard, subject)?;
        reporter.send(reporter.report.clone()?).await;
        Some(reporter)
    }

    /// Reports that the holder of a marker has waited for the job's lease in vain.
    pub(crate) async fn wait_timed_out(welcome: &wire::Welcome, marker: &Guard, subject: wire::Report) {
        let end = wire::Report { outcome: Some("wait_timed_out".to_owned()), ran_ms: Some(0), ..subject };
        if welcome.cluster_version >= Some(SCHEDULES_CLUSTER_VERSION)
            && let Some(reporter) = Reporter::new(welcome, marker, end)
        {
            reporter.report_end().await;
        }
    }

    /// `subject` names the job, its occurrence and its schedule.
    fn new(welcome: &wire::Welcome, guard: &Guard, subject: wire::Report) -> Option<Reporter> {
        welcome.cluster_version.filter(|version| *version >= JOBS_CLUSTER_VERSION)?;
        let (session, grant) = (guard.session.clone(), guard.grant().clone());
        let report = wire::Report {
            namespace: grant.namespace().to_owned(),
            token: grant.token(),
            instance: Some(grant.instance()),
            started_at_ms: Utc::now().timestamp_millis().try_into().unwrap_or_default(),
            ..subject
        };
        Some(Reporter {
            has_timeouts: welcome.cluster_version >= Some(SCHEDULES_CLUSTER_VERSION),
            started: session.now(),
            session,
            grant,
            cancellation: Cancellation::default(),
            report: Some(report),
        })
    }

    /// Records the end now, so that a slow release does not count as part of the run.
    pub(crate) fn stop(&mut self, end: JobEnd) {
        if let Some(report) = self.report.as_mut().filter(|report| report.outcome.is_none()) {
            let is_known = self.has_timeouts || end.outcome != JobEnd::TIMED_OUT.outcome;
            report.outcome = Some(if is_known { end } else { JobEnd::TERMINATED }.outcome.to_owned());
            report.ran_ms = Some(millis(self.started.until(self.session.now())));
            report.exit_code = end.exit_code;
        }
    }

    /// Reports the end that [`Reporter::stop`] has recorded.
    pub(crate) async fn report_end(mut self) {
        if let Some(report) = self.report.take() {
            self.send(report).await;
        }
    }

    async fn send(&self, report: wire::Report) {
        let what = if report.outcome.is_some() { "end" } else { "start" };
        match self.session.execute(Call::Report(report), self.session.deadline).await {
            Ok(_) => {}
            // The cluster is older than reports.
            Err(Error::Refused(it))
                if matches!(it.code, Code::Version | Code::BadRequest | Code::NotFound) => {}
            Err(error) => warning::warn(&format!(
                "could not report the {what} of job {}, which affects only the list of its runs: {error}",
                Quoted(self.grant.name())
            )),
        }
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        let end = if self.grant.is_held() { JobEnd::FAILED } else { JobEnd::TERMINATED };
        self.stop(self.cancellation.cause().map_or(end, |cause| cause.end()));
        let Some(report) = self.report.take() else { return };
        let (session, mailbox) = (&self.session, &self.session.shared.mailbox);
        mailbox.post(Command::Ask {
            op: mailbox.next_op(),
            ask: Request::Call(Call::Report(report)),
            mode: CallMode::Immediate,
            ends: Some(session.now().after(session.deadline)),
            answer: oneshot::channel().0,
        });
    }
}
