//! The authenticated client of one session or request.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lease::{CredentialId, Holder, Role};
use replica::shares::{Account, Exhausted, Resource, Slot};

use super::inflight_quota::InflightQuota;
use super::token_usage::TokenUse;
use super::{Principal, Source};

/// A principal and its connection. A session keeps the same caller until it closes.
#[derive(Debug)]
pub(crate) struct Caller {
    /// The authenticated identity.
    pub(crate) principal: Arc<Principal>,
    /// The client's address.
    pub(crate) peer: Option<SocketAddr>,
    /// The in-flight quota that all connections of this principal share; `None` if its requests are
    /// not counted.
    pub(super) inflight_quota: Option<Arc<InflightQuota>>,
    /// Its credential name's use of the member's limits; `None` if that is not counted.
    pub(crate) account: Option<Arc<Account>>,
    /// Counts the caller's token as in use until the caller is dropped.
    _token_use: Option<TokenUse>,
    /// The generation of the credential cache in which the credential was last verified.
    seen: AtomicU64,
}

/// A generation that the cache never reaches.
const NEVER: u64 = u64::MAX;

impl Caller {
    /// Creates a caller without an in-flight quota.
    pub(crate) fn new(principal: Arc<Principal>, peer: Option<SocketAddr>) -> Caller {
        Caller {
            principal,
            peer,
            inflight_quota: None,
            account: None,
            _token_use: None,
            seen: AtomicU64::new(NEVER),
        }
    }

    /// Counts the requests of this caller against a quota.
    pub(super) fn with_inflight_quota(self, inflight_quota: Option<Arc<InflightQuota>>) -> Caller {
        Caller { inflight_quota, ..self }
    }

    /// Ties the use of a token to this caller.
    pub(super) fn with_token_use(self, token_use: Option<TokenUse>) -> Caller {
        Caller { _token_use: token_use, ..self }
    }

    /// The caller of a member without authentication.
    #[cfg(test)]
    pub(crate) fn anyone() -> Arc<Caller> {
        Arc::new(Caller::new(Principal::anyone(), None))
    }

    /// Takes a slot of a resource that the member's applications share.
    pub(crate) fn take(&self, resource: Resource) -> Result<Option<Slot>, Exhausted> {
        self.account.as_ref().map(|account| account.take(resource)).transpose()
    }

    /// The only holder that this caller may act for; `None` if it is not restricted to one.
    pub(crate) fn only(&self) -> Option<Holder> {
        let is_unit = self.principal.role == Role::Unit;
        is_unit.then(|| Holder::parse(&self.principal.name).ok()).flatten()
    }

    /// The id of the caller's token, which the leader checks again.
    pub(crate) fn credential(&self) -> Option<CredentialId> {
        if let Source::Token(id) = self.principal.source { Some(id) } else { None }
    }

    /// Whether the credential was verified in this generation.
    pub(super) fn was_seen_in(&self, generation: u64) -> bool {
        self.seen.load(Ordering::Relaxed) == generation
    }

    pub(super) fn see_in(&self, generation: u64) {
        self.seen.store(generation, Ordering::Relaxed);
    }
}
