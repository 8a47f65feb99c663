//! Adapts a member's timeouts to what it measures. docs/internals/adr/0025 gives the reasons.
//!
//! ```text
//!   round trips to a quorum, or to the database ────▶ slowdown ──▶ timeouts for silence
//!   the last sync, or commit in the database ───────▶ write time ─▶ timeouts for writes
//! ```
//!
//! The timeout constants of this crate fit a local network, and are the floor. Safety depends on
//! none of them. The lease clock and its `CLAMP` never use this module.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use lease::Ttl;

/// Each such part of a round trip adds a timeout's floor once more.
const ROUND_TRIP_PER_STEP: Duration = Duration::from_millis(200);
/// The slowdown loses this share in each probe round, and so halves in 14 s.
const DECAY_DIVISOR: u32 = 200;
/// The number of samples of which a peer's round trip is the lowest. The answers that a pause has
/// held back arrive within one round, and are followed by a fast one.
const PEER_SAMPLES: usize = 2;
/// The same for the database, whose statements may also wait for each other.
const DATABASE_SAMPLES: usize = 6;
/// A peer's round trip is forgotten after this many rounds without an answer, so that a slow member
/// that has stopped does not keep the timeouts of the others long.
const PEER_ROUNDS_MAX: u32 = 100;
/// After this many rounds without an answer, a farther voter takes a peer's place in the quorum.
const PEER_ABSENT_ROUNDS: u32 = 10;
/// A longer round trip to a peer counts as this. Otherwise one congested link would slow a leader's
/// heartbeats beyond the election timeout of the other followers.
const PEER_ROUND_TRIP_MAX: Duration = Duration::from_millis(1_400);
/// A longer write is a stall, which says nothing about the next write.
const WRITE_TIME_MAX: Duration = Duration::from_secs(10);
/// Writes count as slow above this time, without the round trip to a database.
const SLOW_WRITE: Duration = Duration::from_millis(250);
/// The floor of [`Timing::transfer_timeout`].
const TRANSFER_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// The floor of [`Timing::stall_limit`].
const STALL_LIMIT_MIN: Duration = Duration::from_secs(3);

/// The factor by which timeouts exceed their floor, in percent. It is at least 100.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slowdown(u32);

impl Default for Slowdown {
    fn default() -> Slowdown {
        Slowdown::NONE
    }
}

impl Slowdown {
    pub(crate) const NONE: Slowdown = Slowdown(100);
    const MAX: Slowdown = Slowdown(10_000);

    /// The slowdown that turns `floor` into `wanted`.
    fn between(floor: Duration, wanted: Duration) -> Slowdown {
        let percent = u32::try_from(wanted.as_nanos() * 100 / floor.as_nanos()).unwrap_or(u32::MAX);
        Slowdown(percent).clamp(Slowdown::NONE, Slowdown::MAX)
    }

    /// This slowdown, if each round trip took longer by `delay`.
    pub(crate) fn with_delay(self, delay: Duration) -> Slowdown {
        Slowdown::between(ROUND_TRIP_PER_STEP, self.stretch(ROUND_TRIP_PER_STEP) + delay)
    }

    /// This slowdown, doubled `count` times.
    pub(crate) fn doubled(self, count: u32) -> Slowdown {
        Slowdown(self.0.saturating_mul(2_u32.saturating_pow(count))).min(Slowdown::MAX)
    }

    pub(crate) fn stretch(self, floor: Duration) -> Duration {
        floor.saturating_mul(self.0) / 100
    }

    pub(crate) fn stretch_ttl(self, floor: Ttl) -> Ttl {
        Ttl::from_nanos(floor.as_nanos() / 100 * u64::from(self.0))
    }

    /// The inverse of [`Slowdown::stretch`].
    pub(crate) fn shrink(self, elapsed: Duration) -> Duration {
        elapsed.saturating_mul(100) / self.0
    }

    fn decayed(self) -> Slowdown {
        Slowdown(self.0 - self.0.div_ceil(DECAY_DIVISOR)).max(Slowdown::NONE)
    }
}

