//! Reads a session's options from the environment variables that the `tenure` command uses.

use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use api::wire::{Code, Problem};
use input::access::{AccessFile, MALFORMED_ENDPOINT, VARIABLE as ACCESS_FILE};

use crate::{
    Bearer, ClientCertFiles, Endpoint, Error, Namespace, Options, Tls, TlsFiles, TlsSettings, token, warning,
};

pub(crate) mod checks;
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
    /// | `TENURE_ACCESS_FILE` | path of a file with the endpoints, the CA, the namespace and a token |
    ///
    /// The access file is complete: a variable that contradicts it is an error. A running session
    /// follows its changes. If it does not exist, this call blocks for up to 5 s, because a sidecar
    /// may be about to write it.
    ///
    /// The first bearer token in this order is used.
    ///
    /// # Errors
    /// A variable or its file is invalid, other users have access to a secret, or certificates are
    /// set although no endpoint uses TLS. `TENURE_TOKEN` has a bearer token: it is only for the
    /// fencing token. The errors of [`Namespace::from_env`] apply too.
    pub fn from_env() -> Result<Options, EnvError> {
        checks::check_names()?;
        Environment::PROCESS.wait_for_access_file();
        Environment::PROCESS.options()
    }
}

impl Namespace {
    /// Reads `TENURE_NAMESPACE` as the `tenure` command does. The default is the namespace in
    /// `TENURE_ACCESS_FILE`, or else `default`. It waits for that file as [`Options::from_env`] does.
    ///
    /// # Errors
    /// The variable is empty or invalid, or has quotes or an unexpanded variable. Another variable
    /// begins with `TENURE_N`. The file is unusable, or has another namespace.
    pub fn from_env() -> Result<Namespace, EnvError> {
        Environment::PROCESS.wait_for_access_file();
        Namespace::current()
    }

    /// Like [`Namespace::from_env`], but does not wait. It is cheap enough for each request.
    pub(crate) fn current() -> Result<Namespace, EnvError> {
        static NAMES: LazyLock<Result<(), EnvError>> = LazyLock::new(checks::check_names);
        NAMES.clone()?;
        let namespace = Environment::PROCESS.namespace()?;
        Ok(namespace.unwrap_or_else(|| Namespace(api::NAMESPACE_DEFAULT.to_owned())))
    }

    /// The test's namespace if these are a shared test server, and otherwise that of the environment.
    pub(crate) fn default_for(endpoints: &[Endpoint]) -> Result<Namespace, EnvError> {
        let test = endpoints.iter().find_map(|endpoint| endpoint.source.test);
        test.map_or_else(Namespace::current, |test| Ok(Namespace(format!("test-{test:016x}"))))
    }
}

/// Reads `TENURE_HOLDER`.
pub(crate) fn holder() -> Result<Option<String>, EnvError> {
    Environment::PROCESS.holder()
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
    const PROCESS: Environment<'static> = Environment(&|name| std::env::var_os(name));

    fn options(&self) -> Result<Options, EnvError> {
        let access = self.access_file()?;
        self.check(access.as_ref().map(|(_, file)| file), |_| false)?;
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

    fn access_path(&self) -> Option<PathBuf> {
        (self.0)(ACCESS_FILE)
            .filter(|path| !path.is_empty())
            .map(|path| input::access::locate(Path::new(&path)))
    }

    fn wait_for_access_file(&self) {
        if let Some(path) = self.access_path() {
            input::access::wait_for(&path, Options::new(Vec::new()).deadline, warning::warn);
        }
    }

    fn access_file(&self) -> Result<Option<(PathBuf, AccessFile)>, EnvError> {
        let Some(path) = self.access_path() else { return Ok(None) };
        let file = AccessFile::read(&path).map_err(|reason| invalid(ACCESS_FILE, reason))?;
        Ok(Some((path, file)))
    }

    fn namespace(&self) -> Result<Option<Namespace>, EnvError> {
        // The namespace cannot change, and the file may be half written now.
        let name = match self.access_path().and_then(|path| input::access::first_content(&path)) {
            Some(first) => self.namespace_beside(Some(first))?,
            None => self.namespace_beside(self.access_file()?.map(|(_, file)| file).as_ref())?,
        };
        Ok(name.map(Namespace))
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
        if let Some(text) = self.text(CREDENTIAL).filter(|text| !text.is_empty()) {
            return Bearer::parse(&text).map(Some).map_err(|error| invalid(CREDENTIAL, error));
        }
        let Some(path) = self.path(TOKEN_FILE)? else { return Ok(None) };
        let text = token::read_secret_file(&path).map_err(|reason| invalid(TOKEN_FILE, reason))?;
        let token = Bearer::parse(&text).map_err(|error| invalid(TOKEN_FILE, error))?;
        Ok(Some(token.follow_file_in(TOKEN_FILE, &path)))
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
