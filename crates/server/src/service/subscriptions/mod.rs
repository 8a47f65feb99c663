//! Tells the schedulers that have subscribed at this member when their jobs are due.
//!
//! ```text
//! applied batch ──▶ JobChanges ──┐
//! join_jobs ─────────────────────┼──▶ Board ──▶ advice ──▶ pending hints ──▶ the protocol pulls them
//! a timer ───────────────────────┘
//! ```
//!
//! All of this is soft state, and reads only this member's table. A wrong hint costs a refused
//! `start`, and a lost one is repeated (docs/internals/adr/0049).

mod board;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use api::calls::{Call, Hint, JOIN_PAGE_MAX, JoinJobs, JoinedJobs, RefusedJob, Runner, Subscribed};
use api::wire::{Code, Kind, Problem};
use auth::identity::{Caller, Operation, Scope};
use lease::{BatchResult, Key, MARKER_INFIX, Name, RUNS_SINCE, Table};
use os::clock::wall_millis;
use replica::shares::{Resource, Slot};
use schedule::{Advice, RunnerRules, cluster_time, wrong_clock};
use tokio::sync::{Notify, oneshot};

use self::board::{Board, Scheduler};
use super::calendars::lock;
use super::peer_query::{PeerQuery, admit};
use super::replies::refusals::{refused, version_too_low};
use super::{LeaseAction, LeaseRequest, Service, parse, rights, stopping};

/// How often the clock and the member's health are checked while it has subscriptions.
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A step of the wall clock by this much, or this long without a quorum, ends all subscriptions.
const TROUBLE_MAX: Duration = Duration::from_secs(2);
/// How many schedulers are advised before other tasks get the thread.
const SCHEDULERS_AT_ONCE: usize = 64;

#[derive(Default)]
pub(super) struct Subscriptions {
    board: Mutex<Board>,
    pub(super) changes: Arc<JobChanges>,
}

/// Dropping it ends the subscription.
pub(crate) struct SubscriptionHandle {
    service: Arc<Service>,
    caller: Arc<Caller>,
    secret: u128,
    _slot: Option<Slot>,
}

impl Service {
    /// Opens a subscription. `wake` is called when it has hints to pull, or has ended.
    ///
    /// # Errors
    /// This member cannot serve it now.
    pub(crate) fn subscribe(
        self: &Arc<Self>,
        caller: &Arc<Caller>,
        wake: replica::Wake,
    ) -> Result<(SubscriptionHandle, Subscribed), Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        self.reauthenticate(caller)?;
        if !self.status().serving {
            return Err(ended("has no quorum"));
        }
        let version = self.cluster_version();
        if version < RUNS_SINCE {
            return Err(version_too_low(RUNS_SINCE, version));
        }
        let _slot = caller.take(Resource::Watches).map_err(rights::exhausted)?;
        let secret = rand::random();
        lock(&self.subscriptions.board).open(secret, Arc::clone(caller), wake);
        self.subscriptions.changes.wake();
        let handle =
            SubscriptionHandle { service: Arc::clone(self), caller: Arc::clone(caller), secret, _slot };
        Ok((handle, Subscribed { subscription: format!("{}-{secret:032x}", self.welcome.member) }))
    }

    /// Whether a subscription of this member has the job.
    pub(crate) fn has_local_scheduler(&self, namespace: &str, name: &str) -> bool {
        parse::key(namespace, name).is_ok_and(|job| lock(&self.subscriptions.board).has_job(&job))
    }

    /// Gives hints, for as long as the member runs.
    pub(crate) async fn give_hints(&self) {
        let Subscriptions { board, changes } = &self.subscriptions;
        let mut health = Health::new();
        loop {
            let now_ms = wall_millis();
            if let Some(problem) = health.check(now_ms, || self.status().serving) {
                lock(board).end_all(&problem);
            }
            let changed = changes.take();
            let (registrations, wake_ms) = {
                let mut board = lock(board);
                for job in &changed {
                    board.wake(job);
                }
                (
                    board.visit(now_ms, SCHEDULERS_AT_ONCE, |job, it| self.advise(job, it, now_ms)),
                    board.wake_ms(),
                )
            };
            for (caller, call) in registrations {
                // The next advice shows whether it has worked.
                self.submit(&caller, Call::RegisterJob(call), oneshot::channel().0);
            }
            match wake_ms.map(|wake_ms| Duration::from_millis(wake_ms.saturating_sub(wall_millis()))) {
                Some(Duration::ZERO) => tokio::task::yield_now().await,
                Some(sleep) => drop(tokio::time::timeout(sleep.min(CHECK_EVERY), changes.woken()).await),
                None => {
                    changes.woken().await;
                    health = Health::new();
                }
            }
        }
    }

    fn advise(&self, job: &Key, scheduler: &Scheduler, now_ms: u64) -> Advice {
        let Scheduler { runner, schedule, seen_ms, .. } = scheduler;
        let clock_ms = scheduler.clock_ms(now_ms);
        let latest = schedule.until(clock_ms).next().map(|it| it.key);
        let state = self.job_state(job, latest.as_deref());
        RunnerRules { ledger: &state.at(clock_ms), schedule, runner }.advise(*seen_ms)
    }
}

