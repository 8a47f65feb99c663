//! Reads a session's options from the environment variables that the `tenure` command uses.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use api::wire::{Code, Problem};
use input::access::{AccessFile, MALFORMED_ENDPOINT, VARIABLE as ACCESS_FILE};

use crate::{
    BEARER_START, Bearer, ClientCertFiles, Endpoint, Error, Namespace, Options, Tls, TlsFiles, TlsSettings,
    namespace_warning, secret_file,
};

#[cfg(test)]
mod tests;

const ENDPOINTS: &str = "TENURE_ENDPOINTS";
const NAMESPACE: &str = "TENURE_NAMESPACE";
const HOLDER: &str = "TENURE_HOLDER";
const CA: &str = "TENURE_CA";
const CERT: &str = "TENURE_CERT";
const KEY: &str = "TENURE_KEY";
const CREDENTIAL: &str = "TENURE_CREDENTIAL";
const TOKEN_FILE: &str = "TENURE_TOKEN_FILE";
const TOKEN: &str = "TENURE_TOKEN";

impl Options {
    /// Reads the endpoints and credentials from the same variables as the `tenure` command.
    ///
    /// | variable | content |
    /// |---|---|
    /// | `TENURE_ENDPOINTS` | comma-separated addresses; default `127.0.0.1:7400` |
    /// | `TENURE_CA` | path of the cluster's CA; required for `https://` endpoints |
    /// | `TENURE_CERT`, `TENURE_KEY` | paths of a client certificate and its key |
    /// | `TENURE_CREDENTIAL` | a bearer token |
    /// | `TENURE_TOKEN_FILE` | path of a file with a bearer token, which [may change](Bearer::follow_file) |
    /// | `TENURE_TOKEN` | a bearer token; any other value is ignored |
    /// | `TENURE_ACCESS_FILE` | path of a file with the endpoints, the CA and a token; the variables above override it |
    ///
    /// A running session follows the changes of the access file.
    ///
    /// The first bearer token in this order is used. A token or key file that other users can read
    /// causes one warning.
    ///
    /// `TENURE_NAMESPACE` changes no call: use [`Namespace::from_env`] for that. If the variable is
    /// set to a value other than `default`, and the process then takes a lease in another
    /// namespace, the client warns once, through `tracing` or, without a subscriber, on stderr.
    ///
    /// # Errors
    /// A variable or its file is invalid, other users can change a secret file, or certificates are
    /// set although no endpoint uses TLS.
    pub fn from_env() -> Result<Options, EnvError> {
        namespace_warning::check_environment();
        let environment = Environment(&|name| std::env::var_os(name));
        // With an invalid value, the `tenure` command fails and holds nothing. `default` shows no
        // intent, because `tenure run` always exports the variable.
        if let Ok(Some(namespace)) = environment.namespace()
            && namespace.as_str() != api::NAMESPACE_DEFAULT
        {
            namespace_warning::set_expected(namespace.as_str());
        }
        environment.options()
    }
}

impl Namespace {
    /// Reads `TENURE_NAMESPACE` as the `tenure` command does. The default is the namespace in
    /// `TENURE_ACCESS_FILE`, or else `default`.
    ///
    /// # Errors
    /// The variable is empty or invalid, the file is unusable, or their namespaces differ.
    pub fn from_env() -> Result<Namespace, EnvError> {
        namespace_warning::check_environment();
        let namespace = Environment(&|name| std::env::var_os(name)).namespace()?;
        Ok(namespace.unwrap_or_else(|| Namespace(api::NAMESPACE_DEFAULT.to_owned())))
    }

    /// The test's namespace if these are a shared test server, and otherwise that of the environment.
    pub(crate) fn default_for(endpoints: &[Endpoint]) -> Result<Namespace, EnvError> {
        let test = endpoints.iter().find_map(|endpoint| endpoint.source.test);
        test.map_or_else(Namespace::from_env, |test| Ok(Namespace(format!("test-{test:016x}"))))
    }
}

/// Reads `TENURE_HOLDER`.
pub(crate) fn holder() -> Result<Option<String>, EnvError> {
    Environment(&|name| std::env::var_os(name)).holder()
}

/// An environment variable is missing or invalid. The error never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{variable}: {reason}")]
pub struct EnvError {
    variable: &'static str,
    reason: String,
}

impl EnvError {
    /// The name of the variable to correct.
    pub fn variable(&self) -> &str {
        self.variable
    }

    /// The error of a call that needs the name in this variable.
    pub(crate) fn refusal(&self) -> Error {
        Error::Refused(Problem::new(Code::BadName, self.to_string()).in_field(self.variable))
    }
}

fn invalid(variable: &'static str, reason: impl fmt::Display) -> EnvError {
    EnvError { variable, reason: input::secret::hidden(&reason.to_string()).into_owned() }
}

/// Looks up variables. Tests supply their own.
struct Environment<'a>(&'a dyn Fn(&str) -> Option<OsString>);

