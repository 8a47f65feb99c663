//! A client certificate verifier that logs rejected certificates. The verifier has to do this,
//! because the certificate is no longer available once the handshake has failed.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DistinguishedName, Error, RootCertStore};

use super::{Leaf, provider, rejection};

/// Whether callers must present a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClientAuth {
    /// A certificate is required.
    Required,
    /// A certificate is optional. If presented, it must come from one of the CAs. It may have
    /// expired, because the client can still authenticate with a token.
    Optional,
}

/// Wraps the standard verifier of rustls.
#[derive(Debug)]
pub(super) struct LoggingVerifier {
    inner: Arc<dyn ClientCertVerifier>,
    /// The setting that names the CAs.
    ca: &'static str,
    auth: ClientAuth,
}

impl LoggingVerifier {
    /// Creates a verifier that trusts `roots`. `ca` is the name of their setting, for log lines.
    ///
    /// # Errors
    /// A message, if rustls rejects the roots.
    pub(super) fn new(
        roots: RootCertStore,
        ca: &'static str,
        auth: ClientAuth,
    ) -> Result<Arc<LoggingVerifier>, String> {
        let inner = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider());
        let inner = match auth {
            ClientAuth::Required => inner.build(),
            ClientAuth::Optional => inner.allow_unauthenticated().build(),
        };
        inner.map(|inner| Arc::new(LoggingVerifier { inner, ca, auth })).map_err(|error| error.to_string())
    }

    /// Whether the client's own certificate has expired, but its chain was valid until then. An
    /// expired issuer alone does not qualify: before the protocols accept a certificate as an
    /// identity, they recheck only the expiry of the end-entity certificate.
    fn is_only_expired(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> bool {
        let until = Leaf::read(end_entity).ok().and_then(|leaf| u64::try_from(leaf.until).ok());
        let Some(until) = until.filter(|until| *until < now.as_secs()) else { return false };
        let then = UnixTime::since_unix_epoch(Duration::from_secs(until));
        self.inner.verify_client_cert(end_entity, intermediates, then).is_ok()
    }
}

impl ClientCertVerifier for LoggingVerifier {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.inner.root_hint_subjects()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.inner.client_auth_mandatory()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.inner.verify_client_cert(end_entity, intermediates, now);
        let Err(Error::InvalidCertificate(cause)) = &verified else { return verified };
        if self.auth == ClientAuth::Optional && self.is_only_expired(end_entity, intermediates, now) {
            return Ok(ClientCertVerified::assertion());
        }
        rejection::log(self.ca, end_entity, cause);
        verified
    }

    pki::verify_signatures!();
}
