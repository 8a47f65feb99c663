//! One system under one condition.
//!
//! ```text
//!   start ──────────▶ condition ───────────▶ recovery ─────────▶ kill the leader ──▶ extends resume
//!   a leader, and     elections, lifetime    elections_after                 failover
//!   all leases held   └─────────── lost ───────────────────┘
//! ```
//!
//! A round trip is in effect from the start. An idle round trip never ends and has no recovery, so
//! its failover is measured with the delay. The same holds for a slow voter, but it starts fast.

use std::collections::BTreeSet;
use std::future::pending;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use loadtest::{RunError, broken, on_one_thread};
use tenure_client::Session;
use tokio::time::{sleep, timeout, timeout_at};

use super::clients::{Client, EtcdClient};
use super::condition::{Condition, Fault, System};
use super::members::{Members, Status};
use super::pauses::Pauses;
use super::results::{Measurements, Outcome, Timing};
use super::slow_syncs::SlowSyncs;
use super::workload::{CLIENTS, KEPT, LOAD, Lifetimes, Workload};
use crate::{Figure, Figures};

/// How long a cluster may take to serve, after its start and after a kill.
const SERVE_MAX: Duration = Duration::from_secs(60);
/// The interval between two polls of the members. Polls cost them processor time.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Trial {
    pub(super) condition: Condition,
    pub(super) system: System,
    /// How long the condition is measured.
    pub(super) length: Duration,
    pub(super) recovery: Duration,
}

/// What the members reported during a period.
struct Period {
    elections: u64,
    /// The time until a member other than the first leader led.
    leader_moved: Timing,
    last: Status,
}

impl Trial {
    /// Starts a cluster with the program `tenure`, measures it, and stops it.
    pub(super) fn run(
        &self,
        tenure: &str,
        logs: Option<PathBuf>,
        stop: impl Fn() -> bool,
    ) -> Result<Outcome, RunError> {
        let mut members = Members::start(self.system, self.condition, tenure, logs)?;
        on_one_thread(async {
            let measured = async {
                if self.system == System::Etcd {
                    self.measure::<EtcdClient>(&mut members).await
                } else {
                    self.measure::<Session>(&mut members).await
                }
            };
            tokio::select! {
                outcome = Box::pin(measured) => outcome,
                () = until(stop) => Err(broken("interrupted")),
            }
        })
    }

    async fn measure<C: Client>(&self, members: &mut Members) -> Result<Outcome, RunError> {
        let launched = Instant::now();
        let deadline = (launched + SERVE_MAX).into();
        let Ok(leader) = timeout_at(deadline, leader(members)).await else {
            return never_served(members, "elected no leader").await;
        };
        leader?;
        let workload = Workload::<C>::connect(&members.connector).await?;
        let load = if matches!(self.condition.fault, Fault::LoadedRoundTrip(_)) { LOAD } else { 0 };
        let steps = async {
            let condition = async {
                if timeout_at(deadline, until(|| workload.granted.get() == KEPT + load)).await.is_err() {
                    return Ok(None);
                }
                self.under_condition(members, &workload, launched.elapsed()).await.map(Some)
            };
            let Some((mut figures, last)) = beside(condition, workload.load(load)).await? else {
                return never_served(members, "did not grant all leases").await;
            };
            let can_fail_over = self.condition.members(self.system) > 1;
            if can_fail_over && !matches!(self.condition.fault, Fault::RoundTrip(_) | Fault::SlowVoter(_)) {
                members.network.set_round_trip(Duration::ZERO);
                figures.elections_after = Some(self.watch(members, last, self.recovery).await?.elections);
            }
            figures.lost = workload.losses.borrow().len();
            figures.first_loss = workload.losses.borrow().first().cloned();
            if can_fail_over {
                figures.failover = Some(fail_over(members, &workload).await?);
            }
            Ok(Outcome::Served(figures))
        };
        beside(steps, workload.keep_leases(self.condition.ttl())).await
    }

