//! Identities that a server knows by itself, and that are not in the replicated settings.
//!
//! | token | role | proof |
//! |---|---|---|
//! | a sidecar's | app | it is in the access file that this server has written |
//! | a login's | operator | its hash is in the store's table `logins` |
//!
//! Both look like any other token, with a reserved id. As with a JWT, their requests carry no
//! credential id, because the leader would treat an unknown one as revoked.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use database::{Logins, Url};
use input::spelling::composed;
use lease::{CredentialId, Role};
use os::clock::wall_seconds;

use super::{Principal, Secret, Source};

/// The id of every sidecar's token.
pub const SIDECAR_TOKEN: CredentialId = CredentialId(0);
/// The id of every login's token.
const LOGIN_TOKEN: CredentialId = CredentialId(1);
/// How long a login lasts. It cannot be revoked.
pub const LOGIN_LIFETIME: Duration = Duration::from_hours(1);

/// Returns an operator's token for the cluster whose store is at `url`.
///
/// # Errors
/// The database is unreachable or has no cluster, or the URL's role may not write its schema.
pub async fn log_in(url: &Url) -> Result<Secret, database::Error> {
    let secret = Secret::of(LOGIN_TOKEN, rand::random());
    database::add_login(url, &secret.hash().0, LOGIN_LIFETIME).await?;
    Ok(secret)
}

/// The local identities of one server.
#[derive(Debug, Default)]
pub struct LocalIdentities {
    /// `None` with Raft.
    logins: Option<Logins>,
    /// By the hash of the token. A login stays here, so that it outlasts an outage of the database.
    known: Mutex<BTreeMap<[u8; 32], Arc<Principal>>>,
}

impl LocalIdentities {
    /// The identities of a server of `cluster`. Only a `store` has logins.
    pub fn new(store: Option<&Url>, cluster: u128) -> LocalIdentities {
        LocalIdentities { logins: store.map(|url| Logins::new(url, cluster)), known: Mutex::default() }
    }

    /// Accepts `token` for the sidecar's application. Without `leases`, it owns its own name.
    pub fn add_sidecar(&self, token: &Secret, app: &str, namespace: &str, leases: &[String]) {
        let mut principal = Principal::certified(Role::App, Some(namespace), app, 0);
        principal.source = Source::Sidecar;
        if !leases.is_empty() {
            principal.leases = leases.iter().map(|lease| composed(lease).into_owned()).collect();
        }
        self.known().insert(token.hash().0, Arc::new(principal));
    }

    /// The principal of the sidecar's token, or of a login that was looked up and is still valid.
    pub fn find(&self, token: &str) -> Option<Arc<Principal>> {
        let secret: Secret = token.parse().ok()?;
        if ![SIDECAR_TOKEN, LOGIN_TOKEN].contains(&secret.id()) {
            return None;
        }
        self.known().get(&secret.hash().0).filter(|principal| is_valid(principal)).cloned()
    }

    /// Looks a login up in the database. Other tokens cause no query.
    ///
    /// # Errors
    /// The database cannot be read.
    pub async fn look_up(&self, token: &str) -> Result<Option<Arc<Principal>>, database::Error> {
        let secret = token.parse::<Secret>().ok().filter(|secret| secret.id() == LOGIN_TOKEN);
        let (Some(logins), Some(secret)) = (&self.logins, secret) else { return Ok(None) };
        let hash = secret.hash().0;
        let Some(login) = logins.find(&hash).await? else { return Ok(None) };
        let until = now() + login.remaining.min(LOGIN_LIFETIME).as_secs();
        let principal = Principal::certified(Role::Operator, None, &login.name, until);
        let principal = Arc::new(Principal { source: Source::Login { until }, ..principal });
        let mut known = self.known();
        known.retain(|_, principal| is_valid(principal));
        known.insert(hash, Arc::clone(&principal));
        Ok(Some(principal))
    }

    // Poisoning is harmless: no update can panic halfway.
    fn known(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], Arc<Principal>>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is_valid(principal: &Principal) -> bool {
    !matches!(principal.source, Source::Login { until } if until < now())
}

fn now() -> u64 {
    u64::try_from(wall_seconds()).unwrap_or_default()
}
