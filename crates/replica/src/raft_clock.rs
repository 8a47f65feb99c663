//! The clock by which openraft runs its timers. openraft fixes its timeouts at startup, so they can
//! follow the environment only through a clock that runs slower.
//!
//! | the clock | while | so that |
//! |---|---|---|
//! | stands still | the process is paused | silence counts only while this member could have listened |
//! | stands still | openraft waits for a write, such as a vote | it can send and receive nothing then |
//! | stands still | the target of a leadership transfer syncs its vote | no other voter competes with it |
//! | runs slower by the [`Slowdown`] | always | far members have time to answer |
//! | runs slower still | an election is undecided | voters have time to sync their votes |
//!
//! openraft's sleeps end only at a [`Beat`], together with the probes, unless an election is near.
//! An idle member therefore wakes once in each round.
//! This also rounds up its request timeouts and its backoff.
//!
//! This is safe only because no read relies on openraft's leader lease. The lease clock is another
//! clock, and counts paused time.
//!
//! openraft reads the time through static functions, so [`runtime`] finds a member's clock through
//! the current task.

mod beat;
pub(crate) mod runtime;

use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft_rt::{AsyncRuntime, Instant as _};

use crate::timing::{Slowdown, Stopwatch, Timing};
use beat::Beat;

/// The first reading. openraft subtracts timeouts from instants.
const ORIGIN: Duration = Duration::from_secs(1 << 20);
/// After this much silence of the leader, an election is near. It is below the election timeout.
const ALERT_AFTER: Duration = Duration::from_millis(500);
/// The election timeout has passed this much later. The member may lead by then.
const ALERT_FOR: Duration = Duration::from_secs(1);
/// The most that a pause counts: the wait for a beat, and the usual delay of a timer.
const LAP_MAX: Duration = beat::AWAITED_FOR.saturating_add(Duration::from_millis(5));
/// How often the timeouts of an election can double, once for each term without a leader.
const DOUBLINGS_MAX: u32 = 3;

openraft_rt::task_local! {
    static CURRENT: Option<Arc<RaftClock>>;
}

/// One member's clock.
pub(crate) struct RaftClock {
    timing: Arc<Timing>,
    /// The real time since this clock was created.
    real: Box<dyn Fn() -> Duration + Send + Sync>,
    state: Mutex<State>,
    pub(crate) beat: Beat,
}

/// When a sleep checks its deadline again.
#[derive(Debug, PartialEq, Eq)]
enum Check {
    AtBeat,
    After(Duration),
}

struct State {
    stopwatch: Stopwatch,
    /// The last reading. It never decreases.
    reading: Duration,
    /// The reading from which an election is near: the start, or [`ALERT_AFTER`] after an append.
    alert_from: Duration,
    /// The number of [`Standstill`]s.
    standstills: u32,
    /// The real time until which the target of a leadership transfer probably syncs its vote.
    transfer_until: Duration,
    /// `Some` while this member's vote names no established leader.
    election: Option<Election>,
}

impl State {
    fn stands_still(&self, real: Duration) -> bool {
        self.standstills > 0 || real < self.transfer_until
    }
}

#[derive(Clone, Copy)]
struct Election {
    /// The term of this member's vote.
    term: u64,
    /// The earlier terms of this election, which produced no leader.
    failed_terms: u32,
    /// The time that a voter probably needs for its vote.
    sync_time: Duration,
}

/// Stops the clock until it is dropped.
pub(crate) struct Standstill(Arc<RaftClock>);

impl Drop for Standstill {
    fn drop(&mut self) {
        self.0.advanced().0.standstills -= 1;
    }
}

