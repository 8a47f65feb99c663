//! The flags and variables for TLS files and the bearer token.

use std::path::{Path, PathBuf};

use auth::identity::Secret;
use clap::Args;
use input::access::VARIABLE as ACCESS_FILE;
use tenure_client::{BEARER_START, Bearer, ClientCertFiles, Endpoint, Tls, TlsFiles, TlsSettings};

use crate::access_file::{self, Access};
use crate::exit::Failure;
use crate::usage::is_given;

/// The credential flags. Help hides the values of their variables, because users sometimes put the
/// secret there instead of a path. A value may begin with dashes, as PEM does: clap would otherwise
/// quote it as an unknown flag.
#[derive(Clone, Debug, Args)]
pub struct CredentialArgs {
    /// The CA certificate (PEM) that verifies the members at https:// endpoints.
    #[arg(long, env = "TENURE_CA", hide_env_values = true, allow_hyphen_values = true, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// The client certificate (PEM), if the members ask for one.
    #[arg(
        long,
        env = "TENURE_CERT",
        hide_env_values = true,
        allow_hyphen_values = true,
        value_name = "FILE"
    )]
    cert: Option<PathBuf>,
    /// The private key (PEM) of --cert. Other users must have no access to the file.
    #[arg(long, env = "TENURE_KEY", hide_env_values = true, allow_hyphen_values = true, value_name = "FILE")]
    key: Option<PathBuf>,
    /// A private file with the bearer token or a JWT. Without this flag, a token in TENURE_CREDENTIAL
    /// comes first. A bearer token overrides the identity in a client certificate.
    #[arg(
        long,
        env = "TENURE_TOKEN_FILE",
        hide_env_values = true,
        allow_hyphen_values = true,
        value_name = "FILE"
    )]
    token_file: Option<PathBuf>,
}

/// The variable for a bearer token. `tenure run` uses it to pass on a token from the environment.
pub const CREDENTIAL: &str = "TENURE_CREDENTIAL";

/// The source of the bearer token.
enum TokenSource {
    File(PathBuf),
    AccessFile(&'static Access),
    Variable(String),
}

impl CredentialArgs {
    /// Takes a missing CA and a missing identity from a folder from `tenure init`.
    pub(crate) fn complete_from(&mut self, folder: &Path) {
        if self.ca().is_none() {
            self.ca = Some(folder.join("ca/client.crt"));
        }
        if !self.has_identity()
            && let Ok(files) = std::fs::read_dir(folder.join("operator"))
        {
            let mut paths = files.flatten().map(|file| file.path());
            self.cert = paths.find(|path| path.extension().is_some_and(|end| end == "crt"));
            self.key = self.cert.as_ref().map(|cert| cert.with_extension("key"));
        }
    }

    /// The TLS files, if any endpoint uses TLS.
    pub fn files(&self, endpoints: &[Endpoint]) -> Result<Option<TlsFiles>, Failure> {
        access_file::check()?;
        let own = match (&self.cert, &self.key) {
            (Some(cert), Some(key)) => Some(ClientCertFiles { cert: cert.clone(), key: key.clone() }),
            (None, None) => None,
            (Some(_), None) => return Err(missing_flag("--cert", "--key", "TENURE_KEY")),
            (None, Some(_)) => return Err(missing_flag("--key", "--cert", "TENURE_CERT")),
        };
        let secured = endpoints.iter().find(|endpoint| endpoint.is_tls());
        match (secured, if secured.is_some() { self.ca() } else { self.ca.as_deref() }) {
            (Some(_), Some(ca)) => Ok(Some(TlsFiles { ca: ca.to_owned(), own })),
            (Some(endpoint), None) => Err(Failure::usage(format!(
                "{endpoint} uses TLS, but no CA is given to verify it; give the cluster's CA with \
                 --ca or TENURE_CA"
            ))),
            (None, None) if own.is_none() => Ok(None),
            // The user would otherwise assume that the connection is encrypted.
            (None, _) => Err(Failure::usage(format!(
                "certificates are given (--ca, --cert, --key, or TENURE_CA, TENURE_CERT, TENURE_KEY), \
                 but no endpoint uses TLS; use https://{}, or omit the certificates",
                endpoints.first().map_or_else(|| api::ADDRESS_DEFAULT.to_owned(), ToString::to_string)
            ))),
        }
    }

    /// Loads the TLS files, if any endpoint uses TLS.
    pub fn load(&self, endpoints: &[Endpoint]) -> Result<Option<Tls>, Failure> {
        self.files(endpoints)?.map(|files| self.load_files(files)).transpose()
    }

    /// Loads files from these flags. An error names the flag or its variable.
    pub fn load_files(&self, files: TlsFiles) -> Result<Tls, Failure> {
        let settings = TlsSettings {
            ca: if self.ca.is_some() { setting("--ca", "TENURE_CA") } else { ACCESS_FILE },
            cert: setting("--cert", "TENURE_CERT"),
            key: setting("--key", "TENURE_KEY"),
        };
        Tls::load_from(settings, files).map_err(|error| Failure::usage(error.to_string()))
    }

    /// Whether a token or a client certificate is given.
    pub fn has_identity(&self) -> bool {
        self.cert.is_some() || self.source().is_some()
    }

