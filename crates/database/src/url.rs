//! PostgreSQL URLs in libpq's syntax:
//!
//! ```text
//! postgres[ql]://[user[:password]@][host][:port][,host[:port]…][/database][?name=value&…]
//! ```
//!
//! General URL parsers reject several hosts, and the driver's own rejects most TLS parameters.

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::str::FromStr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::parameters::{InvalidUrl, Parameters, process_environment};

/// The schema of a URL without `?schema=`.
pub const SCHEMA_DEFAULT: &str = "tenure";

const SCHEMES: [&str; 2] = ["postgres://", "postgresql://"];
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_QUERY: &AsciiSet = &ESCAPED.remove(b'/');
const ESCAPED_IN_HOST: &AsciiSet = &ESCAPED.remove(b':');

/// A valid PostgreSQL URL. `Display` and `Debug` omit the password.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    pub(crate) parameters: Parameters,
}

impl Url {
    /// Parses a URL. Files and environment variables are read later, for each connection.
    ///
    /// # Errors
    /// The syntax or a parameter is invalid.
    pub fn parse(text: &str) -> Result<Url, InvalidUrl> {
        let rest =
            SCHEMES.iter().find_map(|scheme| text.trim().strip_prefix(scheme)).ok_or(InvalidUrl::Scheme)?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        // The password may contain a `/` or `?`. No part of it may be parsed as a host or database
        // name, because messages show those names.
        if rest.contains('@') {
            return Err(InvalidUrl::Syntax);
        }
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (credentials, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let (hosts, ports): (Vec<_>, Vec<_>) = hosts.split(',').map(split_port).collect::<Result<_, _>>()?;

        let mut parameters = Parameters::default();
        parameters.set("user", &decode(user)?)?;
        parameters.set("password", &decode(password)?)?;
        parameters.set("host", &decode(&hosts.join(","))?)?;
        if ports.iter().any(|port| !port.is_empty()) {
            parameters.set("port", &ports.join(","))?;
        }
        parameters.set("dbname", &decode(path.strip_prefix('/').unwrap_or(path))?)?;
        parse_query(query, &mut parameters)?;
        parameters.hosts()?;
        Ok(Url { parameters })
    }

    /// The schema that contains the cluster's tables.
    pub fn schema(&self) -> &str {
        self.parameters.get("schema").unwrap_or(SCHEMA_DEFAULT)
    }

    /// The URL with only the parts that select the schema: hosts, ports, database and the schema's
    /// name. The user is among them only if it stands for the database.
    pub fn location(&self) -> String {
        let database = if self.parameters.get("dbname").is_some() { "dbname" } else { "user" };
        let url = Url { parameters: self.parameters.only(&["host", "port", database]) };
        format!("{url}?schema={}", self.schema())
    }

    /// The same URL with another schema.
    ///
    /// # Errors
    /// `schema` is not a lowercase SQL identifier.
    pub fn with_schema(&self, schema: &str) -> Result<Url, InvalidUrl> {
        let mut url = self.clone();
        url.parameters.set("schema", schema)?;
        Ok(url)
    }

    /// The same URL with a password file in the format of `~/.pgpass`.
    pub fn with_password_file(&self, path: &Path) -> Url {
        let mut url = self.clone();
        url.parameters.set_path("passfile", path);
        url
    }

    /// The same URL with its relative file names resolved against `folder`.
    pub fn relative_to(&self, folder: &Path) -> Url {
        let mut url = self.clone();
        for name in ["passfile", "sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir"] {
            if let Some(path) =
                self.parameters.get(name).filter(|path| (name, *path) != ("sslrootcert", "system"))
            {
                url.parameters.set_path(name, &folder.join(path));
            }
        }
        url
    }

    /// Whether the URL itself contains a password.
    pub fn has_password(&self) -> bool {
        self.parameters.get("password").is_some()
    }

    /// The TCP hosts and their ports, with the defaults of `PGHOST` and `PGPORT`. Empty if the
    /// environment is invalid; a connection attempt reports that error.
    pub fn tcp_hosts(&self) -> Vec<(String, u16)> {
        let hosts = self.parameters.clone().with_defaults(&process_environment).and_then(|all| all.hosts());
        let tcp = hosts.unwrap_or_default().into_iter().filter(|host| host.socket_folder().is_none());
        tcp.map(|host| (host.name, host.port)).collect()
    }

    /// The URL **with its password**, for the environment of a child process.
    pub fn expose(&self) -> String {
        self.format(self.parameters.get("password"))
    }

    fn format(&self, password: Option<&str>) -> String {
        let get = |name| self.parameters.get(name).unwrap_or_default();
        let mut credentials = utf8_percent_encode(get("user"), ESCAPED).to_string();
        if let Some(password) = password {
            credentials += &format!(":{}", utf8_percent_encode(password, ESCAPED));
        }
        if !credentials.is_empty() {
            credentials.push('@');
        }
        let hosts: Vec<_> =
            get("host").split(',').zip(get("port").split(',').cycle()).map(join_port).collect();
        let database = utf8_percent_encode(get("dbname"), ESCAPED);
        let mut text = format!("postgres://{credentials}{}/{database}", hosts.join(","));
        let mut separator = '?';
        for (name, value) in self.parameters.iter() {
            if !["user", "password", "host", "port", "dbname"].contains(&name) {
                text += &format!("{separator}{name}={}", utf8_percent_encode(value, ESCAPED_IN_QUERY));
                separator = '&';
            }
        }
        text
    }
}

fn parse_query(query: &str, parameters: &mut Parameters) -> Result<(), InvalidUrl> {
    let mut follows_password = false;
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, value) = pair.split_once('=').ok_or(InvalidUrl::Syntax)?;
        // libpq accepts this spelling from JDBC URLs.
        let (name, value) = if pair == "ssl=true" { ("sslmode", "require") } else { (name, value) };
        match parameters.set(name, &decode(value)?) {
            // The name may be the rest of a password that contains `&`.
            Err(InvalidUrl::UnknownParameter(_)) if follows_password => return Err(InvalidUrl::Syntax),
            result => result?,
        }
        follows_password = name == "password";
    }
    Ok(())
}

fn split_port(host: &str) -> Result<(&str, &str), InvalidUrl> {
    match host.strip_prefix('[') {
        Some(rest) => {
            rest.split_once("]:").or_else(|| Some((rest.strip_suffix(']')?, ""))).ok_or(InvalidUrl::Syntax)
        }
        None => Ok(host.split_once(':').unwrap_or((host, ""))),
    }
}

fn join_port((host, port): (&str, &str)) -> String {
    let escaped = utf8_percent_encode(host, ESCAPED_IN_HOST);
    let host = if host.contains(':') { format!("[{escaped}]") } else { escaped.to_string() };
    if port.is_empty() { host } else { format!("{host}:{port}") }
}

fn decode(text: &str) -> Result<Cow<'_, str>, InvalidUrl> {
    percent_decode_str(text).decode_utf8().map_err(|_| InvalidUrl::Syntax)
}

impl FromStr for Url {
    type Err = InvalidUrl;

    fn from_str(text: &str) -> Result<Url, InvalidUrl> {
        Url::parse(text)
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.format(None))
    }
}

impl fmt::Debug for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Url({self})")
    }
}
