//! Builds the rustls configuration of a listening port from its files.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use pki::{first_expiry, provider_with_p384};
use rcgen::CertificateParams;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{Acceptor, NoClientAuth, NoServerSessionStorage};
use rustls::{Error, NamedGroup, ServerConfig, version};

use super::files::{Anchors, PemFiles};
use super::issuer::{Authorities, TrustedIds, has_signed};
use super::logging_verifier::{ClientAuth, LoggingVerifier};
use super::{Fingerprint, Leaf, Name, ReloadingCert, TlsError, TlsFiles, generate_key, provider};

/// The client port's ALPN protocols. Sessions need HTTP/1.1; other requests may use either.
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The client port's TLS configuration, and the facts that limit its session tickets.
pub struct ClientPort {
    /// The configuration without resumption.
    pub config: Arc<ServerConfig>,
    /// The verifier in `config`.
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
    /// Identifies the trusted CAs. A ticket is valid only under the same CAs.
    pub(super) authorities: Fingerprint,
    /// All trusted CAs.
    pub issuers: Authorities,
    /// Those of `tls.client_ca`.
    client_cas: Anchors,
    /// Those of the bindings, by their files.
    binding_cas: Vec<(PathBuf, Anchors)>,
    /// The earliest expiry in the chain of `tls.cert`, in Unix seconds.
    pub(super) until: u64,
}

/// The relevant fields of a client certificate.
#[derive(Debug)]
pub struct ClientCertificate {
    /// Its `tenure://` identity, if a CA in `tls.client_ca` has issued it.
    pub name: Option<Name>,
    /// Its fields, and the bindings' CA files that verify it, if there are any.
    pub bindable: Option<Box<(Leaf, Vec<PathBuf>)>>,
    /// The last second of its validity, in Unix time.
    pub until: u64,
}

impl ClientPort {
    /// A configuration with a new certificate that has no CA. It asks clients for none.
    ///
    /// # Errors
    /// The key or the certificate could not be generated.
    pub fn self_signed() -> io::Result<ClientPort> {
        let key = generate_key().map_err(io::Error::other)?;
        let params = CertificateParams::new(["localhost".to_owned()]);
        let cert = params.and_then(|params| params.self_signed(&key)).map_err(io::Error::other)?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&version::TLS13])
            .and_then(|builder| {
                builder.with_no_client_auth().with_single_cert(vec![cert.der().clone()], key)
            });
        let mut config = config.map_err(io::Error::other)?;
        config.send_tls13_tickets = 0;
        Ok(ClientPort {
            config: Arc::new(config),
            verifier: Arc::new(NoClientAuth),
            authorities: Fingerprint::of(&[]),
            issuers: Authorities::default(),
            client_cas: Anchors::new(),
            binding_cas: Vec::new(),
            until: u64::MAX,
        })
    }

    /// The configuration for a client that has only the group P-384, without resumption.
    ///
    /// # Errors
    /// rustls rejects the configuration.
    pub fn config_with_p384(&self) -> Result<ServerConfig, Error> {
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider_with_p384()))
            .with_protocol_versions(&[&version::TLS13])?
            .with_client_cert_verifier(Arc::clone(&self.verifier))
            .with_cert_resolver(Arc::clone(&self.config.cert_resolver));
        config.alpn_protocols.clone_from(&self.config.alpn_protocols);
        config.session_storage = Arc::clone(&self.config.session_storage);
        config.send_tls13_tickets = 0;
        Ok(config)
    }

    /// Reads a chain that a handshake with this configuration has verified.
    pub fn identify(&self, chain: &[CertificateDer<'_>]) -> Option<ClientCertificate> {
        let leaf = Leaf::read(chain.first()?).ok()?;
        let is_from = |cas: &Anchors| cas.iter().any(|ca| has_signed(ca, chain));
        // The handshake does not tell which CA it used, so that needs a second verification.
        let name = leaf.name().filter(|_| self.binding_cas.is_empty() || is_from(&self.client_cas));
        let files: Vec<_> =
            self.binding_cas.iter().filter(|(_, cas)| is_from(cas)).map(|(file, _)| file.clone()).collect();
        let until = u64::try_from(leaf.until).unwrap_or_default();
        Some(ClientCertificate {
            name,
            bindable: (!files.is_empty()).then(|| Box::new((leaf, files))),
            until,
        })
    }
}

/// Loads the client port's TLS configuration.
///
/// # Errors
/// The files are unreadable or invalid.
pub fn client_port(files: TlsFiles) -> Result<ReloadingCert<Arc<ClientPort>>, TlsError> {
    let trusted = TrustedIds::default();
    ReloadingCert::read("client", files, move |files, texts| {
        let until = first_expiry(&texts.pair(files)?.chain);
        let verifier = client_verifier(files, texts, "tls.client_ca", ClientAuth::Optional)?;
        let mut config = server_config(files, texts, Arc::clone(&verifier))?;
        config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).into();
        let authorities = texts.ca_fingerprint(files)?;
        let mut anchors = texts.anchors(files)?;
        let client_cas = anchors.split_off(files.binding_cas.len()).concat();
        let binding_cas = files.binding_cas.iter().cloned().zip(anchors).collect();
        let issuers = Authorities::install(texts.roots(files)?, &trusted);
        Ok(Arc::new(ClientPort {
            config: Arc::new(config),
            verifier,
            authorities,
            issuers,
            client_cas,
            binding_cas,
            until,
        }))
    })
}

/// Builds a listener's verifier. `ca` is the name of the CA setting, for log lines.
pub(super) fn client_verifier(
    files: &TlsFiles,
    texts: &PemFiles,
    ca: &'static str,
    auth: ClientAuth,
) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let (Some(roots), Some(path)) = (texts.roots(files)?, files.ca.as_ref().or(files.binding_cas.first()))
    else {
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
        Error::General(_) => TlsError::UnsupportedKey { key: files.key.clone() },
        error => unusable(&files.key, error),
    }
}

pub(super) fn unusable(path: &Path, cause: impl ToString) -> TlsError {
    TlsError::Malformed { path: path.to_owned(), cause: cause.to_string() }
}

/// Whether the hello at the start of `received` offers P-384, and none of the groups of `usual`.
/// False for an incomplete or malformed hello.
pub fn needs_p384(mut received: &[u8], usual: &CryptoProvider) -> bool {
    let mut acceptor = Acceptor::default();
    while !received.is_empty() && acceptor.read_tls(&mut received).is_ok() {}
    let Ok(Some(accepted)) = acceptor.accept() else { return false };
    let offered = accepted.client_hello().named_groups().unwrap_or_default();
    offered.contains(&NamedGroup::secp384r1)
        && !usual.kx_groups.iter().any(|group| offered.contains(&group.name()))
}

/// The completed handshakes since the start.
#[derive(Default)]
pub struct HandshakeCounters {
    full: AtomicU64,
    resumed: AtomicU64,
}

impl HandshakeCounters {
    /// Counts one handshake.
    pub fn count(&self, is_resumed: bool) {
        let counter = if is_resumed { &self.resumed } else { &self.full };
        counter.fetch_add(1, Ordering::Relaxed);
    }

    /// The count of each kind.
    pub fn read(&self) -> [(&'static str, u64); 2] {
        [("full", self.full.load(Ordering::Relaxed)), ("resumed", self.resumed.load(Ordering::Relaxed))]
    }
}