impl Environment<'_> {
    fn options(&self) -> Result<Options, EnvError> {
        let access = self.access_file()?;
        let mut endpoints = match (self.text(ENDPOINTS), &access) {
            (None, Some((path, file))) => Endpoint::of_access_file(path, &file.endpoints.join(","))
                .map_err(|_| invalid(ACCESS_FILE, MALFORMED_ENDPOINT))?,
            (list, _) => Endpoint::parse_list(list.as_deref().unwrap_or(api::ADDRESS_DEFAULT))
                .map_err(|error| invalid(ENDPOINTS, error))?,
        };
        for endpoint in &mut endpoints {
            endpoint.source.is_environment = true;
        }
        let uses_tls = endpoints.iter().any(Endpoint::is_tls);
        let in_access_file = access.as_ref().filter(|(_, file)| uses_tls && file.ca.is_some());
        let ca = self.path(CA)?.map(|path| (CA, path));
        let tls = self.tls(uses_tls, ca.or(in_access_file.map(|(path, _)| (ACCESS_FILE, path.clone()))))?;
        let mut token = self.token()?;
        if let Some((path, file)) = access
            && token.is_none()
            && self.path(CERT)?.is_none()
        {
            let bearer = Bearer::parse(&file.token).map_err(|error| invalid(ACCESS_FILE, error))?;
            token = Some(bearer.follow_access_file(path));
        }
        Ok(Options { tls, token, ..Options::new(endpoints) })
    }

    fn access_file(&self) -> Result<Option<(PathBuf, AccessFile)>, EnvError> {
        let Some(path) = (self.0)(ACCESS_FILE).filter(|path| !path.is_empty()) else { return Ok(None) };
        let namespace = self.name(NAMESPACE, api::rules::Namespace::parse)?;
        let unusable = |reason| invalid(ACCESS_FILE, reason);
        let (path, file) = AccessFile::open(Path::new(&path), namespace.as_deref()).map_err(unusable)?;
        secret_file::check_mode(ACCESS_FILE, &path).map_err(unusable)?;
        Ok(Some((path, file)))
    }

    fn namespace(&self) -> Result<Option<Namespace>, EnvError> {
        let variable = self.name(NAMESPACE, api::rules::Namespace::parse)?;
        // The namespace cannot change, and the file may be half written now.
        let path = (self.0)(ACCESS_FILE).and_then(|path| std::path::absolute(path).ok());
        if let Some(first) = path.and_then(|path| input::access::first_content(&path))
            && variable.as_ref().zip(first.namespace.as_ref()).is_none_or(|(set, own)| set == own)
        {
            return Ok(variable.or_else(|| first.namespace.clone()).map(Namespace));
        }
        let in_file = self.access_file()?.and_then(|(_, file)| file.namespace);
        Ok(variable.or(in_file).map(Namespace))
    }

    fn holder(&self) -> Result<Option<String>, EnvError> {
        self.name(HOLDER, api::rules::Holder::parse)
    }

    /// Does not trim the value: the `tenure` command would then use a different name.
    fn name<T, E: fmt::Display>(
        &self,
        variable: &'static str,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<Option<String>, EnvError> {
        let Some(value) = (self.0)(variable) else { return Ok(None) };
        let name = value.into_string().map_err(|_| invalid(variable, "is not UTF-8: encode it as UTF-8"))?;
        parse(&name).map_err(|error| invalid(variable, format!("{error}; correct it, or unset it")))?;
        Ok(Some(name))
    }

    /// `ca` has the variable that names the file.
    fn tls(&self, uses_tls: bool, ca: Option<(&'static str, PathBuf)>) -> Result<Option<Tls>, EnvError> {
        let own = match (self.path(CERT)?, self.path(KEY)?) {
            (Some(cert), Some(key)) => Some(ClientCertFiles { cert, key }),
            (None, None) => None,
            (Some(_), None) => return Err(invalid(KEY, "must be set together with TENURE_CERT")),
            (None, Some(_)) => return Err(invalid(CERT, "must be set together with TENURE_KEY")),
        };
        match (uses_tls, ca) {
            (true, Some((variable, ca))) => {
                let settings = TlsSettings { ca: variable, cert: CERT, key: KEY };
                let tls = Tls::load_from(settings, TlsFiles { ca, own });
                tls.map(Some).map_err(|error| invalid(error.setting, error.why))
            }
            (true, None) => Err(invalid(CA, "must name the cluster's CA, because an endpoint uses TLS")),
            (false, None) if own.is_none() => Ok(None),
            // Otherwise the user would wrongly assume that the connection is encrypted.
            (false, _) => Err(invalid(
                ENDPOINTS,
                "certificates are set, but no endpoint uses TLS: add https://, or unset the certificates",
            )),
        }
    }

    fn token(&self) -> Result<Option<Bearer>, EnvError> {
        let (variable, text) = if let Some(text) = self.text(CREDENTIAL).filter(|text| !text.is_empty()) {
            (CREDENTIAL, text)
        } else if let Some(path) = self.path(TOKEN_FILE)? {
            let unusable = |reason: String| invalid(TOKEN_FILE, reason);
            let text = secret_file::read(&path).map_err(unusable)?;
            secret_file::check_mode(TOKEN_FILE, &path).map_err(unusable)?;
            let token = Bearer::parse(&text).map_err(|error| invalid(TOKEN_FILE, error))?;
            return Ok(Some(token.follow_file_in(TOKEN_FILE, &path)));
        } else if let Some(text) =
            self.text(TOKEN).filter(|text| text.starts_with(BEARER_START) || input::secret::is_jwt(text))
        {
            // The prefix matters, because `tenure run` puts the fencing token in this variable.
            (TOKEN, text)
        } else {
            return Ok(None);
        };
        Bearer::parse(&text).map(Some).map_err(|error| invalid(variable, error))
    }

    fn text(&self, name: &str) -> Option<String> {
        Some((self.0)(name)?.to_string_lossy().trim().to_owned())
    }

    fn path(&self, name: &'static str) -> Result<Option<PathBuf>, EnvError> {
        match (self.0)(name) {
            Some(path) if path.is_empty() => {
                Err(invalid(name, "is empty: set it to a file's path, or unset it"))
            }
            path => Ok(path.map(PathBuf::from)),
        }
    }
}
