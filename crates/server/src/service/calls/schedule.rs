//! The read that tells a runner which occurrence of its job is due.

use api::wire::{GetSchedule, Problem, SchedulePlan, ScheduleView};
use futures_util::future::join_all;
use lease::{Jobs, Key, SCHEDULES_SINCE};

use crate::identity::{Caller, Operation, Scope};
use crate::os::clock::wall_millis;
use crate::schedule::{SKEW_MAX_MS, Schedule, plan, view, wrong_clock};
use crate::service::peer_query::{PeerQuery, admit};
use crate::service::replies::refusals::version_too_low;
use crate::service::{Service, parse};

impl Service {
    pub(crate) async fn schedule(
        &self,
        caller: &Caller,
        request: GetSchedule,
    ) -> Result<SchedulePlan, Problem> {
        let scope = Scope::Lease { namespace: &request.namespace, name: &request.name, holder: None };
        let _permit = self.permit(caller, Operation::Get, scope)?;
        let key = parse::key(&request.namespace, &request.name)?;
        parse::name(&format!("{}/for/2000-01-01T00:00_2", request.name)).map_err(|problem| Problem {
            message: format!("the job's name leaves no room for its keys: {}", problem.message),
            ..problem
        })?;
        let schedule = Schedule::parse(&request.cron, &request.zone)?;
        self.barrier().await?;
        if self.cluster_version() < SCHEDULES_SINCE {
            return Err(version_too_low(SCHEDULES_SINCE, self.cluster_version()));
        }
        if !self.has_clock_near(request.now_ms).await? {
            return wrong_clock(&request, wall_millis());
        }
        let mut job = None;
        let mut cooldown_max_ms = 0;
        self.backend.peek(&mut |table, _| {
            job = table.jobs().get(&key.namespace, key.name.as_str()).cloned();
            cooldown_max_ms = table.settings().release_cooldown_max(&key.namespace).as_millis();
        });
        plan(&schedule, &request, job.as_deref(), cooldown_max_ms)
    }

    /// The jobs with a schedule, for the metrics. This may take long, but holds the table's lock only briefly.
    pub(in crate::service) fn schedules(&self, jobs: &Jobs) -> Vec<(Key, ScheduleView)> {
        let mut views = Vec::new();
        for (namespace, name, job) in jobs.iter() {
            let key = Key { namespace: namespace.clone(), name: name.clone() };
            let mut live = None;
            if job.recent().iter().any(|it| it.report.end.is_none()) {
                self.backend
                    .peek(&mut |table, _| live = table.get(&key).and_then(|lease| Some(lease.grant?.token)));
            }
            views.extend(view(job, live, wall_millis(), true).map(|view| (key, view)));
        }
        views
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