    /// The CA file, or else an access file with a CA.
    pub fn ca(&self) -> Option<&Path> {
        let access = access_file::get().filter(|access| access.file.ca.is_some());
        self.ca.as_deref().or(access.map(|access| &*access.path))
    }

    /// The bearer token, if given. A session follows the changes of its file.
    pub(crate) fn token(&self, endpoints: &[Endpoint]) -> Result<Option<Bearer>, Failure> {
        let Some((text, from)) = self.read_token(endpoints)? else { return Ok(None) };
        let token = Bearer::parse(&text).map_err(|why| invalid(from, why))?;
        Ok(Some(match self.source() {
            Some(TokenSource::File(path)) => token.follow_file_in(from, &path),
            Some(TokenSource::AccessFile(access)) => token.follow_access_file(&access.path),
            _ => token,
        }))
    }

    /// The bearer token as text, for use as a password.
    pub fn secret(&self, endpoints: &[Endpoint]) -> Result<Option<String>, Failure> {
        Ok(self.read_token(endpoints)?.map(|(text, _)| text.trim().to_owned()))
    }

    /// Selects the source with the highest precedence.
    fn source(&self) -> Option<TokenSource> {
        let file = self.token_file.clone().map(TokenSource::File);
        if file.is_some() && is_given("--token-file") {
            return file;
        }
        let text = std::env::var_os(CREDENTIAL).unwrap_or_default().to_string_lossy().trim().to_owned();
        (!text.is_empty())
            .then_some(TokenSource::Variable(text))
            .or(file)
            .or_else(|| access_file::get().filter(|_| self.cert.is_none()).map(TokenSource::AccessFile))
    }

    /// Reads and validates the token. Returns its text and the setting that gave it.
    fn read_token(&self, endpoints: &[Endpoint]) -> Result<Option<(String, &'static str)>, Failure> {
        access_file::check()?;
        let (text, from) = match self.source() {
            Some(TokenSource::File(path)) => {
                let from = setting("--token-file", "TENURE_TOKEN_FILE");
                (read_token_file(from, &path)?, from)
            }
            Some(TokenSource::Variable(text)) => (text, CREDENTIAL),
            Some(TokenSource::AccessFile(Access { file, .. })) => (file.token.clone(), ACCESS_FILE),
            None => return Ok(None),
        };
        Bearer::parse(&text).map_err(|why| invalid(from, why))?;
        // The checksum detects a typo without a request.
        if text.trim().starts_with(BEARER_START) {
            text.parse::<Secret>().map_err(|why| invalid(from, why))?;
        }
        if let Some(clear) = endpoints.iter().find(|endpoint| !endpoint.is_tls() && !is_loopback(endpoint)) {
            return Err(Failure::usage(format!(
                "refusing to send the bearer token to {clear} without TLS; use https://, or omit the \
                 token"
            )));
        }
        Ok(Some((text, from)))
    }

    /// The value of TENURE_CREDENTIAL for a child command. `None` if the token is in a file: the
    /// variable must then be unset, or it would override the file.
    pub fn credential(&self) -> Option<String> {
        match self.source()? {
            TokenSource::File(_) | TokenSource::AccessFile(_) => None,
            TokenSource::Variable(text) => Some(text),
        }
    }

    /// The variables that pass the files to a child command. Paths are absolute, because the
    /// command may change directory.
    pub fn environment(&self) -> impl Iterator<Item = (&'static str, PathBuf)> {
        let named = [
            ("TENURE_CA", &self.ca),
            ("TENURE_CERT", &self.cert),
            ("TENURE_KEY", &self.key),
            ("TENURE_TOKEN_FILE", &self.token_file),
        ];
        let access = access_file::get().map(|access| (ACCESS_FILE, access.path.clone()));
        let named = named.into_iter().filter_map(|(name, path)| {
            let path = path.as_ref()?;
            Some((name, std::path::absolute(path).unwrap_or_else(|_| path.clone())))
        });
        named.chain(access)
    }
}

/// The variable if it has supplied the value, and otherwise the flag.
fn setting(flag: &'static str, variable: &'static str) -> &'static str {
    if !is_given(flag) && std::env::var_os(variable).is_some() { variable } else { flag }
}

fn invalid(setting: &str, why: impl std::fmt::Display) -> Failure {
    Failure::usage(format!("{setting}: {why}"))
}

fn read_token_file(setting: &str, path: &Path) -> Result<String, Failure> {
    let bytes = input::file::read_credential(path).map_err(|why| invalid(setting, why))?;
    input::file::check_secret(path).map_err(|why| invalid(setting, why))?;
    Ok(input::text::read(&bytes).map_err(|why| invalid(setting, why))?.to_owned())
}

/// Whether traffic to this endpoint stays on this machine.
pub fn is_loopback(endpoint: &Endpoint) -> bool {
    let address = endpoint.host().parse::<std::net::IpAddr>();
    endpoint.host() == "localhost" || address.is_ok_and(|address| address.is_loopback())
}

fn missing_flag(given: &str, missing: &str, variable: &str) -> Failure {
    Failure::usage(format!("{given} requires {missing} or {variable}"))
}
