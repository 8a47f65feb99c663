//! Reports the start and the end of an occurrence's run, for `tenure jobs` and the dashboard.
//!
//! The cluster paces attempts by the reports, but they exclude no run. A report takes at most one
//! request timeout, and its failure never changes the result of a call.

use std::time::Duration;

use api::calls::{Call, ReportAttempt};
use api::rules::Quoted;
use tokio::sync::oneshot;

use super::cancellation::{Cancellation, Cause};
use super::end::JobEnd;
use crate::clock::{millis, wall_ms};
use crate::machine::steps::Request;
use crate::mailbox::{CallMode, Command};
use crate::{Grant, Guard, Instant, LossReason, Session, warning};

/// A run whose end is still to be reported. Dropping it reports that end in the background.
#[derive(Debug)]
pub(crate) struct Reporter {
    session: Session,
    /// The grant of the job's name.
    grant: Grant,
    started: Instant,
    /// Shared with the job.
    cancellation: Cancellation,
    /// Whether a drop is the program's way to fail. Otherwise a shutdown has dropped the call.
    fails_on_drop: bool,
    /// The next report. `None` once the end has been sent.
    report: Option<ReportAttempt>,
}

impl Reporter {
    /// Reports the start of a run.
    pub(crate) async fn start(guard: &Guard, subject: ReportAttempt) -> Reporter {
        let reporter = Reporter::new(guard, subject);
        if let Some(report) = &reporter.report {
            reporter.send(report.clone()).await;
        }
        reporter
    }

    /// Reports that the holder of a marker has waited for the job's lease in vain.
    pub(crate) async fn wait_timed_out(marker: &Guard, mut subject: ReportAttempt) {
        subject.report.outcome = Some("wait_timed_out".to_owned());
        subject.report.ran_ms = Some(0);
        Reporter::new(marker, subject).report_end().await;
    }

    /// `subject` names the job, its occurrence, its schedule and its limits.
    fn new(guard: &Guard, mut subject: ReportAttempt) -> Reporter {
        let (session, grant) = (guard.session.clone(), guard.grant().clone());
        subject.report.namespace = grant.namespace().to_owned();
        subject.report.token = grant.token();
        subject.report.instance = Some(grant.instance());
        subject.report.started_at_ms = wall_ms();
        Reporter {
            started: session.now(),
            session,
            grant,
            cancellation: Cancellation::default(),
            fails_on_drop: false,
            report: Some(subject),
        }
    }

    /// Notes that the job begins, and returns its cancellation.
    pub(super) fn begin_job(&mut self) -> Cancellation {
        // A schedule reports the failures of its work explicitly.
        self.fails_on_drop = self.report.as_ref().is_some_and(|it| it.report.cron.is_none());
        self.cancellation.clone()
    }

    /// Records the end now, so that a slow release does not count as part of the run.
    pub(crate) fn stop(&mut self, end: JobEnd, reason: Option<String>) {
        if let Some(attempt) = self.report.as_mut().filter(|it| it.report.outcome.is_none()) {
            let limit = attempt.max_time_ms.filter(|_| end.outcome == JobEnd::TIMED_OUT.outcome);
            attempt.reason =
                reason.or(limit.map(|limit| Cause::MaxTime(Duration::from_millis(limit)).summary()));
            let report = &mut attempt.report;
            report.outcome = Some(end.outcome.to_owned());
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

    async fn send(&self, attempt: ReportAttempt) {
        let what = if attempt.report.outcome.is_some() { "end" } else { "start" };
        if let Err(error) = self.session.execute(Call::ReportAttempt(attempt), self.session.deadline).await {
            warning::warn(&format!(
                "could not report the {what} of job {}, so `tenure jobs`, alerts and --attempts may miss this attempt: {error}",
                Quoted(self.grant.name())
            ));
        }
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        let loss = || Cause::Loss(self.grant.validity.over().unwrap_or(LossReason::Expired));
        match self.cancellation.cause().cloned().or_else(|| (!self.grant.is_held()).then(loss)) {
            Some(cause) => self.stop(cause.end(), Some(cause.summary())),
            None if !self.fails_on_drop => self.stop(JobEnd::TERMINATED, Some(Cause::Close.summary())),
            None => self.stop(JobEnd::FAILED, std::thread::panicking().then(|| "panic".to_owned())),
        }
        let Some(report) = self.report.take() else { return };
        let (session, mailbox) = (&self.session, &self.session.shared.mailbox);
        mailbox.post(Command::Ask {
            op: mailbox.next_op(),
            ask: Request::Call(Call::ReportAttempt(report)),
            mode: CallMode::Immediate,
            ends: Some(session.now().after(session.deadline)),
            answer: oneshot::channel().0,
        });
    }
}