impl RaftClock {
    pub(crate) fn new<R: AsyncRuntime>(timing: Arc<Timing>) -> Arc<RaftClock> {
        let (start, stopwatch) = (R::Instant::now(), Stopwatch::with_lap_max(Duration::ZERO, LAP_MAX));
        let state = Mutex::new(State {
            stopwatch,
            reading: ORIGIN,
            alert_from: ORIGIN,
            standstills: 0,
            transfer_until: Duration::ZERO,
            election: None,
        });
        Arc::new(RaftClock { timing, real: Box::new(move || start.elapsed()), state, beat: Beat::default() })
    }

    /// The clock of the current task, if openraft or [`RaftClock::scope`] runs it.
    pub(crate) fn current() -> Option<Arc<RaftClock>> {
        CURRENT.try_with(Option::clone).ok().flatten()
    }

    /// Makes this the clock of `future`, and of all tasks that openraft spawns from it.
    pub(crate) fn scope<F: Future>(self: Arc<Self>, future: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(Some(self), future)
    }

    /// Must be called at each beat. openraft may have no timer running, and a longer gap between two
    /// readings counts as a pause.
    pub(crate) fn advance(&self) {
        drop(self.advanced());
    }

    /// Advances the clock. Also returns the real time.
    fn advanced(&self) -> (MutexGuard<'_, State>, Duration) {
        // Poisoning is harmless: no update can panic halfway.
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        let real = (self.real)();
        let running = state.stopwatch.lap(real);
        if !state.stands_still(real) {
            let step = self.slowdown(&state).shrink(running);
            state.reading += step;
        }
        (state, real)
    }

    fn slowdown(&self, state: &State) -> Slowdown {
        let slowdown = self.timing.slowdown();
        state.election.map_or(slowdown, |election| {
            slowdown.with_delay(election.sync_time).doubled(election.failed_terms.min(DOUBLINGS_MAX))
        })
    }

    fn now(&self) -> RaftInstant {
        let (state, real) = self.advanced();
        RaftInstant { reading: state.reading, real }
    }

    /// When `deadline` is checked again; `None` once it has passed.
    fn next_check(&self, deadline: RaftInstant) -> Option<Check> {
        let (state, real) = self.advanced();
        let left = deadline.reading.checked_sub(state.reading).filter(|left| !left.is_zero())?;
        let is_alert = (state.alert_from..state.alert_from + ALERT_FOR).contains(&state.reading);
        if state.election.is_none() && !is_alert {
            return Some(Check::AtBeat);
        }
        let least =
            if state.stands_still(real) { Duration::from_millis(10) } else { Duration::from_micros(1) };
        Some(Check::After(self.slowdown(&state).stretch(left).clamp(least, Stopwatch::INTERVAL)))
    }

    /// The real time since `instant` was read.
    pub(crate) fn age(&self, instant: RaftInstant) -> Duration {
        (self.real)().saturating_sub(instant.real)
    }

    pub(crate) fn stand_still(self: Arc<Self>) -> Standstill {
        self.advanced().0.standstills += 1;
        Standstill(self)
    }

    /// Records an append or a heartbeat.
    pub(crate) fn hear_leader(&self) {
        let (mut state, _) = self.advanced();
        state.alert_from = state.reading + ALERT_AFTER;
    }

    /// Records the start of a leadership transfer. `sync_time` is this member's usual one.
    pub(crate) fn expect_leader(&self, target: u64, sync_time: Duration) {
        self.timing.expect_leader(target);
        let (mut state, real) = self.advanced();
        state.transfer_until = real + sync_time;
    }

    /// Records this member's new vote. `sync_time` is the usual duration of its syncs.
    pub(crate) fn record_vote(&self, term: u64, has_leader: bool, sync_time: Duration) {
        let (mut state, _) = self.advanced();
        state.transfer_until = Duration::ZERO;
        let failed_terms = state.election.map_or(0, |last| last.failed_terms + u32::from(last.term < term));
        state.election = (!has_leader).then_some(Election { term, failed_terms, sync_time });
    }
}

/// A reading of a [`RaftClock`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RaftInstant {
    reading: Duration,
    /// The real time of the reading. It also orders the readings of a standstill.
    real: Duration,
}

