//! A job that is due, from [`Session::once_for`](crate::Session::once_for).
//!
//! A cooldown on a second lease, the *marker*, marks the occurrence as done. A job ends in this order:
//!
//! ```text
//!   release the marker ──▶ report the outcome ──▶ release the job's lease
//! ```
//!
//! The report needs a grant of the job's lease, so that lease is released last. A failure is
//! reported first, so that it counts when the next waiter asks to start.

pub(crate) mod cancellation;
mod end;
pub(crate) mod release;
pub(crate) mod reporter;
pub(crate) mod time_limit;
pub(crate) mod wait;

use std::future::poll_fn;
use std::ops::Deref;
use std::task::Poll;
use std::time::Duration;

use api::wire::Problem;
use futures_util::FutureExt as _;

use self::cancellation::{Cancellation, Cause};
pub use self::end::{JobEnd, JobReceipt};
use self::reporter::Reporter;
use self::time_limit::TimeLimit;
use crate::closing::Registration;
use crate::stop_margin::StopMargin;
use crate::watchdog::Watchdog;
use crate::{Error, Grant, Guard, Instant, Loss, LossReason};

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
    /// Declared before `guard`, so that a drop keeps the order of the module's drawing.
    attempt: Box<Attempt>,
    guard: Guard,
    margin: StopMargin,
    cancellation: Cancellation,
    /// `Some` from [`Job::watch`] until the work has ended.
    watchdog: Option<Box<Watchdog>>,
    /// Declared last, so that a drop requests the releases before a close continues.
    _registration: Registration,
}

/// One run of an occurrence.
#[derive(Debug)]
pub(crate) struct Attempt {
    pub(crate) key: String,
    /// The length of the marker's cooldown.
    pub(crate) remember: Duration,
    /// `None` once the end is reported. Declared before `marker`, because a drop is a failure.
    pub(crate) reporter: Option<Reporter>,
    /// `None` if the marker's cooldown has started before the job.
    pub(crate) marker: Option<Guard>,
    pub(crate) max_time: Option<TimeLimit>,
}

impl Job {
    pub(crate) fn new(mut guard: Guard, mut attempt: Attempt, margin: StopMargin) -> Job {
        if let Some(marker) = &mut attempt.marker {
            marker.reserve();
        }
        let cancellation = attempt.reporter.as_mut().map(Reporter::begin_job).unwrap_or_default();
        guard.reserve();
        let _registration = guard.session.shared.closing.register();
        Job { attempt: Box::new(attempt), guard, margin, cancellation, watchdog: None, _registration }
    }

    /// Reports the job if it gets stuck.
    pub(crate) fn watch(&mut self, holder: &str) {
        let closing = self.session.shared.closing.clone();
        let stop = self.stop_cause(async move { closing.all_cancelled().await });
        let watchdog = Watchdog::new(&self.guard, self.marker(), holder.into());
        self.watchdog = Some(Box::new(watchdog.spawn(stop.map(|_| ()))));
    }

    /// The key of the occurrence.
    pub fn key(&self) -> &str {
        &self.attempt.key
    }

    /// The guard of the occurrence's marker, if the job runs under it. Fence with
    /// [`Guard::token`] of the job, not of the marker.
    pub fn marker(&self) -> Option<&Guard> {
        self.attempt.marker.as_ref()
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
        self.marker().into_iter().chain([&self.guard]).map(Guard::grant)
    }

    fn deliver_loss(&self) {
        let why = self.grants().find_map(|grant| grant.validity.over());
        self.cancellation.deliver(Cause::Loss(why.unwrap_or(LossReason::Expired)));
    }

    /// Like [`Guard::ending`], for the job's lease or its marker. Once it has returned a reason, the
    /// job is [cancelled](Job::cancelled).
    pub fn ending(&self) -> Option<LossReason> {
        let why = self.guard.ending().or_else(|| self.marker()?.ending())?;
        self.cancellation.deliver(Cause::Loss(why.clone()));
        Some(why)
    }

    /// The same as [`Job::cancelled`].
    pub fn until_ending(&self) -> impl Future<Output = LossReason> + Send + use<> {
        self.cancelled()
    }

    /// Like [`Guard::lost`], for the job's lease or its marker. Once it has resolved, the job is
    /// [cancelled](Job::cancelled).
    pub fn lost(&self) -> impl Future<Output = Loss> + Send + use<> {
        let cancellation = self.cancellation.clone();
        first(self.guard.lost(), self.marker().map(Guard::lost))
            .inspect(move |loss| cancellation.deliver(Cause::Loss(loss.why.clone())))
    }

    /// Resolves when the job must stop: a lease is lost or revoked, the
    /// [stop margin](crate::OnceOptions::stop_margin) or the [longest run time](crate::OnceOptions::max_time)
    /// is reached, or the session is closing. Once it
    /// has resolved, [`Job::finish`] fails. The future is cancel safe and does not borrow the job.
    pub fn cancelled(&self) -> impl Future<Output = LossReason> + Send + use<> {
        let closing = self.session.shared.closing.clone();
        self.cancelled_by(async move { closing.requested().await }).map(Cause::reason)
    }

    /// Like [`Job::cancelled`], with `shutdown` in place of the session's closing.
    pub(crate) fn cancelled_by<F: Future<Output = ()>>(
        &self,
        shutdown: F,
    ) -> impl Future<Output = Cause> + use<F> {
        let cancellation = self.cancellation.clone();
        self.stop_cause(shutdown).inspect(move |cause| cancellation.deliver(cause.clone()))
    }

