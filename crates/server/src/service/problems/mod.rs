//! This member's part in the list of [problems](crate::problems): its memory, the store, and the
//! findings in the leader's own table and queues.
//!
//! `monitoring::watch` runs the rounds. `calls` serves readers, and `notify` calls the webhook.

mod calls;
mod notify;

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use activity::{ActivityReport, EXPIRIES_QUIET_MS, STABLE_TERM_MS};
use api::calls::SHARD_FAILURE_PREFIX;
use api::wire::{Problem, QueueSummary, ReportCrontab, Span};
use lease::batches::Command;
use lease::{
    DEADLINE_DEFAULT, GrantView, Jobs, Key, Outcome, PAGE_LEASES_MAX, PROBLEM_CHANGES_MAX, PROBLEMS_SINCE,
    ProblemChange, ProblemId, Problems,
};
use member::config::NotifySettings;
use os::clock::wall_millis;
use replica::{Answer, Proposal};
use tokio::sync::{Notify, oneshot, watch};

use super::calendars::lock;
use super::peer_query::{QueuesQuery, Target};
use super::{Service, parse, unanswered};
use crate::problems::{Finding, Outputs, ProblemCode, Tracker, jobs, work};
pub(super) use notify::{Route, callers_of};

/// The least quiet time after expiries. With less, the rounds of a crash loop would never add up.
const EXPIRIES_QUIET_MIN: Duration = Duration::from_secs(20);

/// The namespace, the name and the holder.
type CrontabId = (String, String, String);

#[derive(Default)]
pub(crate) struct ProblemState {
    pub(crate) settings: watch::Sender<NotifySettings>,
    pub(super) tracker: Mutex<Tracker>,
    /// The problems that the table cannot store: those of an outage, and all below [`PROBLEMS_SINCE`].
    pub(super) unstored: Mutex<Problems>,
    outputs: Mutex<Outputs>,
    /// The latest report of each crontab, and its time.
    crontabs: Mutex<BTreeMap<CrontabId, (ReportCrontab, u64)>>,
    webhook: Destination,
    heartbeat: Destination,
}

#[derive(Default)]
struct Destination {
    /// Notified when it is this member's turn to call.
    is_due: Notify,
    /// When and why the last call failed.
    error: Mutex<Option<(Instant, String)>>,
}

impl ProblemState {
    /// Shortens a time to `notify.delay_max`.
    pub(super) fn limited(&self, time: Duration) -> Duration {
        time.min(self.settings.borrow().delay_max.unwrap_or(Duration::MAX))
    }

    /// The time without an expiry after which a pool has recovered.
    pub(super) fn expiries_quiet(&self) -> Duration {
        self.limited(Duration::from_millis(EXPIRIES_QUIET_MS)).max(EXPIRIES_QUIET_MIN)
    }

    fn destination(&self, target: Target) -> &Destination {
        match target {
            Target::Webhook => &self.webhook,
            Target::Heartbeat => &self.heartbeat,
        }
    }
}

impl Service {
    /// The table's problems, if it can store any.
    pub(super) fn table_problems(&self) -> Option<Problems> {
        let mut stored = None;
        self.backend.peek(&mut |table, _| {
            stored = (table.settings().cluster_version >= PROBLEMS_SINCE).then(|| table.problems().clone());
        });
        stored
    }

    /// The problems that this member shows. After a while without a working leader, its table is out of date.
    pub(super) fn known_problems(&self) -> Problems {
        let unstored = lock(&self.problems.unstored).clone();
        let is_cut_off = unstored.open().next().is_some();
        self.table_problems().filter(|_| !is_cut_off).unwrap_or(unstored)
    }

