//! The lease clock: turns readings of the leader's monotonic clock into the timestamps (*stamps*)
//! of batches. docs/internals/adr/0004 gives the reasons.
//!
//! A new leader *anchors* the clock: it pairs the table's time `now0` with its own reading `mono0`.
//! The clock then stands still for the *grace*, so that holders can extend first. Time without a
//! leader is not counted.
//!
//! ```text
//! stamp = now0 + max(0, mono - mono0 - grace)
//!
//!   lease clock
//!       │                       ╱  one second per second, no faster
//!  now0 ┼──────────────────────╱
//!       │         grace        │
//!       └──────────────────────┴────▶ this machine's clock
//!     mono0              mono0 + grace
//! ```
//!
//! Guarantees:
//! * A stamp is never ahead of `now0` by more than the machine's elapsed time, so expiry is never
//!   early.
//! * A stamp is at most [`CLAMP`] ahead of the applied time. The rest of a stall is skipped and
//!   counted.
//! * No reading is stored or compared across a restart.

use std::time::Duration;

/// How far a stamp may be ahead of the applied time.
pub use lease::CLAMP;
use lease::{Time, Ttl};

/// A reading of one machine's monotonic clock, in nanoseconds. Its origin changes with a restart.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mono(pub u64);

impl Mono {
    /// The time since `earlier`, or zero if `earlier` is later.
    pub fn since(self, earlier: Mono) -> Ttl {
        Ttl::from_nanos(self.0.saturating_sub(earlier.0))
    }

    /// The reading `ttl` later.
    pub fn after(self, ttl: Ttl) -> Mono {
        Mono(self.0.saturating_add(ttl.as_nanos()))
    }
}

pub(crate) fn duration(ttl: Ttl) -> Duration {
    Duration::from_nanos(ttl.as_nanos())
}

pub(crate) fn ttl(duration: Duration) -> Ttl {
    Ttl::from_nanos(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX))
}

/// A machine's clock, which never runs backwards. Between two readings it advances by the slower of
/// CLOCK_MONOTONIC and CLOCK_MONOTONIC_RAW, so that a clock slewed fast cannot shorten leases.
pub trait Clock: Send + Sync + 'static {
    /// The current reading.
    fn now(&self) -> Mono;

    /// Whether the rates of the two underlying clocks recently differed by more than the drift
    /// bound rho. It is unknown which one is wrong, so a leader then transfers leadership.
    fn strays(&self) -> bool {
        false
    }
}

/// How long a new leader's lease clock stands still after its first entry is applied.
pub const GRACE: Ttl = Ttl::from_millis(500);
/// The longest interval between two entries while anything can expire.
pub const TICK: Ttl = Ttl::from_millis(250);

const _: () = assert!(TICK.as_nanos() < CLAMP.as_nanos(), "a healthy leader's ticks must never be clamped");

/// The leader's lease clock in one term.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseClock {
    term: u64,
    now0: Time,
    mono0: Mono,
    grace: Ttl,
    skipped: Ttl,
}

impl LeaseClock {
    /// Anchors the clock in a new term: `applied` is the table's time once the term's first entry
    /// is applied, and `mono` is read after that.
    pub fn anchor(term: u64, applied: Time, mono: Mono) -> LeaseClock {
        let mut grace = GRACE;
        lease::planted!(GraceOfWholeTtl => grace = lease::TTL_DEFAULT);
        LeaseClock { term, now0: applied, mono0: mono, grace, skipped: Ttl::ZERO }
    }

    /// The term in which this clock may stamp batches.
    pub fn term(&self) -> u64 {
        self.term
    }

    /// When the grace is over.
    pub fn grace_ends(&self) -> Mono {
        self.mono0.after(self.grace)
    }

    /// The time skipped because of stalls since the clock was anchored.
    pub fn skipped(&self) -> Ttl {
        self.skipped
    }

    /// Reads the clock without stamping a batch, for checks and for display.
    pub fn read(&self, applied: Time, mono: Mono) -> Time {
        self.raw(mono).min(applied.after(CLAMP)).max(applied)
    }

    /// The stamp of a batch sealed at `mono`, when the table's time is `applied`. The stamp is
    /// capped at `applied` plus [`CLAMP`]. If the cap applies, the clock is anchored again at the
    /// capped time, without a new grace.
    pub fn stamp(&mut self, applied: Time, mono: Mono) -> Time {
        let raw = self.raw(mono);
        let mut highest = applied.after(CLAMP);
        lease::planted!(StampNotClamped => highest = raw);
        if raw <= highest {
            return raw;
        }
        let skipped = self.skipped.as_nanos().saturating_add(highest.until(raw).as_nanos());
        *self = LeaseClock {
            now0: highest,
            mono0: mono,
            grace: Ttl::ZERO,
            skipped: Ttl::from_nanos(skipped),
            ..*self
        };
        highest
    }

