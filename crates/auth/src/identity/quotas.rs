//! Limits how many requests of one principal may wait at this member, so that a flood from one
//! principal cannot cost another principal a lease that it holds.
//!
//! A request is *in flight* from its admission until its response. The *in-flight quota* of a
//! principal is half of the member's queue capacity (`limits.commands`). Two kinds of request are
//! counted, each against a quota of its own: extends, and requests that end a grant (release and
//! transfer). All sessions and requests of a principal share its quota.
//!
//! ```text
//!   principal ──▶ InflightQuotas::of ──▶ InflightQuota, shared by the sessions of the principal
//!                                             │
//!   request ────────────────────────────▶ try_acquire ──▶ InflightSlot, held until the response
//!                                             └─────────▶ InflightQuotaExceeded
//! ```
//!
//! The in-flight quota does not count:
//! * Claims. The replica admits only as many as it can serve in time, and [`Quotas`] can limit
//!   the rate of a token's claims.
//! * Requests to a member without authentication. All its callers would share one quota.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};

use lease::{CredentialId, QUEUE_MAX, Role};
use os::rate_limit::{Rate, TokenBucket};

use super::{Operation, Principal, Source};

/// The quota of one principal is the queue capacity divided by this.
const CAPACITY_DIVISOR: usize = 2;
/// The registry removes unused quotas only once it has at least this many entries.
const CLEANUP_MIN: usize = 1_024;

const _: () = assert!(
    QUEUE_MAX / CAPACITY_DIVISOR >= lease::FRAME_OPERATIONS_MAX,
    "a full bulk frame fits into the quota of one principal"
);

/// The in-flight quotas of all principals at this member.
#[derive(Debug)]
pub(super) struct InflightQuotas {
    /// The maximum number of requests in flight, per principal and kind; at least 1.
    limit: usize,
    registry: Mutex<Registry>,
}

#[derive(Debug, Default)]
struct Registry {
    /// Weak, so that a quota lives only as long as a caller or a request of its principal.
    quotas: BTreeMap<PrincipalKey, Weak<InflightQuota>>,
    /// The number of entries at which the next cleanup runs, if it is above [`CLEANUP_MIN`].
    cleanup_at: usize,
}

/// What identifies a principal: namespace, name and role.
type PrincipalKey = (Option<Arc<str>>, Arc<str>, Role);

/// The in-flight quota of one principal, and how much of it is in use.
#[derive(Debug)]
pub(crate) struct InflightQuota {
    /// The most requests of each kind that may be in flight.
    limit: usize,
    /// Extends in flight; `extends <= limit`.
    extends: AtomicUsize,
    /// Releases and transfers in flight; `ends <= limit`.
    ends: AtomicUsize,
}

/// One request in flight. Dropping it returns the slot to the quota.
#[derive(Debug)]
pub struct InflightSlot {
    quota: Arc<InflightQuota>,
    operation: Operation,
}

/// The principal already has `limit` requests of this kind in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InflightQuotaExceeded {
    /// The quota of the principal.
    pub limit: usize,
}

impl InflightQuotas {
    /// Derives the quota from `capacity`: how many commands of one kind this member queues.
    pub(super) fn new(capacity: usize) -> InflightQuotas {
        InflightQuotas { limit: (capacity / CAPACITY_DIVISOR).max(1), registry: Mutex::default() }
    }

    /// Returns the quota of a principal, or `None` if this member does not authenticate callers.
    pub(super) fn of(&self, principal: &Principal) -> Option<Arc<InflightQuota>> {
        if principal.source == Source::Unasked {
            return None;
        }
        let key = (principal.namespace.clone(), Arc::clone(&principal.name), principal.role);
        let mut registry = self.registry.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(quota) = registry.quotas.get(&key).and_then(Weak::upgrade) {
            return Some(quota);
        }
        registry.remove_unused();
        let quota = Arc::new(InflightQuota::new(self.limit));
        registry.quotas.insert(key, Arc::downgrade(&quota));
        Some(quota)
    }
}

