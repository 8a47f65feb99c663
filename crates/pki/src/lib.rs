//! The TLS algorithms and certificate checks that servers and clients share.

use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519, X25519MLKEM768};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, aws_lc_rs};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, RootCertStore};

/// The cryptography of Tenure's servers and clients. The key exchange is post-quantum, or else
/// X25519 or P-256.
///
/// P-384 costs several times as much. It must be absent, not merely last: a rustls server ranks the
/// groups itself, and takes P-384 whenever both sides have it, even if that needs another round
/// trip. This list does not limit the keys of certificates.
pub fn provider() -> CryptoProvider {
    CryptoProvider { kx_groups: vec![X25519MLKEM768, X25519, SECP256R1], ..aws_lc_rs::default_provider() }
}

/// Like [`provider`], with P-384 as the last group. It is for connections to and from other
/// software, which may have only that group.
pub fn provider_with_p384() -> CryptoProvider {
    let mut provider = provider();
    provider.kx_groups.push(SECP384R1);
    provider
}

/// The remedy for a private key that [`provider`] refuses.
pub const UNSUPPORTED_KEY: &str = "the key is damaged, or of an unsupported type: use P-256, P-384, \
    Ed25519, or RSA with 2,048 to 8,192 bits";

/// The signature algorithms that Tenure accepts.
pub static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> =
    LazyLock::new(|| provider().signature_verification_algorithms);

/// The CA bundles of Debian, Red Hat, SUSE, and Alpine or macOS.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The file with the CAs that this machine trusts.
pub fn system_bundle() -> Option<PathBuf> {
    SYSTEM_BUNDLES.into_iter().map(PathBuf::from).find(|path| path.exists())
}

/// The last second in which no certificate of `chain` has expired, in Unix time. Returns 0 if one
/// is malformed.
pub fn first_expiry(chain: &[CertificateDer<'_>]) -> u64 {
    chain.iter().map(expiry).min().unwrap_or(u64::MAX)
}

/// rustls reveals the expiry only in an error, so this verifies the certificate in the far future.
/// That costs no cryptography, and clients need no second X.509 parser.
fn expiry(certificate: &CertificateDer<'_>) -> u64 {
    let future = UnixTime::since_unix_epoch(Duration::MAX);
    let verified = ParsedCertificate::try_from(certificate).and_then(|parsed| {
        verify_server_cert_signed_by_trust_anchor(&parsed, &RootCertStore::empty(), &[], future, &[])
    });
    match verified {
        Err(Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. })) => {
            not_after.as_secs()
        }
        _ => 0,
    }
}

/// Defines the three methods that `ServerCertVerifier` and `ClientCertVerifier` have in common.
/// They check that the peer has the key of its certificate.
#[macro_export]
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            dss: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            let algorithms = *$crate::ALGORITHMS;
            rustls::crypto::verify_tls12_signature(message, cert, dss, &algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            cert: &rustls::pki_types::CertificateDer<'_>,
            dss: &rustls::DigitallySignedStruct,
        ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
            let algorithms = *$crate::ALGORITHMS;
            rustls::crypto::verify_tls13_signature(message, cert, dss, &algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            $crate::ALGORITHMS.supported_schemes()
        }
    };
}
