//! A cache of the credentials in the replicated settings.
//!
//! ```text
//!   local settings ── refresh (every 250 ms, and on a miss) ──▶ cache ◀── authenticate
//! ```
//!
//! A connection keeps its [`Principal`], which is revalidated on every call. This normally compares
//! one number, the cache's *generation*; [`CredentialCache::current`] runs only after a change. A
//! revoked or expired token, or an expired certificate, thus stops working within 250 ms of the
//! member learning of it, even on open connections. [`CredentialCache::changed`] wakes calls that
//! are waiting.
//!
//! Refreshes can finish out of order. A refresh with a lower sequence number is ignored, because
//! it could briefly revive a revoked token.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use input::spelling::composed;
use lease::{Credential, CredentialId};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

use super::principal::default_leases;
use super::{InvalidBearer, Principal, Secret, Source};
use crate::bindings::Mismatch;

/// The credentials of one cluster.
#[derive(Debug)]
pub struct CredentialCache {
    audience: u128,
    /// Incremented whenever a valid credential may have changed or ended.
    generation: AtomicU64,
    /// The number of refreshes that have begun.
    refreshes: AtomicU64,
    changed: Notify,
    state: RwLock<CacheState>,
    /// The earliest expiry of a certificate in use. It is lowered under the read lock of `state`
    /// and reset under the write lock, so no update is lost. A reset starts a new generation, in
    /// which each valid certificate is checked again and registers its expiry again.
    next_end: AtomicU64,
}

#[derive(Clone, Debug, Default)]
struct CacheState {
    credentials: Arc<BTreeMap<CredentialId, Credential>>,
    /// The sequence number of the refresh that `credentials` came from.
    sequence: u64,
    /// The time of the last refresh, in Unix seconds.
    now: u64,
}

/// No expiry is registered.
const NEVER: u64 = u64::MAX;

/// Why authentication failed. Only the audit log shows this; clients get one uniform error.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AuthFailure {
    /// No credential was presented.
    #[error("neither a token nor a certificate")]
    Nothing,
    /// The token is malformed.
    #[error("{0}")]
    Malformed(InvalidBearer),
    /// No credential has this id.
    #[error("there is no token {0}")]
    NoSuch(CredentialId),
    /// No invitation has this id and secret.
    #[error("there is no invitation {0} with this secret")]
    NoInvitation(CredentialId),
    /// The secret does not match.
    #[error("wrong secret for token {0}")]
    WrongSecret(CredentialId),
    /// The token belongs to another cluster.
    #[error("token {0} belongs to another cluster")]
    WrongAudience(CredentialId),
    /// The token was revoked.
    #[error("token {0} was revoked")]
    Revoked(CredentialId),
    /// The token has expired.
    #[error("token {0} has expired")]
    Expired(CredentialId),
    /// The token is valid, but does not match the entity tag of a Juju login.
    #[error("token {0} is not for the tag of this login")]
    AnotherTag(CredentialId),
    /// The certificate does not name a client of this cluster.
    #[error("the certificate does not name a client of this cluster")]
    Nameless,
    /// The certificate has expired.
    #[error("the certificate has expired")]
    CertificateExpired,
    /// The token from `tenure login` has expired.
    #[error("the login has expired")]
    LoginExpired,
    /// A sidecar's token has reached a server without authentication.
    #[error("the token is a sidecar's")]
    OfSidecar,
    /// A JWT, or a certificate from a binding's CA, has no role.
    #[error("{0}")]
    Unbound(Mismatch),
}

impl CredentialCache {
    /// Creates the cache for the cluster with this id. It is empty until the first
    /// [`CredentialCache::refresh`].
    pub(crate) fn new(audience: u128) -> CredentialCache {
        CredentialCache {
            audience,
            generation: AtomicU64::new(0),
            refreshes: AtomicU64::new(0),
            changed: Notify::new(),
            state: RwLock::default(),
            next_end: AtomicU64::new(NEVER),
        }
    }

    /// Numbers a refresh. The caller must hold the table's lock. The settings' version cannot order
    /// refreshes, because it decreases when a database loses commits.
    pub fn next_sequence(&self) -> u64 {
        self.refreshes.fetch_add(1, Ordering::Relaxed)
    }

    /// Replaces the cached credentials with those of refresh `sequence`. `now` is in Unix seconds.
    pub fn refresh(&self, credentials: &Arc<BTreeMap<CredentialId, Credential>>, sequence: u64, now: u64) {
        let mut state = self.state.write().unwrap_or_else(PoisonError::into_inner);
        if sequence < state.sequence {
            return;
        }
        let same = Arc::ptr_eq(&state.credentials, credentials);
        let ended =
            |it: &Credential| it.expires.is_some_and(|at| (state.now..now).contains(&at.saturating_sub(1)));
        let is_over = now > self.next_end.load(Ordering::Acquire);
        let changed = !same || is_over || credentials.values().any(ended);
        if is_over {
            self.next_end.store(NEVER, Ordering::Release);
        }
        *state = CacheState { credentials: Arc::clone(credentials), sequence, now };
        drop(state);
        if changed {
            self.generation.fetch_add(1, Ordering::Release);
            self.changed.notify_waiters();
        }
    }