/// Merges probe rounds, so that a failure detector that counts rounds follows the slowdown. The
/// probes themselves keep their interval, because other members count them too.
#[derive(Debug, Default)]
pub(crate) struct RoundMerger {
    percent: u32,
}

impl RoundMerger {
    /// Counts a probe round, and returns whether it ends a round of the detector.
    pub(crate) fn ends_round(&mut self, slowdown: Slowdown) -> bool {
        self.percent += 100;
        let ends = self.percent >= slowdown.0;
        self.percent %= slowdown.0;
        ends
    }
}

/// What a member has measured, and the timeouts that follow from it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TimingReport {
    /// The round trip to each member that this one has probed, by id.
    pub round_trips: BTreeMap<u64, Duration>,
    /// The round trip to the database, with the PostgreSQL store.
    pub database_round_trip: Option<Duration>,
    /// The duration of the last sync, or commit in the database. At most 10 s.
    pub write_time: Duration,
    /// The least silence of the leader after which this member starts an election.
    pub election_timeout: Duration,
    /// How long a write may wait before this member reports its store as stalled.
    pub stall_limit: Duration,
}

/// The members that this member's timeouts must allow for.
#[derive(Debug, Default)]
pub(crate) struct Quorum {
    /// The leader, or the candidate that has this member's vote. It counts at any distance.
    pub(crate) followed: Option<u64>,
    /// The voters, without this member and the leader.
    pub(crate) others: BTreeSet<u64>,
    /// How many of `others` are needed. Only that many count, nearest first.
    pub(crate) needed: usize,
}

impl Quorum {
    /// The majority that would replace `leader`. The leader's loss therefore changes no timeout.
    pub(crate) fn without_leader(me: u64, leader: Option<u64>, voters: &BTreeSet<u64>) -> Quorum {
        let mut others = voters.clone();
        others.retain(|id| Some(*id) != leader);
        let own_votes = usize::from(others.remove(&me));
        Quorum { followed: leader, others, needed: voters.len() / 2 + 1 - own_votes }
    }

    /// With PostgreSQL, an election needs no other server. All servers count while none leads,
    /// because any of them may be the successor in a leadership transfer.
    pub(crate) fn of_servers(me: u64, leader: Option<u64>, servers: impl Iterator<Item = u64>) -> Quorum {
        let others: BTreeSet<u64> = servers.filter(|id| *id != me && Some(*id) != leader).collect();
        let needed = if leader.is_some() { 0 } else { others.len() };
        Quorum { followed: leader.filter(|id| *id != me), others, needed }
    }
}

/// The latest samples of one round trip.
#[derive(Debug, Default)]
struct Samples {
    newest_first: VecDeque<Duration>,
    /// The probe rounds since the newest.
    age: u32,
}

impl Samples {
    fn push(&mut self, sample: Duration, count: usize) {
        self.newest_first.push_front(sample);
        self.newest_first.truncate(count);
        self.age = 0;
    }

    /// The lowest sample, once there are `count`. Only a lasting delay raises it.
    fn lowest(&self, count: usize) -> Option<Duration> {
        self.newest_first.iter().min().copied().filter(|_| self.newest_first.len() == count)
    }
}

#[derive(Debug, Default)]
struct Measurements {
    peers: BTreeMap<u64, Samples>,
    database: Samples,
    /// The store's election timeout without a slowdown. Zero until the engine has started.
    election_timeout_floor: Duration,
    /// The operator's minimum for the election timeout.
    election_timeout_min: Duration,
}

impl Measurements {
    /// The longest round trip to the followed member and the nearest `count` other voters.
    fn round_trip(&self, quorum: &Quorum, count: usize) -> Option<Duration> {
        let rank = |id: &u64| {
            let samples = self.peers.get(id)?;
            Some((samples.age >= PEER_ABSENT_ROUNDS, samples.lowest(PEER_SAMPLES)?))
        };
        let mut peers: Vec<_> = quorum.others.iter().filter_map(rank).collect();
        peers.sort_unstable();
        peers.truncate(count);
        peers.extend(quorum.followed.as_ref().and_then(rank));
        peers.into_iter().map(|(_, round_trip)| round_trip.min(PEER_ROUND_TRIP_MAX)).max()
    }

