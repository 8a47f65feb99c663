//! The reports of scheduled jobs: who ran which occurrence, when, and how it ended.
//!
//! A *job* is a lease name, and an *attempt* is one run under a grant of that lease. The runner
//! reports an attempt when it starts, and again when it ends. Reports are for display only: no rule
//! reads them, and their times come from the runner's wall clock. They are kept apart from the
//! records, so that they outlast the job's markers and the history (docs/internals/adr/0029).
//!
//! * The first reported end of an attempt stays, so reports may repeat or arrive out of order.
//! * A job keeps its newest [`JOB_ATTEMPTS_MAX`] attempts, and its last success.
//! * A namespace has at most [`JOBS_MAX`] jobs, and a reserve. A job stays until an operator
//!   forgets it, because a retired job looks like an overdue one.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use crate::error::broken;
use crate::record::{Lease, Slot};
use crate::{
    Filter, Holder, JOB_ATTEMPTS_MAX, JOBS_MAX, JOBS_RESERVE, JOBS_SINCE, Key, NAMESPACES_MAX, Name,
    Namespace, Outcome, Refusal, Resource, SCHEDULES_SINCE, Table, Token,
};

/// What separates a job's name from an occurrence's key in the name of a marker.
pub const MARKER_INFIX: &str = "/for/";

/// What a runner reports about an attempt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// The occurrence's key.
    pub occurrence: Name,
    /// When the attempt started, in Unix milliseconds.
    pub started_at_ms: u64,
    /// How it ended. `None` in the report of its start.
    pub end: Option<AttemptEnd>,
    /// The job's schedule, if its runner has one.
    pub schedule: Option<Box<ScheduleText>>,
}

/// A schedule as the server has normalized it. The table does not interpret it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScheduleText {
    /// The cron expression.
    pub cron: Name,
    /// The time zone.
    pub zone: Name,
}

impl Report {
    /// Whether its token is that of the occurrence's marker, because the runner never got the job's lease.
    pub fn is_under_marker(&self) -> bool {
        self.end.is_some_and(|end| end.outcome == AttemptOutcome::WaitTimedOut)
    }

    /// The first `cluster_version` that can store it.
    pub(crate) fn since(&self) -> u32 {
        let has_timed_out =
            self.is_under_marker() || self.end.is_some_and(|end| end.outcome == AttemptOutcome::TimedOut);
        if has_timed_out || self.schedule.is_some() { SCHEDULES_SINCE } else { JOBS_SINCE }
    }

    /// The name of its job, given the lease of its token.
    fn job_name(&self, lease: &str) -> Name {
        let job =
            lease.strip_suffix(self.occurrence.as_str()).and_then(|rest| rest.strip_suffix(MARKER_INFIX));
        job.filter(|_| self.is_under_marker())
            .and_then(|job| Name::parse(job).ok())
            .unwrap_or_else(|| Name::unchecked(lease))
    }
}

/// How an attempt ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AttemptEnd {
    /// Whether it succeeded.
    pub outcome: AttemptOutcome,
    /// How long it ran.
    pub ran_ms: u64,
    /// The command's exit code, if it has one.
    pub exit_code: Option<u8>,
}

/// Whether an attempt succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttemptOutcome {
    /// It finished its work.
    Succeeded,
    /// It ended by itself, with an error.
    Failed,
    /// It was stopped or interrupted.
    Terminated,
    /// It was stopped at its longest run time.
    TimedOut,
    /// It never started, because its wait for the job's lease timed out.
    WaitTimedOut,
}

impl AttemptOutcome {
    /// All outcomes. The position of each is its stored number.
    pub const KNOWN: &[AttemptOutcome] = &[
        AttemptOutcome::Succeeded,
        AttemptOutcome::Failed,
        AttemptOutcome::Terminated,
        AttemptOutcome::TimedOut,
        AttemptOutcome::WaitTimedOut,
    ];

    /// The outcome's name in the API.
    pub const fn as_str(self) -> &'static str {
        match self {
            AttemptOutcome::Succeeded => "succeeded",
            AttemptOutcome::Failed => "failed",
            AttemptOutcome::Terminated => "terminated",
            AttemptOutcome::TimedOut => "timed_out",
            AttemptOutcome::WaitTimedOut => "wait_timed_out",
        }
    }
}

/// One run of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The token of the grant under which it ran. It identifies and orders the attempts.
    pub token: Token,
    /// The holder of that grant.
    pub holder: Holder,
    /// The runner's last report.
    pub report: Report,
}

impl Attempt {
    /// Whether its runner has reported a success.
    pub fn has_succeeded(&self) -> bool {
        self.report.end.is_some_and(|end| end.outcome == AttemptOutcome::Succeeded)
    }
}

/// The retained attempts of one job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Job {
    /// Newest first, and never empty. An item beyond [`JOB_ATTEMPTS_MAX`] is the last success.
    pub(crate) attempts: Vec<Attempt>,
}

impl Job {
    /// The most recent attempts, newest first.
    pub fn recent(&self) -> &[Attempt] {
        &self.attempts[..self.attempts.len().min(JOB_ATTEMPTS_MAX)]
    }

    /// The newest attempt that succeeded, however many have failed since.
    pub fn last_success(&self) -> Option<&Attempt> {
        self.attempts.iter().find(|attempt| attempt.has_succeeded())
    }

    pub(crate) fn add(&mut self, attempt: Attempt) {
        match self.attempts.binary_search_by(|present| attempt.token.cmp(&present.token)) {
            Ok(at) if self.attempts[at].report.end.is_some() => {}
            Ok(at) => self.attempts[at] = attempt,
            Err(at) => self.attempts.insert(at, attempt),
        }
        let oldest = self.recent().last().map(|attempt| attempt.token);
        let success = self.last_success().map(|attempt| attempt.token);
        self.attempts.retain(|attempt| Some(attempt.token) >= oldest || Some(attempt.token) == success);
    }
}

