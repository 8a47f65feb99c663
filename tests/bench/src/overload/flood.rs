//! The flood: claims of new leases, first at the saturation rate and then above it.
//!
//! The flood shares a machine with the servers, so it must be cheap. It sends bulk frames over bare
//! WebSockets, because a client session would track every lease. Unlike a real program, it never
//! retries: only the first response counts.
//!
//! The flood's threads have normal priority. At a low priority they would run only while the servers
//! are idle: they would send in bursts, and count their own wait for a processor as latency.
//!
//! ```text
//!   timer ── due frames, round-robin ──▶ writer tasks ──▶ server ──▶ reader tasks ──▶ counters
//! ```

mod connection;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use loadtest::connector::Connector;
use loadtest::latency::Latencies;
use loadtest::{RunError, broken, on_one_thread};
use tokio::task::JoinSet;
use tokio::time::{Instant as Tick, sleep, sleep_until};

use self::connection::{Connection, FrameOutcome};

/// Two threads, so that one core does not limit the offered load.
const THREADS: usize = 2;
/// Frames in flight per connection in the closed loop.
const FRAMES_IN_FLIGHT: usize = 2;
/// A claim's deadline: the service's own default.
pub(super) const WITHIN: Duration = Duration::from_secs(5);
/// How long a response is awaited. This exceeds the deadline, so that late rejections are counted.
const RESPONSE_WITHIN: Duration = WITHIN.saturating_mul(2);
const WARM_UP: Duration = Duration::from_secs(1);
/// Interval at which due frames are sent.
const TICK: Duration = Duration::from_millis(2);
/// Maximum claims in flight per thread. It bounds memory if a member stops responding.
const IN_FLIGHT_MAX: usize = 500_000;

/// The parameters of the flood.
#[derive(Clone)]
pub(super) struct Flood {
    pub(super) connector: Connector,
    pub(super) claimers: usize,
    /// Claims per frame.
    pub(super) frame: usize,
    pub(super) prefix: String,
}

/// The outcomes of the offered claims.
#[derive(Default)]
pub(super) struct FloodResults {
    tokens: Vec<u64>,
    /// Claims rejected as `overloaded`.
    pub(super) overloaded: u64,
    /// Rejections that arrived after the deadline.
    pub(super) too_late: u64,
    /// Rejections without `retry_after_ms`.
    pub(super) without_retry_after: u64,
    /// Claims with no definite outcome within the deadline.
    pub(super) timed_out: u64,
    /// Claims with any other error.
    pub(super) failed: u64,
    pub(super) why: Option<String>,
    pub(super) claims: Latencies,
    pub(super) refusals: Latencies,
    sent: u64,
    lasted: Duration,
}

impl FloodResults {
    /// Number of granted claims.
    pub(super) fn done(&self) -> u64 {
        self.tokens.len() as u64
    }

    /// Claims sent per second.
    pub(super) fn per_s(&self) -> f64 {
        self.sent as f64 / self.lasted.as_secs_f64().max(f64::MIN_POSITIVE)
    }

    /// Number of distinct tokens granted.
    pub(super) fn distinct_tokens(&self) -> u64 {
        let mut tokens = self.tokens.clone();
        tokens.sort_unstable();
        tokens.dedup();
        tokens.len() as u64
    }

    /// Records the response to a frame.
    fn take(&mut self, took: Duration, answered: FrameOutcome) {
        let FrameOutcome { granted, overloaded, without_retry_after, other } = answered;
        let late = took > WITHIN;
        granted.iter().for_each(|_| self.claims.record(took));
        if late {
            self.timed_out += granted.len() as u64;
        } else {
            self.tokens.extend(granted);
        }
        (0..overloaded).for_each(|_| self.refusals.record(took));
        self.overloaded += overloaded;
        self.too_late += if late { overloaded } else { 0 };
        self.without_retry_after += without_retry_after;
        for (code, why) in other {
            match code.as_str() {
                "unknown" => self.timed_out += 1,
                _ => self.failed += 1,
            }
            self.why.get_or_insert(why);
        }
    }

    fn add(mut self, other: FloodResults) -> FloodResults {
        self.tokens.extend(other.tokens);
        self.overloaded += other.overloaded;
        self.too_late += other.too_late;
        self.without_retry_after += other.without_retry_after;
        self.timed_out += other.timed_out;
        self.failed += other.failed;
        self.why = self.why.or(other.why);
        self.claims.add(&other.claims);
        self.refusals.add(&other.refusals);
        self.sent += other.sent;
        self.lasted = self.lasted.max(other.lasted);
        self
    }
}

