//! Authenticates tokens, and refreshes the credentials from the local state.

use std::sync::Arc;

use api::wire::{Code, Problem};

use super::Service;
use crate::bindings::Mismatch;
use crate::identity::{AccessControl, AuthFailure, Caller, Principal, Source};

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
        let now = u64::try_from(crate::os::clock::wall_seconds()).unwrap_or_default();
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
