//! The calls that list, plan, report, request, pause and forget jobs. `start` begins a run, and the
//! crate `schedule` has the rules.

use std::sync::Arc;

use api::calls::{
    FinishRun, GetPlan, JobRecordPage, JobRecordView, PauseJob, Plan, RegisterJob, Reply, ReportAttempt,
    RequestedRun, RunJob, Runner, StartVerdict,
};
use api::wire::{Code, ForgetJob, JobPage, ListJobs, NAMESPACE_DEFAULT, Problem, Report, Revoke};
use auth::identity::{AuditOutcome, CallPermit, Caller, Operation, Scope};
use futures_util::future::join_all;
use lease::job_records::{AttemptDetails, JobChange};
use lease::{
    JOB_ATTEMPTS_MAX, Job, Jobs, Key, Quoted, REQUEST_ID_BYTES_MAX, Reason, ScheduleText, Table, Token,
};
use os::clock::wall_millis;
use schedule::{
    JobState, POLL_MS, RunDecision, RunOrder, RunnerRules, SKEW_MAX_MS, Schedule, cluster_time, wrong_clock,
};
use tokio::sync::oneshot;

use super::reads::LINEARIZABLE;
use crate::service::peer_query::{PeerQuery, admit};
use crate::service::prepare::{self, Draft, PrepareResult};
use crate::service::replies::page;
use crate::service::search::Found;
use crate::service::{CallResult, Responder, Service, parse, rights, unanswered};

/// The most attempts on a page. They fit into a frame, even with the longest names.
const PAGE_ATTEMPTS_MAX: usize = 8_000;

const _: () = assert!(PAGE_ATTEMPTS_MAX * (300 + 6 * lease::NAME_BYTES_MAX) < lease::REPLY_BYTES_MAX);

/// With two occurrences and three reasons, an attempt needs up to this many times the room.
const RECORD_WEIGHT: usize = 5;

/// Which of the two lists a caller wants.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::service) enum Listing {
    /// Only the jobs that have an attempt.
    Attempts,
    Records,
}

impl Service {
    /// The jobs, for the metrics. This may take long, but holds the table's lock only briefly.
    pub(in crate::service) fn job_views(&self, jobs: &Jobs) -> Vec<JobRecordView> {
        let keys =
            jobs.iter().map(|(namespace, name, _)| Key { namespace: namespace.clone(), name: name.clone() });
        keys.map(|key| self.job_state(&key, None).at(wall_millis()).view(&key, 0)).collect()
    }

    pub(in crate::service) fn jobs(
        &self,
        caller: &Caller,
        list: &ListJobs,
        listing: Listing,
        responder: impl Responder,
    ) {
        let request = || {
            let filter = parse::filter(list.namespace.as_deref(), list.prefix.as_deref(), None)?;
            let after = list.after.as_deref().map(page::parse).transpose()?;
            let attempts = attempts(list.attempts)?;
            let weight = if listing == Listing::Records { RECORD_WEIGHT } else { 1 };
            let limit = page::limit(list.limit)?.min(PAGE_ATTEMPTS_MAX / (weight * attempts + 1));
            Ok((only_job(list)?, rights::visible(caller, filter), after, limit, attempts))
        };
        let (only, filter, after, limit, attempts) = match request() {
            Ok(request) => request,
            Err(problem) => return responder.reject(problem),
        };
        let look = move |table: &Table| {
            let is_listed = |job: &Job| listing == Listing::Records || !job.recent().is_empty();
            let keys: Vec<Key> = match only {
                Some(key) => {
                    let job = table.jobs().get(&key.namespace, key.name.as_str());
                    job.filter(|job| is_listed(job)).map(|_| key).into_iter().collect()
                }
                None => {
                    let listed = table.jobs().list(&filter, after.as_ref()).filter(|(_, job)| is_listed(job));
                    // One extra job shows whether there is a next page.
                    listed.take(limit + 1).map(|(key, _)| key).collect()
                }
            };
            Vec::from_iter(keys.into_iter().map(|key| (JobState::of(table, &key), key)))
        };
        self.search(
            LINEARIZABLE,
            responder,
            move |table| {
                let jobs = look(table);
                let is_short =
                    jobs.len() <= 1 && jobs.iter().all(|(it, _)| it.job.record().registration.is_none());
                let reply = move || listing.reply(page_of(&jobs, limit, attempts));
                // Copying thousands of attempts, or searching a calendar, would hold the table's lock for too long.
                if is_short { Found::Now(reply()) } else { Found::Later(Box::new(reply)) }
            },
            |reply, _| CallResult::Reply(reply),
        );
    }
}

