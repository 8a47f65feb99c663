//! Runs a job on a schedule, for a service's whole life. The cluster has the calendar and the rules.
//!
//! ```text
//!   ask ──nothing is due──▶ sleep ──▶ ask
//!    └───▶ wait for the leases ──▶ may it start? ──▶ work ──▶ record the end ──▶ ask
//! ```

#![allow(
    clippy::disallowed_types,
    reason = "the wall clock chooses an occurrence; no deadline depends on it"
)]

mod plan;

use std::fmt::Display;
use std::pin::{Pin, pin};
use std::time::{Duration, SystemTime};

use api::calls::GetPlan;
use api::wire::{Code, GetSchedule, Occurrence, Problem};
use tokio_util::sync::CancellationToken;

use self::plan::in_turn;
use crate::clock::{millis, wall_ms};
use crate::job::cancellation::Cause;
use crate::retry::Retry;
use crate::stop_margin::StopMargin;
use crate::warning::warn;
use crate::work_failure::WorkFailure;
use crate::{Acquire, Error, Job, JobEnd, Namespace, Once, OnceOptions, Session};

/// A job with a schedule, from [`Session::schedule`].
#[derive(Clone, Debug)]
#[must_use = "a schedule does nothing until it is run"]
pub struct Schedule {
    session: Session,
    request: GetPlan,
    namespace: Option<String>,
    holder: String,
    ttl: Duration,
    options: OnceOptions,
    finish_within: Duration,
    reports_messages: bool,
}

/// One run of a [`Schedule`].
#[derive(Clone, Debug)]
pub struct ScheduledRun {
    pub(crate) occurrence: Occurrence,
    pub(crate) token: u64,
    pub(crate) cancellation: CancellationToken,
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
            request: GetPlan::from(GetSchedule {
                name: name.into(),
                cron: cron.into(),
                zone: zone.into(),
                repeat: true,
                ..GetSchedule::default()
            }),
            namespace: None,
            holder: String::new(),
            ttl: Duration::from_millis(api::rules::TTL_DEFAULT.as_millis()),
            options: OnceOptions::default(),
            finish_within: Duration::ZERO,
            reports_messages: false,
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

    /// Retries an occurrence until this many attempts have failed or timed out, on all replicas
    /// together. By default, each replica tries once. Excludes [`Schedule::at_most_once`].
    pub fn attempts(mut self, limit: u32) -> Schedule {
        self.request.attempts = Some(limit);
        self
    }

    /// With [`Schedule::attempts`]: the pause after the first failure. It then doubles. The default
    /// is 10 s.
    pub fn retry_after(mut self, pause: Duration) -> Schedule {
        self.request.retry_after_ms = Some(millis(pause));
        self
    }

    /// At a shutdown, lets running work continue for this long before it is cancelled.
    /// [`Session::close`] waits that much longer. The default is zero.
    pub fn finish_within(self, time: Duration) -> Schedule {
        Schedule { finish_within: time, ..self }
    }

    /// Whether the report of a failure has the first 200 bytes of the error's message. By default, it
    /// has only the error's type, because messages can hold secrets.
    pub fn report_messages(self, reports_messages: bool) -> Schedule {
        Schedule { reports_messages, ..self }
    }

    /// See [`OnceOptions::max_time`].
    pub fn max_time(self, time: Duration) -> Schedule {
        Schedule { options: self.options.max_time(time), ..self }
    }

    /// See [`OnceOptions::at_most_once`].
    pub fn at_most_once(self, at_most_once: bool) -> Schedule {
        Schedule { options: self.options.at_most_once(at_most_once), ..self }
    }

    /// See [`OnceOptions::stop_margin`].
    pub fn stop_margin(self, margin: Duration) -> Schedule {
        Schedule { options: self.options.stop_margin(margin), ..self }
    }

