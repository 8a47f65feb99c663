//! `--cron`: asks the cluster which occurrence to run.

use std::time::Duration;

use api::calls::GetPlan;
use api::wire::GetSchedule;
use server::Schedule;
use tenure_client::Session;

use super::args::Run;
use super::job::JobRequest;
use super::offer::Offer;
use super::wall_ms;
use crate::commands::lease_commands::millis;
use crate::exit::Failure;

/// The schedule of a run. With `--repeat`, it also knows which occurrences this process has tried.
pub(super) struct Cron {
    pub(super) request: GetPlan,
    /// The session of all rounds. It stays with its cluster, and keeps the last good credentials.
    pub(super) session: Option<Session>,
    /// How long the next round sleeps first.
    pub(super) pause: Duration,
    /// How long to wait for the cluster. `None` for a scheduler.
    pub(super) outage_timeout: Option<Duration>,
    /// The only occurrence of a child of `tenure crontab`.
    pub(super) offer: Option<Offer>,
}

impl Cron {
    /// Reads the wall clock, so it must be called before any wait. The check of the schedule needs no
    /// cluster, so that a mistake shows at once. A run with a key asks for no plan, and gets `None`.
    pub(super) fn of(args: &Run) -> Result<Option<Cron>, Failure> {
        if args.offer_on_stdin {
            let offer = Offer::receive()
                .map_err(|error| Failure::usage(format!("cannot read the offer: {error}")))?;
            // An offer must not grow old. After a longer outage, the parent gets a new one.
            let outage_timeout = Some(args.cluster.patience);
            let request = offer.request.clone();
            return Ok(Some(Cron {
                request,
                session: None,
                pause: Duration::ZERO,
                outage_timeout,
                offer: Some(offer),
            }));
        }
        if args.once_for.is_some() {
            return Ok(None);
        }
        let Some((cron, zone)) = args.cron.clone().zip(args.zone.clone()) else { return Ok(None) };
        let started_ms = wall_ms();
        let gap = Duration::from_millis(Schedule::parse(&cron, &zone)?.longest_gap_ms()?);
        let mut request = GetPlan::from(GetSchedule {
            namespace: args.cluster.namespace.clone(),
            name: args.names[0].clone(),
            cron,
            zone,
            started_ms,
            repeat: args.repeat,
            catch_up_ms: args.catch_up.map(millis),
            ..GetSchedule::default()
        });
        request.attempts = args.attempts;
        request.retry_after_ms = args.retry_after.map(millis);
        let outage_timeout = (!args.repeat).then(|| args.timeout.unwrap_or(gap));
        Ok(Some(Cron { request, session: None, pause: Duration::ZERO, outage_timeout, offer: None }))
    }

    /// Waits until an occurrence is due. An outage has already used up `spent` of the timeout.
    pub(super) async fn next(
        &mut self,
        args: &Run,
        session: &Session,
        spent: Duration,
    ) -> Result<JobRequest, Failure> {
        if let Some(Offer { due, plan, .. }) = &self.offer {
            return JobRequest::scheduled(args, due.key.clone(), &self.request, plan.clone());
        }
        tokio::time::sleep(std::mem::take(&mut self.pause)).await;
        let within = self
            .outage_timeout
            .map_or(Duration::MAX, |it| it.saturating_sub(spent).max(args.cluster.patience));
        let asked = tokio::time::timeout(within, session.next_planned(&mut self.request)).await;
        let (due, plan) = asked.map_err(|_| {
            Failure::unavailable("the cluster did not respond in time; the job was not started")
        })??;
        JobRequest::scheduled(args, due.key, &self.request, plan)
    }
}