fn only_job(list: &ListJobs) -> Result<Option<Key>, Problem> {
    let Some(name) = &list.name else { return Ok(None) };
    if list.prefix.is_some() {
        let message = "a list of jobs takes either a name or a prefix: omit one of them";
        return Err(Problem::new(Code::BadRequest, message).in_field("prefix"));
    }
    parse::key(list.namespace.as_deref().unwrap_or(NAMESPACE_DEFAULT), name).map(Some)
}

fn attempts(requested: Option<u64>) -> Result<usize, Problem> {
    let requested = requested.unwrap_or(JOB_ATTEMPTS_MAX as u64);
    usize::try_from(requested).ok().filter(|count| (1..=JOB_ATTEMPTS_MAX).contains(count)).ok_or_else(|| {
        let message = format!("attempts {requested} is out of bounds: give 1 to {JOB_ATTEMPTS_MAX}");
        Problem::new(Code::BadRequest, message).in_field("attempts")
    })
}

fn page_of(jobs: &[(JobState, Key)], limit: usize, attempts: usize) -> JobRecordPage {
    let now_ms = wall_millis();
    let mut page = JobRecordPage::default();
    page.jobs = jobs.iter().take(limit).map(|(state, key)| state.at(now_ms).view(key, attempts)).collect();
    page.next = (jobs.len() > limit).then(|| page::cursor(&jobs[limit - 1].1));
    page.now_ms = now_ms;
    page
}

impl Listing {
    fn reply(self, page: JobRecordPage) -> Reply {
        match self {
            Listing::Records => Reply::JobRecords(page),
            Listing::Attempts => {
                let jobs = page.jobs.into_iter().map(|it| it.job).collect();
                Reply::Jobs(JobPage { jobs, next: page.next, now_ms: page.now_ms })
            }
        }
    }
}