type NamespaceJobs = BTreeMap<Name, Arc<Job>>;

/// The reports of all jobs. A clone is cheap, and does not change with the original.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Jobs(Arc<BTreeMap<Namespace, Arc<NamespaceJobs>>>);

impl Jobs {
    /// The job with this name, if it has reports.
    pub fn get(&self, namespace: &Namespace, name: &str) -> Option<&Arc<Job>> {
        self.0.get(namespace)?.get(name)
    }

    /// All jobs, in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&Namespace, &Name, &Job)> {
        self.0.iter().flat_map(|(space, jobs)| jobs.iter().map(move |(name, job)| (space, name, &**job)))
    }

    /// The jobs after `after` whose keys match `filter`, in key order.
    pub fn list<'a>(
        &'a self,
        filter: &'a Filter,
        after: Option<&'a Key>,
    ) -> impl Iterator<Item = (Key, Arc<Job>)> + 'a {
        let prefix = filter.prefix.as_deref().unwrap_or_default();
        let spaces = self.0.iter().filter(move |(namespace, _)| {
            filter.namespace.as_ref().is_none_or(|wanted| wanted == *namespace)
                && after.is_none_or(|after| after.namespace <= **namespace)
        });
        spaces.flat_map(move |(namespace, jobs)| {
            let after = after.filter(|key| key.namespace == *namespace && key.name.as_str() >= prefix);
            let start = after.map_or(Included(prefix), |key| Excluded(key.name.as_str()));
            jobs.range::<str, _>((start, Unbounded))
                .take_while(move |(name, _)| name.as_str().starts_with(prefix))
                .filter(|(name, _)| filter.has_root_of(name.as_str()))
                .map(|(name, job)| {
                    (Key { namespace: namespace.clone(), name: name.clone() }, Arc::clone(job))
                })
        })
    }

    /// The number of jobs in each namespace that has any.
    pub(crate) fn counts(&self) -> impl ExactSizeIterator<Item = (&Namespace, usize)> {
        self.0.iter().map(|(namespace, jobs)| (namespace, jobs.len()))
    }

    /// The names of the jobs that start with `prefix`, in order.
    pub(crate) fn names<'a>(
        &'a self,
        namespace: &Namespace,
        prefix: &'a str,
    ) -> impl Iterator<Item = &'a str> {
        let jobs = self.0.get(namespace).map(|jobs| jobs.range::<str, _>((Included(prefix), Unbounded)));
        jobs.unwrap_or_default().map(|(name, _)| name.as_str()).take_while(move |it| it.starts_with(prefix))
    }

    /// Checks that the job exists, or that there is room for it.
    pub(crate) fn validate_capacity(
        &self,
        namespace: &Namespace,
        name: &str,
        may_use_reserve: impl Fn() -> bool,
    ) -> Result<(), Refusal> {
        let has_room = |jobs| jobs < JOBS_MAX || (jobs < JOBS_MAX + JOBS_RESERVE.size && may_use_reserve());
        let (what, limit) = match self.0.get(namespace) {
            None if self.0.len() >= NAMESPACES_MAX => (Resource::Namespaces, NAMESPACES_MAX),
            Some(jobs) if !jobs.contains_key(name) && !has_room(jobs.len()) => (Resource::Jobs, JOBS_MAX),
            _ => return Ok(()),
        };
        Err(Refusal::Full { what, limit: limit as u64 })
    }

    pub(crate) fn add(&mut self, key: Key, attempt: Attempt) {
        let jobs = Arc::make_mut(Arc::make_mut(&mut self.0).entry(key.namespace).or_default());
        Arc::make_mut(jobs.entry(key.name).or_default()).add(attempt);
    }

    pub(crate) fn forget(&mut self, key: &Key) {
        let spaces = Arc::make_mut(&mut self.0);
        let Some(jobs) = spaces.get_mut(&key.namespace) else { return };
        Arc::make_mut(jobs).remove(&key.name);
        if jobs.is_empty() {
            spaces.remove(&key.namespace);
        }
    }
}

impl Table {
    /// The reports of all jobs.
    pub fn jobs(&self) -> &Jobs {
        &self.jobs
    }

    /// A report needs a grant that is live, or whose end is retained.
    pub(crate) fn validate_report(
        &self,
        lease: Option<&Lease>,
        token: Token,
        report: &Report,
    ) -> Result<(), Refusal> {
        let Some(lease) = lease.filter(|lease| self.holder_of(lease, token).is_some()) else {
            return Err(self.unknown_token(token));
        };
        let namespace = &self.spaces.get(lease.space).namespace;
        let name = report.job_name(lease.name());
        let may_use_reserve = || self.has_reserves() && self.has_few_jobs(namespace, name.as_str());
        self.jobs.validate_capacity(namespace, name.as_str(), may_use_reserve)
    }

    pub(crate) fn report(&mut self, slot: Slot, token: Token, report: &Report) -> Outcome {
        let Some(holder) = self.holder_of(self.lease(slot), token) else {
            broken("a validated report has no grant")
        };
        let mut key = self.key(slot);
        key.name = report.job_name(key.name.as_str());
        self.jobs.add(key, Attempt { token, holder, report: report.clone() });
        Outcome::Done
    }

    fn holder_of(&self, lease: &Lease, token: Token) -> Option<Holder> {
        match &lease.grant {
            Some(grant) if grant.token == token => Some(Holder::unchecked(lease.holder())),
            _ => self.end_of(lease, token).map(|end| end.holder.clone()),
        }
    }
}