impl Flood {
    /// Measures grants per second with a fixed number of claims in flight.
    pub(super) fn saturate(&self, lasts: Duration) -> Result<f64, RunError> {
        let granted = self.on_threads(|connections| async move {
            let from = Instant::now() + WARM_UP;
            let until = from + lasts;
            let granted = Rc::new(Cell::new(0_u64));
            let mut loops = JoinSet::new();
            for connection in (0..FRAMES_IN_FLIGHT).flat_map(|_| connections.clone()) {
                let granted = Rc::clone(&granted);
                loops.spawn_local(async move {
                    while Instant::now() < until {
                        let Some(answered) = connection.claim(WITHIN).await else { break };
                        let now = Instant::now();
                        if from <= now && now <= until {
                            granted.set(granted.get() + answered.granted.len() as u64);
                        }
                        if answered.granted.is_empty() {
                            sleep(TICK).await;
                        }
                    }
                });
            }
            while loops.join_next().await.is_some() {}
            Ok(granted.get())
        })?;
        let all: u64 = granted.into_iter().sum();
        match all {
            0 => Err(broken("no claim was granted: is the cluster overloaded already?")),
            all => Ok(all as f64 / lasts.as_secs_f64()),
        }
    }

    /// Sends `per_s` claims a second regardless of the responses. Then waits until each is answered
    /// or has timed out.
    pub(super) fn offer(&self, per_s: f64, lasts: Duration) -> Result<FloodResults, RunError> {
        let each = per_s / THREADS as f64;
        let parts = self.on_threads(|connections| offer(connections, (each, self.frame), lasts))?;
        Ok(parts.into_iter().fold(FloodResults::default(), FloodResults::add))
    }

    /// Runs `what` on each thread, with that thread's share of the connections.
    fn on_threads<T: Send, F: Future<Output = Result<T, RunError>>>(
        &self,
        what: impl Fn(Vec<Connection>) -> F + Sync,
    ) -> Result<Vec<T>, RunError> {
        let each = self.claimers.div_ceil(THREADS);
        let one = |thread: usize| {
            on_one_thread(async {
                let mut connections = Vec::new();
                for number in thread * each..(thread + 1) * each {
                    let endpoint = &self.connector.endpoints[number % self.connector.endpoints.len()];
                    // Leases of the previous phase are still held. The timestamp makes the names
                    // unique.
                    let prefix = format!("{}{number}/{:x}/", self.prefix, loadtest::clock::now().0);
                    connections.push(Connection::open(endpoint, prefix, self.frame).await?);
                }
                what(connections).await
            })
        };
        std::thread::scope(|scope| {
            let one = &one;
            let threads: Vec<_> = (0..THREADS).map(|thread| scope.spawn(move || one(thread))).collect();
            let joined = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
            joined.map(|ended| ended.map_err(|_| broken("a flood thread panicked"))?).collect()
        })
    }
}

async fn offer(
    connections: Vec<Connection>,
    (per_s, frame): (f64, usize),
    lasts: Duration,
) -> Result<FloodResults, RunError> {
    let offered = Rc::new(RefCell::new(FloodResults::default()));
    let mut calls = JoinSet::new();
    let begun = Instant::now();
    let mut sent = 0_u64;
    while begun.elapsed() < lasts {
        let due = (begun.elapsed().as_secs_f64() * per_s / frame as f64) as u64;
        while sent < due && calls.len() < IN_FLIGHT_MAX / frame {
            let connection = connections[sent as usize % connections.len()].clone();
            let offered = Rc::clone(&offered);
            calls.spawn_local(async move {
                let asked = Instant::now();
                let answered = connection.claim(RESPONSE_WITHIN).await;
                let mut offered = offered.borrow_mut();
                match answered {
                    Some(answered) => offered.take(asked.elapsed(), answered),
                    None => offered.timed_out += frame as u64,
                }
            });
            sent += 1;
        }
        while calls.try_join_next().is_some() {}
        sleep_until(Tick::now() + TICK).await;
    }
    let lasted = begun.elapsed();
    while calls.join_next().await.is_some() {}
    let mut offered = offered.replace(FloodResults::default());
    (offered.sent, offered.lasted) = (sent * frame as u64, lasted);
    Ok(offered)
}
