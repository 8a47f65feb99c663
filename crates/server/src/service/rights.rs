//! Applies access control to calls: maps each call to an operation and scope, checks it, and
//! refreshes the credentials from the local state.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use api::wire::{Call, ClaimAll, Code, Problem, Step};
use lease::{RETRY_AFTER_MIN, Ttl};

use super::{Service, retry_after_ms};
use crate::identity::{
    AccessControl, AccessDenied, AuthFailure, CallPermit, Caller, InflightQuotaExceeded, LookupRateExceeded,
    Operation, Principal, Scope,
};

/// The operation and scope of a call. `None` for a hello and a cancel. Also `None` for a bulk call
/// and a claim of several leases, whose parts are authorized individually.
pub(super) fn operation_of(call: &Call) -> Option<(Operation, Scope<'_>)> {
    Some(match call {
        Call::Claim(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Call::Acquire(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Call::Extend(it) => (Operation::Extend, lease(&it.namespace, &it.name, None)),
        Call::Release(it) => (Operation::Release, lease(&it.namespace, &it.name, None)),
        // A forced transfer creates a grant that the successor did not request, so the successor is
        // checked too.
        Call::Transfer(it) => {
            (Operation::Transfer, lease(&it.namespace, &it.name, it.force.then_some(it.to.as_str())))
        }
        Call::Revoke(it) => (Operation::Revoke, lease(&it.namespace, &it.name, it.heir.as_deref())),
        Call::Pin(it) => (Operation::Pin, lease(&it.namespace, &it.name, None)),
        Call::Unpin(it) => (Operation::Unpin, lease(&it.namespace, &it.name, None)),
        Call::Wait(it) => (Operation::Wait, lease(&it.namespace, &it.name, None)),
        Call::Get(it) => (Operation::Get, lease(&it.namespace, &it.name, None)),
        Call::Check(it) => (Operation::Check, lease(&it.namespace, &it.name, None)),
        Call::Watch(it) => (Operation::Watch, one_or_all(&it.namespace, it.name.as_deref())),
        Call::History(it) => (Operation::History, one_or_all(&it.namespace, it.name.as_deref())),
        Call::List(it) => (Operation::List, Scope::Namespace(it.namespace.as_deref())),
        Call::Count(it) => (Operation::Count, Scope::Namespace(it.namespace.as_deref())),
        Call::Members(it) if it.change.is_some() => (Operation::ChangeMembers, Scope::Cluster),
        Call::Members(_) => (Operation::Members, Scope::Cluster),
        Call::Tokens(it) if it.change.is_some() => (Operation::ChangeTokens, Scope::Cluster),
        Call::Tokens(_) => (Operation::Tokens, Scope::Cluster),
        Call::Namespaces(it) if it.change.is_some() => (Operation::ChangeNamespaces, Scope::Cluster),
        Call::Namespaces(_) => (Operation::Namespaces, Scope::Cluster),
        Call::Upgrade(_) => (Operation::ChangeMembers, Scope::Cluster),
        Call::ClaimAll(_) | Call::Hello(_) | Call::Cancel(_) | Call::Bulk(_) => return None,
    })
}

/// The operation and scope of a bulk step.
pub(super) fn operation_of_step(step: &Step) -> (Operation, Scope<'_>) {
    match step {
        Step::Claim(it) => (Operation::Claim, lease(&it.namespace, &it.name, Some(&it.holder))),
        Step::Extend(it) => (Operation::Extend, lease(&it.namespace, &it.name, None)),
        Step::Release(it) => (Operation::Release, lease(&it.namespace, &it.name, None)),
    }
}

/// The scope of each lease in a claim of several.
pub(super) fn scopes_of(claim: &ClaimAll) -> impl Iterator<Item = Scope<'_>> {
    claim.names.iter().map(|name| lease(&claim.namespace, name, Some(&claim.holder)))
}

/// Restricts a list or count without a namespace to the caller's namespace, if it has one.
pub(super) fn narrowed(caller: &Caller, mut call: Call) -> Call {
    match &mut call {
        Call::List(list) => list.namespace = caller.principal.narrowed(list.namespace.take()),
        Call::Count(count) => count.namespace = caller.principal.narrowed(count.namespace.take()),
        _ => {}
    }
    call
}

fn lease<'a>(namespace: &'a str, name: &'a str, holder: Option<&'a str>) -> Scope<'a> {
    Scope::Lease { namespace, name, holder }
}

