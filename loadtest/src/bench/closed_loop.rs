//! A closed-loop load generator: each holder has its own connection, and sends its next request
//! when the previous one is answered.
//!
//! ```text
//!     holder 1   call ─✓ call ──✓ call ─✓ …
//!     holder 2   call ──✓ call ─✓ …
//!                ├ warm-up ┤├──────── window ────────┤
//!                           responses, latencies and server cost are measured here
//! ```
//!
//! The same loop drives every service through the traits below, so a comparison differs only in the
//! service. All holders run on one thread, which leaves most of the machine to the servers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout_at};

use super::cost::Cost;
use super::rounds::{Round, percentile_names};
use super::{CONCURRENCY, Figure};
use crate::RunError;
use crate::latency::Latencies;

/// How long the loop runs before it is measured.
const WARM_UP: Duration = Duration::from_secs(1);
/// Delay after a failed request.
const PAUSE: Duration = Duration::from_millis(10);

/// A service that can be measured.
pub(super) trait Service {
    /// One holder's connection.
    type Holder: Holder;

    /// Opens the connection of holder `number`.
    async fn connect(&self, number: usize) -> Result<Self::Holder, RunError>;

    /// Lists the held leases under `prefix`, with their tokens.
    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError>;
}

/// One connection to a service, and the leases claimed over it.
pub(super) trait Holder: Sized + 'static {
    /// Claims a free lease.
    async fn claim(&mut self, name: String) -> Result<(), RunError>;

    /// Claims many leases as fast as possible. This is setup, and is not measured.
    async fn claim_all(&mut self, names: Vec<String>) -> Result<(), RunError> {
        for name in names {
            self.claim(name).await?;
        }
        Ok(())
    }

    /// Number of requests needed to extend each of its leases once.
    fn turns(&self) -> usize;

    /// Sends extend request number `turn`, and returns how many leases it extended.
    async fn extend(&mut self, turn: usize) -> Result<usize, RunError>;

    /// The leases that this holder believes it holds, with their tokens.
    fn held_leases(&self) -> Vec<(String, u64)>;

    /// Cleans up and disconnects.
    async fn leave(self) {}
}

/// The operation that holders repeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operation {
    /// Extend this many leases, spread evenly over the holders.
    Extend(usize),
    /// Claim new leases, at most this many per holder.
    Claim(usize),
}

/// The parameters of a round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub(super) operation: Operation,
    pub(super) holders: usize,
    /// Length of the measured window.
    pub(super) seconds: u64,
    /// If set, each extend request to Tenure is a bulk frame of this many leases.
    pub(super) frame: Option<usize>,
}

impl Load {
    /// Runs one round: the setup, the loop, the final check against the service, and the cleanup.
    pub(super) async fn round<S: Service>(self, service: &S, pids: &[u32]) -> Result<Round, RunError> {
        let prefix = super::prefix(if let Operation::Claim(_) = self.operation { "claim" } else { "extend" });
        let connecting = stream::iter(0..self.holders).map(|number| service.connect(number));
        let mut holders: Vec<S::Holder> = connecting.buffered(CONCURRENCY).try_collect().await?;
        if let Operation::Extend(leases) = self.operation {
            let claims = holders.iter_mut().enumerate().map(|(at, holder)| {
                let names = (at..leases).step_by(self.holders).map(|number| format!("{prefix}{number}"));
                holder.claim_all(names.collect())
            });
            stream::iter(claims).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        }
        let lasts = Duration::from_secs(self.seconds);
        let (holders, mut round) = run(holders, self.operation, &prefix, lasts, pids).await?;
        check(service, &holders, &prefix, &mut round).await?;
        for holder in holders {
            holder.leave().await;
        }
        Ok(round)
    }
}

/// Latencies of successful requests, and the number of operations in them.
#[derive(Default)]
struct Responses {
    times: Latencies,
    done: u64,
}

impl Responses {
    fn take(&mut self, time: Duration, done: usize) {
        self.times.record(time);
        self.done += done as u64;
    }
}

/// The counters of a running loop.
struct Counters {
    /// Responses during the warm-up.
    warming: Responses,
    answered: Responses,
    errors: u64,
    why: Option<String>,
    from: Instant,
    until: Instant,
}

impl Counters {
    fn take(&mut self, sent: Instant, answer: Result<usize, RunError>) {
        let now = Instant::now();
        match answer {
            Ok(done) if now < self.from => self.warming.take(now - sent, done),
            Ok(done) if now <= self.until => self.answered.take(now - sent, done),
            Ok(_) => {}
            Err(error) => {
                self.errors += 1;
                self.why.get_or_insert_with(|| error.to_string());
            }
        }
    }
}

