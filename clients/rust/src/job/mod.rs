//! A job that is due, from [`Session::once_for`](crate::Session::once_for).
//!
//! ```text
//!   starter ──start──▶ attempt ──▶ the job works, and both grants are extended ──finish──▶ receipt
//!      ▲
//!   subscription: the hints of a scheduler
//! ```

mod attempt;
pub(crate) mod cancellation;
mod outdated;
mod starter;
mod subscription;
mod time_limit;

use std::future::poll_fn;
use std::ops::Deref;
use std::task::Poll;
use std::time::Duration;

use api::wire::Problem;
use futures_util::FutureExt as _;

use self::cancellation::Cause;
use self::time_limit::TimeLimit;
use crate::closing::Registration;
use crate::watchdog::Watchdog;
use crate::{Error, Grant, Guard, Instant, Loss, LossReason};

pub use self::attempt::Attempt;
pub use self::starter::Starter;

/// Whether this program must run a job.
#[derive(Debug)]
#[must_use = "a job that is due must be run"]
pub enum Once {
    /// This program must run the job.
    Due(Job),
    /// The job has already run. The refusal's `end` says which holder ran it, and how long ago.
    Done(Problem),
}

/// The [`Guard`] of a job that is due. Call [`Job::finish`] after a success. Dropping the job
/// releases its leases without a cooldown, so the next waiter runs it.
#[derive(Debug)]
#[must_use = "a job that is dropped counts as failed"]
pub struct Job {
    attempt: Box<Attempt>,
    guard: Guard,
    /// `None` if the occurrence already counts as done.
    marker: Option<Box<Guard>>,
    max_time: Option<Box<TimeLimit>>,
    /// `Some` until the work has ended.
    watchdog: Option<Box<Watchdog>>,
    /// Declared last, so that a drop requests the releases before a close continues.
    _registration: Registration,
}

