//! The times in replies: how long a holder may rely on a grant, when to extend, and when to retry.

use api::calls::Reply;
use lease::{Time, Ttl};

/// Jitter of the extend time, in percent. Without it, holders that claimed together would always
/// extend together.
const SPREAD_PERCENT: u64 = 10;

/// The grids to which extends are aligned, in milliseconds. Each divides the first, so that leases
/// with different ttls still meet.
const GRIDS_MS: [u64; 5] = [250, 125, 50, 25, 10];
/// About the most extends that are aligned to one time. A larger burst would save little, and would
/// delay other calls.
const BURST_MAX: u64 = 256;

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

/// Shortens `after_ms`, so that the next extend arrives on a grid of the lease clock, and shares a
/// log entry with others. The request arrived at `arrived`, and `held` leases are being extended.
///
/// The holder counts from the sending of its request, so its distance cancels out.
pub(crate) fn aligned_ms(after_ms: u64, arrived: Time, ttl: Ttl, held: u64) -> u64 {
    let busy_ms = BURST_MAX * (ttl.as_millis() / 3) / held.max(1);
    let most_ms = lease::patience_for(ttl).as_millis().min(busy_ms);
    let Some(grid_ms) = GRIDS_MS.into_iter().find(|grid_ms| *grid_ms <= most_ms) else { return after_ms };
    after_ms - (Time::ZERO.until(arrived).as_millis() + after_ms) % grid_ms
}

/// Lowers `extend_after_ms` to `max_ms` in each grant of the reply.
pub(crate) fn limit_extend_after(reply: &mut Reply, max_ms: u64) {
    let grants = match reply {
        Reply::Granted(grant) => std::slice::from_mut(grant),
        Reply::Grants(grants) => grants,
        Reply::Bulk(replies) => {
            return replies.iter_mut().for_each(|reply| limit_extend_after(reply, max_ms));
        }
        _ => return,
    };
    for grant in grants {
        grant.extend_after_ms = grant.extend_after_ms.min(max_ms);
    }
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
    fn extends_are_aligned_by_at_most_two_percent_of_the_ttl() {
        let aligned = |after_ms, arrived_ms: u64, ttl_ms, held| {
            aligned_ms(after_ms, Time::from_nanos(arrived_ms * 1_000_000), Ttl::from_millis(ttl_ms), held)
        };
        assert_eq!(aligned(20_100, 7_030, 60_000, 16_000), 19_970, "arrives at 27,000");
        assert_eq!(aligned(20_220, 7_030, 60_000, 16_000), 20_220, "the jitter chooses among grid points");
        assert_eq!(aligned(1_019, 7_030, 3_000, 1), 970, "2 % of 3 s allow a grid of 50 ms");
        assert_eq!(aligned(67, 7_030, 200, 1), 67);
    }

    #[test]
    fn grid_is_finer_if_many_leases_are_held() {
        let aligned = |held| aligned_ms(20_249, Time::ZERO, Ttl::from_millis(60_000), held);
        assert_eq!([20_000, 40_000, 100_000, 1_000_000].map(aligned), [20_000, 20_125, 20_200, 20_249]);
    }

    #[test]
    fn retry_delay_is_never_zero() {
        assert_eq!(retry_after_ms(Ttl::ZERO, 0), 1);
        assert_eq!(retry_after_ms(Ttl::from_millis(100), 0), 50);
        assert_eq!(retry_after_ms(Ttl::from_millis(100), u32::MAX), 150);
    }
}
