//! TLS with the meaning of libpq's `sslmode`.
//!
//! | `sslmode` | encrypts | checks the issuer | checks the host name |
//! |---|---|---|---|
//! | `disable` | no | no | no |
//! | `allow` | if the server requires it | if there is a root certificate | no |
//! | `prefer` | if possible | if there is a root certificate | no |
//! | `require` | yes | if there is a root certificate | no |
//! | `verify-ca` | yes | yes | no |
//! | `verify-full` | yes | yes | yes |
//!
//! Unlike in libpq, a host on another machine gets `verify-full` unless the URL itself has `sslmode`.
//! Without a root certificate, the system's CAs then verify it. On this machine, the default is
//! `prefer`.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, SupportedProtocolVersion};
use tokio_postgres::config::SslMode;
use tokio_postgres_rustls::MakeRustlsConnect;

use super::files::File;
use super::unsupported;
use super::verifier::{Trust, Verifier, parse};
use crate::error::{Error, ErrorKind};
use crate::parameters::{Environment, Parameters, minor_tls_version};

/// How to secure a TCP connection.
pub(super) struct Tls {
    pub(super) connector: MakeRustlsConnect,
    /// The mode of the first attempt.
    pub(super) mode: SslMode,
    /// The mode of a second attempt, if the server rejects the first.
    pub(super) fallback: Option<SslMode>,
    /// Whether this is the default for another machine, which the user has not chosen.
    pub(super) is_default: bool,
}

/// Adds the ways out to an error of the default for another machine.
pub(super) fn explain_default(error: Error) -> Error {
    let remedy = format!(
        "{}. A database on another machine needs verified TLS, unless the URL says otherwise: set sslrootcert \
         to its CA's file, or sslmode=disable to send the password and the leases' secrets in plain text",
        error.remedy()
    );
    error.with_remedy(remedy)
}

impl Tls {
    /// The default for a host on another machine.
    pub(super) fn verified(
        parameters: &Parameters,
        home: Option<&Path>,
        environment: &Environment,
    ) -> Result<Option<Tls>, Error> {
        let mut parameters = parameters.clone();
        let invalid = |error| Error::new(ErrorKind::Configuration, error);
        parameters.set("sslmode", "verify-full").map_err(invalid)?;
        if File::find("sslrootcert", &parameters, in_home(home, "root.crt")).is_none() {
            parameters.set("sslrootcert", "system").map_err(invalid)?;
        }
        let tls = Tls::load(&parameters, home, environment).map_err(explain_default)?;
        Ok(tls.map(|tls| Tls { is_default: true, ..tls }))
    }

    /// Reads the certificates. Returns `None` for `sslmode=disable`.
    pub(super) fn load(
        parameters: &Parameters,
        home: Option<&Path>,
        environment: &Environment,
    ) -> Result<Option<Tls>, Error> {
        let invalid = |cause: &str| Error::new(ErrorKind::Configuration, cause);
        let find = |name, default| File::find(name, parameters, in_home(home, default));
        let uses_system = parameters.get("sslrootcert") == Some("system");
        let sslmode = parameters.get("sslmode").unwrap_or(if uses_system { "verify-full" } else { "prefer" });
        let checks_name = sslmode == "verify-full";
        if uses_system && !checks_name {
            return Err(invalid("sslrootcert=system trusts public CAs, which issue certificates to anyone")
                .with_remedy("set sslmode=verify-full"));
        }
        let is_direct = parameters.get("sslnegotiation") == Some("direct");
        if is_direct && ["disable", "allow", "prefer"].contains(&sslmode) {
            return Err(invalid(&format!(
                "sslnegotiation=direct always uses TLS, and sslmode={sslmode} does not"
            ))
            .with_remedy("set sslmode=verify-full or sslmode=require"));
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

        if roots.is_none() && parameters.get("sslcrl").or(parameters.get("sslcrldir")).is_some() {
            return Err(invalid("a revocation list (sslcrl or sslcrldir) needs a root certificate")
                .with_remedy("set sslrootcert to the CA's file"));
        }

        let provider = Arc::new(pki::provider_with_p384());
        let trust = roots.map(|file| {
            let lists = revocation_lists(parameters, in_home(home, "root.crl"))?;
            Trust::new(certificates(&file)?, lists, Arc::clone(&provider)).map_err(|error| {
                file.invalid(error).with_remedy(
                    "check this file, and that each revocation list (sslcrl, sslcrldir or root.crl) has version 2",
                )
            })
        });
        let verifier = Verifier {
            trust: trust.transpose()?,
            checks_name,
            binds_channel: parameters.get("channel_binding") == Some("require"),
            algorithms: provider.signature_verification_algorithms,
        };
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions(parameters)?)
            .map_err(|error| Error::new(ErrorKind::Tls, error))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let chain =
            find("sslcert", "postgresql.crt").filter(|_| parameters.get("sslcertmode") != Some("disable"));
        let mut config = match (chain, find("sslkey", "postgresql.key")) {
            (None, _) => builder.with_no_client_auth(),
            (Some(chain), None) => {
                return Err(chain.invalid("its private key is missing").with_remedy("set sslkey"));
            }
            (Some(chain), Some(file)) => {
                let key =
                    input::pem::private_key(&file.read_secret()?).map_err(|error| file.invalid(error))?;
                builder
                    .with_client_auth_cert(client_certificates(&chain)?, key)
                    .map_err(|error| chain.invalid(error))?
            }
        };
        config.enable_sni = parameters.get("sslsni") != Some("0");
        if is_direct {
            config.alpn_protocols = vec![b"postgresql".to_vec()];
        }
        Ok(Some(Tls { connector: MakeRustlsConnect::new(config), mode, fallback, is_default: false }))
    }
}

