//! libpq's [connection parameters]: their names, environment variables and valid values.
//!
//! Every variable that restricts or redirects a connection of libpq is listed here, and is either
//! honoured or refused. An unlisted parameter in a URL is refused too.
//!
//! [connection parameters]: https://www.postgresql.org/docs/current/libpq-connect.html

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::Path;

use lease::Quoted;

/// Why a URL is invalid. No variant contains a value, which might be part of a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidUrl {
    /// The text has another scheme, or none.
    #[error(
        "a PostgreSQL URL looks like postgres://user@host:5432/database, or host=HOST user=USER dbname=DATABASE"
    )]
    Scheme,
    /// A delimiter is misplaced, or an escape is invalid.
    #[error(
        "the URL is malformed; percent-encode special characters in its password and parameters \
         (@ as %40, / as %2F, ? as %3F, & as %26, % as %25)"
    )]
    Syntax,
    /// The text is not a list of `key=value` pairs.
    #[error(
        "the key=value pairs are malformed; separate them with spaces, put single quotes around a value that is \
         empty or has spaces, and put a backslash before each quote or backslash in a value"
    )]
    KeyValueSyntax,
    /// A parameter is not supported.
    #[error("the URL parameter {} is not supported; use one of {}", Quoted(.0), names())]
    UnknownParameter(String),
    /// A parameter or environment variable has an invalid value.
    #[error("{name} must be {expected}")]
    Value {
        /// The parameter or variable.
        name: &'static str,
        /// A description of the valid values.
        expected: String,
    },
}

#[derive(Clone, Copy)]
enum Format {
    Text,
    Number,
    Ports,
    Identifier,
    Choice(&'static [&'static str]),
    Addresses,
    TlsVersion,
    /// No value changes Tenure's connections. The value is not kept, so it is never printed.
    Ignored,
    /// No value can be honoured. The text has the reason and the remedy.
    Unsupported(&'static str),
}

/// The TLS versions that libpq knows, in ascending order. Their case does not matter.
const TLS_VERSIONS: [&str; 4] = ["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"];

/// Each parameter, with the environment variable that provides its default.
const PARAMETERS: [(&str, Option<&str>, Format); 52] = [
    ("host", Some("PGHOST"), Format::Text),
    ("hostaddr", None, Format::Addresses),
    ("port", Some("PGPORT"), Format::Ports),
    ("dbname", Some("PGDATABASE"), Format::Text),
    ("schema", None, Format::Identifier),
    ("lossless", None, Format::Choice(&["true", "storage", "false"])),
    ("user", Some("PGUSER"), Format::Text),
    ("password", Some("PGPASSWORD"), Format::Text),
    ("passfile", Some("PGPASSFILE"), Format::Text),
    (
        "sslmode",
        Some("PGSSLMODE"),
        Format::Choice(&["disable", "allow", "prefer", "require", "verify-ca", "verify-full"]),
    ),
    ("sslrootcert", Some("PGSSLROOTCERT"), Format::Text),
    ("sslcert", Some("PGSSLCERT"), Format::Text),
    ("sslkey", Some("PGSSLKEY"), Format::Text),
    ("sslcrl", Some("PGSSLCRL"), Format::Text),
    ("sslcrldir", Some("PGSSLCRLDIR"), Format::Text),
    ("ssl_min_protocol_version", Some("PGSSLMINPROTOCOLVERSION"), Format::TlsVersion),
    ("ssl_max_protocol_version", Some("PGSSLMAXPROTOCOLVERSION"), Format::TlsVersion),
    ("sslsni", Some("PGSSLSNI"), Format::Choice(&["0", "1"])),
    ("sslnegotiation", Some("PGSSLNEGOTIATION"), Format::Choice(&["postgres", "direct"])),
    // The next four lack the values that the driver cannot enforce.
    ("sslcertmode", Some("PGSSLCERTMODE"), Format::Choice(&["disable", "allow"])),
    ("replication", None, Format::Choice(&["0", "false", "off", "no"])),
    ("gssencmode", Some("PGGSSENCMODE"), Format::Choice(&["disable", "prefer"])),
    ("min_protocol_version", Some("PGMINPROTOCOLVERSION"), Format::Choice(&["3.0"])),
    // It restricts only Unix sockets, and is refused for those.
    ("requirepeer", Some("PGREQUIREPEER"), Format::Text),
    (
        "require_auth",
        Some("PGREQUIREAUTH"),
        Format::Unsupported(
            "cannot restrict the authentication method. channel_binding=require enforces SCRAM",
        ),
    ),
    // If it were honoured, an upgrade could move a server to another database.
    (
        "service",
        Some("PGSERVICE"),
        Format::Unsupported("reads no service file. Copy the service's parameters into the URL"),
    ),
    ("scram_client_key", None, Format::Unsupported("cannot log in with SCRAM keys. Give it the password")),
    ("scram_server_key", None, Format::Unsupported("cannot log in with SCRAM keys. Give it the password")),
    ("sslkeylogfile", None, Format::Unsupported("never writes TLS keys to a file")),
    ("channel_binding", Some("PGCHANNELBINDING"), Format::Choice(&["disable", "prefer", "require"])),
    // Tenure needs to write, so all three values select a server that accepts writes.
    ("target_session_attrs", Some("PGTARGETSESSIONATTRS"), Format::Choice(&["read-write", "primary", "any"])),
    ("application_name", Some("PGAPPNAME"), Format::Text),
    ("options", Some("PGOPTIONS"), Format::Text),
    ("connect_timeout", Some("PGCONNECT_TIMEOUT"), Format::Number),
    ("tcp_user_timeout", None, Format::Number),
    ("keepalives", None, Format::Number),
    ("keepalives_idle", None, Format::Number),
    ("keepalives_interval", None, Format::Number),
    ("keepalives_count", None, Format::Number),
    // Tenure always uses UTF-8, version 3.0 of the protocol, and a fallback name of its own.
    ("client_encoding", None, Format::Ignored),
    ("max_protocol_version", None, Format::Ignored),
    ("fallback_application_name", None, Format::Ignored),
    // Only one host accepts writes.
    ("load_balance_hosts", None, Format::Ignored),
    // PostgreSQL 14 and later never compress.
    ("sslcompression", None, Format::Ignored),
    // These matter only for an encrypted key, GSSAPI or OAuth, each of which fails with its own error.
    ("sslpassword", None, Format::Ignored),
    ("krbsrvname", None, Format::Ignored),
    ("gsslib", None, Format::Ignored),
    ("gssdelegation", None, Format::Ignored),
    ("oauth_issuer", None, Format::Ignored),
    ("oauth_client_id", None, Format::Ignored),
    ("oauth_client_secret", None, Format::Ignored),
    ("oauth_scope", None, Format::Ignored),
];