impl Job {
    /// Begins to extend the grants of an attempt. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn new(mut attempt: Attempt) -> Job {
        // A schedule reports the failures of its work explicitly.
        attempt.fails_on_drop = attempt.call.runner.cron.is_none();
        let closing = attempt.session.shared.closing.clone();
        let guard = attempt.session.job_guard(attempt.grants[0].clone());
        let marker = attempt.grants.get(1).map(|grant| Box::new(attempt.session.job_guard(grant.clone())));
        let limit = attempt.call.max_time_ms.map(Duration::from_millis);
        let mut job = Job {
            max_time: limit.map(|limit| Box::new(TimeLimit::start(&guard, &attempt.reply.key, limit))),
            attempt: Box::new(attempt),
            guard,
            marker,
            watchdog: None,
            _registration: closing.register(),
        };
        let stop = job.stop_cause(async move { closing.all_cancelled().await });
        let watchdog = Watchdog::new(&job.guard, job.marker(), job.attempt.call.holder.as_str().into());
        job.watchdog = Some(Box::new(watchdog.spawn(stop.map(|_| ()))));
        job
    }

    /// The key of the occurrence.
    pub fn key(&self) -> &str {
        &self.attempt.reply.key
    }

    /// The guard of the occurrence's marker, if the job runs under it. Fence with
    /// [`Guard::token`] of the job, not of the marker.
    pub fn marker(&self) -> Option<&Guard> {
        self.marker.as_deref()
    }

    /// Like [`Guard::is_held`], for the job's lease and its marker. Once this method,
    /// [`Job::safe_until`] or [`Job::remaining`] has shown a loss, the job is [cancelled](Job::cancelled).
    pub fn is_held(&self) -> bool {
        !self.remaining().is_zero()
    }

    /// Like [`Guard::safe_until`], for the job's lease and its marker.
    pub fn safe_until(&self) -> Option<Instant> {
        let own = self.guard.safe_until();
        let until = self.marker().map_or(own, |marker| own.min(marker.safe_until()));
        if !self.grants().all(Grant::is_held) {
            self.deliver_loss();
        }
        until
    }

    /// Like [`Guard::remaining`], for the job's lease and its marker.
    pub fn remaining(&self) -> Duration {
        let remaining = self.guard.remaining().min(self.marker().map_or(Duration::MAX, Guard::remaining));
        if remaining.is_zero() {
            self.deliver_loss();
        }
        remaining
    }

    fn grants(&self) -> impl Iterator<Item = &Grant> {
        self.attempt.grants.iter()
    }

    /// Records that the program has seen a stop.
    pub(crate) fn deliver(&self, cause: Cause) {
        self.attempt.cancellation.deliver(cause);
    }

    fn deliver_loss(&self) {
        let why = self.grants().find_map(|grant| grant.validity.over());
        self.deliver(Cause::Loss(why.unwrap_or(LossReason::Expired)));
    }

    /// Like [`Guard::ending`], for the job's lease or its marker. Once it has returned a reason, the
    /// job is [cancelled](Job::cancelled).
    pub fn ending(&self) -> Option<LossReason> {
        let why = self.guard.ending().or_else(|| self.marker()?.ending())?;
        self.deliver(Cause::Loss(why.clone()));
        Some(why)
    }

    /// The same as [`Job::cancelled`].
    pub fn until_ending(&self) -> impl Future<Output = LossReason> + Send + use<> {
        self.cancelled()
    }

    /// Like [`Guard::lost`], for the job's lease or its marker. Once it has resolved, the job is
    /// [cancelled](Job::cancelled).
    pub fn lost(&self) -> impl Future<Output = Loss> + Send + use<> {
        let cancellation = self.attempt.cancellation.clone();
        first(self.guard.lost(), self.marker().map(Guard::lost))
            .inspect(move |loss| cancellation.deliver(Cause::Loss(loss.why.clone())))
    }

    /// Resolves when the job must stop: a lease is lost or revoked, the
    /// [stop margin](crate::OnceOptions::stop_margin) or the [longest run time](crate::OnceOptions::max_time)
    /// is reached, or the session is closing. Once it
    /// has resolved, [`Job::finish`] fails. The future is cancel safe and does not borrow the job.
    pub fn cancelled(&self) -> impl Future<Output = LossReason> + Send + use<> {
        let closing = self.session.shared.closing.clone();
        let cancellation = self.attempt.cancellation.clone();
        let cause = self.stop_cause(async move { closing.requested().await });
        cause.inspect(move |cause| cancellation.deliver(cause.clone())).map(Cause::reason)
    }

    /// Like [`Job::cancelled`], with `shutdown` in place of the session's closing. The program has not
    /// seen the cause, so the job can still succeed.
    pub(crate) fn stop_cause<F: Future<Output = ()>>(
        &self,
        shutdown: F,
    ) -> impl Future<Output = Cause> + use<F> {
        let reached = |guard: &Guard| self.attempt.margin.reached(guard.grant().clone());
        let margin = first(reached(&self.guard), self.marker().map(reached));
        let ending = first(self.guard.until_ending(), self.marker().map(Guard::until_ending));
        let overrun = self.overrun();
        let cancellation = self.attempt.cancellation.clone();
        async move {
            // This needs no waker, because `ending` wakes the task at each check of the clock.
            let delivered = poll_fn(|_| {
                cancellation.cause().cloned().or_else(&overrun).map_or(Poll::Pending, Poll::Ready)
            });
            tokio::select! {
                biased;
                why = ending => Cause::Loss(why),
                cause = delivered => cause,
                () = margin => Cause::Loss(LossReason::Expired),
                () = shutdown => Cause::Close,
            }
        }
    }

    /// Whether [`Job::cancelled`] resolves at once. Once true, it stays true, and [`Job::finish`] fails.
    pub fn is_cancelled(&self) -> bool {
        if let Some(why) = self.ending() {
            self.deliver(Cause::Loss(why));
        } else if self.grants().any(|grant| self.attempt.margin.is_reached(grant)) {
            self.deliver_loss();
        } else if self.session.shared.closing.is_requested() {
            self.deliver(Cause::Close);
        } else if let Some(cause) = self.overrun()() {
            self.deliver(cause);
        }
        self.attempt.cancellation.cause().is_some()
    }

    /// A check of the longest run time that does not borrow the job.
    fn overrun(&self) -> impl Fn() -> Option<Cause> + Send + Sync + use<> {
        let max_time = self.max_time.as_ref().map(|limit| (limit.length, limit.ends));
        let clock = self.session.shared.clock.clone();
        move || max_time.filter(|(_, end)| clock.now() >= *end).map(|(limit, _)| Cause::MaxTime(limit))
    }

    /// Records a success: marks the occurrence as done, and releases the job's leases.
    ///
    /// The call waits through an outage, for at most the time for which the occurrence is remembered.
    /// A success counts even if it arrives after `safe_until`.
    ///
    /// # Errors
    /// The cluster has not confirmed the success, so the job may run again.
    ///
    /// A job that has seen its [cancellation](Job::cancelled) ends as [`JobEnd::TERMINATED`]. The
    /// error is then `lost`, or [`Unavailable::Closed`](crate::Unavailable::Closed) after a close.
    pub async fn finish(self) -> Result<(), Error> {
        self.end(JobEnd::SUCCEEDED).await.cooldown.map(|_| ())
    }

    /// Records a failure. Unlike a drop, it waits for the response, for at most the session's deadline.
    pub async fn fail(self) -> Result<(), Error> {
        self.end(JobEnd::FAILED).await.release
    }

    /// The general form of [`Job::finish`] and [`Job::fail`].
    pub async fn end(self, end: JobEnd) -> JobReceipt {
        self.end_with_reason(end, None).await
    }

    /// Adds the output of a failure to the report. Only for the `tenure` command.
    #[doc(hidden)]
    pub fn attach_output(&mut self, output: String, is_shared: bool) {
        self.attempt.attach_output(output, is_shared);
    }

    /// Like [`Job::end`], and reports why the job did not succeed. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn end_with_reason(mut self, end: JobEnd, reason: Option<String>) -> JobReceipt {
        self.watchdog = None;
        // A slow response does not count against the limit.
        let max_time = self.max_time.take();
        let Some(cause) = &self.attempt.cancellation.cause().cloned() else {
            drop(max_time);
            return self.attempt.end(end, reason).await;
        };
        if let (Cause::MaxTime(_), Some(limit)) = (cause, max_time) {
            limit.log_end(self.session.now());
        }
        let reason = Some(match (cause, self.ending()) {
            // The session can learn of a revoke after the stop margin.
            (Cause::Loss(LossReason::Expired), Some(why)) => why.summary().to_owned(),
            _ => cause.summary(),
        });
        let stopped = cause.end();
        if end.outcome != JobEnd::SUCCEEDED.outcome {
            return self.attempt.end(JobEnd { outcome: stopped.outcome, ..end }, reason).await;
        }
        let cooldown = Err(cause.error(self.grant().name()));
        JobReceipt { cooldown, ..self.attempt.end(stopped.exit_code(end.exit_code), reason).await }
    }

    /// Returns the guard of the job's lease. The attempt ends as failed when that guard is dropped.
    pub fn into_guard(mut self) -> Guard {
        self.guard.attempt = Some(self.attempt);
        self.guard
    }
}

