//! Tells apart two processes with one member id, such as a member and a clone of its machine.

use std::sync::LazyLock;

/// A random number that a process draws once, or one of the constants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProcessId(pub(super) u64);

impl ProcessId {
    /// `tenure join`, which calls with the id of a member that may already run.
    pub(super) const JOIN: ProcessId = ProcessId(1);
    /// The caller only reports that it has refused another process with the listener's member id.
    pub(super) const DUPLICATE_NOTICE: ProcessId = ProcessId(2);

    pub(super) fn own() -> ProcessId {
        static OWN: LazyLock<u64> = LazyLock::new(|| rand::random_range(256..=u64::MAX));
        ProcessId(*OWN)
    }
}
