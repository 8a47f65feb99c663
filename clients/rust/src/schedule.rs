//! Runs a job on a schedule, for a service's whole life. The cluster has the calendar and the rules.
//!
//! ```text
//!   ask ──nothing is due──▶ sleep ──▶ ask
//!    └───▶ wait for the leases ──▶ work ──▶ record the end ──▶ ask
//! ```
//!
//! Thousands of schedules may be due at once. If all took their first lease together, its extends
//! would crowd out the rest. So a schedule needs a *turn* from its question until its start.

#![allow(
    clippy::disallowed_types,
    reason = "the wall clock chooses an occurrence; no deadline depends on it"
)]

use std::fmt::Display;
use std::pin::{Pin, pin};
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use api::calls::{Call, Reply};
use api::wire::{GetSchedule, Occurrence, SCHEDULES_CLUSTER_VERSION, SchedulePlan};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio_util::sync::CancellationToken;

use crate::clock::millis;
use crate::mailbox::CallMode;
use crate::retry::Retry;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::{Acquire, Error, Job, JobEnd, Namespace, Once, OnceOptions, Session};

/// The timeout of one request. The time in it must still be current when it arrives.
const ASK_WITHIN: Duration = Duration::from_secs(10);

/// How many schedules of a session have a turn at once. A member allows a session 64 reads.
const TURNS: usize = 48;
/// A turn ends after this much waiting for the leases, because another program may run the job.
const TURN_TIMEOUT: Duration = Duration::from_millis(500);

/// Dropping it admits the next schedule. The semaphore is never closed, so this is never `None`.
type Turn<'a> = Option<SemaphorePermit<'a>>;

/// A job with a schedule, from [`Session::schedule`].
#[derive(Clone, Debug)]
#[must_use = "a schedule does nothing until it is run"]
pub struct Schedule {
    session: Session,
    request: GetSchedule,
    namespace: Option<String>,
    holder: String,
    ttl: Duration,
    margin: Option<Duration>,
    options: OnceOptions,
}

/// One run of a [`Schedule`].
#[derive(Clone, Debug)]
pub struct ScheduledRun {
    occurrence: Occurrence,
    token: u64,
    cancellation: CancellationToken,
}