    /// Applies the condition for its length, and checks that it was in effect.
    async fn under_condition<C: Client>(
        &self,
        members: &mut Members,
        workload: &Workload<C>,
        start: Duration,
    ) -> Result<(Measurements, Status), RunError> {
        let no_leader =
            |_| broken(format!("the cluster granted leases, and then had no leader for {SERVE_MAX:?}"));
        let (first, leader) = timeout(SERVE_MAX, leader(members)).await.map_err(no_leader)??;
        let (mut pauses, mut syncs) = (None, None);
        match self.condition.fault {
            Fault::RoundTrip(_) | Fault::LoadedRoundTrip(_) => {}
            Fault::SlowVoter(round_trip) => {
                // No client uses this member, so the failover does not include its round trips.
                let follower = if leader == CLIENTS { CLIENTS + 1 } else { CLIENTS };
                members.network.slow_down(members.pids()[follower], round_trip)?;
            }
            Fault::Pauses { stopped, running } => {
                pauses = Some(Pauses::start(members.pids(), stopped, running))
            }
            Fault::Syncs(delay) => {
                syncs = Some(SlowSyncs::start(&members.storage_pids(), delay, members.folder()).await?);
            }
            Fault::LeaderSyncs(delay) => {
                syncs = Some(SlowSyncs::start(&[members.pids()[leader]], delay, members.folder()).await?);
            }
        }
        let (began, extends, mut lifetimes) = (Instant::now(), workload.extends.get(), Lifetimes::default());
        let period = tokio::select! {
            period = self.watch(members, first, self.length) => period?,
            early = workload.let_expire(&mut lifetimes) => return Err(early),
        };
        let mut evidence = match (pauses, syncs) {
            (Some(mut pauses), _) => pauses.end()?,
            (_, Some(syncs)) => syncs.end()?,
            (None, None) => round_trip(members)?,
        };
        if matches!(self.condition.fault, Fault::LoadedRoundTrip(_)) {
            let rate = (workload.extends.get() - extends) as f64 / began.elapsed().as_secs_f64();
            evidence.insert("extends_per_s", Figure::Count(rate.round() as u64));
        }
        if let Some(fastest) = lifetimes.fastest_claim {
            let least = self.condition.claim_min();
            if fastest < least {
                return Err(broken(format!(
                    "a claim took {fastest:?}, so it bypassed the delay of {least:?}"
                )));
            }
            evidence.insert("fastest_claim_s", Figure::Number(fastest.as_secs_f64()));
        }
        let figures = Measurements {
            start: Timing::finished(start),
            elections: period.elections,
            lifetime: lifetimes.longest(),
            leader_moved: matches!(self.condition.fault, Fault::LeaderSyncs(_))
                .then_some(period.leader_moved),
            evidence,
            ..Measurements::default()
        };
        Ok((figures, period.last))
    }

    /// Polls the members for `length`, and counts the elections since `first`.
    async fn watch(
        &self,
        members: &mut Members,
        first: Status,
        length: Duration,
    ) -> Result<Period, RunError> {
        let (began, mut terms, mut moved) = (Instant::now(), BTreeSet::new(), None);
        let last = loop {
            sleep(STATUS_INTERVAL.min(length.saturating_sub(began.elapsed()))).await;
            let status = members.status().await?;
            terms.insert(status.term);
            if status.leader.is_some() && status.leader != first.leader {
                moved.get_or_insert(began.elapsed());
            }
            if began.elapsed() >= length {
                break status;
            }
        };
        // With PostgreSQL, terms follow the clock, so their difference counts no elections.
        let elections = if self.system.has_database() {
            terms.range(first.term + 1..).count() as u64
        } else {
            last.term.saturating_sub(first.term)
        };
        Ok(Period {
            elections,
            leader_moved: moved.map_or(Timing::unfinished(length), Timing::finished),
            last,
        })
    }
}

/// The round trip that the proxies have measured.
fn round_trip(members: &Members) -> Result<Figures, RunError> {
    let measured = members.network.measured_round_trip();
    let measured = measured.ok_or_else(|| broken("no member has used its proxy"))?;
    Ok([("round_trip_s", Figure::Number(measured.as_secs_f64()))].into())
}

/// The outcome of a cluster that did not serve. `what` says how it failed.
async fn never_served(members: &mut Members, what: &str) -> Result<Outcome, RunError> {
    // Members that do not answer are a failure of the trial, and no result.
    members.status().await?;
    let reason = format!("{what} within {} s", SERVE_MAX.as_secs());
    Ok(Outcome::NeverServed { reason, evidence: round_trip(members)? })
}

/// Waits until all members answer and one leads. Returns that status, and the leader's index.
async fn leader(members: &mut Members) -> Result<(Status, usize), RunError> {
    loop {
        match members.status().await {
            Ok(status @ Status { leader: Some(leader), .. }) => return Ok((status, leader)),
            // A member does not listen at once.
            _ => members.check_running()?,
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Kills the leader, and returns the time until every client has extended a lease.
async fn fail_over<C: Client>(members: &mut Members, workload: &Workload<C>) -> Result<Timing, RunError> {
    let ready = timeout(SERVE_MAX, async { (workload.claim_for_each().await, leader(members).await) });
    let Ok((mut leases, leader)) = ready.await else { return Ok(Timing::unfinished(SERVE_MAX)) };
    let killed = Instant::now();
    members.kill(leader?.1);
    let resumed = timeout(SERVE_MAX, workload.extend_each(&mut leases)).await;
    Ok(resumed.map_or(Timing::unfinished(SERVE_MAX), |()| Timing::finished(killed.elapsed())))
}

/// Runs `main` to its end, and `background` meanwhile.
async fn beside<T>(main: impl Future<Output = T>, background: impl Future<Output = ()>) -> T {
    tokio::select! {
        value = main => value,
        never = async { background.await; pending().await } => never,
    }
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(POLL_INTERVAL).await;
    }
}
