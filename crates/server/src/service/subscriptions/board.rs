//! The subscriptions of one member, their schedulers, and when each job must be read again. Times are
//! those of this member's wall clock.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use api::calls::{Hint, RegisterJob, Runner};
use api::wire::{Code, Problem};
use auth::identity::Caller;
use lease::{Key, SCHEDULERS_MAX, SUBSCRIPTION_JOBS_MAX};
use schedule::{Advice, HINT_AGAIN_MS, Schedule};

/// An idle job is read this often. Neither a snapshot nor a missed time reports a change.
const SLEEP_MAX_MS: u64 = 60_000;
/// The pause before a registration is repeated.
const REGISTER_AGAIN_MS: u64 = 1_000;
/// Above [`SCHEDULERS_MAX`], a subscription may still have this many jobs.
const LIGHT_USE_MAX: usize = 100;
/// The most schedulers of one job in one subscription. Each change of the job visits all of them.
const COPIES_MAX: usize = 64;
/// A scheduler whose client reads nothing gets no further warnings after this many.
const WARNINGS_MAX: usize = 8;

#[derive(Default)]
pub(super) struct Board {
    /// By their secrets.
    subscriptions: HashMap<u128, Subscription>,
    /// The jobs that have a scheduler.
    jobs: HashMap<Key, Job>,
    /// One entry for each job, at its `wake_ms`.
    timers: BTreeSet<(u64, Key)>,
    /// The number of all schedulers.
    count: usize,
}

struct Subscription {
    caller: Arc<Caller>,
    wake: replica::Wake,
    /// The job of each scheduler, by its id.
    jobs: HashMap<u32, Key>,
    /// The hints that the protocol has not pulled. A newer key replaces an older one.
    pending: BTreeMap<u32, Hint>,
    /// Why the member has ended it.
    end: Option<Problem>,
}

#[derive(Default)]
struct Job {
    /// In the order in which they get hints.
    schedulers: VecDeque<Scheduler>,
    /// Never after the `wake_ms` of any scheduler.
    wake_ms: u64,
    /// The earliest times of its next hint and registration, unless it changes.
    hint_ms: u64,
    register_ms: u64,
}

/// One schedule of one job, in one subscription.
pub(super) struct Scheduler {
    pub(super) secret: u128,
    pub(super) id: u32,
    pub(super) runner: Runner,
    pub(super) schedule: Arc<Schedule>,
    /// How far the right time is ahead of this member's clock. 0 unless that is wrong.
    pub(super) offset_ms: i64,
    /// From its last advice.
    pub(super) seen_ms: Option<u64>,
    /// When its last advice ends.
    pub(super) wake_ms: u64,
}

impl Scheduler {
    pub(super) fn clock_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_add_signed(self.offset_ms)
    }

    fn registration(&self, now_ms: u64) -> RegisterJob {
        let mut call = RegisterJob::default();
        call.namespace.clone_from(&self.runner.namespace);
        call.name.clone_from(&self.runner.name);
        call.cron = self.schedule.text().cron.to_string();
        call.zone = self.schedule.text().zone.to_string();
        // Otherwise a scheduler whose clock is ahead would look newer than its own registration.
        call.now_ms = self.clock_ms(now_ms).max(self.runner.started_ms);
        call
    }
}

impl Subscription {
    fn push(&mut self, hint: Hint) {
        let pending = self.pending.entry(hint.id).or_default();
        pending.id = hint.id;
        pending.key = hint.key.or(pending.key.take());
        if pending.warnings.len() < WARNINGS_MAX {
            pending.warnings.extend(hint.warnings);
        }
        (self.wake)();
    }
}

impl Board {
    pub(super) fn open(&mut self, secret: u128, caller: Arc<Caller>, wake: replica::Wake) {
        let subscription =
            Subscription { caller, wake, jobs: HashMap::new(), pending: BTreeMap::new(), end: None };
        self.subscriptions.insert(secret, subscription);
    }

    pub(super) fn close(&mut self, secret: u128) {
        for (id, job) in self.subscriptions.remove(&secret).map(|it| it.jobs).unwrap_or_default() {
            self.remove(&job, secret, id);
        }
    }

    pub(super) fn end_all(&mut self, problem: &Problem) {
        for subscription in self.subscriptions.values_mut().filter(|it| it.end.is_none()) {
            subscription.end = Some(problem.clone());
            subscription.jobs.clear();
            (subscription.wake)();
        }
        self.jobs.clear();
        self.timers.clear();
        self.count = 0;
    }

    pub(super) fn is_open(&self, secret: u128) -> bool {
        self.subscriptions.get(&secret).is_some_and(|it| it.end.is_none())
    }

    pub(super) fn has_job(&self, key: &Key) -> bool {
        self.jobs.contains_key(key)
    }

    /// Adds a scheduler to an open subscription, with a first warning if there is one.
    ///
    /// # Errors
    /// `overloaded`.
    pub(super) fn join(
        &mut self,
        key: Key,
        scheduler: Scheduler,
        warning: Option<String>,
    ) -> Result<(), Problem> {
        let Scheduler { secret, id, .. } = scheduler;
        self.leave(secret, id);
        let Some(subscription) = self.subscriptions.get_mut(&secret) else { return Ok(()) };
        if subscription.jobs.len() >= SUBSCRIPTION_JOBS_MAX {
            return Err(full("one subscription", SUBSCRIPTION_JOBS_MAX, "spread them over several clients"));
        }
        let limit = if subscription.jobs.len() < LIGHT_USE_MAX { 2 * SCHEDULERS_MAX } else { SCHEDULERS_MAX };
        if self.count >= limit {
            return Err(full("all subscriptions of a member", limit, "use another member"));
        }
        let others = self.jobs.get(&key).into_iter().flat_map(|job| &job.schedulers);
        if others.filter(|it| it.secret == secret).count() >= COPIES_MAX {
            return Err(full("one subscription for the same job", COPIES_MAX, "schedule each job once"));
        }
        subscription.jobs.insert(id, key.clone());
        if let Some(warning) = warning {
            subscription.push(Hint { id, key: None, warnings: vec![warning] });
        }
        self.count += 1;
        let job = self.jobs.entry(key.clone()).or_default();
        // Otherwise the oldest process would get all jobs that are due together.
        job.schedulers.insert(rand::random_range(0..=job.schedulers.len()), scheduler);
        self.set_timer(&key, 0);
        Ok(())
    }

