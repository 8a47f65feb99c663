//! Measures how a leader crash, or a wave of reconnects, affects holders.
//!
//! ```text
//!     each session   extend ✓ extend ✓ extend · · · · · · · ✓ extend ✓
//!                                      ▲                    ▲
//!                              kill -9 the leader           └ gap_ms: response to response
//!     one lease      claimed ──────────┼──────────── deadline ─▶ waiter notified
//!                                                       late_ms
//! ```
//!
//! Each session holds up to 100 leases and extends them round-robin, one at a time. The *gap* is
//! the longest time that any session went without a response. It includes the lost connection, the
//! election, the new leader's first entries and the pause between two extends.
//!
//! On a slow disk, one round of extends can outlast the ttl, and the benchmark itself would lose
//! leases. So a lease that has used half of its ttl is extended before its turn.
//!
//! `new_leader_ms` runs from the kill until a member reports that it leads and is ready.
//!
//! One more lease is never extended, and reaches its deadline while there is no leader. `late_ms`
//! runs from its holder's deadline to the response to a wait. The killed member restarts and
//! catches up before the next kill.
//!
//! Optionally, waiters queue for each lease, each on its own connection. None of them may receive a
//! grant. In a wave of reconnects, a third of them disconnect and return, which should cause no
//! election.
//!
//! A lease counts as lost unless it is held under its original token at the end. The benchmark
//! checks that the unextended lease is never free before its holder's deadline.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum, value_parser};
use futures_util::future::join_all;
use loadtest::connector::Connector;
use loadtest::latency::Latencies;
use loadtest::servers::cluster::{Cluster, ServerOptions};
use loadtest::{RunError, broken};
use serde::Serialize;
use tenure_client::{Claim, Error, Grant, Options, Session, Step};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use super::requests::{default_claim, expiry_lateness, granted};
use super::waiters::{HOME_AFTER, WaiterPool};
use super::{Figure, Report, count, on_two_threads};

/// Leases per session.
const SESSION_LEASES: usize = 100;
/// Delay between two extends of a session.
const PAUSE: Duration = Duration::from_millis(10);
const TTL: Duration = Duration::from_secs(15);
/// The ttl of the unextended lease. It runs out while there is no leader, or soon after.
const SHORT: Duration = Duration::from_secs(1);
/// Timeout of a request, including retries.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before each kill. Every session returns to its preferred member, so the runs are
/// independent.
const QUIET: Duration = Duration::from_secs(3);
/// Delay between two waves of reconnects.
const BETWEEN_WAVES: Duration = Duration::from_secs(5);
/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Failover {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "4000", value_parser = count(200..=100_000))]
    pub(crate) leases: usize,
    /// Clients per lease, each with its own connection: one holds it and the rest wait.
    #[arg(long, value_name = "N", default_value = "1", value_parser = count(1..=10))]
    pub(crate) holders: usize,
    /// The fault to inject.
    #[arg(long, default_value = "kill")]
    pub(crate) fault: Fault,
    /// Number of faults to inject. Each takes about six seconds, or as long as the reconnects need.
    #[arg(long, value_name = "N", default_value = "10", value_parser = value_parser!(u32).range(1..=10_000))]
    pub(crate) runs: u32,
    /// Number of members in the temporary cluster: 3, 5 or 7.
    #[arg(long, value_name = "N", default_value = "3")]
    pub(crate) members: u64,
}

/// A fault to inject into the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Fault {
    /// Kill the leader and restart it.
    Kill,
    /// Disconnect a third of the waiters, which then reconnect.
    Reconnect,
}

impl fmt::Display for Failover {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fault = match self.fault {
            Fault::Kill => "kills of the leader of",
            Fault::Reconnect => "waves of reconnects at",
        };
        write!(f, "{} {fault} {} members, ", self.runs, self.members)?;
        write!(f, "with {} leases held", self.leases)?;
        match self.holders - 1 {
            0 => Ok(()),
            waiting => write!(f, " and {waiting} waiting for each"),
        }
    }
}