fn in_home(home: Option<&Path>, name: &str) -> Option<PathBuf> {
    home.map(|home| home.join(".postgresql").join(name))
}

/// The TLS versions that the parameters allow.
fn versions(parameters: &Parameters) -> Result<Vec<&'static SupportedProtocolVersion>, Error> {
    let bound = |name| parameters.get(name).and_then(minor_tls_version);
    let range =
        bound("ssl_min_protocol_version").unwrap_or(2)..=bound("ssl_max_protocol_version").unwrap_or(3);
    let allowed = [(3, &TLS13), (2, &TLS12)].into_iter().filter(|(minor, _)| range.contains(minor));
    let versions = Vec::from_iter(allowed.map(|(_, version)| version));
    if versions.is_empty() {
        let cause = "ssl_min_protocol_version and ssl_max_protocol_version allow neither TLS 1.2 nor TLS 1.3";
        return Err(Error::new(ErrorKind::Configuration, cause));
    }
    Ok(versions)
}

fn system_bundle(environment: &Environment) -> Option<File> {
    let path = environment("SSL_CERT_FILE").map(PathBuf::from).or_else(pki::system_bundle)?;
    Some(File { parameter: "sslrootcert", path })
}

fn certificates(file: &File) -> Result<Vec<CertificateDer<'static>>, Error> {
    input::pem::certificates(&file.read()?).map_err(|error| file.invalid(error))
}

fn client_certificates(file: &File) -> Result<Vec<CertificateDer<'static>>, Error> {
    let chain = certificates(file)?;
    if let Some(Ok(own)) = chain.first().map(|own| parse(own)) {
        unsupported::check_version(&own)
            .map_err(|error| file.invalid(error.description()).with_remedy(error.remedy()))?;
    }
    Ok(chain)
}

// Reads libpq's certificate revocation lists: `sslcrl`, `sslcrldir`, or else `root.crl`.
//
// libpq skips the check if it cannot read a list. Here that is an error.

/// All lists. `default` is the file that applies if no parameter names any.
pub(super) fn revocation_lists(
    parameters: &Parameters,
    default: Option<PathBuf>,
) -> Result<Vec<CertificateRevocationListDer<'static>>, Error> {
    let folder = File::find("sslcrldir", parameters, None);
    let mut files = Vec::from_iter(File::find("sslcrl", parameters, default.filter(|_| folder.is_none())));
    if let Some(folder) = folder {
        files.extend(files_in(&folder)?);
    }
    let mut lists = Vec::new();
    for file in files {
        // The decoder's error quotes the file, which may be a key.
        match CertificateRevocationListDer::pem_slice_iter(&file.read()?).collect::<Result<Vec<_>, _>>() {
            Ok(found) if !found.is_empty() => lists.extend(found),
            _ => return Err(file.invalid("it is not a revocation list in PEM (-----BEGIN X509 CRL-----)")),
        }
    }
    Ok(lists)
}

/// The lists in a folder. `openssl rehash` names them `HASH.r0`, `HASH.r1` and so on.
fn files_in(folder: &File) -> Result<Vec<File>, Error> {
    let mut files = Vec::new();
    for entry in fs::read_dir(&folder.path).map_err(|error| folder.invalid(error))? {
        let path = entry.map_err(|error| folder.invalid(error))?.path();
        let number = path.extension().and_then(|extension| extension.to_str()?.strip_prefix('r'));
        if number.is_some_and(|number| number.parse::<u32>().is_ok()) {
            files.push(File { parameter: folder.parameter, path });
        }
    }
    if files.is_empty() {
        return Err(folder
            .invalid("it has no revocation list")
            .with_remedy("run `openssl rehash` on the folder"));
    }
    Ok(files)
}
