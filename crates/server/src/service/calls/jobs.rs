//! Lists the jobs, with their recent attempts.

use std::sync::Arc;

use api::calls::Reply;
use api::wire::{Code, JobAttempt, JobPage, JobView, ListJobs, NAMESPACE_DEFAULT, Problem};
use lease::{Attempt, JOB_ATTEMPTS_MAX, JOBS_SINCE, Job, Key, Table, Token};

use super::reads::LINEARIZABLE;
use crate::identity::Caller;
use crate::os::clock::wall_millis;
use crate::service::replies::page;
use crate::service::replies::refusals::version_too_low;
use crate::service::search::Found;
use crate::service::{CallResult, Responder, Service, parse, rights};

/// The most attempts on a page. They fit into a frame, even with the longest names.
const PAGE_ATTEMPTS_MAX: usize = 8_000;

const _: () = assert!(PAGE_ATTEMPTS_MAX * (300 + 6 * lease::NAME_BYTES_MAX) < lease::REPLY_BYTES_MAX);

/// A job, and the token of its lease's current grant.
type ListedJob = (Key, Arc<Job>, Option<Token>);

impl Service {
    pub(in crate::service) fn jobs(&self, caller: &Caller, list: &ListJobs, responder: impl Responder) {
        let request = || {
            let filter = parse::filter(list.namespace.as_deref(), list.prefix.as_deref(), None)?;
            let after = list.after.as_deref().map(page::parse).transpose()?;
            let attempts = attempts(list.attempts)?;
            let limit = page::limit(list.limit)?.min(PAGE_ATTEMPTS_MAX / (attempts + 1));
            Ok((only_job(list)?, rights::visible(caller, filter), after, limit, attempts))
        };
        let (only, filter, after, limit, attempts) = match request() {
            Ok(request) => request,
            Err(problem) => return responder.reject(problem),
        };
        let look = move |table: &Table| {
            let with_grant = |(key, job): (Key, Arc<Job>)| {
                let token = table.get(&key).and_then(|lease| lease.grant).map(|grant| grant.token);
                (key, job, token)
            };
            let jobs: Vec<ListedJob> = match only {
                Some(key) => {
                    let job = table.jobs().get(&key.namespace, key.name.as_str()).cloned();
                    job.map(|job| with_grant((key, job))).into_iter().collect()
                }
                // One extra job shows whether there is a next page.
                None => table.jobs().list(&filter, after.as_ref()).take(limit + 1).map(with_grant).collect(),
            };
            (table.settings().cluster_version, jobs)
        };
        self.search(
            LINEARIZABLE,
            responder,
            move |table| {
                let (version, jobs) = look(table);
                let has_schedule =
                    |(_, job, _): &ListedJob| job.recent().iter().any(|it| it.report.schedule.is_some());
                let is_short = jobs.len() <= 1 && !jobs.iter().any(has_schedule);
                let reply = move || match version {
                    JOBS_SINCE.. => Reply::Jobs(page_of(&jobs, limit, attempts)),
                    _ => Reply::Error(version_too_low(JOBS_SINCE, version)),
                };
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

fn page_of(jobs: &[ListedJob], limit: usize, attempts: usize) -> JobPage {
    let view = |(key, job, live): &ListedJob| JobView {
        namespace: key.namespace.as_str().to_owned(),
        name: key.name.as_str().to_owned(),
        attempts: job.recent().iter().take(attempts).map(|attempt| attempt_of(attempt, *live)).collect(),
        schedule: crate::schedule::view(job, *live, wall_millis(), false),
        last_success: job.last_success().map(|attempt| attempt_of(attempt, *live)),
    };
    let next = (jobs.len() > limit).then(|| page::cursor(&jobs[limit - 1].0));
    JobPage { jobs: jobs.iter().take(limit).map(view).collect(), next, now_ms: wall_millis() }
}

fn attempt_of(Attempt { token, holder, report }: &Attempt, live: Option<Token>) -> JobAttempt {
    let state = match report.end {
        Some(end) => end.outcome.as_str(),
        None if live == Some(*token) => "running",
        None => "lost",
    };
    JobAttempt {
        occurrence: report.occurrence.as_str().to_owned(),
        holder: holder.as_str().to_owned(),
        token: token.as_u64(),
        started_at_ms: report.started_at_ms,
        ran_ms: report.end.map(|end| end.ran_ms),
        state: state.to_owned(),
        exit_code: report.end.and_then(|end| end.exit_code),
    }
}