impl Deref for Job {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}

async fn first<T>(one: impl Future<Output = T>, other: Option<impl Future<Output = T>>) -> T {
    let Some(other) = other else { return one.await };
    tokio::select! {
        biased;
        output = one => output,
        output = other => output,
    }
}

/// How a job has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobEnd {
    /// The word for it in a report.
    pub(crate) outcome: &'static str,
    pub(crate) exit_code: Option<u8>,
    /// Whether the occurrence counts as done.
    pub(crate) is_done: bool,
}

impl JobEnd {
    /// The job has succeeded, and is done.
    pub const SUCCEEDED: JobEnd = JobEnd { outcome: "succeeded", exit_code: None, is_done: true };
    /// The job has failed, so the next waiter runs it.
    pub const FAILED: JobEnd = JobEnd { outcome: "failed", exit_code: None, is_done: false };
    /// The job was stopped before its end, so the next waiter runs it.
    pub const TERMINATED: JobEnd = JobEnd { outcome: "terminated", exit_code: None, is_done: false };
    /// The job was stopped at its longest run time, so the next waiter runs it.
    pub const TIMED_OUT: JobEnd = JobEnd { outcome: "timed_out", exit_code: None, is_done: false };

    /// Adds a process's exit code to the report of an occurrence.
    #[must_use]
    pub fn exit_code(self, exit_code: Option<u8>) -> JobEnd {
        JobEnd { exit_code, ..self }
    }

    /// Treats the job as done, even though it has not succeeded.
    #[must_use]
    pub fn count_as_done(self) -> JobEnd {
        JobEnd { is_done: true, ..self }
    }
}

/// What the cluster has confirmed at the end of a job.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[must_use = "the job may run again unless its cooldown is confirmed"]
pub struct JobReceipt {
    /// The length of the cooldown that marks the job as done, or `None` if the job does not count
    /// as done. After an error, the job may run again.
    pub cooldown: Result<Option<Duration>, Error>,
    /// The release of the job's lease. After an error, the grant ends with its ttl at the latest.
    pub release: Result<(), Error>,
}