    /// The slowdown for those members and the database.
    fn slowdown(&self, quorum: &Quorum, count: usize) -> Slowdown {
        lease::planted!(TimeoutsIgnoreRoundTrips => return Slowdown::NONE);
        let longest = self.round_trip(quorum, count).max(self.database.lowest(DATABASE_SAMPLES));
        let configured = Slowdown::between(self.election_timeout_floor, self.election_timeout_min);
        Slowdown::NONE.with_delay(longest.unwrap_or_default()).max(configured)
    }
}

/// One member's measurements. The driver reads the results at each step, without a lock.
#[derive(Debug, Default)]
pub(crate) struct Timing {
    measurements: Mutex<Measurements>,
    /// The slowdown in percent, or 0 before the first round.
    slowdown: AtomicU32,
    /// The same for the farthest voter. It is at least `slowdown`.
    farthest_slowdown: AtomicU32,
    commit_round_trip_nanos: AtomicU64,
    write_nanos: AtomicU64,
    has_slow_writes: AtomicBool,
}

impl Timing {
    // Poisoning is harmless: no update can panic halfway.
    fn measurements(&self) -> MutexGuard<'_, Measurements> {
        self.measurements.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_election_timeout_floor(&self, floor: Duration) {
        self.measurements().election_timeout_floor = floor;
    }

    pub(crate) fn set_election_timeout_min(&self, min: Duration) {
        self.measurements().election_timeout_min = min;
    }

    /// Ends a probe round. `answers` has the fastest answer of each member that responded.
    pub(crate) fn end_round(&self, answers: &BTreeMap<u64, Duration>, quorum: &Quorum) {
        let mut measured = self.measurements();
        measured.peers.values_mut().for_each(|samples| samples.age += 1);
        measured.peers.retain(|_, samples| samples.age < PEER_ROUNDS_MAX);
        for (id, round_trip) in answers {
            measured.peers.entry(*id).or_default().push(*round_trip, PEER_SAMPLES);
        }
        let slowdown = measured.slowdown(quorum, quorum.needed).max(self.slowdown().decayed());
        self.slowdown.store(slowdown.0, Ordering::Relaxed);
        let farthest = measured.slowdown(quorum, usize::MAX).max(self.farthest_slowdown().decayed());
        self.farthest_slowdown.store(farthest.0, Ordering::Relaxed);
        // A commit needs one voter less than an election without the leader.
        let commit = measured.round_trip(quorum, quorum.needed.saturating_sub(1)).unwrap_or_default();
        self.commit_round_trip_nanos.store(commit.as_nanos() as u64, Ordering::Relaxed);
    }

    /// Allows at once for the target of a leadership transfer. Otherwise the near members would elect
    /// one of their own before a far target's request for votes arrives.
    pub(crate) fn expect_leader(&self, target: u64) {
        let quorum = Quorum { followed: Some(target), ..Quorum::default() };
        self.slowdown.fetch_max(self.measurements().slowdown(&quorum, 0).0, Ordering::Relaxed);
    }

    /// Forgets the round trips of all other members.
    pub(crate) fn retain_members(&self, is_member: impl Fn(u64) -> bool) {
        self.measurements().peers.retain(|id, _| is_member(*id));
    }

    /// Records the duration of a short statement.
    pub(crate) fn record_statement(&self, took: Duration) {
        self.measurements().database.push(took, DATABASE_SAMPLES);
    }

    /// Records the duration of a sync, or of a commit in the database.
    pub(crate) fn record_write(&self, took: Duration) {
        self.write_nanos.store(took.min(WRITE_TIME_MAX).as_nanos() as u64, Ordering::Relaxed);
        let round_trip = || self.measurements().database.lowest(DATABASE_SAMPLES).unwrap_or_default();
        self.has_slow_writes
            .store(took > SLOW_WRITE && took > SLOW_WRITE + round_trip() * 2, Ordering::Relaxed);
    }

