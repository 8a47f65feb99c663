//! A closed-loop load generator: each holder sends its next request when the previous one is
//! answered. With a rate, it also waits until the request is due.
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
use std::io;
use std::os::fd::AsFd;
use std::pin::pin;
use std::rc::Rc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt, TryStreamExt};
use loadtest::RunError;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use tenure_client::Grant;
use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::task::coop::consume_budget;
use tokio::time::{sleep, sleep_until, timeout_at};

use super::CONCURRENCY;
use super::rounds::Round;
use super::window::Window;

/// The default ttl. It is long enough that no lease expires between two extends.
const TTL: Duration = Duration::from_secs(3_600);
/// How long the loop runs before it is measured.
const WARM_UP: Duration = Duration::from_secs(1);
/// With a rate: how long after the window holders may still send overdue requests.
const CATCH_UP: Duration = Duration::from_secs(1);
/// Delay after a failed request.
const PAUSE: Duration = Duration::from_millis(10);

/// A service that can be measured.
pub(super) trait Service {
    /// Its client.
    type Holder: Holder;

    /// Creates holder `number`, whose leases have this ttl. It uses the connection of `shared`, or
    /// else opens its own.
    async fn connect(
        &self,
        number: usize,
        ttl: Duration,
        shared: Option<&Self::Holder>,
    ) -> Result<Self::Holder, RunError>;

    /// Lists the held leases under `prefix`, with their tokens.
    async fn held(&self, prefix: &str) -> Result<BTreeMap<String, u64>, RunError>;
}

/// A client of a service, and its leases.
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

    /// Starts the client's own keep-alive for the newest lease, and returns its grant. Returns
    /// `None` if the client has no such feature.
    fn keep_newest(&self) -> Option<Grant> {
        None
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
    /// Keep this many leases alive. `keep_alive` runs this load instead of the closed loop.
    Hold(usize),
}

/// The parameters of a round.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub(super) operation: Operation,
    pub(super) holders: usize,
    /// The connections that holders share: `1 <= connections <= holders`.
    pub(super) connections: usize,
    /// Leases to extend each second. Without it, holders do not pause.
    pub(super) rate: Option<u32>,
    /// The ttl of every lease.
    pub(super) ttl: Duration,
    /// Length of the measured window.
    pub(super) seconds: u64,
    /// If set, each extend request to Tenure is a bulk frame of this many leases.
    pub(super) frame: Option<usize>,
}

impl Load {
    /// A load at full speed, with a connection for each holder and a request for each operation.
    pub(super) fn new(operation: Operation, holders: usize, seconds: u64) -> Load {
        Load { operation, holders, connections: holders, rate: None, ttl: TTL, seconds, frame: None }
    }

    /// Runs one round: the setup, the loop, the final check against the service, and the cleanup.
    pub(super) async fn round<S: Service>(self, service: &S, pids: &[u32]) -> Result<Round, RunError> {
        let prefix = super::prefix(if let Operation::Claim(_) = self.operation { "claim" } else { "extend" });
        let mut holders = self.connect(service).await?;
        if let Operation::Extend(leases) = self.operation {
            let claims = holders.iter_mut().enumerate().map(|(at, holder)| {
                let names = (at..leases).step_by(self.holders).map(|number| format!("{prefix}{number}"));
                holder.claim_all(names.collect())
            });
            stream::iter(claims).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        }
        let (holders, mut round) = self.run(holders, &prefix, pids).await?;
        round.check(&service.held(&prefix).await?, holders.iter().flat_map(Holder::held_leases));
        for holder in holders {
            holder.leave().await;
        }
        Ok(round)
    }

    /// Connects all holders.
    pub(super) async fn connect<S: Service>(self, service: &S) -> Result<Vec<S::Holder>, RunError> {
        let owners = stream::iter(0..self.connections).map(|number| service.connect(number, self.ttl, None));
        let mut holders: Vec<_> = owners.buffered(CONCURRENCY).try_collect().await?;
        let others = stream::iter(self.connections..self.holders)
            .map(|number| service.connect(number, self.ttl, Some(&holders[number % self.connections])));
        let others: Vec<_> = others.buffered(CONCURRENCY).try_collect().await?;
        holders.extend(others);
        Ok(holders)
    }

    /// Converts the rate of leases into a schedule of requests, which may extend many leases each.
    fn pace(self, holders: &[impl Holder]) -> Option<Pace> {
        let Operation::Extend(leases) = self.operation else { return None };
        let requests: usize = holders.iter().map(Holder::turns).sum();
        Some(Pace::new(f64::from(self.rate?) * requests as f64 / leases as f64, holders.len()))
    }

