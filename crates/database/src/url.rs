//! PostgreSQL URLs in libpq's syntax:
//!
//! ```text
//! postgres[ql]://[user[:password]@][host][:port][,host[:port]…][/database][?name=value&…]
//! ```
//!
//! General URL parsers reject several hosts, and the driver's own rejects most TLS parameters.
//! libpq's `key=value` form is accepted too, and printed as a URL.

use std::borrow::Cow;
use std::fmt;
use std::path::Path;
use std::str::FromStr;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::parameters::{InvalidUrl, Parameters, is_secret, process_environment};

/// The schema of a URL without `?schema=`.
pub const SCHEMA_DEFAULT: &str = "tenure";

const SCHEMES: [&str; 2] = ["postgres://", "postgresql://"];
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_QUERY: &AsciiSet = &ESCAPED.remove(b'/').remove(b',');
const ESCAPED_IN_HOST: &AsciiSet = &ESCAPED.remove(b':');

/// A valid PostgreSQL URL. `Display` and `Debug` omit the password.
#[derive(Clone, PartialEq, Eq)]
pub struct Url {
    pub(crate) parameters: Parameters,
}

impl Url {
    /// Parses a URL, or `key=value` pairs. Files and environment variables are read later, for each
    /// connection.
    ///
    /// # Errors
    /// The syntax or a parameter is invalid.
    pub fn parse(text: &str) -> Result<Url, InvalidUrl> {
        let mut parameters = Parameters::default();
        if let Some(rest) = SCHEMES.iter().find_map(|scheme| text.trim().strip_prefix(scheme)) {
            parse_url(rest, &mut parameters)?;
        } else if text.split_once('=').is_some_and(|(name, _)| !name.contains(':')) {
            set_all(key_value_pairs(text)?, &mut parameters, InvalidUrl::KeyValueSyntax)?;
        } else {
            return Err(InvalidUrl::Scheme);
        }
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
        let url = Url { parameters: self.parameters.only(&["host", "hostaddr", "port", database]) };
        let separator = if self.parameters.get("hostaddr").is_some() { '&' } else { '?' };
        format!("{url}{separator}schema={}", self.schema())
    }

    /// Whether it declares that the database keeps every commit, also in a crash or a failover.
    pub fn is_lossless(&self) -> bool {
        self.parameters.get("lossless") == Some("true")
    }

