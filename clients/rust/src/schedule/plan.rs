//! Asks the cluster which occurrence of a schedule is due.
//!
//! Thousands of schedules may be due at once. If all took their first lease together, its extends
//! would crowd out the rest. So a schedule needs a *turn* from its question until its start.

use std::pin::pin;
use std::time::Duration;

use api::calls::{Call, GetPlan, RegisterJob, Reply};
use api::wire::{Occurrence, SchedulePlan};
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::clock::wall_ms;
use crate::mailbox::CallMode;
use crate::retry::Retry;
use crate::warning::{warn, warn_once_about};
use crate::{Error, Session};

/// The timeout of one request. The time in it must still be current when it arrives.
const ASK_WITHIN: Duration = Duration::from_secs(10);

/// How many schedules of a session have a turn at once. A member allows a session 64 reads.
const TURNS: usize = 48;
/// A turn ends after this much waiting for the leases, because another program may run the job.
const TURN_TIMEOUT: Duration = Duration::from_millis(500);

/// Dropping it admits the next schedule. The semaphore is never closed, so this is never `None`.
type Turn<'a> = Option<SemaphorePermit<'a>>;

pub(super) async fn in_turn<T>(turn: Turn<'_>, start: impl Future<Output = T>) -> T {
    let mut start = pin!(start);
    if let Ok(result) = tokio::time::timeout(TURN_TIMEOUT, &mut start).await {
        return result;
    }
    drop(turn);
    start.await
}

impl Session {
    /// Waits through any outage until an occurrence is due. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn next_planned(&self, request: &mut GetPlan) -> Result<(Occurrence, SchedulePlan), Error> {
        self.next_turn(request).await.map(|(due, plan, _)| (due, plan))
    }

    pub(super) async fn next_turn(
        &self,
        request: &mut GetPlan,
    ) -> Result<(Occurrence, SchedulePlan, Turn<'_>), Error> {
        loop {
            let (plan, turn) = self.plan(request).await?;
            // A single run gets the same warnings before each of its retries.
            if request.repeat || request.after_ms.is_none() {
                for warning in &plan.warnings {
                    warn(warning);
                }
            }
            request.after_ms = Some(plan.after_ms);
            if let Some(due) = plan.due.clone() {
                return Ok((due, plan, turn));
            }
            drop(turn);
            tokio::time::sleep(Duration::from_millis(plan.wait_ms)).await;
        }
    }

    async fn plan(&self, request: &GetPlan) -> Result<(SchedulePlan, Turn<'_>), Error> {
        let turns = self.shared.schedule_turns.get_or_init(|| Box::new(Semaphore::new(TURNS)));
        let ask = || async {
            let turn = turns.acquire().await.ok();
            let mut request = Box::new(request.clone());
            request.now_ms = wall_ms();
            Ok::<_, Error>((
                self.reply(CallMode::Waiting, Call::Plan(request), Some(ASK_WITHIN)).await?,
                turn,
            ))
        };
        let mut retry = Retry::default();
        let mut has_warned = false;
        loop {
            let error = match ask().await {
                Ok((Reply::Plan(plan), turn)) => {
                    if plan.register {
                        self.register_job(request).await;
                    }
                    return Ok((plan.step, turn));
                }
                Ok(_) => return Err(crate::session::unexpected()),
                Err(error) => error,
            };
            retry.pause(error.clone()).await?;
            if !std::mem::replace(&mut has_warned, true) {
                warn(&format!("job {:?} waits for the cluster: {error}", request.name));
            }
        }
    }

    /// Tells the cluster a job's schedule, and logs a failure once. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn register_job(&self, request: &GetPlan) {
        let mut call = RegisterJob::default();
        call.namespace.clone_from(&request.namespace);
        call.name.clone_from(&request.name);
        call.cron.clone_from(&request.cron);
        call.zone.clone_from(&request.zone);
        call.now_ms = wall_ms();
        if let Err(error) = self.execute(Call::RegisterJob(call), self.deadline).await {
            let subject = format!("could not register job {:?}", request.name);
            warn_once_about(&subject, &format!("{subject}, which stops none of its runs: {error}"));
        }
    }
}
