//! Schedules snapshots by the growth of the log.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::codec::LogGrowth;

/// A snapshot is due after this many entries, however small. It bounds the replay at a start. An
/// idle cluster writes as many ticks in four and a half hours.
const ENTRIES_MAX: u64 = 65_536;

/// Decides when the log has grown enough for a snapshot.
pub(crate) struct SnapshotTrigger {
    written: Arc<LogGrowth>,
    every_bytes: u64,
    due_at_bytes: u64,
    due_at_entries: u64,
}

impl SnapshotTrigger {
    /// Triggers after every `every_bytes` bytes or [`ENTRIES_MAX`] entries. The first snapshot comes
    /// earlier, by a fraction derived from the member's id. Otherwise members that started together
    /// would all be slowed by snapshots at the same time. Members that started apart may still
    /// coincide.
    pub(crate) fn new(written: Arc<LogGrowth>, every_bytes: u64, member: u64) -> SnapshotTrigger {
        // Fibonacci hashing spreads adjacent ids far apart.
        let fraction = member.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        let first = |every: u64| every - ((u128::from(every) * u128::from(fraction)) >> 32) as u64;
        SnapshotTrigger {
            written,
            every_bytes,
            due_at_bytes: first(every_bytes),
            due_at_entries: first(ENTRIES_MAX),
        }
    }

    /// A trigger that never fires, because nothing counts its entries.
    pub(crate) fn never() -> SnapshotTrigger {
        SnapshotTrigger::new(Arc::default(), u64::MAX, 0)
    }

    /// Whether a snapshot is due; if so, the next is counted from here.
    pub(super) fn take_due(&mut self) -> bool {
        let bytes = self.written.bytes.load(Ordering::Relaxed);
        let entries = self.written.entries.load(Ordering::Relaxed);
        let due = bytes >= self.due_at_bytes || entries >= self.due_at_entries;
        if due {
            self.due_at_bytes = bytes.saturating_add(self.every_bytes);
            self.due_at_entries = entries + ENTRIES_MAX;
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ticks_trigger_snapshots_by_their_number() {
        let written = Arc::<LogGrowth>::default();
        let mut trigger = SnapshotTrigger::new(Arc::clone(&written), 64 << 20, 1);
        let is_due = |_: &u64| {
            written.count_entry(26);
            trigger.take_due()
        };
        assert_eq!(Vec::from_iter((1..=3 * ENTRIES_MAX).filter(is_due)), [25_033, 90_569, 156_105]);
    }
}