    /// Whether it declares that the storage keeps every commit in a crash, whatever the settings are.
    pub(crate) fn has_lossless_storage(&self) -> bool {
        self.parameters.get("lossless") == Some("storage")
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

    /// The same URL with its relative file names resolved against `folder`.
    pub fn relative_to(&self, folder: &Path) -> Url {
        let mut url = self.clone();
        for (name, path) in self.files() {
            url.parameters.set_path(name, &folder.join(path));
        }
        url
    }

    /// The parameters that name a file or a folder, with their values.
    pub fn files(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        let names = ["passfile", "sslrootcert", "sslcert", "sslkey", "sslcrl", "sslcrldir"];
        let given = names.into_iter().filter_map(|name| Some((name, self.parameters.get(name)?)));
        given.filter(|it| *it != ("sslrootcert", "system")).map(|(name, path)| (name, Path::new(path)))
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
        tcp.map(|host| host.tcp_target()).collect()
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
        // Without hosts, the ports belong to the addresses, and follow them in the query.
        let has_only_addresses = get("host").is_empty() && !get("hostaddr").is_empty();
        let ports = if has_only_addresses { "" } else { get("port") };
        let hosts: Vec<_> = get("host").split(',').zip(ports.split(',').cycle()).map(join_port).collect();
        let database = utf8_percent_encode(get("dbname"), ESCAPED);
        let mut text = format!("postgres://{credentials}{}/{database}", hosts.join(","));
        let mut separator = '?';
        for (name, value) in self.parameters.iter() {
            let is_written = ["user", "password", "host", "dbname"].contains(&name)
                || (name == "port" && !has_only_addresses);
            if !is_written {
                text += &format!("{separator}{name}={}", utf8_percent_encode(value, ESCAPED_IN_QUERY));
                separator = '&';
            }
        }
        text
    }
}

/// Parses the text after the scheme.
fn parse_url(text: &str, parameters: &mut Parameters) -> Result<(), InvalidUrl> {
    let (authority, rest) = text.split_at(text.find(['/', '?']).unwrap_or(text.len()));
    let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
    // The password may contain a `/` or `?`. No part of it may be parsed as a host, database or
    // parameter name, because messages show those names.
    if path.contains('@') || (path.is_empty() && query.contains('@')) {
        return Err(InvalidUrl::Syntax);
    }
    let (credentials, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
    let (hosts, ports): (Vec<_>, Vec<_>) = hosts.split(',').map(split_port).collect::<Result<_, _>>()?;

    parameters.set("user", &decode(user)?)?;
    parameters.set("password", &decode(password)?)?;
    parameters.set("host", &decode(&hosts.join(","))?)?;
    if ports.iter().any(|port| !port.is_empty()) {
        parameters.set("port", &ports.join(","))?;
    }
    parameters.set("dbname", &decode(path.strip_prefix('/').unwrap_or(path))?)?;
    match set_all(query_pairs(query)?, parameters, InvalidUrl::Syntax) {
        Err(InvalidUrl::UnknownParameter(_)) if query.contains('@') => Err(InvalidUrl::Syntax),
        result => result,
    }
}

fn query_pairs(query: &str) -> Result<Vec<(String, String)>, InvalidUrl> {
    let mut pairs = Vec::new();
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        // libpq accepts this spelling from JDBC URLs.
        let pair = if pair == "ssl=true" { "sslmode=require" } else { pair };
        let (name, value) = pair.split_once('=').ok_or(InvalidUrl::Syntax)?;
        pairs.push((decode(name)?.into_owned(), decode(value)?.into_owned()));
    }
    Ok(pairs)
}

/// An unknown name after a password fails with `malformed`, because it may be the password's rest.
fn set_all(
    pairs: Vec<(String, String)>,
    parameters: &mut Parameters,
    malformed: InvalidUrl,
) -> Result<(), InvalidUrl> {
    let mut follows_secret = false;
    for (name, value) in pairs {
        match parameters.set(&name, &value) {
            Err(InvalidUrl::UnknownParameter(_)) if follows_secret => return Err(malformed),
            result => result?,
        }
        follows_secret = is_secret(&name);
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

// libpq's other syntax: `host=db user=tenure password='two words'`.
//
// White space separates the pairs, and may surround `=`. A value may have single quotes, and a
// backslash escapes the next character.

/// The names and values, in their order.
pub(crate) fn key_value_pairs(text: &str) -> Result<Vec<(String, String)>, InvalidUrl> {
    let mut pairs = Vec::new();
    let mut rest = text.trim_ascii_start();
    while !rest.is_empty() {
        let (name, after) = rest.split_once('=').ok_or(InvalidUrl::KeyValueSyntax)?;
        let name = name.trim_ascii_end();
        let (value, after) = split_value(after.trim_ascii_start()).ok_or(InvalidUrl::KeyValueSyntax)?;
        // Messages show names and values, so neither may swallow a password. In `user= password=x`,
        // the user would be `password=x`.
        let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_name || (!is_secret(name) && value.to_ascii_lowercase().contains("password=")) {
            return Err(InvalidUrl::KeyValueSyntax);
        }
        pairs.push((name.to_owned(), value));
        rest = after.trim_ascii_start();
    }
    Ok(pairs)
}

/// The first value and the text after it, or `None` if its closing quote is missing.
fn split_value(text: &str) -> Option<(String, &str)> {
    let quoted = text.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(text).chars();
    let mut value = String::new();
    loop {
        match characters.next() {
            None if quoted.is_some() => return None,
            None => break,
            Some('\'') if quoted.is_some() => break,
            Some(space) if quoted.is_none() && space.is_ascii_whitespace() => break,
            Some('\\') => value.extend(characters.next()),
            Some(other) => value.push(other),
        }
    }
    Some((value, characters.as_str()))
}