const PORT_DEFAULT: u16 = 5432;
/// PostgreSQL truncates longer identifiers, which would merge two schemas.
const IDENTIFIER_BYTES_MAX: usize = 63;

fn names() -> String {
    let supported = PARAMETERS
        .into_iter()
        .filter(|(.., format)| !matches!(format, Format::Unsupported(_) | Format::Ignored));
    Vec::from_iter(supported.map(|(name, ..)| name)).join(", ")
}

/// Whether a parameter's value is a password or a key.
pub(crate) fn is_secret(name: &str) -> bool {
    ["password", "sslpassword", "oauth_client_secret", "scram_client_key", "scram_server_key"].contains(&name)
}

impl Format {
    fn check(self, name: &'static str, value: &str) -> Result<(), InvalidUrl> {
        let expected = match self {
            Format::Text if value.contains('\0') => "text without NUL characters".to_owned(),
            Format::Number if value.trim().parse::<i64>().is_err() => {
                "a whole number, without a unit".to_owned()
            }
            Format::Ports if !value.split(',').all(is_port) => "a number from 1 to 65535".to_owned(),
            Format::Identifier if !is_identifier(value) => format!(
                "1 to {IDENTIFIER_BYTES_MAX} characters of a-z, 0-9 and _, and not start with a digit or pg_"
            ),
            Format::Choice(choices) if !choices.contains(&value) => format!("one of {}", choices.join(", ")),
            Format::Addresses
                if !value.split(',').all(|it| it.is_empty() || it.parse::<IpAddr>().is_ok()) =>
            {
                "an IP address; a name belongs in host".to_owned()
            }
            Format::TlsVersion if minor_tls_version(value).is_none() => {
                format!("one of {}", TLS_VERSIONS.join(", "))
            }
            Format::Unsupported(reason) => format!("unset, because Tenure {reason}"),
            _ => return Ok(()),
        };
        Err(InvalidUrl::Value { name, expected })
    }
}

/// The `N` of TLS 1.N.
pub(crate) fn minor_tls_version(text: &str) -> Option<usize> {
    TLS_VERSIONS.iter().position(|version| version.eq_ignore_ascii_case(text))
}

fn is_port(text: &str) -> bool {
    text.is_empty() || text.parse::<std::num::NonZeroU16>().is_ok()
}

fn is_identifier(text: &str) -> bool {
    text.len() <= IDENTIFIER_BYTES_MAX
        && text.starts_with(|first: char| !first.is_ascii_digit())
        && !text.starts_with("pg_")
        && text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_'))
}

/// Looks up an environment variable.
pub type Environment = dyn Fn(&str) -> Option<String> + Send + Sync;

/// A value that is not UTF-8 still counts as set, so that its restriction is not dropped.
pub(crate) fn process_environment(name: &str) -> Option<String> {
    Some(std::env::var_os(name)?.to_string_lossy().into_owned())
}

/// Valid, non-empty parameters by name. There is no `Debug`, because one is the password.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Parameters(BTreeMap<&'static str, String>);

