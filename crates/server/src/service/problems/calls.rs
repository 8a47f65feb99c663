//! The calls that list and dismiss problems, report a crontab's, and read a failed run's output.

use api::calls::FinishRun;
use api::wire::{
    Code, DismissProblem, GetOutput, JobOutput, ListProblems, Problem, ProblemList, ReportCrontab,
};
use auth::identity::{AuditOutcome, Caller, Operation, Scope, authorize};
use input::spelling::composed;
use lease::{Key, PROBLEM_CAUSE_BYTES_MAX, ProblemChange, ProblemId, ProblemStart, Quoted, Token, is_under};
use os::clock::wall_millis;

use crate::metrics::QueryError;
use crate::problems::{self, Output, ProblemCode, Subject};
use crate::service::calendars::lock;
use crate::service::observation::viewer_of;
use crate::service::peer_query::{PeerQuery, ProblemQuery, admit};
use crate::service::replies::page;
use crate::service::{Service, parse, rights};

/// A crontab's report is forgotten after this time. Its machine repeats it every 20 s.
const CRONTAB_KEPT_MS: u64 = 60_000;
const CRONTABS_MAX: usize = 1_000;

impl ProblemQuery {
    fn selects(&self, id: &ProblemId) -> bool {
        let viewer = &self.viewer;
        let subject = ProblemCode::parse(&id.code).map_or(Subject::Cluster, |code| code.kind().subject);
        let is_named = viewer.name.as_ref().is_none_or(|name| is_under(name, &id.name));
        match subject {
            Subject::Job | Subject::Lease => is_named && viewer.sees_lease(&id.namespace, &id.name),
            Subject::Application => {
                viewer.selects(Some(&*id.namespace).filter(|it| !it.is_empty()), &id.name)
            }
            Subject::Cluster | Subject::Member | Subject::Limit => {
                self.sees_cluster && viewer.namespace.is_none() && viewer.name.is_none()
            }
        }
    }
}

impl Service {
    /// The problems that the caller may see.
    pub(crate) async fn list_problems(
        &self,
        caller: &Caller,
        call: ListProblems,
    ) -> Result<ProblemList, Problem> {
        let namespace = caller.principal.narrowed(call.namespace);
        let _permit = self.permit(caller, Operation::List, rights::many(namespace.as_deref(), None))?;
        let _query = admit(&self.peers.problem_reads)?;
        let query = ProblemQuery {
            viewer: viewer_of(caller, namespace, call.name)?,
            sees_cluster: authorize(&caller.principal, Operation::Members, Scope::Cluster).is_ok(),
            limit: page::newest(call.limit)?,
        };
        self.problems_at_leader(query).await.ok_or_else(|| {
            Problem::new(Code::NotFound, "the leader keeps no list of problems; finish the members' upgrade")
        })
    }

    /// The problems for the status. The caller must have been authorized.
    pub(crate) async fn all_problems(&self) -> Option<ProblemList> {
        let query = ProblemQuery {
            viewer: Default::default(),
            sees_cluster: true,
            limit: lease::PAGE_LEASES_DEFAULT,
        };
        self.problems_at_leader(query).await
    }

    /// Only the leader knows the pending problems, and the newest causes. Without one, every caller
    /// gets `no_leader`, because an empty list would look healthy. Returns `None` if the leader is yet
    /// to be upgraded.
    async fn problems_at_leader(&self, query: ProblemQuery) -> Option<ProblemList> {
        let me = self.welcome.member;
        let cause = match self.status().leader {
            Some(leader) if leader == me => return Some(self.local_problems(&query)),
            Some(leader) => match self.peers.query(leader, &PeerQuery::Problems(query.clone())).await {
                Ok(list) => return Some(list),
                Err(QueryError::Unsupported) => return None,
                Err(QueryError::Unreachable(why)) => {
                    format!("member {me} gets no response from the leader ({why})")
                }
            },
            None => format!("member {me} finds no leader, so it cannot grant or extend leases"),
        };
        let mut list = self.local_problems(&query);
        let id = ProblemCode::NoLeader.of("", "");
        list.pending.retain(|it| it.code != id.code);
        if list.open.iter().all(|it| it.code != id.code) {
            let start = ProblemStart { at_ms: list.now_ms, machine: String::new(), cause };
            list.open.insert(0, problems::describe(&id, &start));
            list.open.truncate(query.limit);
            list.total += 1;
        }
        Some(list)
    }

    /// The list as this member knows it. The caller must have been authorized.
    pub(crate) fn local_problems(&self, query: &ProblemQuery) -> ProblemList {
        let stored = self.known_problems();
        let tracker = lock(&self.problems.tracker);
        let mut list = problems::list(&stored, &tracker, |id| query.selects(id), query.limit, wall_millis());
        // Credentials with one name can have different leases, and a denial names a lease.
        for problem in list.open.iter_mut().chain(&mut list.pending) {
            if query.viewer.roots.is_some() && problem.code == ProblemCode::ApplicationRefused.as_str() {
                problem.cause = "it was refused; `tenure activity` with its name shows why".to_owned();
            }
        }
        list
    }

