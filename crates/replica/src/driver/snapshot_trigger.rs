//! Schedules snapshots by the growth of the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// Decides when the log has grown enough for a snapshot.
pub(crate) struct SnapshotTrigger {
    written: Arc<AtomicU64>,
    every_bytes: u64,
    next_at: u64,
}

impl SnapshotTrigger {
    /// Triggers after every `every_bytes` bytes. The first snapshot comes earlier, by a fraction
    /// derived from the member's id. Otherwise members that started together would all be slowed by
    /// snapshots at the same time. Members that started apart may still coincide.
    pub(crate) fn new(written: Arc<AtomicU64>, every_bytes: u64, member: u64) -> SnapshotTrigger {
        // Fibonacci hashing spreads adjacent ids far apart.
        let fraction = member.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let early = ((u128::from(every_bytes) * u128::from(fraction)) >> 32) as u64;
        SnapshotTrigger { written, every_bytes, next_at: every_bytes - early }
    }

    /// A trigger that never fires.
    pub(crate) fn never() -> SnapshotTrigger {
        SnapshotTrigger { written: Arc::default(), every_bytes: u64::MAX, next_at: u64::MAX }
    }

    /// Whether a snapshot is due; if so, the next is counted from here.
    pub(super) fn take_due(&mut self) -> bool {
        let written = self.written.load(Ordering::Relaxed);
        let due = written >= self.next_at;
        if due {
            self.next_at = written.saturating_add(self.every_bytes);
        }
        due
    }
}
