//! `--cron`: asks the cluster which occurrence to run.

#![allow(
    clippy::disallowed_types,
    reason = "the wall clock chooses an occurrence; no deadline depends on it"
)]

use std::time::{Duration, SystemTime};

use api::wire::GetSchedule;
use server::Schedule;
use tenure_client::Session;

use super::args::Run;
use super::job::JobRequest;
use crate::commands::lease_commands::millis;
use crate::exit::Failure;

/// The schedule of a run. With `--repeat`, it also knows which occurrences this process has tried.
pub(super) struct Cron {
    request: GetSchedule,
    /// How long to wait for the cluster. `None` with `--repeat`.
    pub(super) patience: Option<Duration>,
}

impl Cron {
    /// Reads the wall clock, so it must be called before any wait. The check of the schedule needs no
    /// cluster, so that a mistake shows at once.
    pub(super) fn of(args: &Run) -> Result<Option<Cron>, Failure> {
        let Some((cron, zone)) = args.cron.clone().zip(args.zone.clone()) else { return Ok(None) };
        let started_ms = millis(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default());
        let gap = Duration::from_millis(Schedule::parse(&cron, &zone)?.longest_gap_ms()?);
        let request = GetSchedule {
            namespace: args.cluster.namespace.clone(),
            name: args.names[0].clone(),
            cron,
            zone,
            started_ms,
            repeat: args.repeat,
            catch_up_ms: args.catch_up.map(millis),
            ..GetSchedule::default()
        };
        Ok(Some(Cron { request, patience: (!args.repeat).then(|| args.timeout.unwrap_or(gap)) }))
    }

    /// Waits until an occurrence is due. An outage has already used up `spent` of the timeout.
    pub(super) async fn next(
        &mut self,
        args: &Run,
        session: &Session,
        spent: Duration,
    ) -> Result<JobRequest, Failure> {
        let within =
            self.patience.map_or(Duration::MAX, |it| it.saturating_sub(spent).max(args.cluster.patience));
        let asked = tokio::time::timeout(within, session.next_due(&mut self.request)).await;
        let (due, plan) = asked.map_err(|_| {
            Failure::unavailable("the cluster did not respond in time; the job was not started")
        })??;
        JobRequest::scheduled(args, due.key, plan)
    }
}