impl Parameters {
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), InvalidUrl> {
        // The predecessor of `sslmode`, which libpq still accepts.
        if name == "requiressl" {
            return self.set("sslmode", if value.starts_with('1') { "require" } else { "prefer" });
        }
        let found = PARAMETERS.into_iter().find(|(known, ..)| *known == name);
        let (name, _, format) = found.ok_or_else(|| InvalidUrl::UnknownParameter(name.to_owned()))?;
        format.check(name, value)?;
        if value.is_empty() || matches!(format, Format::Ignored) {
            self.0.remove(name);
        } else {
            self.0.insert(name, value.to_owned());
        }
        Ok(())
    }

    pub(crate) fn set_path(&mut self, name: &'static str, path: &Path) {
        self.0.insert(name, path.to_string_lossy().into_owned());
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// `None` for a negative number too.
    pub(crate) fn number(&self, name: &str) -> Option<u32> {
        self.get(name)?.trim().parse().ok()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (*name, value.as_str()))
    }

    /// A copy with only the parameters in `names`.
    pub(crate) fn only(&self, names: &[&str]) -> Parameters {
        Parameters(self.0.clone().into_iter().filter(|(name, _)| names.contains(name)).collect())
    }

    /// Takes the missing parameters from the environment.
    pub(crate) fn with_defaults(mut self, environment: &Environment) -> Result<Parameters, InvalidUrl> {
        for (name, variable, format) in PARAMETERS {
            if let (None, Some(variable)) = (self.get(name), variable)
                && let Some(value) = environment(variable).filter(|value| !value.is_empty())
            {
                format.check(variable, &value)?;
                self.0.insert(name, value);
            }
        }
        // Like `PGSERVICE`, this variable could move a server to another database at an upgrade.
        if self.get("hostaddr").is_none() && environment("PGHOSTADDR").is_some_and(|value| !value.is_empty())
        {
            let expected = "unset, because Tenure takes the address only from the URL. Set hostaddr there";
            return Err(InvalidUrl::Value { name: "PGHOSTADDR", expected: expected.to_owned() });
        }
        // The predecessor of `PGSSLMODE`, which libpq still reads.
        if environment("PGREQUIRESSL").is_some_and(|value| value.starts_with('1')) {
            self.0.entry("sslmode").or_insert_with(|| "require".to_owned());
        }
        Ok(self)
    }

    /// Pairs the hosts with their addresses and ports. A single port applies to all hosts.
    pub(crate) fn hosts(&self) -> Result<Vec<Host>, InvalidUrl> {
        let list = |name| self.get(name).unwrap_or_default().split(',');
        let invalid = |name, expected: &str| Err(InvalidUrl::Value { name, expected: expected.to_owned() });
        let count = list(if self.get("hostaddr").is_some() { "hostaddr" } else { "host" }).count();
        if self.get("host").is_some() && list("host").count() != count {
            return invalid("hostaddr", "one address for each host");
        }
        if ![1, count].contains(&list("port").count()) {
            return invalid("port", "one number, or one for each host");
        }
        let all = list("host").cycle().zip(list("hostaddr").cycle()).zip(list("port").cycle()).take(count);
        let hosts = all.map(|((name, address), port)| {
            // An address replaces a socket.
            let is_socket = name.is_empty() || name.starts_with('/');
            let name = if is_socket && !address.is_empty() { address } else { name };
            Host {
                name: name.to_owned(),
                address: address.parse().ok(),
                port: port.parse().unwrap_or(PORT_DEFAULT),
            }
        });
        Ok(hosts.collect())
    }
}

/// One server of a URL.
#[derive(Clone, Debug)]
pub(crate) struct Host {
    /// A DNS name, an IP address or a socket folder. Empty for the default socket folder.
    pub(crate) name: String,
    /// Replaces the lookup of `name`, which still applies to certificates and the password file.
    pub(crate) address: Option<IpAddr>,
    pub(crate) port: u16,
}

impl Host {
    /// The name or address to connect to, and the port.
    pub(crate) fn tcp_target(&self) -> (String, u16) {
        (self.address.map_or_else(|| self.name.clone(), |address| address.to_string()), self.port)
    }

    /// Whether the traffic to this host stays on this machine.
    pub(crate) fn is_local(&self) -> bool {
        match self.address.or_else(|| self.name.parse().ok()) {
            Some(address) => address.to_canonical().is_loopback(),
            None => self.name.eq_ignore_ascii_case("localhost") || self.socket_folder().is_some(),
        }
    }

    /// The folder of the Unix socket, or `None` for a TCP host.
    pub(crate) fn socket_folder(&self) -> Option<&str> {
        /// Linux distributions compile this default into libpq. Upstream's is /tmp.
        const PACKAGED: &str = "/var/run/postgresql";
        match self.name.as_str() {
            "" => Some(if Path::new(PACKAGED).is_dir() { PACKAGED } else { "/tmp" }),
            name => name.starts_with('/').then_some(name),
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.socket_folder() {
            Some(folder) => write!(f, "{folder}/.s.PGSQL.{}", self.port),
            None if self.name.contains(':') => write!(f, "[{}]:{}", self.name, self.port),
            None => write!(f, "{}:{}", self.name, self.port),
        }?;
        self.address.map_or(Ok(()), |address| write!(f, " (hostaddr {address})"))
    }
}