fn wall_ms() -> u64 {
    millis(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

async fn in_turn<T>(turn: Turn<'_>, start: impl Future<Output = T>) -> T {
    let mut start = pin!(start);
    if let Ok(result) = tokio::time::timeout(TURN_TIMEOUT, &mut start).await {
        return result;
    }
    drop(turn);
    start.await
}

impl Session {
    /// Describes a job with a cron expression in an IANA time zone. Its namespace and its holder have
    /// the defaults of [`Session::election`].
    pub fn schedule(
        &self,
        name: impl Into<String>,
        cron: impl Into<String>,
        zone: impl Into<String>,
    ) -> Schedule {
        Schedule {
            session: self.clone(),
            request: GetSchedule {
                name: name.into(),
                cron: cron.into(),
                zone: zone.into(),
                repeat: true,
                ..GetSchedule::default()
            },
            namespace: None,
            holder: String::new(),
            ttl: Duration::from_millis(api::rules::TTL_DEFAULT.as_millis()),
            margin: None,
            options: OnceOptions::default(),
        }
    }

    /// Waits through any outage until an occurrence is due. Only for the `tenure` command.
    #[doc(hidden)]
    pub async fn next_due(&self, request: &mut GetSchedule) -> Result<(Occurrence, SchedulePlan), Error> {
        self.next_turn(request).await.map(|(due, plan, _)| (due, plan))
    }

    async fn next_turn(
        &self,
        request: &mut GetSchedule,
    ) -> Result<(Occurrence, SchedulePlan, Turn<'_>), Error> {
        loop {
            let (plan, turn) = self.plan(request).await?;
            for warning in &plan.warnings {
                warn(warning);
            }
            request.after_ms = Some(plan.after_ms);
            if let Some(due) = plan.due.clone() {
                return Ok((due, plan, turn));
            }
            drop(turn);
            tokio::time::sleep(Duration::from_millis(plan.wait_ms)).await;
        }
    }

    async fn plan(&self, request: &GetSchedule) -> Result<(SchedulePlan, Turn<'_>), Error> {
        let turns = self.shared.schedule_turns.get_or_init(|| Box::new(Semaphore::new(TURNS)));
        let ask = || async {
            let turn = turns.acquire().await.ok();
            if self.shared.mailbox.cluster_version.load(Ordering::Relaxed) < SCHEDULES_CLUSTER_VERSION {
                self.check_cluster_version(CallMode::Waiting, SCHEDULES_CLUSTER_VERSION, Some(ASK_WITHIN))
                    .await?;
            }
            let call = Call::Schedule(GetSchedule { now_ms: wall_ms(), ..request.clone() });
            Ok((self.reply(CallMode::Waiting, call, Some(ASK_WITHIN)).await?, turn))
        };
        let mut retry = Retry::default();
        let mut has_warned = false;
        loop {
            let error = match ask().await {
                Ok((Reply::Schedule(plan), turn)) => return Ok((plan, turn)),
                Ok(_) => return Err(crate::session::unexpected()),
                Err(Error::Refused(problem)) if problem.code == api::wire::Code::Version => {
                    return Err(Error::Refused(problem));
                }
                Err(error) => error,
            };
            retry.pause(error.clone()).await?;
            if !std::mem::replace(&mut has_warned, true) {
                warn(&format!("job {:?} waits for the cluster: {error}", request.name));
            }
        }
    }
}

impl Schedule {
    /// Sets the job's namespace.
    pub fn namespace(self, namespace: impl Into<String>) -> Schedule {
        Schedule { namespace: Some(namespace.into()), ..self }
    }

    /// Sets the holder's name.
    pub fn holder(self, holder: impl Into<String>) -> Schedule {
        Schedule { holder: holder.into(), ..self }
    }

    /// Sets the ttl of the job's leases.
    pub fn ttl(self, ttl: Duration) -> Schedule {
        Schedule { ttl, ..self }
    }

    /// How late the latest missed occurrence may begin. The default is one hour.
    pub fn catch_up(mut self, time: Duration) -> Schedule {
        self.request.catch_up_ms = Some(millis(time));
        self
    }

    /// See [`OnceOptions::max_time`].
    pub fn max_time(self, time: Duration) -> Schedule {
        Schedule { options: self.options.max_time(time), ..self }
    }

    /// See [`OnceOptions::at_most_once`].
    pub fn at_most_once(self, at_most_once: bool) -> Schedule {
        Schedule { options: self.options.at_most_once(at_most_once), ..self }
    }

    /// See [`OnceOptions::stop_margin`]. The default is a fifth of the ttl.
    pub fn stop_margin(self, margin: Duration) -> Schedule {
        Schedule { margin: Some(margin), ..self }
    }

    /// Runs `work` for each occurrence that no other program has done, until `shutdown` resolves or
    /// the session is closed. An error of the work is logged, and the next waiter tries that occurrence.
    ///
    /// **The work must end when [`ScheduledRun::cancelled`] resolves.** The call keeps the leases
    /// until then, so that two runs never overlap.
    ///
    /// # Errors
    /// An invalid schedule, `version` below cluster version 10, and the errors of
    /// [`Election::lead`](crate::Election::lead) that waiting cannot cure.
    pub async fn run<E: Display, F>(
        &self,
        shutdown: impl Future,
        mut work: impl FnMut(ScheduledRun) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<(), E>>,
    {
        let namespace = match &self.namespace {
            Some(namespace) => namespace.clone(),
            None => {
                Namespace::default_for(&self.session.shared.implicit_endpoints)
                    .map_err(|error| error.refusal())?
                    .0
            }
        };
        let mut request = GetSchedule { namespace, started_ms: wall_ms(), ..self.request.clone() };
        let mut stop = pin!(async {
            tokio::select! {
                _ = shutdown => {}
                () = self.session.shared.closing.requested() => {}
            }
        });
        loop {
            let (occurrence, job) = tokio::select! {
                biased;
                () = &mut stop => return Ok(()),
                next = self.next_job(&mut request) => next?,
            };
            let run = ScheduledRun { occurrence, token: job.token(), cancellation: CancellationToken::new() };
            if self.supervise(job, &run, stop.as_mut(), work(run.clone())).await {
                return Ok(());
            }
        }
    }

    /// Waits until this program has the leases of an occurrence.
    async fn next_job(&self, request: &mut GetSchedule) -> Result<(Occurrence, Job), Error> {
        let margin = self.margin.unwrap_or(self.ttl / 5);
        StopMargin(margin).check(self.ttl)?;
        loop {
            let (due, plan, turn) = self.session.next_turn(request).await?;
            let acquire = Acquire {
                namespace: request.namespace.clone(),
                name: request.name.clone(),
                holder: self.holder.clone(),
                ttl: self.ttl,
                value: None,
                timeout: Some(Duration::from_millis(plan.timeout_ms)),
            };
            let options = self.options.stop_margin(margin).remember(Duration::from_millis(plan.remember_ms));
            match in_turn(turn, self.session.once_in(Some(&plan), acquire, &due.key, options)).await {
                Ok(Once::Due(job)) => return Ok((due, job)),
                Ok(Once::Done(_)) => {}
                Err(error) => {
                    Retry::default().pause(error.clone()).await?;
                    self.log(&due, error);
                }
            }
        }
    }

    /// Runs the work, and records its end. Returns whether the program shuts down.
    async fn supervise(
        &self,
        job: Job,
        run: &ScheduledRun,
        mut stop: Pin<&mut impl Future<Output = ()>>,
        work: impl Future<Output = Result<(), impl Display>>,
    ) -> bool {
        // Tasks of the work must also stop if this future is dropped.
        let _cancel = run.cancellation.clone().drop_guard();
        let mut work = pin!(async {
            work.await
                .inspect_err(|error| self.log(&run.occurrence, format!("its work failed: {error}")))
                .is_ok()
        });
        let (has_succeeded, mut shuts_down) = tokio::select! {
            biased;
            () = &mut stop => (None, true),
            why = job.cancelled() => {
                self.log(&run.occurrence, why);
                (None, false)
            }
            has_succeeded = &mut work => (Some(has_succeeded), false),
        };
        run.cancellation.cancel();
        let end = match has_succeeded {
            Some(true) => JobEnd::SUCCEEDED,
            Some(false) => JobEnd::FAILED,
            None => {
                work.await;
                JobEnd::TERMINATED
            }
        };
        // Recording a success waits through an outage, which must not prevent a shutdown.
        let give_up = async {
            if !shuts_down {
                stop.await;
                shuts_down = true;
            }
            tokio::time::sleep(self.session.deadline).await;
        };
        let recorded = tokio::select! {
            receipt = job.end(end) => receipt.cooldown.map_err(|error| error.to_string()),
            () = give_up => Err("the cluster did not record its end before the shutdown".to_owned()),
        };
        if let Err(why) = recorded {
            self.log(&run.occurrence, why);
        }
        shuts_down
    }

    fn log(&self, occurrence: &Occurrence, why: impl Display) {
        warn(&format!("job {:?} did not complete {} here: {why}", self.request.name, occurrence.key));
    }
}

impl ScheduledRun {
    /// The occurrence's key: its scheduled local time, such as `2026-12-26T03:00`.
    pub fn key(&self) -> &str {
        &self.occurrence.key
    }

    /// The scheduled time.
    pub fn scheduled_at(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.occurrence.scheduled_at_ms)
    }

    /// The fencing token of the job's lease.
    pub fn token(&self) -> u64 {
        self.token
    }

    /// Resolves when the work must stop: as [`Job::cancelled`] does, or at a shutdown.
    pub async fn cancelled(&self) {
        self.cancellation.cancelled().await;
    }
}