    /// Discards idle time, during which nothing could expire. It affected no lease, so it does not
    /// count as skipped. `applied` is the table's time.
    pub fn rest(&mut self, applied: Time, mono: Mono) {
        if self.raw(mono) > applied.after(CLAMP) {
            *self = LeaseClock { now0: applied.after(CLAMP), mono0: mono, grace: Ttl::ZERO, ..*self };
        }
    }

    /// The machine-clock reading at which a stamp first passes `deadline`.
    pub fn when_over(&self, deadline: Time) -> Mono {
        let past = Ttl::from_nanos(self.now0.until(deadline).as_nanos().saturating_add(1));
        if deadline < self.now0 { self.mono0 } else { self.mono0.after(self.grace).after(past) }
    }

    fn raw(&self, mono: Mono) -> Time {
        let mut counted = mono.since(self.mono0).as_nanos().saturating_sub(self.grace.as_nanos());
        lease::planted!(GraceJumps if counted > 0 => counted = mono.since(self.mono0).as_nanos());
        lease::planted!(StampOfMachine => return Time::from_nanos(mono.0));
        self.now0.after(Ttl::from_nanos(counted))
    }
}

// promise:one-believer promise:no-early-expiry
#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    fn clock() -> LeaseClock {
        LeaseClock::anchor(3, Time::from_nanos(100 * SECOND), Mono(7 * SECOND))
    }

    fn at(millis: u64) -> Mono {
        Mono(7 * SECOND + millis * 1_000_000)
    }

    fn time(millis: u64) -> Time {
        Time::from_nanos(100 * SECOND + millis * 1_000_000)
    }

    #[test]
    fn clock_resumes_after_the_grace_without_a_jump() {
        let mut clock = clock();
        assert_eq!(clock.stamp(time(0), at(0)), time(0));
        assert_eq!(clock.stamp(time(0), at(500)), time(0));
        assert_eq!(clock.stamp(time(0), at(501)), time(1));
        assert_eq!(clock.stamp(time(1), at(750)), time(250));
        assert_eq!(clock.skipped(), Ttl::ZERO);
    }

    #[test]
    fn clamped_time_is_counted_as_skipped() {
        let mut clock = clock();
        // 10 s after the anchor 9.5 s have counted, of which 500 ms may be stamped.
        assert_eq!(clock.stamp(time(0), at(10_000)), time(500));
        assert_eq!(clock.skipped(), Ttl::from_millis(9_000));
        // Re-anchoring adds no grace.
        assert_eq!(clock.stamp(time(500), at(10_100)), time(600));
    }

    // promise:late-expiry
    #[test]
    fn two_batches_in_flight_over_a_stall_take_at_most_a_second() {
        let mut clock = clock();
        let first = clock.stamp(time(0), at(60_000));
        // The first batch is not applied yet, so the second has the same limit.
        let second = clock.stamp(time(0), at(60_001));
        assert_eq!((first, second), (time(500), time(500)));
        let third = clock.stamp(second, at(120_000));
        assert_eq!(third, time(1_000));
    }

    #[test]
    fn idle_time_is_not_counted_as_skipped() {
        let mut clock = clock();
        clock.rest(time(0), at(3_600_000));
        assert_eq!(clock.stamp(time(0), at(3_600_000)), time(500));
        assert_eq!(clock.skipped(), Ttl::ZERO);
        clock.rest(time(500), at(3_600_100));
        assert_eq!(clock.stamp(time(500), at(3_600_100)), time(600), "a short idle period changes nothing");
    }

    #[test]
    fn reading_equals_the_stamp() {
        let clock = clock();
        for millis in [0, 400, 500, 700, 990, 5_000] {
            let read = clock.read(time(0), at(millis));
            assert_eq!(read, clock.clone().stamp(time(0), at(millis)), "after {millis} ms");
        }
        assert_eq!(clock.read(time(9), at(0)), time(9), "never behind the applied time");
    }

    #[test]
    fn tick_is_due_just_after_the_deadline() {
        let mut clock = clock();
        let due = clock.when_over(time(200));
        assert_eq!(due, Mono(at(700).0 + 1));
        assert_eq!(clock.stamp(time(0), Mono(due.0 - 1)), time(200), "a deadline equal to now still stands");
        assert_eq!(clock.stamp(time(0), due), Time::from_nanos(time(200).as_nanos() + 1));
        assert_eq!(clock.when_over(Time::ZERO), at(0), "a past deadline is due at once");
    }

    #[test]
    fn backward_step_does_not_advance_the_clock() {
        let mut clock = clock();
        assert_eq!(clock.stamp(time(0), at(700)), time(200));
        assert_eq!(clock.stamp(time(200), Mono(0)), time(0), "the table takes the maximum");
    }
}
