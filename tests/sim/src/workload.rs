//! The workloads of both simulations, and their leases. A lease is identified by its index in
//! [`NAMES`].

use std::ops::Range;
use std::time::Duration;

use crate::rng::Rng;

/// The names of all simulated leases, followed by the name of the pool.
pub(crate) const NAMES: [&str; 8] = ["a", "b", "c", "job", "p/0", "p/1", "p/2", "p"];
/// The leases of the basic workload. The locks workload also claims several of them at once.
pub(crate) const PLAIN: Range<usize> = 0..3;
/// The lease of the job that runs once in each [`PERIOD`].
pub(crate) const JOB: usize = 3;
pub(crate) const SLOTS: Range<usize> = 4..7;
pub(crate) const POOL: usize = 7;
pub(crate) const PERIOD: Duration = Duration::from_millis(1_500);

/// Which requests a run makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Workload {
    /// Those of cluster version 0. The regression seeds depend on its exact random draws.
    Basic,
    /// Also those of cluster versions 3 and 4.
    Locks,
}

/// Picks the leases of a locks run. Most runs use only one feature, so that its leases are
/// contended.
pub(crate) fn pick_leases(rng: &mut Rng) -> Range<usize> {
    [PLAIN, JOB..JOB + 1, SLOTS, SLOTS, 0..POOL][rng.index(5)].clone()
}

/// Picks the first cluster version of a locks run. The operator upgrades an older cluster later.
pub(crate) fn pick_version(rng: &mut Rng) -> u32 {
    if rng.one_in(4) { 0 } else { lease::CLUSTER_VERSION_KNOWN }
}

/// The index of a name, or 0 if it is not simulated.
pub(crate) fn index(name: &str) -> usize {
    NAMES.iter().position(|known| *known == name).unwrap_or(0)
}