impl SubscriptionHandle {
    /// Returns up to `limit` hints, and whether more are ready.
    ///
    /// # Errors
    /// The subscription has ended.
    pub(crate) fn pull(&self, limit: usize) -> Result<(Vec<Hint>, bool), Problem> {
        self.service.reauthenticate(&self.caller)?;
        lock(&self.service.subscriptions.board).pull(self.secret, limit)
    }
}

impl Drop for SubscriptionHandle {
    fn drop(&mut self) {
        lock(&self.service.subscriptions.board).close(self.secret);
        self.service.subscriptions.changes.wake();
    }
}

/// Notices when this member's hints can no longer be trusted.
struct Health {
    /// Both clocks at the last check.
    checked: (Instant, u64),
    /// When the member was last seen to serve.
    served: Instant,
}

impl Health {
    fn new() -> Health {
        Health { checked: (Instant::now(), wall_millis()), served: Instant::now() }
    }

    fn check(&mut self, now_ms: u64, is_serving: impl Fn() -> bool) -> Option<Problem> {
        let now = Instant::now();
        let (checked, checked_ms) = self.checked;
        let expected_ms = checked_ms + (now - checked).as_millis() as u64;
        let has_stepped = Duration::from_millis(now_ms.abs_diff(expected_ms)) > TROUBLE_MAX;
        if now - checked < CHECK_EVERY && !has_stepped {
            return None;
        }
        self.checked = (now, now_ms);
        if is_serving() {
            self.served = now;
        }
        // Jobs that join again show whose clock is right.
        let cause = if has_stepped { "has a clock that was set" } else { "has no quorum" };
        (has_stepped || now - self.served > TROUBLE_MAX).then(|| ended(cause))
    }
}

fn ended(cause: &str) -> Problem {
    let message = format!("this member {cause}, so it cannot tell when jobs are due: subscribe again");
    Problem::new(Code::NoLeader, message).retry_after_ms(200)
}

// The call `join_jobs`. Behind a load balancer it can reach any member, which checks the jobs and
// passes them to the member that has the subscription.

impl Service {
    pub(in crate::service) async fn join_jobs(
        &self,
        caller: &Caller,
        mut call: JoinJobs,
    ) -> Result<JoinedJobs, Problem> {
        self.reauthenticate(caller)?;
        if call.jobs.len() > JOIN_PAGE_MAX {
            let message = format!(
                "jobs has length {}, and the limit is {JOIN_PAGE_MAX}: send several pages",
                call.jobs.len()
            );
            return Err(Problem::new(Code::BadRequest, message).in_field("jobs"));
        }
        let (member, _) = parts(&call.subscription)?;
        if !call.jobs.is_empty() {
            // A refusal is final, so it must not come from old limits.
            self.barrier().await?;
        }
        let mut reply = JoinedJobs::default();
        for job in std::mem::take(&mut call.jobs) {
            match self.check_scheduler(caller, &job.runner).await {
                Ok(()) => call.jobs.push(job),
                Err(error) if error.code == Code::Forbidden || error.code.kind() == Kind::Usage => {
                    reply.refused.push(RefusedJob { id: job.id, error });
                }
                Err(error) => return Err(error),
            }
        }
        if member == self.welcome.member {
            self.local_join(call).await?;
        } else {
            let _query = admit(&self.peers.joins)?;
            let result: Result<Result<(), Problem>, _> =
                self.peers.query(member, &PeerQuery::Join(call)).await;
            result.map_err(|_| unknown_subscription())??;
        }
        Ok(reply)
    }

    /// Finds at once what would otherwise show only when the job is due.
    async fn check_scheduler(&self, caller: &Caller, runner: &Runner) -> Result<(), Problem> {
        let scope = Scope::Lease { namespace: &runner.namespace, name: &runner.name, holder: None };
        self.access_control.check(caller, Operation::RegisterJob, scope).map_err(rights::denial)?;
        caller.record_call(Operation::Get, scope);
        let job = parse::runner(runner)?;
        let Some(schedule) = self.schedule_of(caller, &job, runner).await?.filter(|_| runner.repeat) else {
            let message = "only a scheduler can join a subscription: give cron, zone and repeat";
            return Err(Problem::new(Code::BadRequest, message).in_field("cron"));
        };
        self.check_ttl(&job, runner)?;
        let state = self.job_state(&job, None);
        let rules = RunnerRules { ledger: &state.at(wall_millis()), schedule: &schedule, runner };
        rules.check_gaps().inspect_err(|problem| caller.record_refused_schedule(&job, problem))
    }

