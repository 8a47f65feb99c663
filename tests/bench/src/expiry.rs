//! Measures how late leases expire, both singly and many at once.
//!
//! ```text
//!     many    claim all, extend each to one instant ── deadline ▼ ended … ended
//!                                                               └ first ─ last ┘  first_to_last
//!             one wait for each ─────────────────────────────── ▼ · · · notified  last_told
//!     one     claim ─── ttl ─── deadline ▼ notified                               lateness
//! ```
//!
//! * `first_to_last` is the time from the first expiry to the last on the lease clock, as a watch
//!   reports them. It includes the spread of the extends that set the common deadline, which span
//!   several batches.
//! * `last_told` runs from the common deadline to the response to the last wait.
//! * `lateness` is measured on leases that expire singly. It runs from the holder's deadline,
//!   counted from before the claim was sent, to the response to a wait. It includes two passes
//!   through the client and one commit.
//!
//! The benchmark checks that every lease expires exactly once, that each wait is answered once, and
//! that no lease is free before its holder's deadline.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use api::wire::What;
use clap::{Args, value_parser};
use loadtest::connector::Connector;
use loadtest::latency::Latencies;
use loadtest::servers::cluster::ServerOptions;
use loadtest::servers::deployment::Deployment;
use loadtest::{RunError, broken, on_one_thread};
use serde::Serialize;
use tenure_client::{Claim, Session, Step};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::requests::{default_claim, expiry_lateness, granted, lateness, wait_until_free};
use super::{Figure, Report, count, on_two_threads};

/// Leases per holder session, and waits per waiter session.
const SESSION_LEASES: usize = 1_000;
/// Number of leases that expire singly in each run, and the interval between them.
const ALONE: usize = 50;
const ALONE_EVERY: Duration = Duration::from_millis(23);
/// The ttl of those leases: the default minimum of a namespace.
const ALONE_TTL: Duration = Duration::from_secs(1);
/// How long claims, waits and extends of a thousand leases may take.
const A_THOUSAND_WITHIN: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(60);
/// A new leader pauses the lease clock for a grace period. Waiting this long keeps it out of the
/// results.
const GRACE_OVER: Duration = Duration::from_secs(1);

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Expiry {
    /// Number of leases that expire at once.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = count(1..=100_000))]
    pub(crate) leases: usize,
    /// Number of rounds.
    #[arg(long, value_name = "N", default_value = "3", value_parser = value_parser!(u32).range(1..=1_000))]
    pub(crate) runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub(crate) members: u64,
}

impl fmt::Display for Expiry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let s = if self.runs == 1 { "" } else { "s" };
        write!(f, "{} time{s} {} leases at once, and {ALONE} one by one", self.runs, self.leases)
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(expiry: Expiry, options: &ServerOptions) -> Result<Report<Expiry>, RunError> {
    let deployment = Deployment::find(options, expiry.members)?;
    let (mut first_to_last, mut last_told, mut lateness) =
        (Latencies::default(), Latencies::default(), Latencies::default());
    on_two_threads(async {
        let sessions = SessionPairs::start(expiry.leases, &deployment.connector).await?;
        for run in 0..expiry.runs {
            let end = sessions.expire_together(run).await?;
            first_to_last.record(end.first_to_last);
            last_told.record(end.last_told);
            for late in sessions.expire_singly(run).await? {
                lateness.record(late);
            }
        }
        sessions.close().await;
        Ok(())
    })?;
    let figures = BTreeMap::from([
        ("first_to_last_ms", Figure::percentiles(&first_to_last)),
        ("last_told_ms", Figure::percentiles(&last_told)),
        ("lateness_ms", Figure::percentiles(&lateness)),
    ]);
    let checked = vec![
        format!("each of {} leases ended once, and by expiry", expiry.leases * expiry.runs as usize),
        "each wait was answered once".to_owned(),
        "nothing was free before its holder's deadline".to_owned(),
    ];
    Ok(Report::new("expiry", expiry, deployment.environment(), figures, checked))
}

/// Pairs of sessions. One holds leases, and the other waits for them.
struct SessionPairs {
    pairs: Vec<(Session, Session)>,
    leases: usize,
    connector: Connector,
    prefix: String,
}

/// Timings of one mass expiry.
struct MassExpiry {
    first_to_last: Duration,
    last_told: Duration,
}

impl SessionPairs {
    async fn start(leases: usize, connector: &Connector) -> Result<SessionPairs, RunError> {
        let mut pairs = Vec::new();
        for at in 0..leases.div_ceil(SESSION_LEASES) {
            pairs.push((connector.session(at, TIMEOUT).await?, connector.session(at + 1, TIMEOUT).await?));
        }
        let prefix = format!("bench/expiry/{}/", pairs[0].0.instance());
        sleep(GRACE_OVER).await;
        Ok(SessionPairs { pairs, leases, connector: connector.clone(), prefix })
    }

