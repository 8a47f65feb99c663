//! What the clients of a trial do. Each activity is a future, and all run on the trial's thread.

use std::cell::{Cell, RefCell};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use loadtest::RunError;
use loadtest::connector::Connector;
use tokio::time::{MissedTickBehavior, interval_at, sleep};

use super::clients::Client;
use super::results::Timing;
use crate::requests::lateness;

pub(super) const CLIENTS: usize = 3;
/// The leases that are kept alive.
pub(super) const KEPT: usize = 30;
/// The leases of the load. Each is extended once in `LOAD_INTERVAL`.
pub(super) const LOAD: usize = 500;
const LOAD_INTERVAL: Duration = Duration::from_secs(1);
/// The ttl of the lease that is never extended. etcd allows no shorter one.
pub(super) const SHORT_TTL: Duration = Duration::from_secs(2);
/// The ttl of leases whose expiry is of no interest.
const LONG_TTL: Duration = Duration::from_secs(3_600);
/// The timeout of a claim on a disk of normal speed. A slower claim would use up much of its ttl.
const CLAIM_MAX: Duration = Duration::from_secs(5);
/// The timeout of a claim that may wait for several slow syncs.
const SLOW_CLAIM_MAX: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// The clients, and what they have seen so far.
pub(super) struct Workload<C> {
    clients: Vec<C>,
    /// The claims that were sent. Each has a new name, so an unknown outcome blocks no later claim.
    claims: Cell<u64>,
    /// The kept leases and those of the load that were granted.
    pub(super) granted: Cell<usize>,
    /// The reason for each kept lease that was lost.
    pub(super) losses: RefCell<Vec<String>>,
    /// The successful extends of the load.
    pub(super) extends: Cell<u64>,
}

/// The lifetimes of the unextended leases, each from the sending of its claim.
#[derive(Default)]
pub(super) struct Lifetimes {
    longest: Option<Duration>,
    /// When the claim of the lease that is held now was sent.
    current: Option<Instant>,
    pub(super) fastest_claim: Option<Duration>,
}

impl Lifetimes {
    /// The longest lifetime, which may be that of the current lease.
    pub(super) fn longest(&self) -> Option<Timing> {
        let age = self.current.map(|sent| sent.elapsed());
        if age > self.longest { age.map(Timing::unfinished) } else { self.longest.map(Timing::finished) }
    }
}

impl<C: Client> Workload<C> {
    pub(super) async fn connect(connector: &Connector) -> Result<Workload<C>, RunError> {
        let mut clients = Vec::new();
        for number in 0..CLIENTS {
            clients.push(C::connect(connector, number).await?);
        }
        let (claims, granted, losses, extends) = Default::default();
        Ok(Workload { clients, claims, granted, losses, extends })
    }

    /// Claims [`KEPT`] leases, and keeps them alive. Returns when all are lost.
    pub(super) async fn keep_leases(&self, ttl: Duration) {
        join_all(self.clients.iter().cycle().take(KEPT).map(async |client| {
            let (lease, ..) = self.claim(client, ttl, CLAIM_MAX).await;
            self.granted.update(|granted| granted + 1);
            let reason = client.keep(lease).await;
            self.losses.borrow_mut().push(reason);
        }))
        .await;
    }

    /// Claims `leases` leases, and extends them at even intervals until the caller drops the future.
    pub(super) async fn load(&self, leases: usize) {
        let began = Instant::now();
        join_all(self.clients.iter().cycle().take(leases).enumerate().map(async |(number, client)| {
            let first = began + LOAD_INTERVAL.mul_f64(number as f64 / leases as f64);
            let mut turns = interval_at(first.into(), LOAD_INTERVAL);
            turns.set_missed_tick_behavior(MissedTickBehavior::Skip);
            turns.tick().await;
            let (mut lease, ..) = self.claim(client, LONG_TTL, CLAIM_MAX).await;
            self.granted.update(|granted| granted + 1);
            loop {
                turns.tick().await;
                if client.extend(&mut lease).await.is_ok() {
                    self.extends.update(|extends| extends + 1);
                }
            }
        }))
        .await;
    }

    /// Lets one short lease after the other expire. Returns only if a lease ended too early.
    pub(super) async fn let_expire(&self, lifetimes: &mut Lifetimes) -> RunError {
        let mut turn = 0;
        loop {
            let client = &self.clients[turn % CLIENTS];
            turn += 1;
            let (_lease, name, sent) = self.claim(client, SHORT_TTL, SLOW_CLAIM_MAX).await;
            let took = sent.elapsed();
            lifetimes.fastest_claim = Some(lifetimes.fastest_claim.map_or(took, |fastest| fastest.min(took)));
            lifetimes.current = Some(sent);
            while client.wait_until_free(&name).await.is_err() {
                sleep(RETRY_DELAY).await;
            }
            if let Err(early) = lateness(Instant::now(), sent + SHORT_TTL, SHORT_TTL) {
                return early;
            }
            lifetimes.current = None;
            lifetimes.longest = lifetimes.longest.max(Some(sent.elapsed()));
        }
    }

    /// Claims a lease for each client, and extends it once.
    pub(super) async fn claim_for_each(&self) -> Vec<C::Lease> {
        let claims = self.clients.iter().map(async |client| self.claim(client, LONG_TTL, CLAIM_MAX).await.0);
        let mut leases = join_all(claims).await;
        self.extend_each(&mut leases).await;
        leases
    }

    /// Returns when each client has extended its lease.
    pub(super) async fn extend_each(&self, leases: &mut [C::Lease]) {
        join_all(self.clients.iter().zip(leases).map(async |(client, lease)| {
            while client.extend(lease).await.is_err() {
                sleep(RETRY_DELAY).await;
            }
        }))
        .await;
    }

    /// Claims until it succeeds. Returns the lease, its name, and when its claim was sent.
    async fn claim(&self, client: &C, ttl: Duration, within: Duration) -> (C::Lease, String, Instant) {
        loop {
            self.claims.update(|claims| claims + 1);
            let (name, sent) = (format!("bench/conditions/{}", self.claims.get()), Instant::now());
            match client.claim(&name, ttl, within).await {
                Ok(lease) => return (lease, name, sent),
                Err(_) => sleep(RETRY_DELAY).await,
            }
        }
    }
}