    pub(super) fn leave(&mut self, secret: u128, id: u32) {
        let Some(subscription) = self.subscriptions.get_mut(&secret) else { return };
        subscription.pending.remove(&id);
        if let Some(job) = subscription.jobs.remove(&id) {
            self.remove(&job, secret, id);
        }
    }

    fn remove(&mut self, key: &Key, secret: u128, id: u32) {
        let Some(job) = self.jobs.get_mut(key) else { return };
        job.schedulers.retain(|it| (it.secret, it.id) != (secret, id));
        self.count -= 1;
        if job.schedulers.is_empty() {
            self.timers.remove(&(job.wake_ms, key.clone()));
            self.jobs.remove(key);
        } else if job.hint_ms > 0 {
            // It may have had the last hint.
            self.wake(key);
        }
    }

    /// Ends the advice of all schedulers of a job.
    pub(super) fn wake(&mut self, key: &Key) {
        let Some(job) = self.jobs.get_mut(key) else { return };
        job.hint_ms = 0;
        job.register_ms = 0;
        for scheduler in &mut job.schedulers {
            scheduler.wake_ms = 0;
        }
        self.set_timer(key, 0);
    }

    fn set_timer(&mut self, key: &Key, wake_ms: u64) {
        let Some(job) = self.jobs.get_mut(key) else { return };
        self.timers.remove(&(job.wake_ms, key.clone()));
        job.wake_ms = wake_ms;
        self.timers.insert((wake_ms, key.clone()));
    }

    /// When to call [`Board::visit`]. `None` without subscriptions.
    pub(super) fn wake_ms(&self) -> Option<u64> {
        (!self.subscriptions.is_empty()).then(|| self.timers.first().map_or(u64::MAX, |it| it.0))
    }

    /// Gets new advice for about `limit` schedulers, and queues their hints. Returns the registrations to make.
    pub(super) fn visit(
        &mut self,
        now_ms: u64,
        limit: usize,
        advise: impl Fn(&Key, &Scheduler) -> Advice,
    ) -> Vec<(Arc<Caller>, RegisterJob)> {
        let mut registrations = Vec::new();
        let due = Vec::from_iter(self.timers.iter().take_while(|it| it.0 <= now_ms).take(limit).cloned());
        let mut visited = 0;
        for (_, key) in due {
            if visited >= limit {
                break;
            }
            let Some(job) = self.jobs.get_mut(&key) else { continue };
            let mut hinted = None;
            for (at, scheduler) in job.schedulers.iter_mut().enumerate().filter(|it| it.1.wake_ms <= now_ms) {
                let Some(subscription) = self.subscriptions.get_mut(&scheduler.secret) else { continue };
                let advice = advise(&key, scheduler);
                visited += 1;
                scheduler.seen_ms = Some(advice.seen_ms);
                scheduler.wake_ms = now_ms + advice.wait_ms.clamp(1, SLEEP_MAX_MS);
                if advice.register {
                    if job.register_ms <= now_ms {
                        job.register_ms = now_ms + REGISTER_AGAIN_MS;
                        registrations
                            .push((Arc::clone(&subscription.caller), scheduler.registration(now_ms)));
                    }
                    scheduler.wake_ms = scheduler.wake_ms.min(job.register_ms);
                }
                let mut hint = Hint { id: scheduler.id, key: None, warnings: advice.warnings };
                if let Some(due) = advice.due {
                    if job.hint_ms <= now_ms {
                        job.hint_ms = now_ms + HINT_AGAIN_MS;
                        hint.key = Some(due.key);
                        hinted = Some(at);
                    }
                    scheduler.wake_ms = scheduler.wake_ms.min(job.hint_ms);
                }
                if hint.key.is_some() || !hint.warnings.is_empty() {
                    subscription.push(hint);
                }
            }
            if let Some(scheduler) = hinted.and_then(|at| job.schedulers.remove(at)) {
                job.schedulers.push_back(scheduler);
            }
            let wake_ms = job.schedulers.iter().map(|it| it.wake_ms).min().unwrap_or(u64::MAX);
            self.set_timer(&key, wake_ms);
        }
        registrations
    }

    pub(super) fn pull(&mut self, secret: u128, limit: usize) -> Result<(Vec<Hint>, bool), Problem> {
        let Some(subscription) = self.subscriptions.get_mut(&secret) else { return Ok((Vec::new(), false)) };
        if let Some(problem) = &subscription.end {
            return Err(problem.clone());
        }
        let pending = &mut subscription.pending;
        let hints = std::iter::from_fn(|| pending.pop_first()).take(limit).map(|(_, hint)| hint).collect();
        Ok((hints, !pending.is_empty()))
    }
}

fn full(scope: &str, limit: usize, remedy: &str) -> Problem {
    let message =
        format!("the limit of {limit} schedules in {scope} is reached, so further ones do not run: {remedy}");
    Problem::new(Code::Overloaded, message).retry_after_ms(10_000)
}
