//! Capped exponential backoff with jitter.

use std::time::Duration;

const FIRST: Duration = Duration::from_millis(250);
const LAST: Duration = Duration::from_secs(10);

/// The longest pause of an acquire that was interrupted. The cluster keeps its place for 5 s, and
/// may serve later waiters while it is absent.
const REJOIN_MAX: Duration = Duration::from_millis(500);
/// This many shortened pauses of a growing backoff last at least 5 s.
pub(crate) const REJOIN_TRIES: u32 = 21;

/// A tiny timeout must not open connections to all endpoints at once.
const HEAD_START_MIN: Duration = Duration::from_millis(50);

/// A seeded random number generator, so that a session can be replayed.
#[derive(Clone, Debug)]
pub(crate) struct Rng(u64);

impl Rng {
    pub(crate) fn new(seed: u64) -> Rng {
        Rng(seed)
    }

    /// A random duration between zero and `most`.
    pub(crate) fn up_to(&mut self, most: Duration) -> Duration {
        let fraction = (self.next() >> 11) as f64 / (1_u64 << 53) as f64;
        most.mul_f64(fraction)
    }

    // SplitMix64 (Steele, Lea and Flood, 2014): small, and good enough to spread retries.
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}

/// The delay before retry number `tries`, counted from 1.
///
/// The upper bound starts at 250 ms and doubles up to 10 s. If a grant could expire meanwhile, the
/// bound is at most an eighth of its `ttl`. The delay is a random time between half the bound and
/// the bound.
pub(crate) fn pause(tries: u32, ttl: Option<Duration>, rng: &mut Rng) -> Duration {
    let doubled = FIRST.saturating_mul(1 << tries.saturating_sub(1).min(10));
    // Several retries must fit into half a ttl.
    let most = ttl.map_or(LAST, |ttl| LAST.min(ttl / 8)).min(doubled);
    most / 2 + rng.up_to(most / 2)
}

/// Shortens `pause` for an acquire, to a random time of at most 500 ms.
pub(crate) fn rejoin_pause(pause: Duration, rng: &mut Rng) -> Duration {
    pause.min(REJOIN_MAX / 2 + rng.up_to(REJOIN_MAX / 2))
}

/// How long each of several endpoints is tried alone, so that the last one starts within `time`.
pub(crate) fn head_start(time: Duration, endpoints: usize) -> Duration {
    let others = u32::try_from(endpoints.saturating_sub(1)).unwrap_or(u32::MAX);
    (time / others.max(1)).max(HEAD_START_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_from_250_ms_to_10_s() {
        let mut rng = Rng::new(1);
        for (tries, most) in [(1, 250), (2, 500), (3, 1_000), (6, 8_000), (7, 10_000), (4_000_000, 10_000)] {
            let most = Duration::from_millis(most);
            for _ in 0..100 {
                let pause = pause(tries, None, &mut rng);
                assert!(pause >= most / 2 && pause <= most, "try {tries}: {pause:?}");
            }
        }
    }

    #[test]
    fn backoff_is_capped_by_the_ttl() {
        let mut rng = Rng::new(2);
        for tries in 1..40 {
            assert!(pause(tries, Some(Duration::from_secs(4)), &mut rng) <= Duration::from_millis(500));
        }
    }

    #[test]
    fn the_same_seed_gives_the_same_pauses() {
        let run = |seed| {
            let mut rng = Rng::new(seed);
            (1..9).map(|tries| pause(tries, None, &mut rng)).collect::<Vec<_>>()
        };
        assert_eq!(run(5), run(5));
        assert_ne!(run(5), run(6));
    }
}
