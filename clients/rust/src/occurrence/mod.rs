//! Jobs that many machines start, and that run once for each named *occurrence*.
//!
//! A *key*, such as a date, names the occurrence. Its *marker* is the lease `NAME/for/KEY`.
//!
//! ```text
//!   acquire the marker ──▶ acquire NAME ──▶ report the start ──▶ the job is due
//!      │    ▲                   │                  │
//!      │    └─── a lease is lost before the start ─┘
//!      └── the marker is in the cooldown of a release: the job is done
//! ```
//!
//! The marker keeps an occurrence from succeeding twice. `NAME` keeps occurrences from
//! overlapping, and gives the fencing token. `job` describes the end of a run. A runner with a
//! schedule also needs a `verdict` before it reports the start.

mod at_most_once;
mod options;
mod verdict;

use std::time::Duration;

use api::calls::{GetPlan, ReportAttempt, StartVerdict};
use api::rules::Quoted;
use api::wire::{self, Code, Problem, Span};

pub use self::options::{OnceOptions, marker_name};
use crate::clock::millis;
use crate::job::cancellation::Cause;
use crate::job::reporter::Reporter;
use crate::job::time_limit::TimeLimit;
use crate::job::wait::{Wait, is_done};
use crate::job::{Attempt, release};
use crate::retry::Retry;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Acquire, Error, Guard, Job, JobEnd, LossReason, Once, Session, Unknown};

/// The default of [`OnceOptions::remember`].
const REMEMBER_DEFAULT: Duration = Duration::from_hours(30 * 24);

/// The outcome of one try to start the job.
enum Start {
    Due(Job),
    /// The marker is in the cooldown of a release.
    Done(Problem),
    /// The runner may not start, and holds no lease.
    Declined(StartVerdict),
    /// A lease is lost or within the stop margin, no verdict has arrived, or the session is closing.
    Interrupted,
}

impl Session {
    /// Waits until the occurrence `key` of a job is either due for this program, or done. The job
    /// must be idempotent, unless it runs [at most once](OnceOptions::at_most_once): if this
    /// program crashes before [`Job::finish`] succeeds, another one runs it.
    ///
    /// The timeout covers both leases and any outage, and may exceed a day. Zero tries once. The
    /// tasks of one session wait for each other like separate programs.
    ///
    /// An empty holder stands for the [default holder](Session::default_holder). Prefer that to a
    /// separate call, which can wait for the cluster beyond the timeout.
    ///
    /// # Errors
    /// | refusal | cause |
    /// |---|---|
    /// | `bad_name` | the key is blank, or the [marker's name](marker_name) is invalid |
    /// | `bad_request` | `remember` or `stop_margin` is out of range |
    /// | `bad_ttl` | `remember` exceeds the namespace's limit for a cooldown |
    /// | `still_held` | another run has outlasted the timeout |
    /// | `cooldown` | the job's own lease is in a cooldown |
    /// | `lost` | a lease was lost before the job could start, and the timeout has passed |
    ///
    /// With `at_most_once`, also see [`Error::may_count_as_done`].
    pub async fn once_for(&self, acquire: Acquire, key: &str, options: OnceOptions) -> Result<Once, Error> {
        self.once_if_permitted(None, None, acquire, key, options)
            .await?
            .map_err(|_| crate::session::unexpected())
    }

    /// Like [`Session::once_for`]. It also reports the schedule of `plan`, and asks whether `runner`
    /// may start. If that repeats, its wait for the marker ends with the verdict `running`, not with
    /// an error. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn once_if_permitted(
        &self,
        runner: Option<&GetPlan>,
        plan: Option<&wire::SchedulePlan>,
        mut acquire: Acquire,
        key: &str,
        options: OnceOptions,
    ) -> Result<Result<Once, StartVerdict>, Error> {
        let marker = marker_name(&acquire.name, key)?;
        let remember = options.remember.unwrap_or(REMEMBER_DEFAULT);
        options::check_range(remember)?;
        let margin = StopMargin::new(options.margin, acquire.ttl)?;
        let wait = Wait::begin(self, acquire.timeout);
        options::check_limit(remember, &wait.read(&acquire.namespace, &acquire.name).await?)?;
        if acquire.holder.is_empty() {
            acquire.holder = wait.default_holder().await?;
        }
        let marker = Acquire { name: marker, value: None, ..acquire.clone() };
        let request = Request { wait, acquire, marker, key, remember, margin, options, runner, plan };
        // A close must leave this call time to release a lease that it has won.
        let _registration = self.shared.closing.register();
        loop {
            match request.try_to_start().await? {
                Start::Due(job) => return Ok(Ok(Once::Due(job))),
                Start::Done(refusal) => return Ok(Ok(Once::Done(refusal))),
                Start::Declined(verdict) => return Ok(Err(verdict)),
                Start::Interrupted if request.wait.left() == Some(Duration::ZERO) => break,
                Start::Interrupted => {}
            }
        }
        let message = format!(
            "a lease of job {} was lost before the job could start, and the timeout has passed. \
             The job was not started; try again",
            Quoted(&request.acquire.name)
        );
        Err(Error::Refused(Problem::new(Code::Lost, message)))
    }
}

/// One call for an occurrence.
struct Request<'a> {
    wait: Wait<'a>,
    /// The acquires of `NAME`, and of the marker.
    acquire: Acquire,
    marker: Acquire,
    key: &'a str,
    remember: Duration,
    margin: StopMargin,
    options: OnceOptions,
    /// The request of a runner with a schedule, and the cluster's reply.
    runner: Option<&'a GetPlan>,
    plan: Option<&'a wire::SchedulePlan>,
}

