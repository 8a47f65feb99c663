//! Limits the claims per second of a credential at one member, with a burst of five seconds' worth.
//! Extends are never counted, because a quota must not cost a holder its lease.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use lease::CredentialId;

use crate::rate_limit::{Rate, TokenBucket};

/// The burst, in seconds at the configured rate.
const BURST_SECONDS: u32 = 5;

/// One token bucket for each rate-limited credential that has claimed.
#[derive(Debug, Default)]
pub(crate) struct Quotas(Mutex<BTreeMap<CredentialId, TokenBucket>>);

impl Quotas {
    /// Counts `claims` claims of credential `id` against its rate.
    ///
    /// # Errors
    /// The rate is exceeded. The error is the time until the next claim is allowed.
    pub(crate) fn take(
        &self,
        id: CredentialId,
        claims: u32,
        per_second: u32,
        now: Instant,
    ) -> Result<(), Duration> {
        let rate = Rate::per_second(per_second, per_second.saturating_mul(BURST_SECONDS));
        let mut buckets = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !buckets.contains_key(&id) && buckets.len() >= lease::CREDENTIALS_MAX {
            buckets.retain(|_, bucket| !bucket.is_full(now));
        }
        buckets.entry(id).or_default().take_many(claims, rate, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_credential_gets_its_burst_and_then_its_rate() {
        let (quotas, start) = (Quotas::default(), Instant::now());
        let take = |id, after| quotas.take(CredentialId(id), 1, 2, start + Duration::from_millis(after));
        for _ in 0..10 {
            assert_eq!(take(1, 0), Ok(()));
        }
        assert_eq!(take(1, 0), Err(Duration::from_millis(500)));
        assert_eq!(take(2, 0), Ok(()), "another credential has its own bucket");
        assert_eq!(take(1, 500), Ok(()));
        assert!(take(1, 500).is_err());
        for _ in 0..10 {
            assert_eq!(take(1, 60_000), Ok(()), "it holds no more than its burst");
        }
        assert!(take(1, 60_000).is_err());
    }
}
