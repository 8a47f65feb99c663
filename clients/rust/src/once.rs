//! Jobs that many machines start, and that keep a minimum spacing between their runs.
//!
//! The machine that wins the lease runs the job while the others wait in the queue. After a
//! success, it releases the lease with a cooldown, and the waiters learn that the job is done.
//! After a failure or a crash there is no cooldown, so the next waiter runs the job.

use std::time::Duration;

use api::wire::{Code, Problem};

use crate::job::wait::{Wait, Waiter};
use crate::period::{is_done, is_done_within};
use crate::{Acquire, Error, Guard, Job, Once, Period, Session, Unavailable};

/// The shortest pause before a retry. It prevents a busy loop at the end of a cooldown.
const RETRY_MIN: Duration = Duration::from_millis(10);

impl Session {
    /// Waits until a job is either due for this program, or done for this period. The period counts
    /// from the last success, so a late run makes the next one skip.
    ///
    /// Prefer [`Session::schedule`], where a late run does not skip the next one.
    ///
    /// The job must be idempotent: if this program crashes before [`Job::finish`] succeeds, another
    /// one runs it.
    ///
    /// The call waits for the lease, and for an unreachable cluster, for at most 90 % of the period
    /// or the timeout. A timeout of zero tries once, like [`Session::try_hold`].
    ///
    /// # Errors
    /// | refusal | cause |
    /// |---|---|
    /// | `bad_request` | the stop margin exceeds half of the ttl |
    /// | `version` | the cluster version is below 3 |
    /// | `still_held` | another run has outlasted the timeout, or 90 % of the period |
    /// | `cooldown` | the job is due within 10 % of the period, but after the timeout |
    /// | `lost` | the lease was lost before the job could start |
    /// | `bad_ttl` | the period exceeds the namespace's limit for a cooldown |
    ///
    /// The session reads that limit after it has won the lease, and retries until the timeout. If
    /// the read fails, or the period is too long, it releases the lease without a cooldown.
    pub async fn once(&self, acquire: Acquire, period: Period) -> Result<Once, Error> {
        period.margin.check(acquire.ttl)?;
        let call = Wait::begin(self, acquire.timeout);
        let queue = Wait::begin(self, Some(period.counted().min(acquire.timeout.unwrap_or(Duration::MAX))));
        queue.reach_cluster().await?;
        loop {
            // A close must leave this call time to release a lease that it has won.
            let registration = self.shared.closing.register();
            let refusal = match queue.hold(&acquire, Waiter::Session).await {
                Ok(guard) => return start_job(&call, guard, period).await.map(Once::Due),
                Err(Error::Refused(refusal)) => refusal,
                Err(error) => return Err(error),
            };
            drop(registration);
            // A long run leaves little cooldown. Its waiters must not take that for the next period.
            if is_done_within(&refusal, call.elapsed()) {
                return Ok(Once::Done(refusal));
            }
            match period.retry_after(&refusal) {
                Some(pause) if call.left().is_none_or(|left| pause < left) => {
                    tokio::time::sleep(pause.max(RETRY_MIN)).await
                }
                None if is_done(&refusal) => return Ok(Once::Done(refusal)),
                _ => return Err(Error::Refused(refusal)),
            }
        }
    }
}

/// Checks that the namespace will accept the job's cooldown. Otherwise the job would succeed on
/// every machine in turn.
async fn start_job(call: &Wait<'_>, guard: Guard, period: Period) -> Result<Job, Error> {
    let lease = tokio::select! {
        biased;
        () = guard.session.shared.closing.requested() => Err(Error::Unavailable(Unavailable::Closed)),
        lease = call.read(guard.grant().namespace(), guard.grant().name()) => lease,
        loss = guard.lost() => {
            let message = format!("{loss}. The job was not started; try again");
            Err(Error::Refused(Problem::new(Code::Lost, message)))
        }
    };
    let Err(error) = lease.and_then(|lease| period.check_limit(&lease).map_err(Error::Refused)) else {
        return Ok(Job::periodic(guard, period));
    };
    // If this fails, the session retries in the background.
    let _ = guard.release().await;
    Err(error)
}
