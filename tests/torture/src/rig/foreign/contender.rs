//! The workload of a foreign client, and the history that it leaves.
//!
//! A client that answers "held" believed so at some time after the question was sent. Its belief
//! has no gaps, so it lasted at least from the grant's arrival until that question. The history has
//! this interval, and so every recorded overlap is real.

use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use torture::history::{Answer, BeliefUpdate, Call, ClientKind, Doubt, Fact, Nanos};

use super::lock::{COOLDOWN, Client, Mode, Request, TTL};
use crate::clock;
use crate::recorder::Recorder;
use crate::workload::leases;

const MS: Nanos = 1_000_000;
/// The interval between two questions whether a lease is held.
const POLL: Duration = Duration::from_millis(20);
/// How long a call waits in the queue.
const PATIENCE: Duration = Duration::from_secs(3);
/// How long a keeper holds a lease: more than two ttls, while Rust clients queue for it.
const KEEP: Duration = Duration::from_secs(7);
/// The contenders of each kind. The first is a keeper, and the others take the modes in turn.
const CONTENDERS: usize = 3;
/// The holds of `tenure.sync`, whose background thread adopts a hold after 500 to 600 ms.
const AROUND_ADOPTION_MS: Range<u64> = 420..620;
/// A library rounds its cooldown, and its clock may be coarse.
const COOLDOWN_ROUNDING: Nanos = 20 * MS;

/// What all contenders share.
pub(super) struct Context {
    recorder: Recorder,
    seed: u64,
    /// Counts the contenders, so that each has a new name.
    started: AtomicU64,
    pub(super) stopping: AtomicBool,
}

impl Context {
    pub(super) fn new(recorder: Recorder, seed: u64) -> Context {
        Context { recorder, seed, started: AtomicU64::new(0), stopping: AtomicBool::new(false) }
    }

    /// Runs the contenders of a client until it dies or the run ends.
    pub(super) fn contend(&self, kind: ClientKind, client: &impl Client) -> io::Result<()> {
        std::thread::scope(|scope| {
            let start = |index| scope.spawn(move || self.run(kind, client, index));
            let threads: Vec<_> = (0..CONTENDERS).map(start).collect();
            let panicked = |_| io::Error::other(format!("a contender of {kind} panicked"));
            threads.into_iter().try_for_each(|thread| thread.join().map_err(panicked)?)
        })
    }

    fn run<C: Client>(&self, kind: ClientKind, client: &C, index: usize) -> io::Result<()> {
        let number = self.started.fetch_add(1, Ordering::Relaxed);
        let mut rng = StdRng::seed_from_u64(self.seed ^ (number << 32));
        let mut turn = 3 * index;
        while client.is_alive() && !self.stopping.load(Ordering::Acquire) {
            turn += 1;
            let (mode, names) = match turn % 6 {
                _ if index == 0 => (Mode::Wait, vec![leases::plain(&mut rng)]),
                0 if kind.has_pools_and_sets() => {
                    (Mode::Slot(leases::pool_size()), vec![leases::POOL.to_owned()])
                }
                1 | 4 => (Mode::Once, vec![leases::periodic(&mut rng)]),
                2 if kind.has_pools_and_sets() => (Mode::Wait, leases::set(&mut rng)),
                3 => (Mode::Try, vec![leases::plain(&mut rng)]),
                _ => (Mode::Wait, vec![leases::valued(&mut rng)]),
            };
            let (timeout, hold) = if index == 0 {
                (KEEP, KEEP)
            } else if kind == ClientKind::Sync && mode != Mode::Once {
                (PATIENCE, Duration::from_millis(rng.random_range(AROUND_ADOPTION_MS)))
            } else {
                (PATIENCE, Duration::from_millis(rng.random_range(50..400)))
            };
            let holder = format!("{kind}-{number}-{turn}");
            let value = C::HAS_VALUES.then(|| format!("value of {holder}"));
            let request = Request { holder, names, mode, timeout, value };
            // H10 counts a cooldown only if a client asks for the lease during it.
            if self.hold(client, &request, hold)? && mode == Mode::Once {
                self.hold(client, &Request { holder: format!("{}-again", request.holder), ..request }, hold)?;
            }
            std::thread::sleep(Duration::from_millis(rng.random_range(200..800)));
        }
        Ok(())
    }

    /// Takes leases, holds them for `length` or until they are lost, and releases them. Returns
    /// whether it got them.
    fn hold<C: Client>(&self, client: &C, request: &Request, length: Duration) -> io::Result<bool> {
        let (recorder, holder, ttl_ms) = (&self.recorder, &request.holder, TTL.as_millis() as u64);
        // Even a single try is recorded as an acquire, which may win grants that it does not
        // report. The libraries release a grant that arrives too late, and may then ask again.
        let call = match request.mode {
            Mode::Slot(slots) => Call::AcquireSlot { ttl_ms, slots },
            Mode::Try | Mode::Wait | Mode::Once => Call::Acquire { ttl_ms },
        };
        let ops = recorder.invoke_all(holder, &request.names, &call, request.value.as_deref());
        let asked = clock::now();
        let (grants, mut guard) = match client.take(request)? {
            Ok(taken) => taken,
            Err(answer) => {
                recorder.fails(&ops, &answer);
                return Ok(false);
            }
        };
        recorder.grants(&ops, grants.iter().map(|(lease, token)| (lease.as_str(), *token)));
        let from = clock::now();
        let (until, why) = self.observe(client, &mut guard, from + length.as_nanos() as Nanos);
        // The job began after it was requested, and its cooldown begins even later.
        let job_blocks_until = asked + COOLDOWN.as_nanos() as Nanos - COOLDOWN_ROUNDING;
        let mut ops = Vec::new();
        for (lease, token) in grants {
            if let Some(until) = until {
                let (client, lease) = (holder.clone(), lease.clone());
                let belief = BeliefUpdate { client, lease, token, until, ttl_ms, kept: true };
                recorder.note_at(from, Fact::Believe(belief));
            }
            let doubt = Doubt { client: holder.clone(), lease: lease.clone(), token, why: why.to_owned() };
            recorder.note_at(until.unwrap_or(asked), Fact::Doubt(doubt));
            let blocks = if request.mode == Mode::Once { job_blocks_until } else { 0 };
            let cooldown_ms = blocks.saturating_sub(clock::now()) / MS;
            ops.push(recorder.invoke(holder, &lease, None, Call::Release { token, cooldown_ms }));
        }
        client.release(guard)?;
        // Some libraries report success although the release is still pending, or was not needed.
        recorder.fails(&ops, &Answer::Unknown);
        Ok(true)
    }

    /// Polls a belief until `end`. Returns when it was last confirmed, and why the polling ended.
    fn observe<C: Client>(
        &self,
        client: &C,
        guard: &mut C::Guard,
        end: Nanos,
    ) -> (Option<Nanos>, &'static str) {
        let mut confirmed = None;
        loop {
            let asked = clock::now();
            match client.is_held(guard) {
                Some(true) => confirmed = Some(asked),
                Some(false) => return (confirmed, "expired"),
                None => return (confirmed, "released"),
            }
            if asked >= end || self.stopping.load(Ordering::Acquire) {
                return (confirmed, "released");
            }
            std::thread::sleep(POLL);
        }
    }
}
