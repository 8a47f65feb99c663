//! Builds the rustls configuration of a listening port from its files.

use std::path::Path;
use std::sync::Arc;

use input::certificate::first_expiry;
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoClientAuth, NoServerSessionStorage};
use rustls::{Error, ServerConfig, version};

use super::files::PemFiles;
use super::issuer::{Authorities, TrustedIds};
use super::logging_verifier::{ClientAuth, LoggingVerifier};
use super::{Fingerprint, ReloadingCert, TlsError, TlsFiles, provider};

/// The client port's ALPN protocols. Sessions need HTTP/1.1; other requests may use either.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The client port's TLS configuration, and the facts that limit its session tickets.
pub(crate) struct ClientPort {
    /// The configuration without resumption.
    pub(crate) config: Arc<ServerConfig>,
    /// The verifier in `config`.
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
    /// Identifies the CAs of `tls.client_ca`. A ticket is valid only under the same CAs.
    pub(super) authorities: Fingerprint,
    /// The CAs of `tls.client_ca`.
    pub(crate) issuers: Authorities,
    /// The earliest expiry in the chain of `tls.cert`, in Unix seconds.
    pub(super) until: u64,
}

/// Loads the client port's TLS configuration.
///
/// # Errors
/// The files are unreadable or invalid.
pub(crate) fn client_port(files: TlsFiles) -> Result<ReloadingCert<Arc<ClientPort>>, TlsError> {
    let trusted = TrustedIds::default();
    ReloadingCert::read("client", files, move |files, texts| {
        let until = first_expiry(&texts.pair(files)?.chain);
        let verifier = client_verifier(files, texts, "tls.client_ca", ClientAuth::Optional)?;
        let mut config = server_config(files, texts, Arc::clone(&verifier))?;
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
        let authorities = texts.ca_fingerprint(files)?;
        let issuers = Authorities::install(texts.roots(files)?, &trusted);
        Ok(Arc::new(ClientPort { config: Arc::new(config), verifier, authorities, issuers, until }))
    })
}

/// Builds a listener's verifier. `ca` is the name of the CA setting, for log lines.
pub(super) fn client_verifier(
    files: &TlsFiles,
    texts: &PemFiles,
    ca: &'static str,
    auth: ClientAuth,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let (Some(roots), Some(path)) = (texts.roots(files)?, &files.ca) else {
        return Ok(Arc::new(NoClientAuth));
    };
    Ok(LoggingVerifier::new(roots, ca, auth).map_err(|cause| unusable(path, cause))?)
}

/// Builds a listener's configuration, without resumption.
pub(super) fn server_config(
    files: &TlsFiles,
    texts: &PemFiles,
    verifier: Arc<dyn ClientCertVerifier>,
) -> Result<ServerConfig, TlsError> {
    let pair = texts.pair(files)?;
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])
        .map_err(|error| unusable(&files.cert, error))?
        .with_client_cert_verifier(verifier);
    let paired = builder.with_single_cert(pair.chain, pair.key);
    let mut config = paired.map_err(|error| mismatch(files, &error))?;
    // rustls's own resumption would ignore expired certificates.
    config.send_tls13_tickets = 0;
    config.session_storage = Arc::new(NoServerSessionStorage {});
    Ok(config)
}

/// Why a certificate and its key cannot be used together.
pub(super) fn mismatch(files: &TlsFiles, error: &Error) -> TlsError {
    match error {
        Error::InconsistentKeys(_) => TlsError::Mismatch { cert: files.cert.clone(), key: files.key.clone() },
        error => unusable(&files.key, error),
    }
}

pub(super) fn unusable(path: &Path, cause: impl ToString) -> TlsError {
    TlsError::Malformed { path: path.to_owned(), cause: cause.to_string() }
}