/// Runs the benchmark on a temporary cluster.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(failover: Failover, options: &ServerOptions) -> Result<Report<Failover>, RunError> {
    if failover.members == 1 {
        return Err(RunError::Invalid("a single member cannot fail over: use --members 3, 5 or 7".into()));
    }
    if failover.fault == Fault::Reconnect && failover.holders == 1 {
        return Err(RunError::Invalid(
            "there are no waiters to reconnect: use --holders 3 for two waiters per lease".into(),
        ));
    }
    let mut cluster = Cluster::start(failover.members, options)?;
    let connector = cluster.connector().clone();
    let [mut gap, mut late, mut new_leader] = <[Latencies; 3]>::default();
    let (lost, granted, connections, elections) = on_two_threads(async {
        let fleet = Fleet::claim(failover.leases, &connector).await?;
        let mut pool =
            WaiterPool::start(0..failover.leases, failover.holders - 1, lease, &connector, TIMEOUT).await?;
        let connections = (fleet.extenders.len() + pool.len()) as u64;
        let before = tokio::task::block_in_place(|| cluster.term())?;
        for run in 0..failover.runs {
            match failover.fault {
                Fault::Kill => {
                    sleep(QUIET).await;
                    let leader = tokio::task::block_in_place(|| cluster.leader())?;
                    fleet.reset_gaps();
                    let short = fleet.start_expiry(run).await?;
                    let killed = cluster.kill(&leader)?;
                    tokio::task::block_in_place(|| cluster.leader())?;
                    new_leader.record(killed.elapsed());
                    gap.record(fleet.recover(killed).await?);
                    late.record(short.await.map_err(broken)??);
                    tokio::task::block_in_place(|| cluster.wait_for_restart(&leader))?;
                }
                Fault::Reconnect => {
                    sleep(BETWEEN_WAVES).await;
                    fleet.reset_gaps();
                    pool.reconnect_wave(run as usize).await?;
                    gap.record(fleet.recover(Instant::now()).await?);
                }
            }
        }
        let elections = tokio::task::block_in_place(|| cluster.term())? - before;
        let granted = pool.close().await;
        let lost = fleet.lost().await?;
        if granted > lost {
            return Err(RunError::Broken(format!(
                "{granted} waiters received a grant, but only {lost} leases were lost"
            )));
        }
        Ok((lost, granted, connections, elections))
    })?;
    let mut checked = vec![
        format!("of {} leases, all but {lost} are held under their original tokens", failover.leases),
        format!("waiters received {granted} grants"),
    ];
    if failover.fault == Fault::Kill {
        checked.push("the unextended lease was never free before its deadline".to_owned());
    }
    let mut figures = BTreeMap::from([
        ("gap_ms", Figure::percentiles(&gap)),
        ("lost", Figure::Count(lost)),
        ("connections", Figure::Count(connections)),
    ]);
    // With PostgreSQL, terms follow the clock, so their difference is not the number of elections.
    if options.store.is_none() {
        figures.insert("elections", Figure::Count(elections));
    }
    if failover.fault == Fault::Kill {
        figures.insert("new_leader_ms", Figure::percentiles(&new_leader));
        figures.insert("late_ms", Figure::percentiles(&late));
    }
    Ok(Report::new("failover", failover, cluster.environment(), figures, checked))
}

fn lease(number: usize) -> String {
    format!("bench/failover/{number}")
}

/// All holders.
struct Fleet {
    extenders: Vec<Extender>,
}

/// One session, which extends its leases in turn.
struct Extender {
    session: Session,
    grants: Vec<Grant>,
    state: Arc<ExtenderState>,
    task: JoinHandle<()>,
}

/// State shared with a session's extend loop.
#[derive(Default)]
struct ExtenderState {
    progress: Mutex<Progress>,
    stop: AtomicBool,
}

#[derive(Default)]
struct Progress {
    /// When the last successful extend was sent, and when it was answered.
    sent: Option<Instant>,
    answered: Option<Instant>,
    /// The longest time between two responses.
    gap: Duration,
    /// The session has lost a lease and stopped extending.
    is_over: bool,
}

impl Progress {
    fn record(&mut self, sent: Instant, answered: Instant) {
        let before = self.answered.replace(answered).unwrap_or(sent);
        self.gap = self.gap.max(answered - before);
        self.sent = Some(sent);
    }
}

