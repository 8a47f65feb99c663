//! The leases that all kinds of client compete for.

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;

/// The only pool.
pub(crate) const POOL: &str = "pool";

/// The size that all clients give for the pool now. It changes every few seconds, as in a rolling
/// deployment, so calls with both sizes meet.
pub(crate) fn pool_size() -> u32 {
    const PERIOD_NANOS: u64 = 8_000_000_000;
    if (crate::clock::now() / PERIOD_NANOS).is_multiple_of(2) { 2 } else { 3 }
}

/// A lease that is held on its own.
pub(crate) fn plain(rng: &mut StdRng) -> String {
    format!("l{}", rng.random_range(0..16))
}

/// A lease that is released with cooldowns.
pub(crate) fn periodic(rng: &mut StdRng) -> String {
    format!("c{}", rng.random_range(0..4))
}

/// A lease whose holders set values.
pub(crate) fn valued(rng: &mut StdRng) -> String {
    format!("v{}", rng.random_range(0..4))
}

/// Two or three different leases that are held together, not sorted.
pub(crate) fn set(rng: &mut StdRng) -> Vec<String> {
    let count = rng.random_range(2..=3);
    (0..12).sample(rng, count).into_iter().map(|i| format!("s{i}")).collect()
}
