//! The calls that change a job's record: reports, registrations and pauses.

use api::calls::{PauseJob, RegisterJob, Reply, ReportAttempt};
use api::wire::{Problem, Report};
use lease::job_records::{AttemptDetails, JobChange};
use lease::{Key, ScheduleText};
use schedule::{Schedule, cluster_time};
use tokio::sync::oneshot;

use crate::identity::{AuditOutcome, CallPermit, Caller, Operation, Scope};
use crate::os::clock::wall_millis;
use crate::service::prepare::{self, Draft, PrepareResult};
use crate::service::{Service, parse, unanswered};

impl Service {
    /// Prepares a report without details.
    pub(in crate::service) fn prepare_report(&self, caller: &Caller, report: Report) -> PrepareResult<Draft> {
        let mut call = ReportAttempt::default();
        *call.report = report;
        self.prepare_attempt(caller, call)
    }

    pub(in crate::service) fn prepare_attempt(
        &self,
        caller: &Caller,
        call: ReportAttempt,
    ) -> PrepareResult<Draft> {
        parse::deadline(call.report.deadline_ms)?;
        let report = Report { deadline_ms: call.deadline_ms.or(call.report.deadline_ms), ..*call.report };
        let parsed = parse::report(&report)?;
        let key = parse::key(&report.namespace, &report.name)?;
        let mut details = AttemptDetails::guess(&parsed);
        details.reported_at_ms = cluster_time(details.reported_at_ms, wall_millis());
        details.reason = call.reason.as_deref().map(parse::shortened).transpose()?;
        details.max_time_ms = call.max_time_ms;
        details.attempts_max = parse::attempts(call.attempts)?;
        details.is_once_each = call.once_each;
        details.is_respelled = parsed.schedule.as_ref().is_some_and(|it| self.is_respelled(&key, it));
        prepare::report(caller, report, parsed, details)
    }

    pub(in crate::service) fn prepare_registration(
        &self,
        caller: &Caller,
        call: &RegisterJob,
    ) -> PrepareResult<Draft> {
        let key = parse::key(&call.namespace, &call.name)?;
        let schedule = Schedule::parse(&call.cron, &call.zone);
        let schedule = schedule.inspect_err(|problem| caller.record_refused_schedule(&key, problem))?;
        let schedule = schedule.text().clone();
        let change = JobChange::Register { is_respelled: self.is_respelled(&key, &schedule), schedule };
        prepare::change_job(key, parse::wall_time("now_ms", call.now_ms)?, change, call.deadline_ms)
    }

    /// Whether a job has the same schedule under another text.
    fn is_respelled(&self, key: &Key, text: &ScheduleText) -> bool {
        let state = self.job_state(key, None);
        state.job.record().registration.as_ref().is_some_and(|it| {
            it.schedule != *text
                && Schedule::of(text).is_ok_and(|new| new.is_same_as(&it.schedule, wall_millis()))
        })
    }

    pub(in crate::service) async fn pause_job(
        &self,
        caller: &Caller,
        call: PauseJob,
    ) -> Result<Reply, Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: None };
        let operation = if call.paused { Operation::PauseJob } else { Operation::ResumeJob };
        let permit = self.permit(caller, operation, scope)?;
        let result = async {
            let key = parse::key(&call.namespace, &call.name)?;
            self.barrier().await?;
            let state = self.job_state(&key, None);
            let ledger = state.at(wall_millis());
            if ledger.record.paused().is_none() {
                ledger.schedule(&call.name)?;
            }
            let by = parse::shortened(&caller.principal.name)?;
            let change = if call.paused { JobChange::Pause { by } } else { JobChange::Resume };
            self.commit(caller, prepare::change_job(key, wall_millis(), change, call.deadline_ms)).await
        };
        audited(permit, result.await)
    }

    /// Proposes a command, and waits for its result.
    pub(super) async fn commit(
        &self,
        caller: &Caller,
        prepared: PrepareResult<Draft>,
    ) -> Result<Reply, Problem> {
        let (sender, result) = oneshot::channel();
        self.propose(caller, prepared, sender);
        match self.reply_of(result.await.map_err(|_| unanswered(true))?) {
            Reply::Error(problem) => Err(problem),
            reply => Ok(reply),
        }
    }
}

pub(super) fn audited(permit: CallPermit, result: Result<Reply, Problem>) -> Result<Reply, Problem> {
    permit.finish(result.as_ref().map_or_else(AuditOutcome::of, |_| AuditOutcome::Effective("done")), None);
    result
}
