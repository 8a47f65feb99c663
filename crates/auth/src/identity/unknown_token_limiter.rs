//! Limits the work that unauthenticated clients can cause.
//!
//! ```text
//!  unknown token ─▶ limit per source ─▶ limit per member ─▶ read barrier: is the token new?
//!                    │ 10 per second     │ 100 per second
//!                    └───────────────────┴─▶ `overloaded` with a retry time, and no read
//! ```
//!
//! Separate buckets with the same rates limit the audit entries for failed authentications.
//!
//! A *source* is an IPv4 address or an IPv6 /64 network, which one machine may own entirely. A
//! cached token needs no read and is never counted. Pure: the time is an argument.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use os::rate_limit::{Rate, TokenBucket};

/// The limit of one source, for lookups and for audit entries.
const SOURCE_RATE: Rate = Rate::per_second(10, 100);
/// The limit of all sources together. It is far below a member's read capacity.
const MEMBER_RATE: Rate = Rate::per_second(100, 400);
/// Maximum number of tracked sources. Further sources share one bucket.
const SOURCES_MAX: usize = 4_096;

const _: () =
    assert!(SOURCE_RATE.burst * 4 <= MEMBER_RATE.burst, "one source must not exhaust the member's limit");

/// The rate limits for unauthenticated clients.
#[derive(Debug, Default)]
pub(crate) struct UnknownTokenLimiter(Mutex<Buckets>);

#[derive(Debug, Default)]
struct Buckets {
    sources: BTreeMap<IpAddr, BucketPair>,
    others: BucketPair,
    all: BucketPair,
}

#[derive(Debug, Default)]
struct BucketPair {
    reads: TokenBucket,
    lines: TokenBucket,
}

/// The rate limit for looking up unknown tokens is exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LookupRateExceeded {
    /// The time until the next lookup is allowed.
    pub again: Duration,
    /// True for the source's limit, false for the member's.
    pub of_source: bool,
}

impl fmt::Display for LookupRateExceeded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (rate, scope) =
            if self.of_source { (SOURCE_RATE, "per address") } else { (MEMBER_RATE, "per member") };
        write!(
            f,
            "too many unknown tokens: the limit is {} lookups a second {scope}. Retry later; known \
             tokens are not limited",
            Duration::from_secs(1).div_duration_f64(rate.interval)
        )
    }
}

impl UnknownTokenLimiter {
    /// Counts the lookup of an unknown token.
    ///
    /// # Errors
    /// A limit is exceeded.
    pub(crate) fn may_read(&self, peer: Option<SocketAddr>, now: Instant) -> Result<(), LookupRateExceeded> {
        let mut buckets = self.buckets();
        let of_source = buckets.of(peer, now).reads.take(SOURCE_RATE, now);
        of_source.map_err(|again| LookupRateExceeded { again, of_source: true })?;
        buckets
            .all
            .reads
            .take(MEMBER_RATE, now)
            .map_err(|again| LookupRateExceeded { again, of_source: false })
    }

    /// Whether a failed authentication may get its own audit entry.
    pub(crate) fn may_write(&self, peer: Option<SocketAddr>, now: Instant) -> bool {
        let mut buckets = self.buckets();
        buckets.of(peer, now).lines.take(SOURCE_RATE, now).is_ok()
            && buckets.all.lines.take(MEMBER_RATE, now).is_ok()
    }

    fn buckets(&self) -> MutexGuard<'_, Buckets> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Buckets {
    fn of(&mut self, peer: Option<SocketAddr>, now: Instant) -> &mut BucketPair {
        let Some(source) = peer.map(source_of) else { return &mut self.others };
        if !self.sources.contains_key(&source) && self.sources.len() >= SOURCES_MAX {
            self.sources.retain(|_, pair| !(pair.reads.is_full(now) && pair.lines.is_full(now)));
            if self.sources.len() >= SOURCES_MAX {
                return &mut self.others;
            }
        }
        self.sources.entry(source).or_default()
    }
}

/// The source of an address: the IPv4 address itself, or the IPv6 /64 network.
pub fn source_of(peer: SocketAddr) -> IpAddr {
    match peer.ip().to_canonical() {
        IpAddr::V4(address) => IpAddr::V4(address),
        IpAddr::V6(address) => IpAddr::V6(Ipv6Addr::from_bits(address.to_bits() >> 64 << 64)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peer(text: &str) -> Option<SocketAddr> {
        Some(SocketAddr::new(text.parse().unwrap(), 9))
    }

    fn reads(limiter: &UnknownTokenLimiter, from: &str, now: Instant) -> usize {
        (0..10_000).take_while(|_| limiter.may_read(peer(from), now).is_ok()).count()
    }

    #[test]
    fn each_source_gets_its_burst_and_then_its_rate() {
        let now = Instant::now();
        let limiter = UnknownTokenLimiter::default();
        assert_eq!(reads(&limiter, "10.0.0.1", now), 100);
        let refused = limiter.may_read(peer("::ffff:10.0.0.1"), now).unwrap_err();
        assert_eq!(refused, LookupRateExceeded { again: Duration::from_millis(100), of_source: true });
        assert_eq!(reads(&limiter, "10.0.0.2", now), 100);
        assert!(limiter.may_write(peer("10.0.0.1"), now), "audit entries have their own bucket");
        assert_eq!(reads(&limiter, "10.0.0.1", now + Duration::from_secs(2)), 20);
    }

    #[test]
    fn member_limit_applies_across_sources() {
        let now = Instant::now();
        let limiter = UnknownTokenLimiter::default();
        let all: usize = (1..=10).map(|last| reads(&limiter, &format!("10.0.0.{last}"), now)).sum();
        assert_eq!(all, 400);
        assert!(!limiter.may_read(peer("10.0.1.1"), now).unwrap_err().of_source);
        let written = (0..10_000).filter(|at| limiter.may_write(peer(&format!("10.1.0.{}", at % 9)), now));
        assert_eq!(written.count(), 400);
    }

    #[test]
    fn a_network_of_64_bits_is_one_source() {
        let now = Instant::now();
        let limiter = UnknownTokenLimiter::default();
        let each = (0..200).filter(|at| limiter.may_read(peer(&format!("2001:db8::{at:x}")), now).is_ok());
        assert_eq!(each.count(), 100);
        assert!(limiter.may_read(peer("2001:db8:0:1::1"), now).is_ok());
    }

    #[test]
    fn source_table_is_bounded_and_evicts_idle_sources() {
        let now = Instant::now();
        let limiter = UnknownTokenLimiter::default();
        let address = |at: usize| peer(&format!("10.{}.{}.1", at / 256, at % 256));
        (0..2 * SOURCES_MAX).for_each(|at| _ = limiter.may_write(address(at), now));
        assert_eq!(limiter.buckets().sources.len(), SOURCES_MAX);
        assert!(!limiter.may_write(address(3 * SOURCES_MAX), now), "further sources share one bucket");
        assert!(limiter.may_write(address(3 * SOURCES_MAX), now + Duration::from_secs(10)));
        assert_eq!(limiter.buckets().sources.len(), 1);
    }
}