impl openraft_rt::Instant for RaftInstant {
    /// Outside of a member's tasks, openraft reads the time only to display it.
    fn now() -> RaftInstant {
        let now = CURRENT.try_with(|clock| clock.as_ref().map(|clock| clock.now())).ok().flatten();
        now.unwrap_or(RaftInstant { reading: ORIGIN, real: Duration::ZERO })
    }

    fn checked_add(&self, more: Duration) -> Option<RaftInstant> {
        Some(RaftInstant { reading: self.reading.checked_add(more)?, ..*self })
    }

    fn checked_sub(&self, less: Duration) -> Option<RaftInstant> {
        Some(RaftInstant { reading: self.reading.checked_sub(less)?, ..*self })
    }
}

impl Add<Duration> for RaftInstant {
    type Output = RaftInstant;

    fn add(self, more: Duration) -> RaftInstant {
        RaftInstant { reading: self.reading.saturating_add(more), ..self }
    }
}

impl Sub<Duration> for RaftInstant {
    type Output = RaftInstant;

    fn sub(self, less: Duration) -> RaftInstant {
        RaftInstant { reading: self.reading.saturating_sub(less), ..self }
    }
}

impl Sub for RaftInstant {
    type Output = Duration;

    fn sub(self, earlier: RaftInstant) -> Duration {
        self.reading.saturating_sub(earlier.reading)
    }
}

impl AddAssign<Duration> for RaftInstant {
    fn add_assign(&mut self, more: Duration) {
        *self = *self + more;
    }
}

impl SubAssign<Duration> for RaftInstant {
    fn sub_assign(&mut self, less: Duration) {
        *self = *self - less;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use openraft_rt_tokio::TokioRuntime;

    use super::*;

    /// A clock, and a function that returns its milliseconds in one real second.
    fn clock() -> (Arc<RaftClock>, impl Fn() -> u128) {
        let millis = Arc::new(AtomicU64::new(0));
        let (mut clock, real) = (RaftClock::new::<TokioRuntime>(Arc::default()), Arc::clone(&millis));
        Arc::get_mut(&mut clock).unwrap().real =
            Box::new(move || Duration::from_millis(real.load(Ordering::Relaxed)));
        (Arc::clone(&clock), move || {
            let before = clock.now();
            for _ in 0..50 {
                millis.fetch_add(20, Ordering::Relaxed);
                clock.now();
            }
            assert_eq!(clock.age(before), Duration::from_secs(1));
            (clock.now() - before).as_millis()
        })
    }

    #[test]
    fn clock_stands_still_during_a_write() {
        let (clock, second) = clock();
        let standstill = clock.stand_still();
        assert_eq!(second(), 0);
        drop(standstill);
        assert_eq!(second(), 1_000);
    }

    #[test]
    fn sleeps_end_at_a_beat_unless_an_election_is_near() {
        let (clock, second) = clock();
        let tick = Duration::from_millis(10);
        let sleep = || clock.next_check(clock.now() + tick).unwrap();
        assert_eq!(sleep(), Check::After(tick), "at startup");
        clock.hear_leader();
        assert_eq!(sleep(), Check::AtBeat);
        second();
        assert_eq!(sleep(), Check::After(tick), "the leader is silent");
        second();
        assert_eq!(sleep(), Check::AtBeat);
        clock.record_vote(1, false, Duration::ZERO);
        assert_eq!(sleep(), Check::After(tick));
    }

    #[test]
    fn election_slows_the_clock_until_there_is_a_leader() {
        let (clock, second) = clock();
        let mut vote = |(term, has_leader)| {
            clock.record_vote(term, has_leader, Duration::from_millis(200));
            second()
        };
        let votes = [(1, false), (1, false), (2, false), (5, false), (6, false), (7, false), (7, true)];
        assert_eq!(votes.map(&mut vote), [500, 500, 250, 125, 62, 62, 1_000]);
    }
}
