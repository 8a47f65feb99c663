//! The load of `bench hold`: holders claim leases and keep them alive.
//!
//! ```text
//!     lease 0   claim ─────────── keep-alive ─────────── keep-alive ─ …
//!     lease 1       claim ─────────── keep-alive ─────────── keep-alive ─ …
//!     lease 2           claim ─────────── keep-alive ─────────── keep-alive ─ …
//!               ├──── ramp ──────┤ settle ├───── window ─────┤ check
//! ```
//!
//! The *period* is a third of the ttl. The *ramp* spreads the claims evenly over one period, so
//! keep-alives arrive at a steady rate, and a window of any length is representative.
//!
//! Tenure's client sends its own keep-alives. For the other services, each holder sends one for
//! each of its leases in each period, with one request in flight.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use loadtest::RunError;
use tenure_client::Grant;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until};

use super::closed_loop::{Holder, Load, Service};
use super::meter::Meter;
use super::rounds::Round;

/// The shortest time between the ramp and the window.
const SETTLE_MIN: Duration = Duration::from_secs(1);
/// That time after a short ramp with a long ttl. It keeps the work of new servers, such as the
/// preallocation of their logs, out of an idle cluster's cost.
const SETTLE_IDLE: Duration = Duration::from_secs(5);

/// Runs one round: the ramp, the window, and the final check against the service.
pub(super) async fn round<S: Service>(
    load: Load,
    leases: usize,
    service: &S,
    meter: &Meter,
) -> Result<Round, RunError> {
    let mut holders = load.connect(service).await?;
    let fleet = Fleet {
        load,
        leases,
        prefix: super::prefix("hold"),
        start: Instant::now(),
        unclaimed: Cell::new(leases),
        all_claimed: Notify::new(),
        grants: RefCell::default(),
        keep_alives: Cell::new(0),
        round: RefCell::default(),
    };
    let work = holders.iter_mut().enumerate().map(|(number, holder)| fleet.work(holder, number));
    // Keep-alives continue during the check, which may take longer than a short ttl.
    let mut held = tokio::select! {
        biased;
        Err(error) = try_join_all(work) => return Err(error),
        held = fleet.measure(service, meter) => held?,
    };
    // A holder's belief ends before the service ends the grant.
    for (grant, _) in fleet.grants.borrow().iter().filter(|(grant, _)| !grant.is_held()) {
        held.remove(grant.name());
    }
    let mut round = fleet.round.take();
    round.check(&held, holders.iter().flat_map(Holder::held_leases));
    for holder in holders {
        holder.leave().await;
    }
    Ok(round)
}

/// The state that the holders of a round share.
struct Fleet {
    load: Load,
    /// Lease `n` belongs to holder `n % load.holders`. `load.holders <= leases`.
    leases: usize,
    /// The prefix of all lease names.
    prefix: String,
    /// The start of the ramp.
    start: Instant,
    /// Leases that the ramp has yet to claim.
    unclaimed: Cell<usize>,
    /// Notified when `unclaimed` reaches zero.
    all_claimed: Notify,
    /// The grants that Tenure's client keeps alive, each with its `safe_until` at the last count.
    grants: RefCell<Vec<(Grant, Option<tenure_client::Instant>)>>,
    /// Successful keep-alives that [`Fleet::take_keep_alives`] has not returned yet.
    keep_alives: Cell<u64>,
    /// Collects errors from the start of the ramp, and the figures.
    round: RefCell<Round>,
}

impl Fleet {
    fn period(&self) -> Duration {
        self.load.ttl / 3
    }

    /// The time between the ramp and the window. Tenure varies each period by up to a tenth, so its
    /// keep-alives reach their full rate only so long after the ramp.
    fn settle_time(&self) -> Duration {
        let ramp = self.due(self.leases - 1, 0) - self.start;
        (self.period() / 10).clamp(SETTLE_MIN, SETTLE_IDLE.max(ramp / 10))
    }

    /// When a lease's request is due: the claim in cycle 0, and a keep-alive in each later cycle.
    fn due(&self, lease: usize, cycle: u32) -> Instant {
        self.start + self.period() * cycle + self.period().mul_f64(lease as f64 / self.leases as f64)
    }

    /// Waits until a request is due. Notes it in the report if the request is much too late.
    async fn wait_until_due(&self, lease: usize, cycle: u32) {
        let (due, limit) = (self.due(lease, cycle), self.settle_time());
        sleep_until(due).await;
        if due.elapsed() > limit {
            self.round.borrow_mut().why.get_or_insert_with(|| {
                format!(
                    "a holder fell more than {limit:.1?} behind its schedule, so keep-alives were not \
                     evenly spread: use more --holders, fewer --leases or a longer --ttl"
                )
            });
        }
    }

    /// The loop of holder `number`. It ends after the claims if the client sends its own
    /// keep-alives.
    async fn work(&self, holder: &mut impl Holder, number: usize) -> Result<(), RunError> {
        let leases = (number..self.leases).step_by(self.load.holders);
        for lease in leases.clone() {
            self.wait_until_due(lease, 0).await;
            holder.claim(format!("{}{lease}", self.prefix)).await?;
            self.grants.borrow_mut().extend(holder.keep_newest().map(|grant| (grant, None)));
            self.unclaimed.update(|count| count - 1);
            if self.unclaimed.get() == 0 {
                self.all_claimed.notify_one();
            }
        }
        if !self.grants.borrow().is_empty() {
            return Ok(());
        }
        for cycle in 1..u32::MAX {
            for (turn, lease) in leases.clone().take(holder.turns()).enumerate() {
                self.wait_until_due(lease, cycle).await;
                match holder.extend(turn).await {
                    Ok(leases) => self.keep_alives.update(|count| count + leases as u64),
                    Err(error) => self.round.borrow_mut().add_error(&error),
                }
            }
        }
        Ok(())
    }

    /// Measures the window, and then lists the leases that the service holds.
    async fn measure(
        &self,
        service: &impl Service,
        meter: &Meter,
    ) -> Result<BTreeMap<String, u64>, RunError> {
        self.all_claimed.notified().await;
        sleep(self.settle_time()).await;
        let before = meter.open().await?;
        self.take_keep_alives();
        let (end, mut keep_alives) = (Instant::now() + Duration::from_secs(self.load.seconds), 0);
        while Instant::now() < end {
            sleep_until(end.min(Instant::now() + self.period() / 4)).await;
            keep_alives += self.take_keep_alives();
        }
        let figures = meter.close(&before, keep_alives).await?;
        self.round.borrow_mut().figures = figures;
        service.held(&self.prefix).await
    }

    /// Counts the successful keep-alives since the last call. Tenure's client does not report them,
    /// but each one moves its grant's `safe_until`. Call this several times a period to see each.
    fn take_keep_alives(&self) -> u64 {
        let mut count = self.keep_alives.take();
        for (grant, counted) in self.grants.borrow_mut().iter_mut() {
            let safe_until = grant.safe_until();
            count += u64::from(safe_until > *counted);
            *counted = safe_until;
        }
        count
    }
}