impl Service {
    pub(in crate::service) fn prepare_finish(&self, call: FinishRun) -> PrepareResult<Draft> {
        let mut finish = parse::finish(&call)?;
        self.keep_output(&finish.key, &call);
        let mut start_ms = None;
        self.backend.peek(&mut |table, _| {
            let job = table.jobs().get(&finish.key.namespace, finish.key.name.as_str());
            start_ms = job.and_then(|job| Some(job.record().details.get(&finish.token)?.reported_at_ms));
        });
        // This member's clock may be wrong, or an outage may have delayed the call.
        let now_ms = wall_millis();
        finish.at_ms = start_ms.map_or(now_ms, |it| cluster_time(it.saturating_add(call.ran_ms), now_ms));
        prepare::finish(call, finish)
    }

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
        let schedule = Schedule::parse_any(&call.cron, &call.zone);
        let schedule = schedule.inspect_err(|problem| caller.record_refused_schedule(&key, problem))?;
        let schedule = schedule.text().clone();
        let change = JobChange::Register { is_respelled: self.is_respelled(&key, &schedule), schedule };
        prepare::change_job(key, parse::wall_time("now_ms", call.now_ms)?, change, call.deadline_ms)
    }

    /// Whether a job has the same schedule under another text.
    fn is_respelled(&self, key: &Key, text: &ScheduleText) -> bool {
        let state = self.job_state(key, None);
        Schedule::of(text).is_ok_and(|schedule| state.at(wall_millis()).is_respelled(&schedule))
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

    /// A scheduler would register the job again at once, without its pause and its failed attempts, and so
    /// repeat its latest occurrence.
    pub(in crate::service) async fn forget_job(
        &self,
        caller: &Caller,
        call: ForgetJob,
    ) -> Result<Reply, Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: None };
        let permit = self.permit(caller, Operation::ForgetJob, scope)?;
        let result = async {
            let key = parse::key(&call.namespace, &call.name)?;
            self.barrier().await?;
            let is_registered = self.job_state(&key, None).job.record().registration.is_some();
            if is_registered && self.has_scheduler(&key).await {
                let message = format!(
                    "job {} was not forgotten, because a scheduler still has it. Remove it from all machines first. \
                     To stop its runs instead, pause it",
                    Quoted(&call.name)
                );
                return Err(Problem::new(Code::Conflict, message));
            }
            self.commit(caller, prepare::forget_job(call.clone())).await
        };
        audited(permit, result.await)
    }

    /// A member that does not respond counts as having none.
    async fn has_scheduler(&self, job: &Key) -> bool {
        let (namespace, name) = (job.namespace.as_str(), job.name.as_str());
        let query = PeerQuery::HasScheduler(namespace.to_owned(), name.to_owned());
        let members = self.other_members();
        let responses = members.iter().map(|member| self.peers.query(member.id, &query));
        self.has_local_scheduler(namespace, name)
            || join_all(responses).await.into_iter().any(|it| it.unwrap_or(false))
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

/// How often a call decides. In each round, one of the concurrent requests wins.
const ROUNDS_MAX: usize = 16;

impl Service {
    pub(in crate::service) async fn run_job(&self, caller: &Caller, call: RunJob) -> Result<Reply, Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: None };
        let permit = self.permit(caller, Operation::RunJob, scope)?;
        match self.request_run(caller, &call).await {
            Ok(run) => {
                let subject = if call.again { format!("{} again", run.key) } else { run.key.clone() };
                audited(permit.about(subject), Ok(Reply::Requested(run)))
            }
            Err(problem) => audited(permit, Err(problem)),
        }
    }

    async fn request_run(&self, caller: &Caller, call: &RunJob) -> Result<RequestedRun, Problem> {
        let job = parse::key(&call.namespace, &call.name)?;
        parse::deadline(call.deadline_ms)?;
        let order = order_of(caller, call)?;
        if let Some(key) = order.key.as_deref().filter(|_| order.again) {
            let marker = parse::marker(&job, key)?;
            let scope = Scope::Lease { namespace: &call.namespace, name: marker.name.as_str(), holder: None };
            self.access_control.check(caller, Operation::EndCooldown, scope).map_err(rights::denial)?;
        }
        let decision = self.store_request(caller, &job, &order, call.deadline_ms).await?;
        if let Some(token) = decision.cooldown.filter(|_| order.again) {
            // The request is stored first, so that no marker is freed without one.
            let key = &decision.reply.key;
            let freed = self.end_cooldown(caller, &parse::marker(&job, key)?, token, call.deadline_ms).await;
            freed.map_err(|problem| {
                let message = format!(
                    "the request for {key} is stored, but that key may still count as done. Repeat the call. The \
                     cause: {}",
                    problem.message
                );
                Problem::new(Code::Unknown, message)
            })?;
        }
        Ok(decision.reply)
    }

    async fn store_request(
        &self,
        caller: &Caller,
        job: &Key,
        order: &RunOrder,
        deadline_ms: Option<u64>,
    ) -> Result<RunDecision, Problem> {
        for _ in 0..ROUNDS_MAX {
            let mut decision = self.decide_run(job, order).await?;
            let Some(change) = decision.change.take() else { return Ok(decision) };
            // A marker with an invalid name would end the job's schedulers.
            parse::marker(job, &decision.reply.key)?;
            match self
                .commit(caller, prepare::change_job(job.clone(), decision.reply.at_ms, change, deadline_ms))
                .await
            {
                // Another request or a pause has come first. Answer as if this call had followed it.
                Err(problem) if problem.code == Code::Late => {}
                result => return result.map(|_| decision),
            }
        }
        let message = "the request kept arriving after other changes of the job. Nothing was done; try again";
        Err(Problem::new(Code::Late, message))
    }

    async fn decide_run(&self, job: &Key, order: &RunOrder) -> Result<RunDecision, Problem> {
        self.barrier().await?;
        let now_ms = wall_millis();
        let mut state = JobState::default();
        self.backend.peek(&mut |table, _| state = JobState::for_order(table, job, order, now_ms));
        state.at(now_ms).decide_run(order)
    }

    /// Frees the marker of a key that is done.
    pub(super) async fn end_cooldown(
        &self,
        caller: &Caller,
        marker: &Key,
        token: Token,
        deadline_ms: Option<u64>,
    ) -> Result<(), Problem> {
        let revoke = Revoke {
            namespace: marker.namespace.to_string(),
            name: marker.name.to_string(),
            token: token.as_u64(),
            now: true,
            deadline_ms,
            ..Revoke::default()
        };
        match self.commit(caller, prepare::end_cooldown(revoke)).await {
            // With `lost`, the cooldown has ended meanwhile.
            Err(problem) if problem.code != Code::Lost => Err(problem),
            _ => Ok(()),
        }
    }
}

fn order_of(caller: &Caller, call: &RunJob) -> Result<RunOrder, Problem> {
    if call.again && call.key.is_none() {
        let message = "`again` needs the key of the run to repeat. Nothing was done; give that key";
        return Err(Problem::new(Code::BadRequest, message).in_field("key"));
    }
    Ok(RunOrder {
        name: call.name.clone(),
        key: call.key.as_deref().map(Schedule::normal_key),
        by: parse::shortened(&caller.principal.name)?,
        id: call.id.as_deref().map(id).transpose()?,
        again: call.again,
    })
}

fn id(text: &str) -> Result<Reason, Problem> {
    let fault = match Reason::parse(text) {
        Ok(id) if (1..=REQUEST_ID_BYTES_MAX).contains(&text.len()) => return Ok(id),
        Ok(_) => format!("has {} bytes: give 1 to {REQUEST_ID_BYTES_MAX}", text.len()),
        Err(why) => format!("is invalid: {why}"),
    };
    Err(Problem::new(Code::BadRequest, format!("the request's id {fault}")).in_field("id"))
}

