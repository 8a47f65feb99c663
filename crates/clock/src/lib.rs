//! Measures elapsed time with two system clocks, so that an error in one of them is on the safe
//! side.
//!
//! A time daemon may *slew* `CLOCK_MONOTONIC` and `CLOCK_BOOTTIME`, that is, change their rate by
//! up to a twelfth. `CLOCK_MONOTONIC_RAW` is never slewed, but stops while the machine is
//! suspended. See [clock_gettime(2)](https://man7.org/linux/man-pages/man2/clock_gettime.2.html).
//!
//! | user | must not | samples | counts with |
//! |---|---|---|---|
//! | server | end a grant early | [`Sample::monotonic`] | [`Stopwatch::slower`] |
//! | holder | act on a grant too long | [`Sample::boottime`] | [`Stopwatch::faster`] |
//!
//! Comparing the two totals is not enough. After one suspend, for example, `CLOCK_BOOTTIME` always
//! has the larger total, even while a daemon slows it down. A [`Stopwatch`] therefore divides time
//! into *intervals*, and chooses a clock for each one. An interval ends when the clocks have
//! drifted apart by more than [`DRIFT_MAX`].
//!
//! Promises:
//! * Readings never decrease.
//! * Between any two readings, the error on the unsafe side is at most [`DRIFT_MAX`], however far
//!   apart they are. That is a fortieth of the margin for clock rates at the shortest ttl.
//! * A thread that is preempted while it takes a sample causes an error on the safe side only. Such
//!   errors add up to less than 0.1%, because a slow sample never starts an interval.
//!
//! macOS needs no comparison, because it has a raw clock for each user: `CLOCK_UPTIME_RAW` stops in
//! sleep, and `CLOCK_MONOTONIC_RAW` continues (Apple's clock_gettime(3)).
//!
//! All times are in nanoseconds.

use nix::time::{ClockId, clock_gettime};

#[cfg(test)]
mod tests;

/// How far the two clocks may drift apart within one interval: 0.1 ms.
pub const DRIFT_MAX: u64 = 100_000;

/// An interval must be at least this many times as long as the `spread` of the sample that ends it.
const INTERVAL_PER_SPREAD: u64 = 1_000;

/// The two clocks of a sample.
struct Clocks {
    slewed: ClockId,
    raw: ClockId,
}

cfg_select! {
    target_os = "macos" => {
        const UPTIME_RAW: ClockId = ClockId::from_raw(nix::libc::CLOCK_UPTIME_RAW);
        const MONOTONIC_RAW: ClockId = ClockId::from_raw(nix::libc::CLOCK_MONOTONIC_RAW);
        const SERVER: Clocks = Clocks { slewed: UPTIME_RAW, raw: UPTIME_RAW };
        const HOLDER: Clocks = Clocks { slewed: MONOTONIC_RAW, raw: MONOTONIC_RAW };
    }
    _ => {
        const SERVER: Clocks = Clocks { slewed: ClockId::CLOCK_MONOTONIC, raw: ClockId::CLOCK_MONOTONIC_RAW };
        const HOLDER: Clocks = Clocks { slewed: ClockId::CLOCK_BOOTTIME, raw: ClockId::CLOCK_MONOTONIC_RAW };
    }
}

/// A reading of both clocks.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// `CLOCK_MONOTONIC` or `CLOCK_BOOTTIME`.
    pub slewed: u64,
    /// `CLOCK_MONOTONIC_RAW`.
    pub raw: u64,
    /// An upper bound on the time between the two reads.
    pub spread: u64,
}

impl Sample {
    /// Reads `CLOCK_MONOTONIC` and `CLOCK_MONOTONIC_RAW`.
    ///
    /// # Errors
    /// A clock cannot be read.
    pub fn monotonic() -> nix::Result<Sample> {
        let (slewed, raw, spread) = read_both(SERVER.slewed, SERVER.raw)?;
        Ok(Sample { slewed, raw, spread })
    }

