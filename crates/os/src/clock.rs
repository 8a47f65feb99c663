//! The server's clock: the slower of `CLOCK_MONOTONIC` and `CLOCK_MONOTONIC_RAW`.
//!
//! Counting with the slower clock never shortens a lease; the crate `clock` explains the method and
//! its error bounds. This module shares one [`Stopwatch`] between threads. It also detects when the
//! two clocks' rates differ by more than *rho*, the largest rate error allowed. Both clocks are
//! read through libc, so that tests can fake them.

use std::sync::{Mutex, PoisonError};

use ::clock::{DRIFT_MAX, Sample, Stopwatch};
use lease::RHO_PER_MILLE;
use nix::time::{ClockId, clock_gettime};
use replica::{Clock, Mono};

/// The minimum interval over which the two rates are compared, in nanoseconds.
const COMPARED_OVER: u64 = 10_000_000_000;

/// The machine's clock. Its readings never decrease, across all threads.
#[derive(Debug)]
pub struct MachineClock(Mutex<(Stopwatch, Rates)>);

impl MachineClock {
    /// Starts at zero.
    ///
    /// # Errors
    /// The system lacks one of the clocks.
    pub fn start() -> nix::Result<MachineClock> {
        let from = Sample::monotonic()?;
        Ok(MachineClock(Mutex::new((Stopwatch::slower(from), Rates { from, differ: false }))))
    }
}

impl Clock for MachineClock {
    fn now(&self) -> Mono {
        // Sample under the lock, so that samples are counted in the order in which they were taken.
        let (stopwatch, rates) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // This should not fail after `start`. If it does, time stands still: no lease ends early.
        let Ok(sample) = Sample::monotonic() else { return Mono(stopwatch.elapsed()) };
        rates.read(sample);
        Mono(stopwatch.advance(sample))
    }

    fn strays(&self) -> bool {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).1.differ
    }
}

/// Compares the rates of the two clocks.
#[derive(Debug)]
struct Rates {
    /// The start of the current interval.
    from: Sample,
    /// Whether the rates differed by more than rho in the last complete interval.
    differ: bool,
}

impl Rates {
    fn read(&mut self, at: Sample) {
        let slewed = at.slewed.saturating_sub(self.from.slewed);
        let raw = at.raw.saturating_sub(self.from.raw);
        // Skip a sample that was preempted between its two reads.
        if slewed.max(raw) < COMPARED_OVER || at.spread > DRIFT_MAX {
            return;
        }
        // Multiply instead of dividing, because one clock may have stood still.
        let (per_mille, apart) = (u128::from(RHO_PER_MILLE), u128::from(slewed.abs_diff(raw)));
        *self = Rates { from: at, differ: apart * 1_000 > u128::from(slewed.min(raw)) * per_mille };
    }
}

/// The Unix time in seconds. Use it only for the validity of certificates and tokens.
pub fn wall_seconds() -> i64 {
    i64::try_from(rustls::pki_types::UnixTime::now().as_secs()).unwrap_or(i64::MAX)
}

/// The start of 2020, in Unix seconds. The epochs of tokens count from it.
pub const SECONDS_2020: u64 = 1_577_836_800;

/// The wall clock as a token: the second is its epoch, and the nanoseconds are its counter. A cluster
/// issues far fewer tokens than that, so a later cluster starts above them. `None` before 2020.
pub fn wall_token() -> Option<lease::Token> {
    let now = clock_gettime(ClockId::CLOCK_REALTIME).ok()?;
    let epoch = u32::try_from(now.tv_sec() - SECONDS_2020.cast_signed()).ok()?;
    Some(lease::Token::new(epoch, u32::try_from(now.tv_nsec()).ok()?))
}

/// The wall clock, in Unix milliseconds. It paces jobs, and decides nothing about leases.
pub fn wall_millis() -> u64 {
    // Every call reads this, and `SystemTime` takes three times as many instructions.
    let Ok(now) = clock_gettime(ClockId::CLOCK_REALTIME) else { return 0 };
    u64::try_from(now.tv_sec()).map_or(0, |seconds| seconds * 1_000 + now.tv_nsec() as u64 / 1_000_000)
}

// promise:no-early-expiry
#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    const MS: u64 = 1_000_000;
    const SECOND: u64 = 1_000 * MS;

    #[test]
    fn rate_difference_above_rho_is_detected_and_cleared() {
        let mut sample = Sample { slewed: 900 * SECOND, raw: 901 * SECOND, spread: 80 };
        let mut rates = Rates { from: sample, differ: false };
        let mut pass = |seconds: u64, gain_ppm: i64| {
            for _ in 0..seconds * 10 {
                sample.slewed += (100 * MS).checked_add_signed(gain_ppm * 100).unwrap();
                sample.raw += 100 * MS;
                rates.read(sample);
            }
            rates.differ
        };
        assert!(!pass(60, 9_900), "within rho");
        assert!(pass(21, 10_200) && pass(21, -10_200), "beyond it");
        assert!(!pass(21, 0), "equal again");
        let preempted =
            Sample { slewed: sample.slewed + SECOND, raw: sample.raw + 20 * SECOND, spread: SECOND };
        rates.read(preempted);
        assert!(!rates.differ, "a preempted sample is ignored");
        rates.read(Sample { slewed: sample.slewed, raw: sample.raw + 20 * SECOND, spread: 80 });
        assert!(rates.differ, "one stands still");
    }

    #[test]
    fn clock_starts_near_zero_and_advances() {
        let clock = MachineClock::start().unwrap();
        let first = clock.now();
        assert!(first.0 < 60_000_000_000, "not the machine's uptime: {first:?}");
        while clock.now() == first {
            std::hint::spin_loop();
        }
        assert!(clock.now() > first);
    }

    #[test]
    fn clock_is_monotonic_across_threads() {
        let clock = MachineClock::start().unwrap();
        let latest = AtomicU64::new(0);
        let watch = || {
            for _ in 0..20_000 {
                let before = latest.load(Ordering::SeqCst);
                let now = clock.now().0;
                assert!(now >= before, "{now} was read after {before}");
                latest.fetch_max(now, Ordering::SeqCst);
            }
        };
        std::thread::scope(|scope| (0..4).for_each(|_| drop(scope.spawn(watch))));
    }
}