impl Registry {
    /// Removes the quotas of principals that are gone. Runs only when the number of entries has
    /// doubled since the last cleanup, so that the cost for each new principal stays small.
    fn remove_unused(&mut self) {
        if self.quotas.len() >= self.cleanup_at.max(CLEANUP_MIN) {
            self.quotas.retain(|_, quota| quota.strong_count() > 0);
            self.cleanup_at = 2 * self.quotas.len();
        }
    }
}

impl InflightQuota {
    fn new(limit: usize) -> InflightQuota {
        InflightQuota { limit, extends: AtomicUsize::new(0), ends: AtomicUsize::new(0) }
    }

    /// Takes a slot for one more request. Returns `None` if requests of this kind are not counted.
    ///
    /// # Errors
    /// The quota is used up.
    pub(super) fn try_acquire(
        self: &Arc<InflightQuota>,
        operation: Operation,
    ) -> Result<Option<InflightSlot>, InflightQuotaExceeded> {
        let Some(in_flight) = self.counter(operation) else { return Ok(None) };
        let add_one = |count| if count < self.limit { Some(count + 1) } else { None };
        match in_flight.try_update(Ordering::AcqRel, Ordering::Acquire, add_one) {
            Ok(_) => Ok(Some(InflightSlot { quota: Arc::clone(self), operation })),
            Err(_) => Err(InflightQuotaExceeded { limit: self.limit }),
        }
    }

    fn counter(&self, operation: Operation) -> Option<&AtomicUsize> {
        match operation {
            Operation::Extend => Some(&self.extends),
            Operation::Release | Operation::ReleaseAny | Operation::Transfer | Operation::TransferAny => {
                Some(&self.ends)
            }
            _ => None,
        }
    }
}

impl Drop for InflightSlot {
    fn drop(&mut self) {
        if let Some(in_flight) = self.quota.counter(self.operation) {
            in_flight.fetch_sub(1, Ordering::AcqRel);
        }
    }
}

// Limits the claims per second of a credential at one member, with a burst of five seconds' worth.
// Extends are never counted, because a quota must not cost a holder its lease.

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

    fn unit(name: &str) -> Principal {
        Principal::unit(name, "prod", Source::Certificate { until: 9 })
    }

    #[test]
    fn sessions_of_a_principal_share_one_quota_per_kind_of_request() {
        let quotas = InflightQuotas::new(8);
        let [session, second_session, other_principal] =
            ["a/0", "a/0", "a/1"].map(|name| quotas.of(&unit(name)).unwrap());
        let mut slots: Vec<_> = (0..4).map(|_| session.try_acquire(Operation::Extend).unwrap()).collect();
        let exceeded = second_session.try_acquire(Operation::Extend).unwrap_err();
        assert_eq!(exceeded, InflightQuotaExceeded { limit: 4 });
        assert!(second_session.try_acquire(Operation::Release).unwrap().is_some());
        assert!(second_session.try_acquire(Operation::Claim).unwrap().is_none(), "claims are not counted");
        assert!(other_principal.try_acquire(Operation::Extend).is_ok());
        slots.pop();
        assert!(second_session.try_acquire(Operation::Extend).is_ok());
    }

    #[test]
    fn unauthenticated_callers_have_no_quota() {
        assert!(InflightQuotas::new(8).of(&Principal::anyone()).is_none());
    }

    #[test]
    fn cleanup_removes_unused_quotas_only() {
        let quotas = InflightQuotas::new(2);
        let slot = quotas.of(&unit("busy")).unwrap().try_acquire(Operation::Extend).unwrap();
        for number in 0..3 * CLEANUP_MIN {
            quotas.of(&unit(&number.to_string())).unwrap();
        }
        assert!(quotas.registry.lock().unwrap().quotas.len() <= CLEANUP_MIN);
        assert!(quotas.of(&unit("busy")).unwrap().try_acquire(Operation::Extend).is_err());
        drop(slot);
        assert!(quotas.of(&unit("busy")).unwrap().try_acquire(Operation::Extend).is_ok());
    }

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