impl Request<'_> {
    /// After an interruption, dropping the guards releases what is left.
    async fn try_to_start(&self) -> Result<Start, Error> {
        let marker = match self.wait.hold(&self.marker).await {
            Err(Error::Refused(refusal)) if is_done(&refusal) => return Ok(Start::Done(refusal)),
            Err(error) if self.repeats() && is_still_held(&error) => {
                return Ok(Start::Declined(verdict::local("running")));
            }
            result => result?,
        };
        let result = tokio::select! {
            biased;
            _ = marker.until_ending() => return Ok(Start::Interrupted),
            result = self.wait.hold(&self.acquire) => result,
        };
        let guard = match result {
            Ok(guard) => guard,
            Err(error) => {
                if is_still_held(&error) {
                    Reporter::wait_timed_out(&marker, self.subject()).await;
                }
                // Wait for the response, because a program often exits after an error.
                let _ = release::while_held(&marker).await;
                return Err(self.explain_cooldown(error));
            }
        };
        if let Some((runner, due)) = self.runner.zip(self.plan.and_then(|plan| plan.due.as_ref())) {
            let objection = tokio::select! {
                biased;
                _ = marker.until_ending() => return Ok(Start::Interrupted),
                _ = guard.until_ending() => return Ok(Start::Interrupted),
                result = verdict::objection(&guard.session, runner, due) => result,
            };
            if let Some(objection) = objection.transpose() {
                let _ = tokio::join!(release::while_held(&guard), release::while_held(&marker));
                return match objection {
                    Ok(verdict) => Ok(Start::Declined(verdict)),
                    Err(error) => self.pause_without_verdict(error).await.map(|()| Start::Interrupted),
                };
            }
        }
        self.start(marker, guard).await
    }

    fn repeats(&self) -> bool {
        self.runner.is_some_and(|runner| runner.repeat)
    }

    /// A scheduler gets the occurrence again with a later plan. A single run must try again itself.
    async fn pause_without_verdict(&self, error: Error) -> Result<(), Error> {
        if self.repeats() || self.wait.left() == Some(Duration::ZERO) {
            return Err(error);
        }
        Retry::default().pause(error.clone()).await?;
        warn(&format!("job {} waits for the cluster: {error}", Quoted(&self.acquire.name)));
        Ok(())
    }

    /// Reports the start.
    async fn start(&self, marker: Guard, guard: Guard) -> Result<Start, Error> {
        let reporter = Some(Reporter::start(&guard, self.subject()).await);
        let (key, remember) = (self.key.to_owned(), self.remember);
        let mut attempt = Attempt { key, remember, marker: Some(marker), reporter, max_time: None };
        let loss = |guard: &Guard| {
            guard.ending().or(self.margin.is_reached(guard.grant()).then_some(LossReason::Expired))
        };
        let loss = attempt.marker.iter().chain([&guard]).find_map(loss).map(Cause::Loss);
        if let Some(cause) = loss.or(guard.session.shared.closing.is_requested().then_some(Cause::Close)) {
            if let Some(reporter) = &mut attempt.reporter {
                reporter.stop(JobEnd::TERMINATED, Some(cause.summary()));
            }
            return Ok(Start::Interrupted);
        }
        if let Some(marker) = attempt.marker.take_if(|_| self.options.at_most_once)
            && let Err(error) = at_most_once::mark_as_done(&marker, &guard, self.key, self.remember).await
        {
            let job = Job::new(guard, attempt, self.margin);
            let _ = job.end_with_reason(JobEnd::TERMINATED, Some("start not confirmed".to_owned())).await;
            return Err(error);
        }
        attempt.max_time = self.options.max_time.map(|limit| TimeLimit::start(&guard, self.key, limit));
        let mut job = Job::new(guard, attempt, self.margin);
        job.watch(&self.acquire.holder);
        Ok(Start::Due(job))
    }

    /// What all reports of this call have in common.
    fn subject(&self) -> ReportAttempt {
        let mut subject = ReportAttempt::default();
        subject.max_time_ms = self.options.max_time.map(millis);
        subject.attempts = self.runner.and_then(|runner| runner.attempts);
        *subject.report = wire::Report {
            name: self.acquire.name.clone(),
            occurrence: self.key.to_owned(),
            cron: self.plan.map(|plan| plan.cron.clone()),
            zone: self.plan.map(|plan| plan.zone.clone()),
            ..wire::Report::default()
        };
        subject
    }

    /// A cooldown of `NAME` says nothing about this occurrence, but its message says "done".
    fn explain_cooldown(&self, error: Error) -> Error {
        match error {
            Error::Refused(problem) if is_done(&problem) => {
                let message = format!(
                    "lease {} was released with a cooldown, which lasts for another {}. Occurrence {} was not \
                     run; to end the cooldown, revoke that lease with the option `now`",
                    Quoted(&self.acquire.name),
                    Span(problem.remaining_ms.unwrap_or_default()),
                    Quoted(self.key),
                );
                Error::Refused(Problem { message, ..problem })
            }
            error => error,
        }
    }
}

/// Whether another holder has outlasted the wait.
fn is_still_held(error: &Error) -> bool {
    let (Error::Refused(problem) | Error::Unknown(Unknown { last: Some(problem), .. })) = error else {
        return false;
    };
    problem.code == Code::StillHeld
}