    /// Stores the changes, one command at a time, so that thousands of them delay no client.
    pub(super) async fn change_problems(
        &self,
        changes: &[(ProblemId, ProblemChange)],
    ) -> Result<(), Problem> {
        if self.table_problems().is_none() {
            lock(&self.problems.unstored).apply(changes);
            return Ok(());
        }
        for part in changes.chunks(PROBLEM_CHANGES_MAX) {
            let (sender, answer) = oneshot::channel();
            let respond = Box::new(move |answer| drop(sender.send(answer)));
            self.backend.propose(Proposal::new(
                Command::ChangeProblems(part.to_vec()),
                DEADLINE_DEFAULT,
                respond,
            ));
            if !matches!(answer.await, Ok(Answer::Decided { outcome: Outcome::Done, .. })) {
                return Err(unanswered(true));
            }
        }
        Ok(())
    }
}

/// The most waiters of a pool whose sizes are compared.
const WAITERS_MAX: usize = 8_192;
/// The workers of a pool poll at least this often.
const POLL_MAX_MS: u64 = 20_000;

impl Service {
    /// This may take long, but holds the table's lock only briefly.
    pub(in crate::service) fn job_findings(&self, stored: &Problems) -> Vec<Finding> {
        let mut all = Jobs::default();
        self.backend.peek(&mut |table, _| all = table.jobs().clone());
        let keys: Vec<_> = all
            .iter()
            .map(|(namespace, name, _)| Key { namespace: namespace.clone(), name: name.clone() })
            .collect();
        // While the jobs are shared, the table must copy them to change one.
        drop(all);
        let mut findings = Vec::new();
        for key in keys {
            let state = self.job_state(&key, None);
            let ledger = state.at(wall_millis());
            let has_succeeded = state.job.recent().first().is_none_or(|it| it.has_succeeded());
            if !has_succeeded || jobs::is_troubled(&ledger.view(&key, 0)) {
                let lasts =
                    |code: ProblemCode| stored.lasts(&code.of(key.namespace.as_str(), key.name.as_str()));
                findings.extend(jobs::findings(&ledger.view(&key, jobs::ATTEMPTS_NEEDED), lasts));
            }
        }
        findings
    }

    /// The findings of leaders, shards, locks and applications, and of the pause of grants.
    pub(in crate::service) async fn work_findings(&self, activity: &ActivityReport) -> Vec<Finding> {
        let mut findings = Vec::new();
        for leader in &activity.failing_leaders {
            let grant = self.grant_of(&leader.namespace, &leader.name);
            findings.extend(grant.map(|(grant, _)| work::failing_leader(leader, grant.holder.as_str())));
        }
        findings.extend(work::of_activity(activity));
        for (pool, expiries) in self.access_control.activity.expiring_slots.troubled() {
            if self.shards.known(&pool).is_some() {
                findings.push(work::expiring_shards(&pool, &expiries));
            }
        }
        findings.extend(self.queue_findings().await);
        let mut pause = None;
        self.backend.peek(&mut |table, _| pause = table.pause_left());
        findings.extend(pause.map(|left| {
            let left = Span(left.as_millis().next_multiple_of(1_000));
            let cause = format!("the cluster may have lost grants, so it makes no new ones for {left}");
            Finding::new(ProblemCode::GrantsPaused, "", "", &cause)
        }));
        findings
    }

    async fn queue_findings(&self) -> Vec<Finding> {
        let query = QueuesQuery { namespace: None, prefix: None, roots: None, limit: PAGE_LEASES_MAX };
        let mut queues = self.local_queues(query).map(|found| found.queues).unwrap_or_default();
        let mut findings: Vec<_> = queues.iter().filter_map(|queue| self.other_size(queue)).collect();
        let threshold = self.problems.limited(work::LONG_HOLD);
        queues.retain(|queue| !queue.shards && self.blocked_for(queue) >= Some(threshold));
        // A job's other runners may wait for its marker throughout a run.
        queues.retain(|queue| !self.is_marker(&queue.namespace, &queue.name));
        if queues.is_empty() || self.count_standbys(&mut queues).await.is_err() {
            return findings;
        }
        for queue in queues.iter().filter(|queue| queue.standbys < Some(queue.waiters)) {
            findings.extend(self.blocked_for(queue).map(|time| work::long_hold(queue, time)));
        }
        findings
    }