    pub(crate) async fn dismiss_problem(&self, caller: &Caller, call: DismissProblem) -> Result<(), Problem> {
        let code = ProblemCode::parse(&call.code).ok_or_else(|| {
            let message = format!("{} is no code of a problem: copy one from the list", Quoted(&call.code));
            Problem::new(Code::BadRequest, message).in_field("code")
        })?;
        let spelled = |text: &Option<String>| composed(text.as_deref().unwrap_or_default()).into_owned();
        let id = code.of(&spelled(&call.namespace), &spelled(&call.name));
        let is_in_namespace =
            matches!(code.kind().subject, Subject::Job | Subject::Lease | Subject::Application);
        let permit = if is_in_namespace && !id.namespace.is_empty() {
            let scope = Scope::Lease { namespace: &id.namespace, name: &id.name, holder: None };
            self.permit(caller, Operation::Dismiss, scope)?.about(&id.code)
        } else {
            self.permit(caller, Operation::ChangeMembers, Scope::Cluster)?
                .about(format_args!("dismiss {}", id.code))
        };
        let result = async {
            // Each failure of a job deserves a message, and a dismissal would hide the later ones.
            if code.kind().subject == Subject::Job && code != ProblemCode::ScheduleRefused {
                let message =
                    "a job's problem cannot be dismissed; repeat the run, or pause or forget the job";
                return Err(Problem::new(Code::BadRequest, message).in_field("code"));
            }
            self.barrier().await?;
            if self.table_problems().is_none() && !self.status().leads {
                let message = "until the upgrade has finished, only the leader can dismiss a problem; use its \
                     endpoint, which `tenure status` shows";
                return Err(Problem::new(Code::BadRequest, message));
            }
            if !self.known_problems().lasts(&id) {
                let message =
                    "there is no such problem. It has ended, or is still pending; list the problems again";
                return Err(Problem::new(Code::NotFound, message));
            }
            self.change_problems(&[(id.clone(), ProblemChange::Dismiss)]).await
        };
        let result = result.await;
        permit.finish(
            result.as_ref().map_or_else(AuditOutcome::of, |()| AuditOutcome::Effective("done")),
            None,
        );
        result
    }

    pub(crate) fn report_crontab(&self, caller: &Caller, mut call: ReportCrontab) -> Result<(), Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: Some(&call.holder) };
        let permit = self.permit(caller, Operation::Extend, scope)?;
        let key = parse::key(&call.namespace, &call.name)?;
        call.namespace = key.namespace.to_string();
        call.name = key.name.to_string();
        call.holder = parse::holder(&call.holder)?.to_string();
        for cause in [&mut call.refusal, &mut call.undelivered_mail].into_iter().flatten() {
            *cause = cause[..cause.floor_char_boundary(PROBLEM_CAUSE_BYTES_MAX)].to_owned();
        }
        let id = (call.namespace.clone(), call.name.clone(), call.holder.clone());
        let mut crontabs = lock(&self.problems.crontabs);
        if crontabs.len() < CRONTABS_MAX || crontabs.contains_key(&id) {
            crontabs.insert(id, (call, wall_millis()));
        }
        permit.finish(AuditOutcome::Effective("done"), None);
        Ok(())
    }

    /// The crontabs' recent reports to this member.
    pub(in crate::service) fn crontab_reports(&self) -> Vec<ReportCrontab> {
        let now_ms = wall_millis();
        let mut crontabs = lock(&self.problems.crontabs);
        crontabs.retain(|_, (_, at_ms)| at_ms.abs_diff(now_ms) < CRONTAB_KEPT_MS);
        crontabs.values().map(|(report, _)| report.clone()).collect()
    }

    /// Keeps the output of a `finish`. A read checks it against the job's attempts.
    pub(in crate::service) fn keep_output(&self, job: &Key, call: &FinishRun) {
        if let Some(text) = call.output.as_deref().filter(|_| call.outcome != "succeeded") {
            let output = Output::new(call.token, text, call.share_output);
            lock(&self.problems.outputs).insert(job.clone(), output);
        }
    }

    pub(crate) async fn job_output(&self, caller: &Caller, call: GetOutput) -> Result<JobOutput, Problem> {
        let scope = Scope::Lease { namespace: &call.namespace, name: &call.name, holder: None };
        let _permit = self.permit(caller, Operation::Get, scope)?;
        // A dashboard asks on every job's page, so this denial must not mark its application as refused.
        authorize(&caller.principal, Operation::RunJob, scope).map_err(|_| {
            let message = "a job's output can hold secrets, so it needs a credential that may run the job: \
                 that of its application, or an operator's";
            Problem::new(Code::Forbidden, message)
        })?;
        let job = parse::key(&call.namespace, &call.name)?;
        let _query = admit(&self.peers.problem_reads)?;
        self.barrier().await?;
        let (output, _) = self.find_output(&job).await.ok_or_else(|| {
            let message = format!(
                "no member has output of job {}: it has no recent failure, its latest one wrote nothing to \
                 stderr, or the member that kept it has restarted. Read the log of the job's machine",
                Quoted(&call.name)
            );
            Problem::new(Code::NotFound, message)
        })?;
        Ok(output)
    }

    /// The newest output that any member has of the job's attempts, and whether the webhook may get it.
    pub(super) async fn find_output(&self, job: &Key) -> Option<(JobOutput, bool)> {
        let (namespace, name) = (job.namespace.as_str(), job.name.as_str());
        let mut found = self.ask_others(&PeerQuery::Output(namespace.to_owned(), name.to_owned())).await;
        found.push(self.local_output(namespace, name));
        let state = self.job_state(job, None);
        let known = found.into_iter().flatten().filter_map(|output: Output| {
            let attempt = state.job.known_attempts().find(|it| it.token == Token::from_u64(output.token))?;
            let occurrence = attempt.report.occurrence.to_string();
            let holder = attempt.holder.to_string();
            Some((JobOutput { occurrence, holder, token: output.token, text: output.text }, output.is_shared))
        });
        known.max_by_key(|(output, _)| output.token).filter(|(output, _)| !output.text.is_empty())
    }

    /// The output that this member keeps of a job. The caller must have been authorized.
    pub(crate) fn local_output(&self, namespace: &str, name: &str) -> Option<Output> {
        lock(&self.problems.outputs).get(&parse::key(namespace, name).ok()?)
    }
}