    /// Like [`Job::cancelled_by`], but the program has not seen the cause, so the job can still succeed.
    fn stop_cause<F: Future<Output = ()>>(&self, shutdown: F) -> impl Future<Output = Cause> + use<F> {
        let reached = |guard: &Guard| self.margin.reached(guard.grant().clone());
        let margin = first(reached(&self.guard), self.marker().map(reached));
        let ending = first(self.guard.until_ending(), self.marker().map(Guard::until_ending));
        let overrun = self.overrun();
        let cancellation = self.cancellation.clone();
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
            self.cancellation.deliver(Cause::Loss(why));
        } else if self.grants().any(|grant| self.margin.is_reached(grant)) {
            self.deliver_loss();
        } else if self.session.shared.closing.is_requested() {
            self.cancellation.deliver(Cause::Close);
        } else if let Some(cause) = self.overrun()() {
            self.cancellation.deliver(cause);
        }
        self.cancellation.cause().is_some()
    }

    /// A check of the longest run time that does not borrow the job.
    fn overrun(&self) -> impl Fn() -> Option<Cause> + Send + Sync + use<> {
        let max_time = self.attempt.max_time.as_ref().map(|limit| (limit.length, limit.ends));
        let clock = self.session.shared.clock.clone();
        move || max_time.filter(|(_, end)| clock.now() >= *end).map(|(limit, _)| Cause::MaxTime(limit))
    }

    /// Records a success: starts the cooldown that marks the job as done, and releases its lease.
    ///
    /// The call waits through an outage, for at most the length of the cooldown. It also does so
    /// after `safe_until`, because the cluster does not count its downtime.
    ///
    /// # Errors
    /// The cooldown is not confirmed, so the job may run again. The code is `bad_ttl` if the
    /// namespace's limit for a cooldown was lowered during the job, and `lost` if the grant has
    /// ended.
    ///
    /// A job that has seen its [cancellation](Job::cancelled) ends as [`JobEnd::TERMINATED`]. The
    /// error is then `lost`, or [`Unavailable::Closed`](crate::Unavailable::Closed) after a close.
    pub async fn finish(self) -> Result<(), Error> {
        self.end(JobEnd::SUCCEEDED).await.cooldown.map(|_| ())
    }

    /// Records a failure. Unlike a drop, it waits for the releases.
    pub async fn fail(self) -> Result<(), Error> {
        self.end(JobEnd::FAILED).await.release
    }

    /// The general form of [`Job::finish`] and [`Job::fail`].
    pub async fn end(self, end: JobEnd) -> JobReceipt {
        self.end_with_reason(end, None).await
    }

    /// Like [`Job::end`], and reports why the job did not succeed. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn end_with_reason(mut self, end: JobEnd, reason: Option<String>) -> JobReceipt {
        self.watchdog = None;
        let Some(cause) = self.cancellation.cause() else {
            return self.attempt.end(&self.guard, end, reason).await;
        };
        if let (Cause::MaxTime(_), Some(limit)) = (cause, &self.attempt.max_time) {
            limit.log_end(self.session.now());
        }
        let reason = Some(match (cause, self.ending()) {
            // The session can learn of a revoke after the stop margin.
            (Cause::Loss(LossReason::Expired), Some(why)) => why.summary().to_owned(),
            _ => cause.summary(),
        });
        let stopped = cause.end();
        if end.outcome != JobEnd::SUCCEEDED.outcome {
            return self.attempt.end(&self.guard, JobEnd { outcome: stopped.outcome, ..end }, reason).await;
        }
        let cooldown = Err(cause.error(self.grant().name()));
        JobReceipt {
            cooldown,
            ..self.attempt.end(&self.guard, stopped.exit_code(end.exit_code), reason).await
        }
    }

    /// Returns the guard of the job's lease. The occurrence then counts as failed.
    pub fn into_guard(mut self) -> Guard {
        self.guard.releases_on_expiry = true;
        self.guard
    }
}

impl Deref for Job {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}

impl Attempt {
    async fn end(&mut self, guard: &Guard, end: JobEnd, reason: Option<String>) -> JobReceipt {
        // A slow release does not count against the limit.
        self.max_time = None;
        if let Some(reporter) = &mut self.reporter {
            reporter.stop(end, reason);
        }
        let has_failed = !end.is_done && end.outcome != JobEnd::TERMINATED.outcome;
        if let Some(reporter) = self.reporter.take_if(|_| has_failed) {
            reporter.report_end().await;
        }
        let (cooldown, has_responded) = match &self.marker {
            Some(marker) => {
                let receipt = release_once(marker, end.is_done.then_some(self.remember)).await;
                (receipt.cooldown, receipt.release.is_ok())
            }
            None => (Ok(Some(self.remember)), false),
        };
        if let Some(reporter) = self.reporter.take() {
            reporter.report_end().await;
        }
        // After an outage, the grant can exist although the belief has ended.
        let release = if has_responded {
            guard.session.release(guard.grant()).await
        } else {
            release::while_held(guard).await
        };
        JobReceipt { cooldown, release }
    }
}

/// Releases the lease that excludes a second run.
async fn release_once(guard: &Guard, cooldown: Option<Duration>) -> JobReceipt {
    let Some(length) = cooldown else {
        return JobReceipt { cooldown: Ok(None), release: release::while_held(guard).await };
    };
    let result = release::with_cooldown(guard, length).await;
    let release = match &result {
        Err(error) if error.is_cooldown_refused() => release::after_refused_cooldown(guard).await,
        result => result.clone(),
    };
    JobReceipt { cooldown: result.map(|()| cooldown), release }
}

async fn first<T>(one: impl Future<Output = T>, other: Option<impl Future<Output = T>>) -> T {
    let Some(other) = other else { return one.await };
    tokio::select! {
        biased;
        output = one => output,
        output = other => output,
    }
}
