//! Builds the rustls configuration of a listening port from its files.

use std::path::Path;
use std::sync::Arc;

use rustls::server::NoServerSessionStorage;
use rustls::{Error, ServerConfig, version};

use super::files::PemFiles;
use super::logging_verifier::{ClientAuth, LoggingVerifier};
use super::{ReloadingCert, TlsError, TlsFiles, provider};

/// The client port's ALPN protocols. Sessions need HTTP/1.1; other requests may use either.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// Loads the client port's TLS configuration.
///
/// # Errors
/// The files are unreadable or invalid.
pub(crate) fn client_port(files: TlsFiles) -> Result<ReloadingCert<Arc<ServerConfig>>, TlsError> {
    ReloadingCert::read("client", files, |files, texts| {
        let mut config = server_config(files, texts, ("tls.client_ca", ClientAuth::Optional))?;
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
        Ok(Arc::new(config))
    })
}

/// Builds a listener's configuration. `ca` is the name of the CA setting, for log lines.
pub(super) fn server_config(
    files: &TlsFiles,
    texts: &PemFiles,
    (ca, auth): (&'static str, ClientAuth),
) -> Result<ServerConfig, TlsError> {
    let pair = texts.pair(files)?;
    let builder = ServerConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&version::TLS13])
        .map_err(|error| unusable(&files.cert, error))?;
    let builder = match (texts.roots(files)?, &files.ca) {
        (Some(roots), Some(path)) => {
            let verifier = LoggingVerifier::new(roots, ca, auth).map_err(|cause| unusable(path, cause))?;
            builder.with_client_cert_verifier(verifier)
        }
        _ => builder.with_no_client_auth(),
    };
    let paired = builder.with_single_cert(pair.chain, pair.key);
    let mut config = paired.map_err(|error| mismatch(files, &error))?;
    // Disable resumption, which would skip the certificate check.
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