    /// Runs the warm-up and then the measured window. Must run in a `LocalSet`. `pids` are the
    /// server processes.
    ///
    /// If the claims run out, the window ends early. If they do so during the warm-up, the warm-up
    /// is reported.
    async fn run<H: Holder>(
        self,
        holders: Vec<H>,
        prefix: &str,
        pids: &[u32],
    ) -> Result<(Vec<H>, Round), RunError> {
        let window = RefCell::new(Window::open(pids));
        let from = Instant::now() + WARM_UP;
        let until = from + Duration::from_secs(self.seconds);
        let (operation, pace) = (self.operation, self.pace(&holders));
        let state = Rc::new(LoopState { operation, pace, until, window, round: RefCell::default() });
        let mut tasks = JoinSet::new();
        for (number, holder) in holders.into_iter().enumerate() {
            tasks.spawn_local(Rc::clone(&state).work(holder, number, format!("{prefix}{number}/")));
        }
        let mut tasks = pin!(tasks.join_all());
        let finished = if let Some(pace) = &state.pace {
            let measure = async {
                sleep_until(from.into()).await;
                state.window.replace(Window::open(pids));
                sleep_until(until.into()).await;
                // Every request that was due in the window counts, however late its response is.
                Ok(tasks.as_mut().await)
            };
            Some(tokio::try_join!(measure, pace.wake_holders(until))?.0)
        } else if let Ok(holders) = timeout_at(from.into(), &mut tasks).await {
            Some(holders)
        } else {
            state.window.replace(Window::open(pids));
            timeout_at(until.into(), &mut tasks).await.ok()
        };
        state.window.borrow().report(pids, &mut state.round.borrow_mut())?;
        let holders = match finished {
            Some(holders) => holders,
            None => tasks.await,
        };
        Ok((holders, state.round.take()))
    }
}

/// The state that the holders of a running loop share.
struct LoopState {
    operation: Operation,
    pace: Option<Pace>,
    /// The end of the measured window.
    until: Instant,
    /// The warm-up at first, and then the measured window.
    window: RefCell<Window>,
    /// Collects errors from the start of the warm-up until the last response.
    round: RefCell<Round>,
}

impl LoopState {
    /// The loop of holder `number`.
    async fn work<H: Holder>(self: Rc<Self>, mut holder: H, number: usize, prefix: String) -> H {
        let each = holder.turns();
        let turns = match self.operation {
            Operation::Claim(most) => most,
            _ if each == 0 => 0,
            _ => usize::MAX,
        };
        for turn in 0..turns {
            let mut sent = Instant::now();
            let due = self.pace.as_ref().map(|pace| pace.due(number, turn));
            if due.unwrap_or(sent) >= self.until {
                break;
            }
            if let (Some(pace), Some(due)) = (&self.pace, due) {
                if sent > self.until + CATCH_UP {
                    self.window.borrow_mut().record_unsent(sent - due);
                    continue;
                }
                pace.wait(number, due).await;
                sent = Instant::now();
            }
            let response = match self.operation {
                Operation::Extend(_) | Operation::Hold(_) => holder.extend(turn % each).await,
                Operation::Claim(_) => holder.claim(format!("{prefix}{turn}")).await.map(|()| 1),
            };
            match response {
                Ok(operations) => self.window.borrow_mut().record(due, sent, operations),
                Err(error) => {
                    self.round.borrow_mut().add_error(&error);
                    sleep(PAUSE).await;
                }
            }
        }
        holder
    }
}

// Spaces requests evenly in time. Request `n` is due at `start + n / rate`, and holders take turns.
//
// The schedule does not depend on responses. Latency counts from the due time, so a stall of the
// service shows in every request that it delayed (no coordinated omission).
//
// tokio's timers round up to a millisecond, which is as long as the latencies to be measured. A
// timerfd wakes the holders' thread instead.

/// The schedule of all holders.
pub(super) struct Pace {
    start: Instant,
    requests_per_s: f64,
    /// One for each holder.
    alarms: Vec<Notify>,
}

impl Pace {
    /// A schedule that starts now.
    pub(super) fn new(requests_per_s: f64, holders: usize) -> Pace {
        Pace { start: Instant::now(), requests_per_s, alarms: (0..holders).map(|_| Notify::new()).collect() }
    }

    /// The time at which a holder's request number `turn` is due.
    pub(super) fn due(&self, holder: usize, turn: usize) -> Instant {
        let request = turn * self.alarms.len() + holder;
        self.start + Duration::from_secs_f64(request as f64 / self.requests_per_s)
    }

    /// Waits until one of the holder's due times. [`Pace::wake_holders`] must be running.
    pub(super) async fn wait(&self, holder: usize, due: Instant) {
        while Instant::now() < due {
            self.alarms[holder].notified().await;
        }
    }

    /// Wakes each holder at each of its due times before `end`.
    pub(super) async fn wake_holders(&self, end: Instant) -> io::Result<()> {
        let timer =
            TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC)?;
        // A pipe's receiver can poll any descriptor. `AsyncFd` would need `unsafe`.
        let mut expirations = pipe::Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
        let holders = self.alarms.len();
        let requests = (0..).map(|n| (n % holders, self.due(n % holders, n / holders)));
        for (holder, due) in requests.take_while(|(_, due)| *due < end) {
            let delay = due.saturating_duration_since(Instant::now());
            if delay.is_zero() {
                // Let the holders run even if this loop never catches up.
                consume_budget().await;
            } else {
                timer.set(Expiration::OneShot(delay.into()), TimerSetTimeFlags::empty())?;
                expirations.read_u64().await?;
            }
            self.alarms[holder].notify_one();
        }
        Ok(())
    }
}
