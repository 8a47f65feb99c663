//! Converts between etcd's TTL, in whole seconds, and a grant's ttl.
//!
//! A grant lasts longer than its TTL by the clocks' drift and one second. Go's client needs that
//! second, because it checks its deadline only once a second.

use std::time::Duration;

use lease::{NamespaceSettings, Ttl, surely_around, surely_within};

use crate::error::Error;

const SECOND_NANOS: u64 = 1_000_000_000;
/// etcd raises a shorter TTL to this, with its default timeouts.
const SECONDS_MIN: u64 = 2;
/// A response's delay up to this long comes out of the extra second, so that a client that asked for
/// 10 normally reads 10.
const DELAY_TOLERATED: Duration = Duration::from_millis(500);

/// The ttl to claim for a requested TTL.
pub(super) fn for_request(requested: i64, settings: &NamespaceSettings) -> Result<Ttl, Error> {
    let shortest = SECONDS_MIN.max(settings.ttl_min.as_nanos().div_ceil(SECOND_NANOS));
    let whole = u64::try_from(requested).unwrap_or(0).max(shortest);
    if whole > settings.ttl_max.as_nanos() / SECOND_NANOS {
        return Err(Error::TtlTooLarge);
    }
    let ttl = surely_around(Ttl::from_nanos((whole + 1) * SECOND_NANOS)).min(settings.ttl_max);
    // A TTL of 0 would tell the client that its lease is gone.
    if seconds(ttl) == 0 { Err(Error::TtlTooLarge) } else { Ok(ttl) }
}

/// The TTL to report for a time on the lease clock.
pub(super) fn seconds(ttl: Ttl) -> i64 {
    seconds_after(ttl, Duration::ZERO)
}

/// The TTL to report for a `ttl` that began at most `delay` ago. Some clients count it from the
/// response, so it must not include time that has passed.
pub(super) fn seconds_after(ttl: Ttl, delay: Duration) -> i64 {
    let within = Duration::from_nanos(surely_within(ttl).as_nanos());
    within.saturating_sub(delay.saturating_sub(DELAY_TOLERATED)).as_secs().saturating_sub(1).cast_signed()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn granted(requested: i64, min_ms: u64, max_ms: u64) -> Result<i64, Error> {
        let (ttl_min, ttl_max) = (Ttl::from_millis(min_ms), Ttl::from_millis(max_ms));
        let settings = NamespaceSettings { ttl_min, ttl_max, ..NamespaceSettings::default() };
        let ttl = for_request(requested, &settings)?;
        settings.check_ttl(ttl).expect("the namespace allows the ttl");
        Ok(seconds(ttl))
    }

    #[test]
    fn client_reads_the_ttl_that_it_asked_for() {
        for requested in 2..=84_000 {
            assert_eq!(granted(requested, 1_000, 86_400_000), Ok(requested));
        }
    }

    #[test]
    fn ttl_stays_within_the_namespaces_bounds() {
        assert_eq!([i64::MIN, 0, 1].map(|requested| granted(requested, 200, 60_000)), [Ok(2), Ok(2), Ok(2)]);
        assert_eq!(granted(3, 4_500, 60_000), Ok(5));
        assert_eq!(granted(60, 200, 60_000), Ok(57), "the margins come out of the maximum");
        assert_eq!(granted(61, 200, 60_000), Err(Error::TtlTooLarge));
        assert_eq!(granted(i64::MAX, 200, 60_000), Err(Error::TtlTooLarge));
        assert_eq!(granted(2, 200, 2_000), Err(Error::TtlTooLarge), "the TTL would read 0");
    }

    #[test]
    fn late_response_never_promises_more_than_the_grant_has() {
        let ttl = for_request(10, &NamespaceSettings::default()).unwrap();
        let after = |ms| seconds_after(ttl, Duration::from_millis(ms));
        assert_eq!([0, 500, 501, 1_500, 1_501, 9_500, 9_501, 99_000].map(after), [10, 10, 9, 9, 8, 1, 0, 0]);
        for ms in (0..=9_500).step_by(7) {
            assert!(ms + after(ms) as u64 * 1_000 + 500 <= surely_within(ttl).as_millis(), "{ms} ms");
        }
    }
}
