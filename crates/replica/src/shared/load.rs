//! Publishes the member's load, so that front ends can reject requests without involving the
//! driver.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

use lease::{READS_MAX, READS_PRESSED_MAX, RETRY_AFTER_MIN, Ttl};

use super::Shared;
use crate::batching::admission::Load;

/// The load as of the driver's last step.
#[derive(Default)]
pub(super) struct LoadGauge {
    load: AtomicU8,
    retry_after: AtomicU64,
}

impl Shared {
    /// Publishes the load level and the retry hint.
    pub(crate) fn set_load(&self, load: Load, retry_after: Ttl) {
        self.load.load.store(load as u8, Ordering::Relaxed);
        self.load.retry_after.store(retry_after.as_nanos(), Ordering::Relaxed);
    }

    /// Whether there is no room for claims.
    pub(crate) fn is_full(&self) -> bool {
        self.load.load.load(Ordering::Relaxed) >= Load::Full as u8
    }

    /// Whether reads and new connections should be throttled.
    pub(crate) fn is_under_pressure(&self) -> bool {
        self.load.load.load(Ordering::Relaxed) >= Load::UnderPressure as u8
    }

    /// The retry hint for a rejected request.
    pub(crate) fn retry_after(&self) -> Ttl {
        Ttl::from_nanos(self.load.retry_after.load(Ordering::Relaxed)).max(RETRY_AFTER_MIN)
    }

    /// How many reads may wait. [`crate::shares`] applies the limit for clients. This bound leaves
    /// room for its reserve, and for answered reads that count until the driver's step ends.
    pub(super) fn room_for_reads(&self) -> usize {
        if self.is_under_pressure() { READS_PRESSED_MAX } else { 2 * READS_MAX }
    }
}