    fn check_ttl(&self, job: &Key, runner: &Runner) -> Result<(), Problem> {
        let ttl = parse::ttl_or_default(runner.ttl_ms)?;
        let mut refusal = None;
        self.backend.peek(&mut |table, at| {
            refusal = table.settings().of(&job.namespace).check_ttl(ttl).err().zip(Some(at))
        });
        let Some((refusal, at)) = refusal else { return Ok(()) };
        let request = LeaseRequest::of(runner.namespace.clone(), runner.name.clone(), LeaseAction::Claim);
        Err(refused(&request, refusal, at, &mut rand::random))
    }

    /// Changes a subscription of this member. The jobs must have been checked.
    pub(crate) async fn local_join(&self, call: JoinJobs) -> Result<(), Problem> {
        let (_, secret) = parts(&call.subscription)?;
        let mut has_right_clock = None;
        let mut joining = Vec::new();
        for job in call.jobs {
            let mut runner = job.runner;
            let now_ms = wall_millis();
            // The texts can have any amount of white space, so they are not kept.
            let cron = runner.cron.take().unwrap_or_default();
            let schedule = self.calendars.get(&cron, &runner.zone.take().unwrap_or_default(), now_ms).await?;
            if has_right_clock.is_none() {
                has_right_clock = Some(self.has_clock_near(runner.now_ms).await?);
            }
            let age_ms = runner.now_ms.saturating_sub(runner.started_ms);
            let warning = (has_right_clock == Some(false)).then(|| wrong_clock(&runner, now_ms));
            if warning.is_some() {
                // It gets hints, so that it runs its job as soon as its clock is corrected.
                runner.now_ms = now_ms;
            }
            runner.started_ms = runner.now_ms.saturating_sub(age_ms);
            let offset_ms = cluster_time(runner.now_ms, now_ms).cast_signed() - now_ms.cast_signed();
            let key = parse::key(&runner.namespace, &runner.name)?;
            let scheduler =
                Scheduler { secret, id: job.id, runner, schedule, offset_ms, seen_ms: None, wake_ms: 0 };
            joining.push((key, scheduler, warning));
        }
        let mut board = lock(&self.subscriptions.board);
        if !board.is_open(secret) {
            return Err(unknown_subscription());
        }
        self.subscriptions.changes.wake();
        for id in call.leave {
            board.leave(secret, id);
        }
        joining.into_iter().try_for_each(|(key, scheduler, warning)| board.join(key, scheduler, warning))
    }
}

/// The member and the secret in the name of a subscription.
fn parts(subscription: &str) -> Result<(u64, u128), Problem> {
    let (member, secret) = subscription.split_once('-').ok_or_else(unknown_subscription)?;
    member.parse().ok().zip(u128::from_str_radix(secret, 16).ok()).ok_or_else(unknown_subscription)
}

fn unknown_subscription() -> Problem {
    let message =
        "the subscription has ended, or its member does not respond. Nothing was done; subscribe again";
    Problem::new(Code::NotFound, message).in_field("subscription")
}

/// Passes the jobs that a batch has changed from the replica's thread to the task that gives hints.
/// It has a lock of its own, because the board's lock is held while the table's is taken.
#[derive(Default)]
pub(crate) struct JobChanges {
    jobs: Mutex<BTreeSet<Key>>,
    notify: Notify,
}

impl JobChanges {
    /// Notes the jobs whose record has changed, or whose lease or marker has become free.
    pub(crate) fn on_batch(&self, applied: &BatchResult, table: &Table) {
        let mut changed = applied.changed_jobs.clone();
        for key in &applied.freed {
            let name = key.name.as_str();
            let ends = name.match_indices(MARKER_INFIX).map(|(at, _)| at).chain([name.len()]);
            let jobs =
                ends.map(|end| &name[..end]).filter(|job| table.jobs().get(&key.namespace, job).is_some());
            let names = jobs.filter_map(|job| Name::parse(job).ok());
            changed.extend(names.map(|name| Key { namespace: key.namespace.clone(), name }));
        }
        if !changed.is_empty() {
            lock(&self.jobs).extend(changed);
            self.wake();
        }
    }

    fn take(&self) -> BTreeSet<Key> {
        std::mem::take(&mut lock(&self.jobs))
    }

    fn wake(&self) {
        self.notify.notify_one();
    }

    async fn woken(&self) {
        self.notify.notified().await;
    }
}
