//! The times in replies: how long a holder may rely on a grant, when to extend, and when to retry.

use lease::Ttl;

/// Jitter of the extend time, in percent. Without it, holders that claimed together would always
/// extend together.
const SPREAD_PERCENT: u64 = 10;

/// How long the holder may rely on a grant of `ttl`, in milliseconds from just before it sent the
/// request.
pub(crate) fn hold_ms(ttl: Ttl) -> u64 {
    lease::surely_within(ttl).as_millis()
}

/// When to extend, in milliseconds from the request: a third of `ttl`, with up to 10% jitter.
/// `random` ranges from 0 (earliest) to `u32::MAX` (latest).
pub(crate) fn extend_after_ms(ttl: Ttl, random: u32) -> u64 {
    spread(ttl.as_millis() / 3, SPREAD_PERCENT, random)
}

/// When to retry, in milliseconds: `base` with up to 50% jitter, and at least 1. The jitter keeps
/// rejected clients from retrying together.
pub(crate) fn retry_after_ms(base: Ttl, random: u32) -> u64 {
    spread(base.as_millis(), 50, random).max(1)
}

fn spread(base: u64, percent: u64, random: u32) -> u64 {
    let reach = base.saturating_mul(percent) / 100;
    let moved = u128::from(reach) * 2 * u128::from(random) / u128::from(u32::MAX);
    (base - reach) + moved as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extend_time_is_a_third_of_the_ttl_with_jitter() {
        let ttl = Ttl::from_millis(30_000);
        assert_eq!(extend_after_ms(ttl, 0), 9_000);
        assert_eq!(extend_after_ms(ttl, u32::MAX / 2), 9_999);
        assert_eq!(extend_after_ms(ttl, u32::MAX), 11_000);
        assert_eq!(extend_after_ms(Ttl::from_millis(200), 0), 60, "the shortest ttl still leaves two tries");
    }

    #[test]
    fn retry_delay_is_never_zero() {
        assert_eq!(retry_after_ms(Ttl::ZERO, 0), 1);
        assert_eq!(retry_after_ms(Ttl::from_millis(100), 0), 50);
        assert_eq!(retry_after_ms(Ttl::from_millis(100), u32::MAX), 150);
    }
}
