//! Drifting clocks. Each has an offset from true time, and a rate error in parts per million.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use replica::{Clock, Mono};

use crate::rng::Rng;

/// rho, the largest allowed rate error, in parts per million.
const RHO_PPM: i64 = lease::RHO_PER_MILLE as i64 * 1_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Rate {
    start: u64,
    ppm: i64,
}

impl Rate {
    /// A random clock within rho. Two in five have the largest allowed error.
    pub(crate) fn any(rng: &mut Rng) -> Rate {
        let anything = rng.below(2 * RHO_PPM as u64 + 1) as i64 - RHO_PPM;
        let ppm = rng.pick(&[-RHO_PPM, RHO_PPM, 0, anything, anything]);
        Rate { start: rng.between(1, 100_000_000_000), ppm }
    }

    /// A random clock with a rate error above rho.
    pub(crate) fn stray(rng: &mut Rng) -> Rate {
        let ppm = rng.between(2 * RHO_PPM as u64, 20 * RHO_PPM as u64) as i64;
        Rate { start: rng.between(1, 100_000_000_000), ppm: if rng.one_in(2) { ppm } else { -ppm } }
    }

    /// The reading at true time `at`.
    pub(crate) fn reads(self, at: u64) -> u64 {
        let at = at as i64;
        self.start + (at + at / 1_000_000 * self.ppm + at % 1_000_000 * self.ppm / 1_000_000) as u64
    }

    /// The first true time at which it reads `reading` or more.
    pub(crate) fn when(self, reading: u64) -> u64 {
        if reading <= self.start {
            return 0;
        }
        let passed = i128::from(reading - self.start) * 1_000_000 / i128::from(1_000_000 + self.ppm);
        let mut at = (passed.min(i128::from(i64::MAX / 2_000_000)) as u64).saturating_sub(2);
        while self.reads(at) < reading && at < i64::MAX as u64 / 2_000_000 {
            at += 1;
        }
        at
    }
}

/// The clock that a member's replica reads.
pub(crate) struct MemberClock {
    pub(crate) true_time: Arc<AtomicU64>,
    pub(crate) rate: Rate,
}

impl Clock for MemberClock {
    fn now(&self) -> Mono {
        Mono(self.rate.reads(self.true_time.load(Ordering::Relaxed)))
    }
}

/// Displays a simulated time in seconds.
pub(crate) struct Seconds(pub(crate) u64);

impl fmt::Display for Seconds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{:06}s", self.0 / 1_000_000_000, self.0 / 1_000 % 1_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reading_converts_back_to_true_time() {
        let mut rng = Rng::new(1);
        for _ in 0..1_000 {
            let rate = Rate::any(&mut rng);
            let at = rng.below(20_000_000_000);
            let when = rate.when(rate.reads(at));
            assert!(when <= at && rate.reads(when) == rate.reads(at), "{rate:?} {at} {when}");
        }
    }
}
