//! Jobs that many machines start, and that run once a period.
//!
//! The machine that wins the lease runs the job while the others wait in the queue. After a
//! success, it releases the lease with a cooldown, and the waiters learn that the job is done.
//! After a failure or a crash there is no cooldown, so the next waiter runs the job.

use std::ops::Deref;
use std::time::Duration;

use api::wire::LOCKS_CLUSTER_VERSION;
use api::{Code, Problem};

use crate::period::is_done;
use crate::{Acquire, Error, Guard, Period, Session};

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
    pub async fn once(&self, acquire: Acquire, period: Period) -> Result<Once, Error> {
        // Otherwise an old cluster would refuse only the release, after the job has run.
        self.require_cluster_version(LOCKS_CLUSTER_VERSION).await?;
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
                Ok(guard) => return Ok(Once::Due(Job { guard, period })),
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
}

impl Job {
    /// Records a success: releases the lease with a cooldown until the next run is due.
    pub async fn finish(self) -> Result<(), Error> {
        let cooldown = self.period.cooldown(self.guard.held_for());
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