    /// Completes at the first change after this call.
    pub(crate) fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// The current generation. A verification stays valid until the generation changes.
    pub fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// Returns the principal of a token.
    ///
    /// # Errors
    /// Why the token is not valid.
    pub fn authenticate(&self, token: &str) -> Result<Arc<Principal>, AuthFailure> {
        let secret: Secret = token.parse().map_err(AuthFailure::Malformed)?;
        let state = self.state();
        let credential = state.credentials.get(&secret.id()).ok_or(AuthFailure::NoSuch(secret.id()))?;
        if !secret.is_of(&credential.hash) {
            return Err(AuthFailure::WrongSecret(secret.id()));
        }
        self.check(secret.id(), credential, state.now)?;
        Ok(Arc::new(principal(secret.id(), credential)))
    }

    /// Whether this credential is stored, valid or not.
    pub(super) fn contains(&self, id: CredentialId) -> bool {
        self.state().credentials.contains_key(&id)
    }

    /// The principal of a stored credential, valid or not.
    pub(super) fn owner_of(&self, id: CredentialId) -> Option<Principal> {
        self.state().credentials.get(&id).map(|credential| principal(id, credential))
    }

    /// Whether any credential, valid or not, belongs to this namespace.
    pub fn has_any_of(&self, namespace: &str) -> bool {
        let is_of = |it: &Credential| it.namespace.as_ref().is_some_and(|of| of.as_str() == namespace);
        self.state().credentials.values().any(is_of)
    }

    /// Checks that an authenticated principal is still valid.
    ///
    /// # Errors
    /// Why it is no longer valid.
    pub(crate) fn current(&self, principal: &Principal) -> Result<(), AuthFailure> {
        let id = match principal.source {
            Source::Token(id) => id,
            Source::Certificate { until } => return self.certified(until),
            Source::Jwt { until } => {
                return self.certified(until).or(Err(AuthFailure::Unbound(Mismatch::Expired)));
            }
            Source::Login { until } => return self.certified(until).or(Err(AuthFailure::LoginExpired)),
            Source::Sidecar | Source::Unasked => return Ok(()),
        };
        let state = self.state();
        let credential = state.credentials.get(&id).ok_or(AuthFailure::NoSuch(id))?;
        self.check(id, credential, state.now)?;
        // A credential never changes its principal. If it did, the client would have to
        // authenticate again.
        if self::principal(id, credential) == *principal { Ok(()) } else { Err(AuthFailure::NoSuch(id)) }
    }

    /// Checks that a certificate had not expired at the time of the last refresh. Records its
    /// expiry in `next_end`, so that the first refresh after the expiry starts a new generation.
    fn certified(&self, until: u64) -> Result<(), AuthFailure> {
        let state = self.state.read().unwrap_or_else(PoisonError::into_inner);
        if state.now > until {
            return Err(AuthFailure::CertificateExpired);
        }
        self.next_end.fetch_min(until, Ordering::AcqRel);
        Ok(())
    }

    fn check(&self, id: CredentialId, credential: &Credential, now: u64) -> Result<(), AuthFailure> {
        match credential {
            it if it.audience != self.audience => Err(AuthFailure::WrongAudience(id)),
            it if it.revoked => Err(AuthFailure::Revoked(id)),
            it if it.expires.is_some_and(|at| at <= now) => Err(AuthFailure::Expired(id)),
            _ => Ok(()),
        }
    }

