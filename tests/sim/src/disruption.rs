//! Tracks *disruption*: the time during a fault and the recovery from it. Liveness checks exclude
//! this time.

use crate::rng::MILLI;

/// Recovery time after a fault: the leader change that docs/reference/contract.md allows, plus the new
/// leader's grace period.
pub(crate) const RECOVERY_TIME: u64 = 2_500 * MILLI;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disruption {
    sum: u64,
    until: u64,
}

impl Disruption {
    /// Records a fault from `now` to `until`, followed by the recovery time.
    pub(crate) fn lasts(&mut self, now: u64, until: u64) {
        let until = until + RECOVERY_TIME;
        if until > self.until {
            self.sum += until - self.until.max(now);
            self.until = until;
        }
    }

    /// Total time of disruption up to `now`.
    pub(crate) fn so_far(self, now: u64) -> u64 {
        self.sum - self.until.saturating_sub(now)
    }

    /// When the latest disruption ends.
    pub(crate) fn until(self) -> u64 {
        self.until
    }
}
