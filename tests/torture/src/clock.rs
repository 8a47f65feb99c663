//! True time: CLOCK_MONOTONIC, which all processes and network namespaces of one machine share.

use nix::time::{ClockId, clock_gettime};

use torture::history::Nanos;

/// The true time, or zero if the clock is missing, which does not happen on Linux.
pub(crate) fn now() -> Nanos {
    read(ClockId::CLOCK_MONOTONIC)
}

/// A random seed that differs between runs.
pub(crate) fn seed() -> u64 {
    now() % 1_000_000_000
}

/// Reads a clock through libc, so that libfaketime applies.
pub(crate) fn read(id: ClockId) -> Nanos {
    let Ok(time) = clock_gettime(id) else { return 0 };
    let (secs, nanos) =
        (u64::try_from(time.tv_sec()).unwrap_or(0), u64::try_from(time.tv_nsec()).unwrap_or(0));
    secs.saturating_mul(1_000_000_000).saturating_add(nanos)
}
