//! Holder time: elapsed time as the holder of a lease must count it.
//!
//! A holder that counts too little time acts on its grant too long, and overlaps with the next
//! holder. Holder time therefore follows the faster of two clocks: `CLOCK_BOOTTIME`, which keeps
//! running during a suspend, and `CLOCK_MONOTONIC_RAW`, which no time daemon adjusts. Setting the
//! date affects neither. The crate `clock` explains the method and its error bounds.
//!
//! The pure parts of this crate take `now` as an argument and never read a [`Clock`].

use std::fmt;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ::clock::{Sample, Stopwatch};

/// The runtime's timers stop during a suspend. After the resume, a holder notices an expiry within
/// this time.
pub(crate) const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A reading of holder time, in nanoseconds since the clock started. Readings of different clocks
/// are not comparable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant(u64);

impl Instant {
    /// The clock's start.
    pub const ZERO: Instant = Instant(0);

    /// The reading of `nanos` nanoseconds.
    pub const fn from_nanos(nanos: u64) -> Instant {
        Instant(nanos)
    }

    /// The reading of `millis` milliseconds.
    pub const fn from_millis(millis: u64) -> Instant {
        Instant(millis.saturating_mul(1_000_000))
    }

    /// Nanoseconds since the clock's start.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The instant `length` later. Saturates instead of overflowing.
    pub fn after(self, length: Duration) -> Instant {
        let nanos = u64::try_from(length.as_nanos()).unwrap_or(u64::MAX);
        Instant(self.0.saturating_add(nanos))
    }

    /// The time from `self` until `later`, or zero if `later` is earlier.
    pub fn until(self, later: Instant) -> Duration {
        Duration::from_nanos(later.0.saturating_sub(self.0))
    }
}

impl fmt::Display for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}s", self.0 / 1_000_000_000, self.0 / 1_000 % 1_000_000)
    }
}

/// Converts a duration to whole milliseconds, saturating.
pub(crate) fn millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}

/// The wall clock in Unix milliseconds. It chooses and dates occurrences.
#[allow(clippy::disallowed_types, reason = "no deadline depends on it")]
pub(crate) fn wall_ms() -> u64 {
    millis(std::time::SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

/// A source of holder time.
pub trait Clock: Send + Sync {
    /// The current time. It must never decrease.
    fn now(&self) -> Instant;
}

/// The system's holder time. At any moment, it follows the faster of `CLOCK_BOOTTIME` and
/// `CLOCK_MONOTONIC_RAW`.
#[derive(Debug)]
pub struct HolderClock(Mutex<Stopwatch>);

impl HolderClock {
    /// Starts a clock at zero.
    ///
    /// # Errors
    /// One of the two system clocks cannot be read, so no lease can be held safely.
    pub fn start() -> std::io::Result<HolderClock> {
        Ok(HolderClock(Mutex::new(Stopwatch::faster(Sample::boottime()?))))
    }
}

impl Clock for HolderClock {
    fn now(&self) -> Instant {
        // Sample under the lock, so that samples are counted in order.
        let mut stopwatch = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match stopwatch.advance_boottime() {
            Ok(elapsed) => Instant(elapsed),
            // A stopped clock would keep every belief alive. Jump to the maximum time instead,
            // which ends all beliefs.
            Err(_) => Instant(stopwatch.saturate()),
        }
    }
}

// promise:no-early-expiry
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_is_monotonic_across_threads() {
        use std::sync::atomic::{AtomicU64, Ordering};
        let clock = HolderClock::start().unwrap();
        let latest = AtomicU64::new(0);
        let watch = || {
            for _ in 0..20_000 {
                let before = latest.load(Ordering::SeqCst);
                let now = clock.now().as_nanos();
                assert!(now >= before, "{now} was read after {before}");
                latest.fetch_max(now, Ordering::SeqCst);
            }
        };
        std::thread::scope(|scope| (0..4).for_each(|_| drop(scope.spawn(watch))));
    }

    #[test]
    fn holder_clock_advances_monotonically() {
        let clock = HolderClock::start().unwrap_or_else(|error| panic!("no holder clock: {error}"));
        let mut last = clock.now();
        for _ in 0..1_000 {
            let now = clock.now();
            assert!(now >= last, "{now} came after {last}");
            last = now;
        }
        assert!(last.as_nanos() > 0, "the clock stands still");
    }

    #[test]
    fn instant_arithmetic_saturates() {
        let end = Instant::from_nanos(u64::MAX);
        assert_eq!(end.after(Duration::from_secs(1)), end);
        assert_eq!(end.until(Instant::ZERO), Duration::ZERO);
        assert_eq!(Instant::from_millis(2).until(Instant::from_millis(5)), Duration::from_millis(3));
        assert_eq!(Instant::from_millis(1_500).to_string(), "1.500000s");
    }
}