    /// Runs `work` for each occurrence that no other program has done, until `shutdown` resolves or
    /// the session is closed. An error or a panic of the work is logged, and the next waiter tries that
    /// occurrence.
    ///
    /// **The work must end when [`ScheduledRun::cancelled`] resolves.** The call keeps the leases
    /// until then, so that two runs never overlap.
    ///
    /// # Errors
    /// An invalid schedule or option, and the errors of [`Election::lead`](crate::Election::lead)
    /// that waiting cannot cure.
    pub async fn run<E: Display, F>(
        &self,
        shutdown: impl Future,
        mut work: impl FnMut(ScheduledRun) -> F,
    ) -> Result<(), Error>
    where
        F: Future<Output = Result<(), E>>,
    {
        self.check_attempts()?;
        let mut request = self.request.clone();
        request.started_ms = wall_ms();
        request.namespace = match &self.namespace {
            Some(namespace) => namespace.clone(),
            None => {
                Namespace::default_for(&self.session.shared.implicit_endpoints)
                    .map_err(|error| error.refusal())?
                    .0
            }
        };
        self.session.shared.closing.allow(self.finish_within);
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
            let attempt = WorkFailure::catch(|| work(run.clone()));
            if self.supervise(job, &run, stop.as_mut(), attempt).await {
                return Ok(());
            }
        }
    }

    fn check_attempts(&self) -> Result<(), Error> {
        let fault = match self.request.attempts {
            Some(0) => "attempts is 0; use at least 1",
            Some(_) if self.options.at_most_once => "attempts excludes at_most_once; omit one of them",
            None if self.request.retry_after_ms.is_some() => "retry_after needs attempts; set that too",
            _ => return Ok(()),
        };
        let message = format!("job {:?} was not scheduled: the option {fault}", self.request.name);
        Err(Error::Refused(Problem::new(Code::BadRequest, message).in_field("attempts")))
    }

    /// Waits until this program has the leases of an occurrence.
    async fn next_job(&self, request: &mut GetPlan) -> Result<(Occurrence, Job), Error> {
        StopMargin::new(self.options.margin, self.ttl)?;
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
            let options = self.options.remember(Duration::from_millis(plan.remember_ms));
            let start =
                self.session.once_if_permitted(Some(request), Some(&plan), acquire, &due.key, options);
            match in_turn(turn, start).await {
                Ok(Ok(Once::Due(job))) => return Ok((due, job)),
                Ok(Ok(Once::Done(_)) | Err(_)) => {}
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
        work: impl Future<Output = Result<(), WorkFailure>>,
    ) -> bool {
        // Tasks of the work must also stop if this future is dropped.
        let _cancel = run.cancellation.clone().drop_guard();
        let mut work = pin!(async {
            work.await.inspect_err(|failure| {
                self.log(&run.occurrence, format!("its work failed: {}", failure.message))
            })
        });
        let mut shuts_down = false;
        let shutdown = async {
            stop.as_mut().await;
            shuts_down = true;
            if !self.finish_within.is_zero() {
                tokio::time::sleep(self.finish_within).await;
            }
        };
        let result = tokio::select! {
            biased;
            cause = job.cancelled_by(shutdown) => Err(cause),
            result = &mut work => Ok(result),
        };
        run.cancellation.cancel();
        let (end, reason) = match result {
            Ok(Ok(())) => (JobEnd::SUCCEEDED, None),
            Ok(Err(failure)) => (JobEnd::FAILED, Some(failure.reason(self.reports_messages))),
            Err(cause) => {
                // The job logs its time limit itself.
                if let Cause::Loss(why) = cause {
                    self.log(&run.occurrence, why);
                }
                let _ = work.await;
                (JobEnd::TERMINATED, None)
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
            receipt = job.end_with_reason(end, reason) => receipt.cooldown.map_err(|error| error.to_string()),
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
    /// The occurrence's key: its scheduled local time, such as `2026-12-26T03:00`. The key of a
    /// requested run has seconds.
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
