//! Authenticates tokens, and authorizes calls. `calls` maps each call to an operation and a scope.

use std::sync::Arc;
use std::time::Duration;

use api::wire::{ClaimAll, Code, Problem, Step, Watch};
use auth::bindings::Mismatch;
use auth::identity::{
    AccessControl, AccessDenied, AuthFailure, CallPermit, Caller, InflightQuotaExceeded, LookupRateExceeded,
    Operation, Principal, Scope, Source,
};
use lease::{Filter, RETRY_AFTER_MIN, Ttl};
use replica::shares::{Exhausted, Resource};

use super::{Service, retry_after_ms};

/// The operation and scope of a bulk step.
pub(super) fn operation_of_step(step: &Step) -> (Operation, Scope<'_>) {
    match step {
        Step::Claim(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Step::Extend(it) => (Operation::Extend, lease(&it.namespace, &it.name, None)),
        Step::Release(it) => (release(it.instance), lease(&it.namespace, &it.name, None)),
    }
}

/// The scope of each lease in a claim of several.
pub(super) fn scopes_of(claim: &ClaimAll) -> impl Iterator<Item = Scope<'_>> {
    claim.names.iter().map(|name| lease(&claim.namespace, name, Some(&claim.holder)))
}

pub(super) fn lease<'a>(namespace: &'a str, name: &'a str, holder: Option<&'a str>) -> Scope<'a> {
    Scope::Lease { namespace, name, holder }
}

pub(super) fn many<'a>(namespace: Option<&'a str>, prefix: Option<&'a str>) -> Scope<'a> {
    Scope::Prefix { namespace, prefix: prefix.unwrap_or_default() }
}

pub(super) fn one_or_many<'a>(
    namespace: &'a str,
    name: Option<&'a str>,
    prefix: Option<&'a str>,
) -> Scope<'a> {
    name.map_or(many(Some(namespace), prefix), |name| lease(namespace, name, None))
}

pub(super) fn scope_of_watch(watch: &Watch) -> Scope<'_> {
    one_or_many(&watch.namespace, watch.name.as_deref(), watch.prefix.as_deref())
}

pub(super) fn release(instance: Option<u64>) -> Operation {
    if instance.is_some_and(is_secret) { Operation::Release } else { Operation::ReleaseAny }
}

/// Whether only a holder can know this instance. A reserved grant has 0, and Juju's grants share one.
pub(super) fn is_secret(instance: u64) -> bool {
    instance != 0 && instance != juju::JUJU_INSTANCE
}

/// Limits a list or count to the leases that the caller may see.
pub(super) fn visible(caller: &Caller, filter: Filter) -> Filter {
    let Some(roots) = caller.principal.roots() else { return filter };
    // With the longer prefix, the search skips the other applications' leases.
    let prefix = match (roots, filter.prefix) {
        ([root], prefix) if root.starts_with(prefix.as_deref().unwrap_or_default()) => Some(root.clone()),
        (_, prefix) => prefix,
    };
    Filter { prefix, roots: Some(roots.to_vec()), ..filter }
}

impl Service {
    /// Authorizes a call. The result holds its audit entry and its slots.
    ///
    /// # Errors
    /// The call is not permitted, or a quota is used up. No lease was read, so the error reveals
    /// nothing about it.
    pub(crate) fn permit(
        &self,
        caller: &Caller,
        operation: Operation,
        scope: Scope<'_>,
    ) -> Result<CallPermit, Problem> {
        self.access_control.check(caller, operation, scope).map_err(denial)?;
        caller.record_call(operation, scope);
        let slot = self.access_control.acquire_slot(caller, operation, scope).map_err(denial)?;
        let share = resource_of(operation).map_or(Ok(None), |it| caller.take(it)).map_err(exhausted)?;
        Ok(CallPermit { audit_entry: self.access_control.audit_entry(caller, operation, scope), slot, share })
    }
}

fn resource_of(operation: Operation) -> Option<Resource> {
    use Operation::{Check, Count, Get, History, List};
    match operation {
        Operation::Wait => Some(Resource::Waits),
        Operation::Watch => Some(Resource::Watches),
        Get | Check | List | Count | History => Some(Resource::Reads),
        _ => None,
    }
}

pub(super) fn exhausted(why: Exhausted) -> Problem {
    let message = format!(
        "{why}. Nothing was done; end some of them, or use another member. `tenure status` shows who has the most"
    );
    Problem::new(Code::Overloaded, message).retry_after_ms(retry_after_ms(RETRY_AFTER_MIN, rand::random()))
}