impl Service {
    pub(in crate::service) async fn plan(&self, caller: &Caller, request: GetPlan) -> Result<Plan, Problem> {
        let runner = &Runner::from(&request);
        let (key, _permit) = self.admit_poll(caller, runner)?;
        let schedule = self.calendars.get(&request.cron, &request.zone, wall_millis()).await;
        let schedule = &schedule.inspect_err(|problem| caller.record_refused_schedule(&key, problem))?;
        self.barrier().await?;
        if !self.has_clock_near(request.now_ms).await? {
            let message = wrong_clock(runner, wall_millis());
            if !request.repeat {
                return Err(Problem::new(Code::BadRequest, message).in_field("now_ms"));
            }
            let mut plan = Plan::default();
            plan.step.warnings = vec![message];
            plan.step.wait_ms = 6 * POLL_MS;
            plan.step.after_ms = request.after_ms.unwrap_or(0);
            return Ok(plan);
        }
        let ledger_ms = cluster_time(request.now_ms, wall_millis());
        let latest = schedule.until(ledger_ms).next().map(|it| it.key);
        let state = self.job_state(&key, latest.as_deref());
        let plan = RunnerRules { ledger: &state.at(ledger_ms), schedule, runner }.plan(&request);
        plan.inspect_err(|problem| caller.record_refused_schedule(&key, problem))
    }

    pub(in crate::service) async fn may_start(
        &self,
        caller: &Caller,
        request: GetPlan,
    ) -> Result<StartVerdict, Problem> {
        let runner = &Runner::from(&request);
        let (key, _permit) = self.admit_poll(caller, runner)?;
        let Some(occurrence) = &request.key else {
            return Err(Problem::new(Code::BadRequest, "may_start needs the occurrence's key: give it")
                .in_field("key"));
        };
        let schedule = &self.calendars.get(&request.cron, &request.zone, wall_millis()).await?;
        self.barrier().await?;
        let state = self.job_state(&key, None);
        let ledger = &state.at(cluster_time(request.now_ms, wall_millis()));
        Ok(RunnerRules { ledger, schedule, runner }.may_start(occurrence))
    }

    fn admit_poll(&self, caller: &Caller, runner: &Runner) -> Result<(Key, CallPermit), Problem> {
        let scope = Scope::Lease { namespace: &runner.namespace, name: &runner.name, holder: None };
        let permit = self.permit(caller, Operation::Get, scope)?;
        Ok((parse::runner(runner)?, permit))
    }
}

impl Service {
    /// Reads a job from this member's table, with the markers of `occurrence` and of its requests.
    pub(crate) fn job_state(&self, key: &Key, occurrence: Option<&str>) -> JobState {
        let mut state = JobState::default();
        self.backend.peek(&mut |table, _| state = JobState::with_markers(table, key, occurrence));
        state
    }

    /// A runner's schedule, if it has one.
    pub(crate) async fn schedule_of(
        &self,
        caller: &Caller,
        job: &Key,
        runner: &Runner,
    ) -> Result<Option<Arc<Schedule>>, Problem> {
        let Some((cron, zone)) = runner.cron.as_ref().zip(runner.zone.as_ref()) else { return Ok(None) };
        let schedule = self.calendars.get(cron, zone, wall_millis()).await;
        let checked = schedule.and_then(|schedule| schedule.check_steps().map(|()| Some(schedule)));
        checked.inspect_err(|problem| caller.record_refused_schedule(job, problem))
    }

    /// Whether any member agrees with a caller's clock. One member with a wrong clock must stop no job.
    pub(crate) async fn has_clock_near(&self, caller_ms: u64) -> Result<bool, Problem> {
        let is_near = |millis: u64| millis.abs_diff(caller_ms) <= SKEW_MAX_MS;
        if is_near(wall_millis()) {
            return Ok(true);
        }
        let _query = admit(&self.peers.queue_reads)?;
        let clocks = self.ask_others::<u64>(&PeerQuery::Clock).await;
        Ok(clocks.into_iter().any(|seconds| is_near(seconds.saturating_mul(1_000))))
    }

    /// The responses of the other members that answer in time.
    pub(crate) async fn ask_others<T: serde::de::DeserializeOwned>(&self, query: &PeerQuery) -> Vec<T> {
        let others = self.backend.members().into_iter().filter(|view| view.id != self.welcome.member);
        join_all(others.map(|view| self.peers.query(view.id, query))).await.into_iter().flatten().collect()
    }
}