    /// Reads `CLOCK_MONOTONIC_RAW` and `CLOCK_BOOTTIME`.
    ///
    /// # Errors
    /// A clock cannot be read.
    pub fn boottime() -> nix::Result<Sample> {
        let (raw, slewed, spread) = read_both(HOLDER.raw, HOLDER.slewed)?;
        Ok(Sample { slewed, raw, spread })
    }
}

/// Adds up the time between samples.
#[derive(Debug)]
pub struct Stopwatch {
    /// Chooses between the times that the two clocks measured for an interval.
    choose: fn(u64, u64) -> u64,
    /// The latest reading: `completed <= elapsed`.
    elapsed: u64,
    /// The sum of all completed intervals.
    completed: u64,
    /// The start of the current interval.
    start: Sample,
}

impl Stopwatch {
    /// Counts from `start` with the clock that is slower at the time.
    pub fn slower(start: Sample) -> Stopwatch {
        Stopwatch { choose: u64::min, elapsed: 0, completed: 0, start }
    }

    /// Counts from `start` with the clock that is faster at the time.
    pub fn faster(start: Sample) -> Stopwatch {
        Stopwatch { choose: u64::max, elapsed: 0, completed: 0, start }
    }

    /// Returns the elapsed time at `sample`. Samples must arrive in order, so threads that share a
    /// stopwatch must take the sample while they hold its lock.
    pub fn advance(&mut self, sample: Sample) -> u64 {
        let (slewed, raw) = self.since_start(sample);
        let interval = (self.choose)(slewed, raw);
        self.elapsed = self.elapsed.max(self.completed.saturating_add(interval));
        if slewed.abs_diff(raw) > DRIFT_MAX && sample.spread <= interval / INTERVAL_PER_SPREAD {
            (self.completed, self.start) = (self.elapsed, sample);
        }
        self.elapsed
    }

    /// Like [`Stopwatch::advance`] with [`Sample::boottime`], but usually with two clock reads
    /// instead of three. The third measures the spread, which matters only to end an interval.
    ///
    /// # Errors
    /// A clock cannot be read.
    pub fn advance_boottime(&mut self) -> nix::Result<u64> {
        let raw = read(HOLDER.raw)?;
        let sample = Sample { raw, slewed: boottime()?, spread: u64::MAX };
        let (slewed, raw) = self.since_start(sample);
        Ok(self.advance(if slewed.abs_diff(raw) > DRIFT_MAX { Sample::boottime()? } else { sample }))
    }

    /// The length of the current interval on the slewed clock and on the raw clock.
    fn since_start(&self, sample: Sample) -> (u64, u64) {
        (sample.slewed.saturating_sub(self.start.slewed), sample.raw.saturating_sub(self.start.raw))
    }

    /// The latest reading.
    pub fn elapsed(&self) -> u64 {
        self.elapsed
    }

    /// Sets this and all later readings to `u64::MAX`, so that every deadline has passed.
    pub fn saturate(&mut self) -> u64 {
        self.elapsed = u64::MAX;
        self.elapsed
    }
}

/// Reads `CLOCK_BOOTTIME`, which is the same for all processes of a machine.
///
/// # Errors
/// The clock cannot be read.
pub fn boottime() -> nix::Result<u64> {
    read(HOLDER.slewed)
}

/// Returns both readings, and how long it took to read them.
fn read_both(first: ClockId, second: ClockId) -> nix::Result<(u64, u64, u64)> {
    let start = read(first)?;
    Ok((start, read(second)?, read(first)?.saturating_sub(start)))
}

/// Uses libc instead of a raw system call, so that tests can fake the clocks.
fn read(clock: ClockId) -> nix::Result<u64> {
    let time = clock_gettime(clock)?;
    let seconds = u64::try_from(time.tv_sec()).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec()).unwrap_or(0);
    Ok(seconds.saturating_mul(1_000_000_000).saturating_add(nanos))
}