/// Runs the warm-up and then the measured window. Must run in a `LocalSet`. `pids` are the server
/// processes.
///
/// If the work ends early, so does the window. If it ends during the warm-up, the warm-up is
/// reported.
async fn run<H: Holder>(
    holders: Vec<H>,
    operation: Operation,
    prefix: &str,
    lasts: Duration,
    pids: &[u32],
) -> Result<(Vec<H>, Round), RunError> {
    let mut start = WindowStart { begun: Instant::now(), before: Cost::baseline(pids) };
    let from = start.begun + WARM_UP;
    let until = from + lasts;
    let (warming, answered) = (Responses::default(), Responses::default());
    let counters = Counters { warming, answered, errors: 0, why: None, from, until };
    let counters = Rc::new(RefCell::new(counters));
    let mut loops = JoinSet::new();
    for (number, holder) in holders.into_iter().enumerate() {
        let prefix = format!("{prefix}{number}/");
        loops.spawn_local(work(holder, operation, prefix, Rc::clone(&counters)));
    }
    let mut all_back = pin!(loops.join_all());
    let mut back = done_by(&mut all_back, from).await;
    let warmed_up = back.is_none();
    if warmed_up {
        start = WindowStart { begun: Instant::now(), before: Cost::baseline(pids) };
        back = done_by(&mut all_back, until).await;
    }
    // Sample the cost before waiting for the last responses.
    let (ended, after) = (Instant::now(), Cost::of(pids));
    let back = match back {
        Some(back) => back,
        None => all_back.await,
    };
    let round = counters.borrow().round(warmed_up, &start, ended, after.as_ref())?;
    Ok((back, round))
}

/// Returns the future's output if it completes by `time`.
async fn done_by<F: Future + Unpin>(future: F, time: Instant) -> Option<F::Output> {
    timeout_at(time.into(), future).await.ok()
}

/// The start of the measured window, and the servers' resource usage at that time.
struct WindowStart {
    begun: Instant,
    before: Option<Cost>,
}

impl Counters {
    fn round(
        &self,
        warmed_up: bool,
        start: &WindowStart,
        ended: Instant,
        after: Option<&Cost>,
    ) -> Result<Round, RunError> {
        let Responses { times, done } = if warmed_up { &self.answered } else { &self.warming };
        if *done == 0 {
            let why = self.why.as_deref().unwrap_or("no request was answered: increase --seconds");
            return Err(RunError::Broken(format!("no operation succeeded: {why}")));
        }
        let mut round = Round { errors: self.errors, why: self.why.clone(), ..Round::default() };
        round.add("ops_per_s", Figure::Number(*done as f64 / (ended - start.begun).as_secs_f64()));
        round.add_percentiles(percentile_names!(""), times);
        if let (Some(before), Some(after)) = (&start.before, after) {
            let micros = after.cpu_since(before).as_secs_f64() * 1e6;
            round.add("server_cpu_us_per_op", Figure::Number(micros / *done as f64));
            round.add_memory(after);
        }
        Ok(round)
    }
}

async fn work<H: Holder>(
    mut holder: H,
    operation: Operation,
    prefix: String,
    counters: Rc<RefCell<Counters>>,
) -> H {
    let until = counters.borrow().until;
    let each = holder.turns();
    let turns = match operation {
        Operation::Extend(_) if each == 0 => 0,
        Operation::Extend(_) => usize::MAX,
        Operation::Claim(most) => most,
    };
    for turn in 0..turns {
        let sent = Instant::now();
        if sent >= until {
            break;
        }
        let answer = match operation {
            Operation::Extend(_) => holder.extend(turn % each).await,
            Operation::Claim(_) => holder.claim(format!("{prefix}{turn}")).await.map(|()| 1),
        };
        let failed = answer.is_err();
        counters.borrow_mut().take(sent, answer);
        if failed {
            sleep(PAUSE).await;
        }
    }
    holder
}

/// Counts a lease as lost unless the service lists it under its holder's token.
async fn check<S: Service>(
    service: &S,
    holders: &[S::Holder],
    prefix: &str,
    round: &mut Round,
) -> Result<(), RunError> {
    let held = service.held(prefix).await?;
    for (name, token) in holders.iter().flat_map(Holder::held_leases) {
        round.leases_checked += 1;
        round.lost += u64::from(held.get(&name) != Some(&token));
    }
    Ok(())
}