    fn other_size(&self, queue: &QueueSummary) -> Option<Finding> {
        queue.slots?;
        let pool = self.backend.pool_queue(&parse::key(&queue.namespace, &queue.name).ok()?, WAITERS_MAX)?;
        let waiter = pool.waiters.iter().find(|it| it.live && it.slots != Some(pool.slots))?;
        Some(work::other_size(queue, pool.slots, waiter.holder.as_str(), waiter.slots?))
    }

    /// The age of a lock's grant, or that of the first waiter of a full pool.
    fn blocked_for(&self, queue: &QueueSummary) -> Option<Duration> {
        match queue.slots {
            Some(slots) if queue.held < u64::from(slots) => None,
            Some(_) => queue.first.waited_ms.map(Duration::from_millis),
            None => self.grant_of(&queue.namespace, &queue.name).map(|(_, age)| age),
        }
    }

    /// A lease's grant, and its age.
    fn grant_of(&self, namespace: &str, name: &str) -> Option<(GrantView, Duration)> {
        let key = parse::key(namespace, name).ok()?;
        let mut found = None;
        self.backend.peek(&mut |table, at| {
            found = table.get(&key).and_then(|lease| lease.grant).map(|grant| {
                let age_ms = grant.since.map_or(0, |since| since.until(at.now).as_millis());
                (grant, Duration::from_millis(age_ms))
            });
        });
        found
    }

    /// Whether the grant that started `lock_held_long` lasts. Its waiters may come and go.
    pub(in crate::service) fn is_still_held(&self, id: &ProblemId, since_ms: u64) -> bool {
        let lasted = Duration::from_millis(wall_millis().saturating_sub(since_ms));
        self.grant_of(&id.namespace, &id.name).is_some_and(|(_, age)| age >= lasted)
    }

    /// Whether something shows the end of a problem whose observer may have lost its memory. Conditions
    /// that clients repeat, or that the queues show, need no proof: they would have been found again.
    pub(in crate::service) fn has_recovered(
        &self,
        code: ProblemCode,
        id: &ProblemId,
        since_ms: u64,
        activity: &ActivityReport,
    ) -> bool {
        let Ok(key) = parse::key(if id.namespace.is_empty() { "default" } else { &id.namespace }, &id.name)
        else {
            return true;
        };
        let grant = || self.grant_of(&id.namespace, &id.name);
        match code {
            ProblemCode::ApplicationRefused => activity.applications.iter().any(|it| {
                let is_it = it.name == id.name && it.namespace.as_deref().unwrap_or_default() == id.namespace;
                is_it && it.figures.last_accepted_ms > Some(since_ms)
            }),
            ProblemCode::ScheduleRefused => {
                let job = self.job_state(&key, None).job;
                let registered_ms = job.record().registration.as_ref().and_then(|it| it.registered_at_ms);
                registered_ms.max(job.recent().first().map(|it| it.report.started_at_ms)) > Some(since_ms)
            }
            ProblemCode::ElectionUnstable => grant()
                .is_some_and(|(_, age)| age >= self.problems.limited(Duration::from_millis(STABLE_TERM_MS))),
            ProblemCode::LeaderFailing => grant()
                .and_then(|(grant, _)| grant.value)
                .is_none_or(|it| !it.as_str().starts_with(SHARD_FAILURE_PREFIX)),
            ProblemCode::ShardsUnowned | ProblemCode::ShardsFailing | ProblemCode::ShardsExpiring => self
                .shards
                .known(&key)
                .is_some_and(|(_, polled_ms)| polled_ms.abs_diff(wall_millis()) < POLL_MAX_MS),
            _ => true,
        }
    }
}
