//! When idle sessions are pinged.
//!
//! Waking a thread costs several times as much as a ping, so sessions are pinged in groups. The ping
//! is also slightly early: a client with the same interval then hears from the member in time, and
//! sends no ping of its own.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// An average group has up to about this many sessions. A larger one would delay extends.
const GROUP_MAX: usize = 128;
/// The fewest groups in one interval. A ping is early by one to two such parts of the interval.
const GROUPS_MIN: usize = 32;

static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);

/// When to ping a session whose client was last heard at `heard`.
pub(super) fn due(heard: Instant, interval: Duration, sessions: usize) -> Instant {
    // With powers of two, the groups' times still coincide while the number of sessions changes.
    let groups = (sessions / GROUP_MAX).max(GROUPS_MIN).next_power_of_two();
    let step = (interval.as_nanos() as u64 / groups as u64).max(1);
    let latest = heard + interval - interval / GROUPS_MIN as u32;
    latest - Duration::from_nanos(latest.saturating_duration_since(*EPOCH).as_nanos() as u64 % step)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn sessions_are_pinged_early_and_in_small_groups() {
        let interval = Duration::from_secs(20);
        for sessions in [3_000, 200_000] {
            let mut groups = BTreeMap::new();
            for number in 0..sessions {
                let heard = *EPOCH + interval / sessions * number;
                let at = due(heard, interval, sessions as usize);
                assert!((18_700..19_500).contains(&(at - heard).as_millis()));
                *groups.entry(at).or_insert(0) += 1;
            }
            assert!((GROUP_MAX / 2..=GROUP_MAX).contains(groups.values().max().unwrap()));
        }
    }
}
