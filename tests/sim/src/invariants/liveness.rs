//! Liveness: a free lease is granted to a live waiter, and waits for it are answered. This applies
//! while the leader is past its grace period and the log makes progress. The waiters of a lease
//! that was released with a cooldown are answered within the same time.

use std::collections::BTreeMap;

use super::CheckResult;
use crate::rng::MILLI;

/// Time allowed on a fast network: a few batches and read barriers.
pub(crate) const BOUND: u64 = 250 * MILLI;
/// How long a free lease may wait for a waiter that a stopping member has sent away: the 5 s of the
/// contract, plus clock drift and the way to the next leader.
pub(crate) const AWAITED_FOR: u64 = 5_200 * MILLI;

/// For each key, the time since which it has been continuously free with a waiter.
#[derive(Default)]
pub(crate) struct Liveness {
    waiting: BTreeMap<(usize, WaiterKind), u64>,
}

/// The kind of request that waits for a free key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WaiterKind {
    Acquire,
    /// An acquire of a lease that was released with a cooldown.
    AcquireOfDone,
    Wait,
    /// A wait that its member has certainly registered.
    RegisteredWait,
}

impl Liveness {
    /// Checks that no request waits for a free key for more than `bound` nanoseconds after
    /// `calm_since`.
    ///
    /// `waits` is the arrival time of the oldest such request. The bound applies to each request
    /// separately, because new ones arrive while others are answered.
    pub(crate) fn check_overdue(
        &mut self,
        key: usize,
        kind: WaiterKind,
        waits: Option<u64>,
        now: u64,
        calm_since: u64,
        bound: u64,
    ) -> CheckResult {
        let place = (key, kind);
        let Some(arrival) = waits else {
            self.waiting.remove(&place);
            return Ok(());
        };
        let since = (*self.waiting.entry(place).or_insert(now)).max(arrival).max(calm_since);
        if since + bound < now {
            Err(format!(
                "lease {} is not held, but a waiter ({kind:?}) has had no response for {} ms",
                crate::workload::NAMES[key],
                (now - since) / MILLI
            ))
        } else {
            Ok(())
        }
    }
}
