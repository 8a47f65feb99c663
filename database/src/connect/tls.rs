//! TLS with the meaning of libpq's `sslmode`.
//!
//! | `sslmode` | encrypts | checks the issuer | checks the host name |
//! |---|---|---|---|
//! | `disable` | no | no | no |
//! | `allow` | if the server requires it | if there is a root certificate | no |
//! | `prefer` (default) | if possible | if there is a root certificate | no |
//! | `require` | yes | if there is a root certificate | no |
//! | `verify-ca` | yes | yes | no |
//! | `verify-full` | yes | yes | yes |

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{WebPkiSupportedAlgorithms, ring, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, PeerIncompatible, RootCertStore, SignatureScheme,
};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;
use x509_parser::certificate::X509Certificate;

use super::files::File;
use crate::error::{Error, ErrorKind};
use crate::parameters::{Environment, Parameters};

/// The CA bundles of Debian, Red Hat, SUSE, and Alpine or macOS.
const SYSTEM_BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// How to secure a TCP connection.
pub(super) struct Tls {
    pub(super) connector: MakeRustlsConnect,
    /// The mode of the first attempt.
    pub(super) mode: SslMode,
    /// The mode of a second attempt, if the server rejects the first.
    pub(super) fallback: Option<SslMode>,
}

impl Tls {
    /// Reads the certificates. Returns `None` for `sslmode=disable`.
    pub(super) fn load(
        parameters: &Parameters,
        home: Option<&Path>,
        environment: &Environment,
    ) -> Result<Option<Tls>, Error> {
        let invalid = |cause: &str| Error::new(ErrorKind::Configuration, cause);
        let find = |name, default| {
            File::find(name, parameters, home.map(|home| home.join(".postgresql").join(default)))
        };
        let uses_system = parameters.get("sslrootcert") == Some("system");
        let sslmode = parameters.get("sslmode").unwrap_or(if uses_system { "verify-full" } else { "prefer" });
        let checks_name = sslmode == "verify-full";
        if uses_system && !checks_name {
            return Err(invalid("sslrootcert=system trusts public CAs, which issue certificates to anyone")
                .with_remedy("set sslmode=verify-full"));
        }
        let (mode, fallback) = match sslmode {
            "disable" => return Ok(None),
            "allow" => (SslMode::Disable, Some(SslMode::Prefer)),
            "prefer" => (SslMode::Prefer, Some(SslMode::Disable)),
            _ => (SslMode::Require, None),
        };
        let roots = if uses_system { system_bundle(environment) } else { find("sslrootcert", "root.crt") };
        if roots.is_none() && sslmode.starts_with("verify-") {
            return Err(invalid(&format!("sslmode={sslmode} needs a root certificate"))
                .with_remedy("set sslrootcert to the CA's file, or to `system` for a public CA"));
        }

        let provider = ring::default_provider();
        let roots = roots.as_ref().map(certificates).transpose()?;
        let verifier =
            Verifier { roots, checks_name, algorithms: provider.signature_verification_algorithms };
        let builder = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(|error| Error::new(ErrorKind::Tls, error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let config = match (find("sslcert", "postgresql.crt"), find("sslkey", "postgresql.key")) {
            (None, _) => builder.with_no_client_auth(),
            (Some(chain), None) => {
                return Err(chain.invalid("its private key is missing").with_remedy("set sslkey"));
            }
            (Some(chain), Some(file)) => {
                let key =
                    input::pem::private_key(&file.read_secret()?).map_err(|error| file.invalid(error))?;
                builder
                    .with_client_auth_cert(certificates(&chain)?, key)
                    .map_err(|error| chain.invalid(error))?
            }
        };
        Ok(Some(Tls { connector: MakeRustlsConnect::new(config), mode, fallback }))
    }
}

fn system_bundle(environment: &Environment) -> Option<File> {
    let installed = || SYSTEM_BUNDLES.into_iter().map(PathBuf::from).find(|path| path.exists());
    let path = environment("SSL_CERT_FILE").map(PathBuf::from).or_else(installed)?;
    Some(File { parameter: "sslrootcert", path })
}

fn certificates(file: &File) -> Result<Vec<CertificateDer<'static>>, Error> {
    input::pem::certificates(&file.read()?).map_err(|error| file.invalid(error))
}

/// Checks as much of the server's certificate as `sslmode` asks for.
#[derive(Debug)]
struct Verifier {
    /// The trusted certificates. `None` accepts any issuer.
    roots: Option<Vec<CertificateDer<'static>>>,
    checks_name: bool,
    algorithms: WebPkiSupportedAlgorithms,
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let Some(roots) = &self.roots else { return Ok(ServerCertVerified::assertion()) };
        let parsed = ParsedCertificate::try_from(certificate)?;
        // A self-signed certificate is often its own root. `openssl req -x509` marks it as a CA,
        // which rustls would not accept from a server.
        if roots.iter().any(|root| root.as_ref() == certificate.as_ref()) {
            if !parse(certificate)?.validity().is_valid() {
                return Err(CertificateError::Expired.into());
            }
        } else {
            let mut store = RootCertStore::empty();
            store.add_parsable_certificates(roots.iter().cloned());
            verify_server_cert_signed_by_trust_anchor(
                &parsed,
                &store,
                intermediates,
                now,
                self.algorithms.all,
            )?;
        }
        if self.checks_name {
            verify_server_name(&parsed, name)?;
        }
        Ok(ServerCertVerified::assertion())
    }

    /// Uses only the public key, so that `sslmode=require` also accepts X.509 version 1.
    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let key = parse(certificate)?.tbs_certificate.subject_pki.raw;
        verify_tls13_signature_with_raw_key(message, &key.into(), signature, &self.algorithms)
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(PeerIncompatible::Tls12NotOfferedOrEnabled.into())
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

fn parse(certificate: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    let (_, parsed) =
        x509_parser::parse_x509_certificate(certificate).map_err(|_| CertificateError::BadEncoding)?;
    Ok(parsed)
}