    /// Makes all leases expire at the same instant.
    async fn expire_together(&self, run: u32) -> Result<MassExpiry, RunError> {
        let prefix = format!("{}{run}/", self.prefix);
        let ends = ExpiryWatch::watch(self.connector.clone(), prefix.clone(), self.leases).await?;
        let within = A_THOUSAND_WITHIN * (self.leases.div_ceil(SESSION_LEASES) as u32 + 4);
        let (mut grants, mut waits) = (Vec::new(), JoinSet::new());
        for (at, (holder, waiter)) in self.pairs.iter().enumerate() {
            let numbers = at * SESSION_LEASES..self.leases.min((at + 1) * SESSION_LEASES);
            let claims = numbers
                .map(|number| Claim { ttl: within, ..default_claim(format!("{prefix}{number}"), "holder") });
            let claims: Vec<Claim> = claims.collect();
            grants.push(granted(holder, claims.iter().cloned().map(Step::Claim).collect()).await?);
            claims.iter().for_each(|claim| drop(waits.spawn(wait_until_free(waiter.clone(), claim.clone()))));
        }
        // Later than every current deadline, because an extend never shortens a grant.
        let deadline = Instant::now() + within;
        for ((holder, _), grants) in self.pairs.iter().zip(grants) {
            let ttl = deadline.saturating_duration_since(Instant::now());
            granted(holder, grants.into_iter().map(|grant| Step::Extend(grant, ttl)).collect()).await?;
        }
        let mut last_told = Duration::ZERO;
        while let Some(at) = waits.join_next().await {
            last_told = last_told.max(lateness(at.map_err(broken)??, deadline, within)?);
        }
        Ok(MassExpiry { first_to_last: ends.first_to_last().await?, last_told })
    }

    /// Makes leases expire one at a time, and returns how late each was.
    async fn expire_singly(&self, run: u32) -> Result<Vec<Duration>, RunError> {
        let (holder, waiter) = &self.pairs[0];
        let mut waits = JoinSet::new();
        for number in 0..ALONE {
            let name = format!("{}{run}/alone/{number}", self.prefix);
            let claim = Claim { ttl: ALONE_TTL, ..default_claim(name, "holder") };
            let asked = Instant::now();
            holder.claim(claim.clone()).await.map_err(broken)?;
            waits.spawn(expiry_lateness(waiter.clone(), claim, asked + ALONE_TTL));
            sleep(ALONE_EVERY).await;
        }
        let mut late = Vec::new();
        while let Some(ended) = waits.join_next().await {
            late.push(ended.map_err(broken)??);
        }
        Ok(late)
    }

    async fn close(self) {
        for (holder, waiter) in self.pairs {
            holder.close().await;
            waiter.close().await;
        }
    }
}

/// A watch that counts expiries. It has its own thread, so that the responses to the waits cannot
/// delay it.
struct ExpiryWatch {
    thread: JoinHandle<Result<Duration, RunError>>,
}

impl ExpiryWatch {
    /// Watches for `count` expiries under `prefix`. Returns once the watch is established.
    async fn watch(connector: Connector, prefix: String, count: usize) -> Result<ExpiryWatch, RunError> {
        let (begun, begins) = oneshot::channel();
        let thread = std::thread::spawn(move || {
            on_one_thread(async {
                let session = connector.session(0, TIMEOUT).await?;
                let watch = api::wire::Watch {
                    namespace: api::NAMESPACE_DEFAULT.to_owned(),
                    prefix: Some(prefix),
                    ..api::wire::Watch::default()
                };
                let mut watcher = session.watch(watch).await.map_err(broken)?;
                let _ = begun.send(());
                let (mut ended, mut times) = (BTreeSet::new(), Vec::new());
                while ended.len() < count {
                    let event = timeout(TIMEOUT, watcher.next()).await;
                    let event = event.map_err(|_| broken(format!("only {} leases ended", ended.len())))?;
                    let Some(event) = event.transpose().map_err(broken)? else { break };
                    let What::Ended(end) = event.what else { continue };
                    if end.why != "expired" || !ended.insert(event.name.clone()) {
                        return Err(RunError::Broken(format!(
                            "{} ended twice, or not by expiry: {end:?}",
                            event.name
                        )));
                    }
                    times.push(Instant::now() - Duration::from_millis(end.ago_ms));
                }
                let (first, last) = (times.iter().min(), times.iter().max());
                Ok(first.zip(last).map(|(first, last)| *last - *first).unwrap_or_default())
            })
        });
        match begins.await {
            Ok(()) => Ok(ExpiryWatch { thread }),
            Err(_) => Err(ExpiryWatch { thread }
                .first_to_last()
                .await
                .err()
                .unwrap_or_else(|| broken("the watch ended"))),
        }
    }

    /// Returns the time from the first expiry to the last.
    async fn first_to_last(self) -> Result<Duration, RunError> {
        let joined = tokio::task::spawn_blocking(|| self.thread.join()).await.map_err(broken)?;
        joined.map_err(|_| broken("the watch's thread panicked"))?
    }
}
