//! The reads that tell a runner which occurrence of its job is due, and whether it may start.

use std::time::Instant;

use api::calls::{GetPlan, Plan, StartVerdict};
use api::wire::{Code, Problem};
use futures_util::future::join_all;
use lease::Key;
use replica::shares::Resource;
use schedule::{JobState, SKEW_MAX_MS, Schedule, cluster_time, may_start, plan, wrong_clock};

use crate::identity::{CallPermit, Caller, Operation, Scope};
use crate::os::clock::wall_millis;
use crate::service::peer_query::{PeerQuery, admit};
use crate::service::{Service, parse, rights};

impl Service {
    pub(in crate::service) async fn plan(
        &self,
        caller: &Caller,
        mut request: GetPlan,
    ) -> Result<Plan, Problem> {
        let arrived = Instant::now();
        let queued = caller.take(Resource::Waits).map_err(rights::exhausted)?;
        let _turn = self.polls.turn().await;
        drop(queued);
        // Otherwise the caller would sleep that much beyond its scheduled time.
        request.now_ms = request.now_ms.saturating_add(arrived.elapsed().as_millis() as u64);
        let (key, _permit) = self.admit_runner(caller, &request)?;
        let schedule = self.calendars.get(&request.cron, &request.zone, wall_millis()).await;
        let schedule = schedule.inspect_err(|problem| caller.record_refused_schedule(&key, problem))?;
        let began = Instant::now();
        if !self.is_current_for(&key, &schedule, &request) {
            self.barrier().await?;
            self.polls.record_round(began);
        }
        if !self.has_clock_near(request.now_ms).await? {
            return wrong_clock(&request, wall_millis());
        }
        let clock_ms = cluster_time(request.now_ms, wall_millis());
        if request.repeat {
            // Otherwise the fleet's fastest clock would run every occurrence, and early.
            request.now_ms = request.now_ms.min(clock_ms);
        }
        let latest = schedule.until(request.now_ms).next().map(|it| it.key);
        let state = self.job_state(&key, latest.as_deref());
        let sleep_ms = self.polls.sleep_ms(Instant::now(), clock_ms);
        let plan = plan(&schedule, &request, &state.at(clock_ms), sleep_ms);
        let plan = plan.inspect_err(|problem| caller.record_refused_schedule(&key, problem))?;
        if plan.step.due.is_none() {
            self.polls.count(Instant::now());
        }
        Ok(plan)
    }

    pub(in crate::service) async fn may_start(
        &self,
        caller: &Caller,
        request: GetPlan,
    ) -> Result<StartVerdict, Problem> {
        let (key, _permit) = self.admit_runner(caller, &request)?;
        let Some(occurrence) = &request.key else {
            return Err(Problem::new(Code::BadRequest, "may_start needs the occurrence's key: give it")
                .in_field("key"));
        };
        let schedule = self.calendars.get(&request.cron, &request.zone, wall_millis()).await?;
        self.barrier().await?;
        let clock_ms = cluster_time(parse::wall_time("now_ms", request.now_ms)?, wall_millis());
        let state = self.job_state(&key, None);
        Ok(may_start(&schedule, &request, &state.at(clock_ms), occurrence))
    }

    /// Whether a poll needs no round to the leader. A run that seems live may have ended.
    fn is_current_for(&self, key: &Key, schedule: &Schedule, request: &GetPlan) -> bool {
        let mut is_free = false;
        self.backend.peek(&mut |table, _| is_free = table.is_free(key));
        let now_ms = request.now_ms.min(wall_millis());
        let period = schedule.until(now_ms).next().map(|latest| latest.scheduled_at_ms..now_ms);
        is_free && period.is_some_and(|period| self.polls.shares_round(Instant::now(), request, period))
    }

    fn admit_runner(&self, caller: &Caller, request: &GetPlan) -> Result<(Key, CallPermit), Problem> {
        let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
        let permit = self.permit(caller, Operation::Get, scope)?;
        let key = parse::key(&request.namespace, &request.name)?;
        parse::name(&format!("{}/for/2000-01-01T00:00_2", request.name)).map_err(|problem| Problem {
            message: format!("the job's name leaves no room for its keys: {}", problem.message),
            ..problem
        })?;
        parse::attempts(request.attempts)?;
        Ok((key, permit))
    }

    /// Reads a job from this member's table, with the markers of `occurrence` and of its request.
    pub(super) fn job_state(&self, key: &Key, occurrence: Option<&str>) -> JobState {
        let mut state = JobState::default();
        self.backend.peek(&mut |table, _| state = JobState::with_markers(table, key, occurrence));
        state
    }

    /// How long schedulers sleep now.
    pub(super) fn poll_ms(&self) -> u64 {
        self.polls.interval_ms(Instant::now())
    }

    /// Whether any member agrees with a caller's clock. One member with a wrong clock must stop no job.
    async fn has_clock_near(&self, caller_ms: u64) -> Result<bool, Problem> {
        let is_near = |millis: u64| millis.abs_diff(caller_ms) <= SKEW_MAX_MS;
        if is_near(wall_millis()) {
            return Ok(true);
        }
        let _query = admit(&self.peers.queue_reads)?;
        let clocks = self.ask_others::<u64>(&PeerQuery::Clock).await;
        Ok(clocks.into_iter().any(|seconds| is_near(seconds.saturating_mul(1_000))))
    }

    /// The responses of the other members that answer in time.
    pub(super) async fn ask_others<T: serde::de::DeserializeOwned>(&self, query: &PeerQuery) -> Vec<T> {
        let others = self.backend.members().into_iter().filter(|view| view.id != self.welcome.member);
        join_all(others.map(|view| self.peers.query(view.id, query))).await.into_iter().flatten().collect()
    }
}