    /// The slowdown for the [`Quorum`], which elections follow.
    pub(crate) fn slowdown(&self) -> Slowdown {
        Slowdown(self.slowdown.load(Ordering::Relaxed)).max(Slowdown::NONE)
    }

    /// The slowdown for a timeout that may wait for any one voter.
    pub(crate) fn farthest_slowdown(&self) -> Slowdown {
        Slowdown(self.farthest_slowdown.load(Ordering::Relaxed)).max(Slowdown::NONE)
    }

    pub(crate) fn round_trip(&self, member: u64) -> Duration {
        let measured = self.measurements();
        measured.peers.get(&member).and_then(|samples| samples.lowest(PEER_SAMPLES)).unwrap_or_default()
    }

    /// On a leader, the round trip to the followers that a commit needs. Zero with PostgreSQL.
    pub(crate) fn commit_round_trip(&self) -> Duration {
        Duration::from_nanos(self.commit_round_trip_nanos.load(Ordering::Relaxed))
    }

    pub(crate) fn write_time(&self) -> Duration {
        Duration::from_nanos(self.write_nanos.load(Ordering::Relaxed))
    }

    pub(crate) fn has_slow_writes(&self) -> bool {
        self.has_slow_writes.load(Ordering::Relaxed)
    }

    /// The timeout of a request to another member or to the database: `floor` and two round trips.
    pub(crate) fn request_timeout(&self, floor: Duration) -> Duration {
        floor + (self.farthest_slowdown().stretch(ROUND_TRIP_PER_STEP) - ROUND_TRIP_PER_STEP) * 2
    }

    /// The timeout of a request that needs a write. That write may wait for two earlier ones.
    pub(crate) fn write_timeout(&self, floor: Duration) -> Duration {
        floor + self.write_time() * 3
    }

    /// The timeout of a leadership transfer, which needs about five writes in turn.
    pub(crate) fn transfer_timeout(&self) -> Duration {
        lease::planted!(TransferTimeoutFixed => return TRANSFER_TIMEOUT_MIN);
        self.farthest_slowdown().stretch(TRANSFER_TIMEOUT_MIN) + self.write_time() * 8
    }

    /// A store counts as stalled, and its member as not ready, once a write has waited this long.
    pub(crate) fn stall_limit(&self) -> Duration {
        STALL_LIMIT_MIN.max(self.write_time() * 3)
    }

    pub(crate) fn report(&self) -> TimingReport {
        let measured = self.measurements();
        let round_trip = |(id, samples): (&u64, &Samples)| Some((*id, samples.lowest(PEER_SAMPLES)?));
        TimingReport {
            round_trips: measured.peers.iter().filter_map(round_trip).collect(),
            database_round_trip: measured.database.lowest(DATABASE_SAMPLES),
            write_time: self.write_time(),
            election_timeout: self.slowdown().stretch(measured.election_timeout_floor),
            stall_limit: self.stall_limit(),
        }
    }
}

/// Measures how long this process has run, without its pauses. The owner must read it regularly:
/// by default, every [`Stopwatch::INTERVAL`].
#[derive(Debug)]
pub(crate) struct Stopwatch {
    last: Duration,
    /// The most that the time between two readings counts.
    lap_max: Duration,
}

impl Stopwatch {
    pub(crate) const INTERVAL: Duration = Duration::from_millis(50);

    /// `now` is the time since any origin. A pause counts as two intervals.
    pub(crate) fn new(now: Duration) -> Stopwatch {
        Stopwatch::with_lap_max(now, Stopwatch::INTERVAL * 2)
    }

    /// A stopwatch for which a pause counts as `lap_max`.
    pub(crate) fn with_lap_max(now: Duration, lap_max: Duration) -> Stopwatch {
        Stopwatch { last: now, lap_max }
    }

    /// The running time since the previous reading.
    pub(crate) fn lap(&mut self, now: Duration) -> Duration {
        let elapsed = now.saturating_sub(self.last);
        self.last += elapsed;
        lease::planted!(PauseCountsAsSilence => return elapsed);
        elapsed.min(self.lap_max)
    }
}

#[cfg(test)]
mod tests;
