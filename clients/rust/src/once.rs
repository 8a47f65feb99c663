//! Jobs that many machines start, and that run once a period.
//!
//! The machine that wins the lease runs the job while the others wait in the queue. After a
//! success, it releases the lease with a cooldown, and the waiters learn that the job is done.
//! After a failure or a crash there is no cooldown, so the next waiter runs the job.

use std::ops::Deref;
use std::time::Duration;

use api::wire::{Code, LOCKS_CLUSTER_VERSION, Problem};

use crate::mailbox::CallMode;
use crate::period::is_done;
use crate::{Acquire, Error, Guard, Instant, Period, Session};

/// The longest timeout of one acquire.
const WAIT_MAX: Duration = Duration::from_millis(api::rules::WAIT_MAX.as_millis());
/// The shortest pause before a retry. It prevents a busy loop at the end of a cooldown.
const RETRY_MIN: Duration = Duration::from_millis(10);

/// The result of [`Session::once`].
#[derive(Debug)]
#[must_use = "a job that is due must be run"]
pub enum Once {
    /// This program must run the job.
    Due(Job),
    /// The job has already run in this period. The refusal's `end` names the holder that ran it.
    Done(Problem),
}

/// The [`Guard`] of a job that is due. Call [`Job::finish`] after a success. Dropping the job
/// releases the lease without a cooldown, so the next waiter runs it.
#[derive(Debug)]
#[must_use = "a job that is dropped counts as failed"]
pub struct Job {
    guard: Guard,
    period: Period,
    /// How long the lease was held before the job began. The period counts from the job's start.
    held_before: Duration,
}

impl Session {
    /// Waits until a job is either due for this program, or done for this period. The job must be
    /// idempotent: if this program crashes before [`Job::finish`] succeeds, another one runs it.
    ///
    /// A timeout of zero tries once, like [`Session::try_hold`].
    ///
    /// # Errors
    /// | refusal | cause |
    /// |---|---|
    /// | `version` | the cluster version is below 3 |
    /// | `still_held` | another run has outlasted the timeout, or 90 % of the period |
    /// | `cooldown` | the job is due within 10 % of the period, but after the timeout |
    /// | `lost` | the lease was lost before the job could start |
    /// | `bad_ttl` | the period exceeds the namespace's limit for a cooldown |
    ///
    /// The session reads that limit after it has won the lease, and retries until the timeout. If
    /// the read fails, or the period is too long, it releases the lease without a cooldown.
    pub async fn once(&self, acquire: Acquire, period: Period) -> Result<Once, Error> {
        let mode =
            if acquire.timeout == Some(Duration::ZERO) { CallMode::Immediate } else { CallMode::Waiting };
        // Otherwise an old cluster would refuse only the release, after the job has run.
        self.check_cluster_version(mode, LOCKS_CLUSTER_VERSION).await?;
        let timeout_at = self.now().after(acquire.timeout.unwrap_or(Duration::MAX));
        let queue_until = timeout_at.min(self.now().after(period.counted()));
        loop {
            let wait = self.now().until(queue_until);
            let result = if wait.is_zero() {
                self.try_hold(acquire.clone()).await
            } else {
                self.hold(Acquire { timeout: Some(wait.min(WAIT_MAX)), ..acquire.clone() }).await
            };
            let refusal = match result {
                Ok(guard) => return self.start_job(guard, period, timeout_at).await.map(Once::Due),
                Err(Error::Refused(refusal)) => refusal,
                // An attempt was lost in a reconnect. The refusal still proves that the job is done.
                Err(Error::Unknown(crate::Unknown { last: Some(refusal), .. })) if is_done(&refusal) => {
                    refusal
                }
                Err(error) => return Err(error),
            };
            match period.retry_after(&refusal) {
                Some(pause) if self.now().after(pause) < timeout_at => {
                    tokio::time::sleep(pause.max(RETRY_MIN)).await
                }
                None if is_done(&refusal) => return Ok(Once::Done(refusal)),
                None if refusal.code == Code::StillHeld && wait > WAIT_MAX => {}
                _ => return Err(Error::Refused(refusal)),
            }
        }
    }

    /// Checks that the namespace will accept the job's cooldown. Otherwise the job would succeed on
    /// every machine in turn.
    async fn start_job(&self, guard: Guard, period: Period, timeout_at: Instant) -> Result<Job, Error> {
        // An overloaded member rejects reads first, so try for as long as the caller would wait.
        let reader = self.with_deadline(self.now().until(timeout_at).max(self.deadline));
        let lease = tokio::select! {
            lease = reader.get(guard.grant().namespace(), guard.grant().name()) => lease,
            loss = guard.lost() => {
                let message = format!("{loss}. The job was not started; try again");
                Err(Error::Refused(Problem::new(Code::Lost, message)))
            }
        };
        let Err(error) = lease.and_then(|lease| period.check_limit(&lease).map_err(Error::Refused)) else {
            return Ok(Job::new(guard, period));
        };
        // If this fails, the session retries in the background.
        let _ = guard.release().await;
        Err(error)
    }
}

impl Job {
    pub(crate) fn new(guard: Guard, period: Period) -> Job {
        Job { held_before: guard.held_for(), guard, period }
    }

    /// Records a success: releases the lease with a cooldown until the next run is due.
    ///
    /// # Errors
    /// `bad_ttl` if the namespace's limit for a cooldown was lowered during the job. The lease is
    /// then released without a cooldown, so the job may run again.
    pub async fn finish(self) -> Result<(), Error> {
        let cooldown = self.period.cooldown(self.guard.held_for().saturating_sub(self.held_before));
        self.guard.release_with_cooldown(cooldown).await
    }

    /// Returns the guard, for example to release it after a failure and wait for the response.
    pub fn into_guard(self) -> Guard {
        self.guard
    }
}

impl Deref for Job {
    type Target = Guard;

    fn deref(&self) -> &Guard {
        &self.guard
    }
}