pub(super) fn one_or_all<'a>(namespace: &'a str, name: Option<&'a str>) -> Scope<'a> {
    name.map_or(Scope::Namespace(Some(namespace)), |name| lease(namespace, name, None))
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
        match self.access_control.cache.authenticate(token) {
            Err(AuthFailure::NoSuch(_)) => {
                self.refresh_credentials();
                self.access_control.cache.authenticate(token)
            }
            known => known,
        }
    }

    /// Whether the first operator token is still being installed. During that time, a token that
    /// this member does not know may turn out to be valid.
    pub(crate) fn waits_for_first_token(&self) -> bool {
        self.first_token.load(Ordering::Acquire)
    }

    /// Sets whether the first operator token is still being installed.
    pub(crate) fn set_first_token_waits(&self, waits: bool) {
        self.first_token.store(waits, Ordering::Release);
    }

    /// Refreshes the credential cache from this member's applied state.
    ///
    /// Reads are authorized only by this cache. For a change, the leader checks again that the token
    /// is not revoked, and who holds the grant.
    pub(crate) fn refresh_credentials(&self) {
        let now = u64::try_from(crate::tls::wall_seconds()).unwrap_or_default();
        let mut seen = None;
        self.backend.look(&mut |table, _| {
            seen =
                Some((Arc::clone(&table.settings().credentials), self.access_control.cache.next_sequence()));
        });
        // This runs outside the table's lock, so a later refresh may finish first. The cache then
        // ignores this one.
        if let Some((credentials, sequence)) = seen {
            self.access_control.cache.refresh(&credentials, sequence, now);
        }
    }

    /// Authorizes a call. The result holds its audit entry and its slot of the in-flight quota.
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
        let slot = self.access_control.acquire_slot(caller, operation, scope).map_err(denial)?;
        Ok(CallPermit { audit_entry: self.access_control.audit_entry(caller, operation, scope), slot })
    }

    /// Audits a change that a connection rejected as overloaded. Each step of a bulk call gets its
    /// own entry.
    pub(crate) fn audit_rejection(&self, caller: &Caller, call: &Call, problem: &Problem) {
        if problem.code != Code::Overloaded {
            return;
        }
        if let Call::ClaimAll(claim) = call {
            for scope in scopes_of(claim).take(lease::CLAIM_NAMES_MAX) {
                self.access_control.audit_overload(caller, Operation::Claim, scope);
            }
        }
        let steps = match call {
            Call::Bulk(steps) => &steps[..steps.len().min(lease::FRAME_OPERATIONS_MAX)],
            _ => &[],
        };
        for (operation, scope) in steps.iter().map(operation_of_step).chain(operation_of(call)) {
            self.access_control.audit_overload(caller, operation, scope);
        }
    }

    /// Checks that the caller's credential is still valid.
    ///
    /// # Errors
    /// `unauthenticated`.
    pub(crate) fn reauthenticate(&self, caller: &Caller) -> Result<(), Problem> {
        if self.access_control.is_authenticated(caller) { Ok(()) } else { Err(unauthenticated()) }
    }
}

pub(super) fn denial(why: AccessDenied) -> Problem {
    match why {
        AccessDenied::Unknown => unauthenticated(),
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

/// The uniform error for a failed authentication.
pub(crate) fn unauthenticated() -> Problem {
    let message = "authentication required: send a valid token (--token-file, TENURE_TOKEN, or Authorization: \
         Bearer) or client certificate; the cause is in the member's audit log";
    Problem::new(Code::Unauthenticated, message)
}

#[cfg(test)]
mod tests;