    fn state(&self) -> CacheState {
        self.state.read().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn principal(id: CredentialId, credential: &Credential) -> Principal {
    // The migration leaves the names in credentials as they are stored.
    let name = composed(credential.principal.as_str());
    let named = credential.lease.iter().chain(&credential.leases);
    let named: Vec<_> = named.map(|lease| composed(lease.as_str()).into_owned()).collect();
    let leases = if named.is_empty() { default_leases(credential.role, &name) } else { named };
    Principal {
        name: (*name).into(),
        role: credential.role,
        namespace: credential.namespace.as_ref().map(|namespace| (*composed(namespace.as_str())).into()),
        leases,
        claims_per_second: credential.claims_per_second,
        source: Source::Token(id),
    }
}

#[cfg(test)]
mod tests {
    use lease::{Holder, Namespace, Role, SecretHash};

    use super::*;

    const CLUSTER: u128 = 7;

    fn credential(hash: SecretHash) -> Credential {
        Credential {
            hash,
            principal: Holder::parse("mysql/0").unwrap(),
            role: Role::Unit,
            namespace: Some(Namespace::parse("prod").unwrap()),
            lease: None,
            leases: Vec::new(),
            audience: CLUSTER,
            created_ms: None,
            expires: None,
            revoked: false,
            claims_per_second: None,
        }
    }

    fn holding(id: CredentialId, credential: Credential) -> Arc<BTreeMap<CredentialId, Credential>> {
        Arc::new(BTreeMap::from([(id, credential)]))
    }

    #[test]
    fn token_yields_its_principal_or_the_cause_of_failure() {
        let (secret, cache) = (Secret::draw(), CredentialCache::new(CLUSTER));
        let (id, good) = (secret.id(), credential(secret.hash()));
        let with = |it: Credential, now| {
            cache.refresh(&holding(id, it), 0, now);
            cache.authenticate(&secret.reveal())
        };
        let expected = Principal::unit("mysql/0", "prod", Source::Token(id));
        assert_eq!(with(good.clone(), 10).as_deref(), Ok(&expected));
        assert_eq!(with(Credential { revoked: true, ..good.clone() }, 10), Err(AuthFailure::Revoked(id)));
        assert_eq!(with(Credential { audience: 8, ..good.clone() }, 10), Err(AuthFailure::WrongAudience(id)));
        assert_eq!(with(Credential { expires: Some(10), ..good.clone() }, 10), Err(AuthFailure::Expired(id)));
        assert!(with(Credential { expires: Some(11), ..good.clone() }, 10).is_ok());
        let other = Credential { hash: Secret::draw().hash(), ..good };
        assert_eq!(with(other, 10), Err(AuthFailure::WrongSecret(id)));
        let stranger = Secret::draw();
        assert_eq!(cache.authenticate(&stranger.reveal()), Err(AuthFailure::NoSuch(stranger.id())));
        assert_eq!(cache.authenticate("x"), Err(AuthFailure::Malformed(InvalidBearer::Start)));
    }

    #[test]
    fn principal_is_revalidated_after_a_change() {
        let (secret, cache) = (Secret::draw(), CredentialCache::new(CLUSTER));
        let (id, good) = (secret.id(), Credential { expires: Some(100), ..credential(secret.hash()) });
        let settings = holding(id, good.clone());
        cache.refresh(&settings, 0, 10);
        let principal = cache.authenticate(&secret.reveal()).unwrap();
        let before = cache.generation();
        cache.refresh(&settings, 0, 99);
        assert_eq!((cache.generation(), cache.current(&principal)), (before, Ok(())));
        cache.refresh(&settings, 0, 100);
        assert!(cache.generation() > before, "expiry starts a new generation");
        assert_eq!(cache.current(&principal), Err(AuthFailure::Expired(id)));
        let revoked = holding(id, Credential { revoked: true, expires: None, ..good });
        cache.refresh(&revoked, 0, 101);
        assert_eq!(cache.current(&principal), Err(AuthFailure::Revoked(id)));
        cache.refresh(&Arc::default(), 0, 102);
        assert_eq!(cache.current(&principal), Err(AuthFailure::NoSuch(id)));
        assert_eq!(cache.current(&Principal::anyone()), Ok(()));
    }

    #[test]
    fn stale_refresh_does_not_revive_a_revoked_token() {
        let (secret, cache) = (Secret::draw(), CredentialCache::new(CLUSTER));
        let (id, good) = (secret.id(), credential(secret.hash()));
        let before = holding(id, good.clone());
        cache.refresh(&holding(id, Credential { revoked: true, ..good }), 8, 10);
        cache.refresh(&before, 7, 11);
        assert_eq!(cache.authenticate(&secret.reveal()), Err(AuthFailure::Revoked(id)));
    }

    #[test]
    fn credentials_work_again_after_a_clock_jump_is_corrected() {
        let (secret, cache) = (Secret::draw(), CredentialCache::new(CLUSTER));
        let good = Credential { expires: Some(100), ..credential(secret.hash()) };
        let settings = holding(secret.id(), good);
        let certified = Principal::unit("mysql/0", "prod", Source::Certificate { until: 99 });
        for (now, is_good) in [(10, true), (1_000, false), (11, true)] {
            cache.refresh(&settings, 0, now);
            assert_eq!(cache.authenticate(&secret.reveal()).is_ok(), is_good, "at {now}");
            assert_eq!(cache.current(&certified).is_ok(), is_good, "at {now}");
        }
    }

    #[test]
    fn certificate_is_revalidated_exactly_at_its_expiry() {
        let cache = CredentialCache::new(CLUSTER);
        let certified = |until| Principal::unit("mysql/0", "prod", Source::Certificate { until });
        let (short, long) = (certified(20), certified(30));
        cache.refresh(&Arc::default(), 0, 10);
        assert_eq!([&short, &long].map(|who| cache.current(who)), [Ok(()), Ok(())]);
        // Reuse one credential map, because a new map would start a new generation by itself.
        let none = Arc::default();
        cache.refresh(&none, 0, 10);
        let mut generation = cache.generation();
        let mut changed_at = |now| {
            cache.refresh(&none, 0, now);
            std::mem::replace(&mut generation, cache.generation()) != cache.generation()
        };
        assert!(!changed_at(20), "it is valid in its last second");
        assert!(changed_at(21));
        assert_eq!(
            (cache.current(&short), cache.current(&long)),
            (Err(AuthFailure::CertificateExpired), Ok(()))
        );
        assert!(!changed_at(22) && !changed_at(30));
        assert!(changed_at(31), "the later expiry is still registered");
        assert_eq!(cache.current(&long), Err(AuthFailure::CertificateExpired));
        assert!(!changed_at(32), "no certificate is left");
    }
}