pub(super) fn denial(why: AccessDenied) -> Problem {
    match why {
        AccessDenied::Ended(source) => ended_credential(source),
        AccessDenied::Denied(denied) => Problem::new(Code::Forbidden, denied.to_string()),
        AccessDenied::RateExceeded(again) => {
            let millis = retry_after_ms(millis(again), rand::random());
            let message = "the token's quota of claims per second is used up: claim less often, or ask an operator \
                 to raise it";
            Problem::new(Code::Overloaded, message).retry_after_ms(millis)
        }
        AccessDenied::InflightQuotaExceeded(InflightQuotaExceeded { limit }) => {
            let message = format!(
                "your in-flight quota at this member is used up: {limit} requests of this kind are \
                 waiting (half of limits.commands). Nothing was done; wait for some responses, then \
                 retry"
            );
            let millis = retry_after_ms(RETRY_AFTER_MIN, rand::random());
            Problem::new(Code::Overloaded, message).retry_after_ms(millis)
        }
    }
}

/// The error for an unknown token when the lookup rate is exceeded.
pub(crate) fn lookup_rate_exceeded(why: &LookupRateExceeded) -> Problem {
    let millis = retry_after_ms(millis(why.again).max(RETRY_AFTER_MIN), rand::random());
    Problem::new(Code::Overloaded, why.to_string()).retry_after_ms(millis)
}

fn millis(duration: Duration) -> Ttl {
    Ttl::from_millis(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX).max(1))
}

impl Service {
    /// Sets the access control. By default, authentication is disabled.
    pub(crate) fn with_access_control(self, access_control: AccessControl) -> Service {
        Service { access_control: Arc::new(access_control), ..self }
    }

    /// Authenticates a token against this member's applied state.
    ///
    /// # Errors
    /// The cause of the failure, which only the audit log may show.
    pub(crate) fn authenticate(&self, token: &str) -> Result<Arc<Principal>, AuthFailure> {
        if let Some(principal) = self.access_control.local.find(token) {
            return Ok(principal);
        }
        match self.access_control.cache.authenticate(token) {
            Err(AuthFailure::NoSuch(_)) => {
                self.refresh_credentials();
                self.access_control.cache.authenticate(token)
            }
            known => known,
        }
    }

    /// Refreshes the credential cache from this member's applied state.
    ///
    /// Reads are authorized only by this cache. For a change, the leader checks again that the token
    /// is not revoked, and who holds the grant.
    pub(crate) fn refresh_credentials(&self) {
        let now = u64::try_from(os::clock::wall_seconds()).unwrap_or_default();
        let mut seen = None;
        self.backend.peek(&mut |table, _| {
            seen =
                Some((Arc::clone(&table.settings().credentials), self.access_control.cache.next_sequence()));
        });
        // This runs outside the table's lock, so a later refresh may finish first. The cache then
        // ignores this one.
        if let Some((credentials, sequence)) = seen {
            self.access_control.cache.refresh(&credentials, sequence, now);
        }
    }

    /// Checks that the caller's credential is still valid.
    ///
    /// # Errors
    /// `unauthenticated`.
    pub(crate) fn reauthenticate(&self, caller: &Caller) -> Result<(), Problem> {
        if self.access_control.is_authenticated(caller) {
            Ok(())
        } else {
            Err(ended_credential(caller.principal.source))
        }
    }
}

/// The error for a credential that is refused. It names the cause only if a trusted issuer or CA has
/// signed the credential.
pub(crate) fn refused_credential(why: &AuthFailure) -> Problem {
    match why {
        AuthFailure::CertificateExpired => {
            let message = "the client's certificate has expired by this member's clock, and no token was sent: use a new \
                 certificate or a token (--token-file, TENURE_CREDENTIAL, or Authorization: Bearer)";
            Problem::new(Code::Unauthenticated, message)
        }
        AuthFailure::OfSidecar => {
            let message = "the token is a sidecar's, but another server has its port: stop that server, and \
                 start the sidecar";
            Problem::new(Code::Unauthenticated, message)
        }
        AuthFailure::Unbound(cause @ Mismatch::Matches { .. }) => {
            let message =
                format!("{cause}: use another credential, or ask an operator to change auth.bindings");
            Problem::new(Code::Unauthenticated, message)
        }
        AuthFailure::Unbound(cause) if cause.is_verified() => {
            Problem::new(Code::Unauthenticated, cause.to_string())
        }
        _ => unauthenticated(),
    }
}

/// The error for a caller whose credential was valid earlier.
pub(crate) fn ended_credential(source: Source) -> Problem {
    match source {
        Source::Jwt { .. } => refused_credential(&AuthFailure::Unbound(Mismatch::Expired)),
        Source::Certificate { .. } => refused_credential(&AuthFailure::CertificateExpired),
        Source::Token(_) | Source::Sidecar | Source::Login { .. } | Source::Unasked => unauthenticated(),
    }
}

/// The uniform error for a failed authentication.
pub(crate) fn unauthenticated() -> Problem {
    let message = "authentication required: send a valid token (TENURE_ACCESS_FILE, --token-file, \
         TENURE_CREDENTIAL, or Authorization: Bearer) or client certificate; the cause is in the member's audit log";
    Problem::new(Code::Unauthenticated, message)
}

#[cfg(test)]
mod tests;
