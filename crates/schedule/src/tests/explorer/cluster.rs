//! The real table, with the little that a server adds to the rules.

use api::calls::{GetPlan, JobRecordView, Plan, StartVerdict};
use api::wire::Problem;
use lease::batches::{Batch, Command, Request};
use lease::job_records::{AttemptDetails, JobChange};
use lease::{
    CLUSTER_VERSION_KNOWN, Change, Claim, Holder, Instance, Key, Name, Namespace, Outcome, Reason, Refusal,
    Report, Seq, Table, Time, Token, Ttl,
};

use super::script::TTL_MS;
use crate::{HOUR_MS, JobState, RunDecision, RunOrder, Schedule, may_start, plan};

/// An idle scheduler sleeps this long. The world wakes it after a change, so it misses nothing.
const POLL_MS: u64 = 4 * HOUR_MS;

pub(super) struct Cluster {
    table: Table,
    pub(super) job: Key,
    /// The true time, which is also the members' wall clock.
    pub(super) now: u64,
    /// It stands still in an outage.
    lease_ms: u64,
    /// Whether a command has changed what schedulers see, since this was last reset.
    pub(super) has_changed: bool,
}

impl Cluster {
    pub(super) fn new(now: u64) -> Cluster {
        let job = Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse("job").unwrap() };
        let mut cluster = Cluster { table: Table::new(0), job, now, lease_ms: 0, has_changed: false };
        cluster.apply(Command::initialize(CLUSTER_VERSION_KNOWN, None)).unwrap();
        cluster
    }

    pub(super) fn marker(&self, key: &str) -> Key {
        Key { namespace: self.job.namespace.clone(), name: Name::parse(&format!("job/for/{key}")).unwrap() }
    }

    fn stamp(&self) -> Time {
        Time::ZERO.after(Ttl::from_millis(self.lease_ms))
    }

    fn apply_all(&mut self, commands: impl Iterator<Item = Command>) -> Vec<Outcome> {
        let batch = Batch::new(1, self.stamp(), 100, commands.map(|it| Request::new(None, it)).collect());
        let result = self.table.apply_batch(1, &batch);
        self.has_changed |= !result.freed.is_empty();
        result.outcomes
    }

    pub(super) fn apply(&mut self, command: Command) -> Result<Outcome, Refusal> {
        match self.apply_all([command].into_iter()).remove(0) {
            Outcome::Refused(refusal) => Err(refusal),
            outcome => {
                self.has_changed = true;
                Ok(outcome)
            }
        }
    }

    /// Lets time pass, while the holders of these grants extend them.
    pub(super) fn advance(&mut self, to: u64, extended: &[Token]) {
        let elapsed = to - self.now;
        if !extended.is_empty() {
            let ttl = Ttl::from_millis(elapsed + TTL_MS);
            self.apply_all(extended.iter().map(|token| Command::Extend { token: *token, ttl }));
        }
        self.now = to;
        self.lease_ms += elapsed;
        if self.table.next_deadline().is_some_and(|it| it < self.stamp()) {
            self.apply_all(std::iter::empty());
        }
    }

    pub(super) fn claim(&mut self, key: &Key, process: usize) -> Result<Token, Refusal> {
        let token = self.table.next_token();
        let claim = Command::Claim(Claim {
            key: key.clone(),
            holder: Holder::parse(&format!("p{process}")).unwrap(),
            instance: Instance(token.as_u64()),
            seq: Seq(1),
            ttl: Ttl::from_millis(TTL_MS),
            value: None,
            options: lease::GrantOptions::default(),
        });
        self.apply(claim).map(|_| token)
    }

    pub(super) fn is_held(&self, key: &Key) -> bool {
        !self.table.is_free(key) && self.table.done(key).is_none()
    }

    /// Whether the job's lease has this grant.
    pub(super) fn is_live(&self, token: Token) -> bool {
        JobState::of(&self.table, &self.job).live == Some(token)
    }

    pub(super) fn release(&mut self, token: Token, cooldown_ms: u64) {
        // The grant may have expired.
        let _ = self.apply(Command::ReleaseWithCooldown { token, cooldown: Ttl::from_millis(cooldown_ms) });
    }

    pub(super) fn set(&mut self, change: Change) {
        let version = self.table.settings().version;
        self.apply(Command::Set { version, changes: vec![change] }).unwrap();
    }

    pub(super) fn change_job(&mut self, at_ms: u64, change: JobChange) -> Result<Outcome, Refusal> {
        self.apply(Command::ChangeJob { key: self.job.clone(), at_ms, change: Box::new(change) })
    }

    /// Returns whether the table has accepted the report.
    pub(super) fn report(
        &mut self,
        token: Token,
        report: Report,
        reason: Option<&str>,
        attempts: Option<u32>,
    ) -> bool {
        let mut details = Box::<AttemptDetails>::default();
        details.reported_at_ms = self.now;
        details.reason = reason.map(|it| Reason::parse(it).unwrap());
        details.attempts_max = attempts;
        self.apply(Command::ReportAttempt { token, report, details }).is_ok()
    }

    pub(super) fn plan(&self, schedule: &Schedule, runner: &GetPlan) -> Result<Plan, Problem> {
        let mut runner = runner.clone();
        if runner.repeat {
            runner.now_ms = runner.now_ms.min(self.now);
        }
        let latest = schedule.until(runner.now_ms).next().map(|it| it.key);
        let state = JobState::with_markers(&self.table, &self.job, latest.as_deref());
        plan(schedule, &runner, &state.at(self.now), POLL_MS)
    }

    pub(super) fn may_start(&self, schedule: &Schedule, runner: &GetPlan, key: &str) -> StartVerdict {
        may_start(schedule, runner, &JobState::with_markers(&self.table, &self.job, None).at(self.now), key)
    }

    pub(super) fn decide_run(&self, order: &RunOrder) -> Result<RunDecision, Problem> {
        JobState::with_markers(&self.table, &self.job, order.key.as_deref()).at(self.now).decide_run(order, 0)
    }

    pub(super) fn page(&self) -> JobRecordView {
        JobState::of(&self.table, &self.job).at(self.now).view(&self.job, 32, 0)
    }
}