impl ExtenderState {
    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Fleet {
    /// Claims all leases, with the sessions spread evenly over the members.
    async fn claim(leases: usize, connector: &Connector) -> Result<Fleet, RunError> {
        let mut extenders = Vec::new();
        for first in (0..leases).step_by(SESSION_LEASES) {
            let options = Options { home_after: HOME_AFTER, ..connector.options(extenders.len(), TIMEOUT) };
            let session = Session::connect(options).await.map_err(broken)?;
            let claim = |number| Claim { ttl: TTL, ..default_claim(lease(number), "holder") };
            let steps = (first..leases.min(first + SESSION_LEASES)).map(|number| Step::Claim(claim(number)));
            let grants = granted(&session, steps.collect()).await?;
            extenders.push(Extender::start(session, grants));
        }
        Ok(Fleet { extenders })
    }

    /// Claims a lease that is never extended. The returned task measures how late it expires.
    async fn start_expiry(&self, run: u32) -> Result<JoinHandle<Result<Duration, RunError>>, RunError> {
        let [holder, .., waiter] = self.extenders.as_slice() else {
            return Err(RunError::Invalid("at least two sessions are needed: use more --leases".into()));
        };
        let claim = Claim { ttl: SHORT, ..default_claim(format!("bench/short/{run}"), "holder") };
        let deadline = Instant::now() + SHORT;
        holder.session.claim(claim.clone()).await.map_err(broken)?;
        Ok(tokio::spawn(expiry_lateness(waiter.session.clone(), claim, deadline)))
    }

    /// Forgets the gaps so far.
    fn reset_gaps(&self) {
        self.extenders.iter().for_each(|extender| extender.state.progress().gap = Duration::ZERO);
    }

    /// Waits until each session has completed an extend sent after `killed`. Returns the longest
    /// gap.
    async fn recover(&self, killed: Instant) -> Result<Duration, RunError> {
        let mut longest = Duration::ZERO;
        for extender in &self.extenders {
            let is_over = || {
                let progress = extender.state.progress();
                progress.sent.is_some_and(|sent| sent > killed) || progress.is_over
            };
            while !is_over() {
                if killed.elapsed() > TIMEOUT {
                    return Err(RunError::Broken(format!("a session had no extend for {TIMEOUT:?}")));
                }
                sleep(PAUSE).await;
            }
            longest = longest.max(extender.state.progress().gap);
        }
        Ok(longest)
    }

    /// Counts the leases that are no longer held under their original tokens.
    async fn lost(self) -> Result<u64, RunError> {
        let mut lost = 0;
        for extender in self.extenders {
            // The extends continue, because on a slow disk these reads can outlast the ttl.
            for grant in &extender.grants {
                let lease = extender.session.get(grant.namespace(), grant.name()).await;
                let held = lease.map_err(broken)?.held;
                let is_lost = held.is_none_or(|held| held.token != grant.token()) || !grant.is_held();
                lost += u64::from(is_lost);
            }
            extender.state.stop.store(true, Ordering::Release);
            let ended = timeout(TIMEOUT, extender.task).await;
            ended
                .map_err(|_| RunError::Broken("a session did not end".into()))?
                .map_err(std::io::Error::from)?;
            extender.session.close().await;
        }
        Ok(lost)
    }
}

impl Extender {
    fn start(session: Session, grants: Vec<Grant>) -> Extender {
        let state = Arc::new(ExtenderState::default());
        let task = tokio::spawn(extend_in_turn(session.clone(), grants.clone(), Arc::clone(&state)));
        Extender { session, grants, state, task }
    }
}

async fn extend_in_turn(session: Session, grants: Vec<Grant>, state: Arc<ExtenderState>) {
    let mut turns = grants.iter().cycle().peekable();
    while let Some(next) = turns.next() {
        let mut extends = vec![extend(&session, next, &state)];
        while extends.len() < grants.len()
            && let Some(urgent) = turns.next_if(|grant| grant.remaining() < TTL / 2)
        {
            extends.push(extend(&session, urgent, &state));
        }
        join_all(extends).await;
        if state.progress().is_over || state.stop.load(Ordering::Acquire) {
            return;
        }
        sleep(PAUSE).await;
    }
}

async fn extend(session: &Session, grant: &Grant, state: &ExtenderState) {
    let sent = Instant::now();
    match session.extend(grant, TTL).await {
        Ok(_) => state.progress().record(sent, Instant::now()),
        Err(Error::Refused(_)) => state.progress().is_over = true,
        // The next extend will show whether the lease is still held.
        Err(Error::Unavailable(_) | Error::Unknown(_)) => {}
    }
}
