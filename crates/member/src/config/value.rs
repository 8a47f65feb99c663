//! Parsers for single values. A parser's error describes the values that it accepts.

use std::collections::BTreeSet;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use auth::identity::hash_of_hex;
use input::duration::GoDuration;
use lease::Quoted;
use os::log::{LogFormat, LogLevel};

/// An unparsed value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RawValue {
    /// A string in the file.
    Text(String),
    /// Untyped text from the environment or the command line.
    Word(String),
    /// A path from the command line, which need not be UTF-8.
    Path(PathBuf),
    /// A boolean.
    Bool(bool),
    /// An integer in the file.
    Integer(i64),
    /// An array in the file, in inline syntax.
    Array(String),
    /// A TOML value of a type that no setting has.
    Other(String),
}

impl fmt::Display for RawValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RawValue::Text(text) | RawValue::Word(text) => write!(f, "{}", Quoted(text)),
            RawValue::Path(path) => write!(f, "{}", path.display()),
            RawValue::Bool(on) => write!(f, "{on}"),
            RawValue::Integer(number) => write!(f, "{number}"),
            RawValue::Array(_) => f.write_str("an array"),
            RawValue::Other(text) => f.write_str(text),
        }
    }
}

impl RawValue {
    /// Formats the value for a message, hiding secrets.
    pub(super) fn shown(&self, key: &str) -> String {
        // Any part of a malformed URL may be the password.
        if is_secret(key) || is_url(key) || names_pem_file(key) {
            return "invalid (the value is not shown)".to_owned();
        }
        input::secret::hidden(&self.to_string()).into_owned()
    }

    pub(super) fn words(&self) -> Option<&str> {
        match self {
            RawValue::Text(text) | RawValue::Word(text) => Some(text),
            _ => None,
        }
    }

    fn number(&self) -> Option<u64> {
        match self {
            RawValue::Integer(number) => u64::try_from(*number).ok(),
            // `str::parse` alone would accept a sign.
            RawValue::Word(word) if word.bytes().all(|byte| byte.is_ascii_digit()) => word.parse().ok(),
            _ => None,
        }
    }
}

/// The hashed token of the first operator: `ID-HASH-NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FirstToken {
    /// Its id.
    pub id: lease::CredentialId,
    /// The hash of its secret.
    pub(crate) hash: lease::SecretHash,
    /// The operator's name.
    pub(crate) name: lease::Holder,
}

impl FirstToken {
    /// The credential that this token becomes in the cluster with this id.
    pub fn credential(&self, cluster: u128) -> lease::Credential {
        lease::Credential {
            hash: self.hash,
            principal: self.name.clone(),
            role: lease::Role::Operator,
            namespace: None,
            lease: None,
            leases: Vec::new(),
            audience: cluster,
            created_ms: None,
            expires: None,
            revoked: false,
            claims_per_second: None,
        }
    }
}

impl fmt::Display for FirstToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hash: String = self.hash.0.iter().map(|byte| format!("{byte:02x}")).collect();
        write!(f, "{}-{hash}-{}", self.id, self.name)
    }
}

pub(super) fn first_token(raw: &RawValue) -> Result<FirstToken, String> {
    let read = |text: &str| {
        let mut parts = text.splitn(3, '-');
        let (id, hash, name) = (parts.next()?, parts.next()?, parts.next()?);
        let id = (id.len() == 16).then(|| u64::from_str_radix(id, 16).ok())??;
        let hash = hash_of_hex(hash)?;
        Some(FirstToken { id: lease::CredentialId(id), hash, name: lease::Holder::parse(name).ok()? })
    };
    raw.words()
        .and_then(read)
        .ok_or_else(|| "ID-HASH-NAME as `tenure init` writes it, or omit the setting".to_owned())
}

/// Whether a setting's value must never be printed. `auth.first_token` should hold a hash, but an
/// operator may put the token itself there by mistake.
pub(super) fn is_secret(key: &str) -> bool {
    matches!(key, "auth.first_token" | "notify.url" | "notify.heartbeat_url")
}

/// Whether a setting is the path of a PEM file. An operator may paste a private key there.
pub(super) fn names_pem_file(key: &str) -> bool {
    super::CLIENT_TLS.contains(&key) || super::PEER_TLS.contains(&key)
}

/// Whether a setting is the URL of a database, which may contain a password.
pub(super) fn is_url(key: &str) -> bool {
    matches!(key, "store.url" | "mirror.postgres")
}

type ParseResult<T> = Result<T, String>;

pub(super) fn path(raw: &RawValue) -> ParseResult<PathBuf> {
    let text = if let RawValue::Path(path) = raw { path.to_str() } else { raw.words() };
    if text.is_some_and(|text| text.starts_with("postgres://") || text.starts_with("postgresql://")) {
        return Err("a path: the URL of a database belongs in --store or store.url".to_owned());
    }
    match raw {
        RawValue::Path(path) if !path.as_os_str().is_empty() => Ok(path.clone()),
        RawValue::Text(text) | RawValue::Word(text) if !text.is_empty() => Ok(PathBuf::from(text)),
        _ => Err("a path, as a string".to_owned()),
    }
}

pub(super) fn address(raw: &RawValue) -> ParseResult<SocketAddr> {
    let expected = "an IP address and a port from 0 to 65535, such as \"127.0.0.1:7400\" or \"[::1]:7400\"";
    raw.words().and_then(|words| words.parse().ok()).ok_or_else(|| expected.to_owned())
}

pub(super) fn yes_or_no(raw: &RawValue) -> ParseResult<bool> {
    match raw {
        RawValue::Bool(on) => Ok(*on),
        RawValue::Word(word) if word == "true" => Ok(true),
        RawValue::Word(word) if word == "false" => Ok(false),
        _ => Err("true or false, without quotes".to_owned()),
    }
}

pub(super) fn level(raw: &RawValue) -> ParseResult<LogLevel> {
    match raw.words() {
        Some("error") => Ok(LogLevel::Error),
        Some("warn") => Ok(LogLevel::Warn),
        Some("info") => Ok(LogLevel::Info),
        Some("debug") => Ok(LogLevel::Debug),
        Some("trace") => Ok(LogLevel::Trace),
        _ => Err("error, warn, info, debug or trace".to_owned()),
    }
}

pub(super) fn format(raw: &RawValue) -> ParseResult<LogFormat> {
    match raw.words() {
        Some("text") => Ok(LogFormat::Text),
        Some("json") => Ok(LogFormat::Json),
        _ => Err("text or json".to_owned()),
    }
}

pub(super) fn cluster(raw: &RawValue) -> ParseResult<u128> {
    let digits =
        raw.words().filter(|words| words.len() == 32 && words.bytes().all(|byte| byte.is_ascii_hexdigit()));
    digits
        .and_then(|digits| u128::from_str_radix(digits, 16).ok())
        .ok_or_else(|| "32 hexadecimal digits".to_owned())
}

pub(super) fn member(raw: &RawValue) -> ParseResult<u64> {
    raw.number()
        .filter(|member| *member > 0)
        .ok_or_else(|| "a whole number from 1, without quotes".to_owned())
}

pub(super) fn connections(raw: &RawValue) -> ParseResult<usize> {
    up_to(lease::CONNECTIONS_MAX, raw)
}

pub(super) fn commands(raw: &RawValue) -> ParseResult<usize> {
    up_to(lease::QUEUE_MAX, raw)
}

pub(super) fn up_to(most: usize, raw: &RawValue) -> ParseResult<usize> {
    let number = raw.number().and_then(|number| usize::try_from(number).ok());
    number
        .filter(|number| (1..=most).contains(number))
        .ok_or_else(|| format!("a whole number from 1 to {most}, without quotes"))
}

/// A limit on logins; 0 means unlimited.
pub(super) fn logins(raw: &RawValue) -> ParseResult<u32> {
    const LOGINS_MAX: u32 = 1_000_000;
    let number = raw.number().and_then(|number| u32::try_from(number).ok());
    number
        .filter(|number| *number <= LOGINS_MAX)
        .ok_or_else(|| format!("a whole number from 0 to {LOGINS_MAX}, without quotes"))
}

/// The refill interval of a rate limit: from 1 ms to 1 minute, as in Juju.
pub(super) fn rate(raw: &RawValue) -> ParseResult<Duration> {
    let minute = Duration::from_secs(60);
    let expected = || "a duration with its unit (ms, s or m) from 1ms to 1m, such as \"250ms\"".to_owned();
    duration(raw).ok().filter(|rate| *rate <= minute).ok_or_else(expected)
}

/// A duration from 1 ms to 6 s. Heartbeats slow down with the election timeout, and must stay frequent
/// enough for members that have the default.
pub(super) fn election_timeout(raw: &RawValue) -> ParseResult<Duration> {
    let expected = || "a duration with its unit (ms or s) from 1ms to 6s, such as \"2s\"".to_owned();
    duration(raw).ok().filter(|timeout| *timeout <= Duration::from_secs(6)).ok_or_else(expected)
}

/// A duration from 1 ms to 24 h, written as in flags: `20s`, `1m30s`.
pub(super) fn duration(raw: &RawValue) -> ParseResult<Duration> {
    const DAY: Duration = Duration::from_secs(24 * 60 * 60);
    raw.words()
        .and_then(|words| GoDuration::parse(words).ok()?.unsigned())
        .filter(|duration| (Duration::from_millis(1)..=DAY).contains(duration))
        .ok_or_else(|| {
            "a duration with its unit (ms, s, m or h) from 1ms to 24h, such as \"20s\" or \"1m30s\""
                .to_owned()
        })
}

/// A size from 1 MiB to 64 GiB: a whole number and its unit.
pub(super) fn bytes(raw: &RawValue) -> ParseResult<u64> {
    raw.words().and_then(input::size::parse).filter(|bytes| (1 << 20..=64 << 30).contains(bytes)).ok_or_else(
        || "a size with its unit (KiB, MiB or GiB) from 1MiB to 64GiB, such as \"64MiB\"".to_owned(),
    )
}

// Parses `tls.former_clusters`: the predecessors of a restored cluster. Their client certificates
// stay valid.

const FORM: &str = "a comma-separated list of cluster ids, 32 hexadecimal digits each";

/// Parses a list of cluster ids.
pub(super) fn former_clusters(raw: &RawValue) -> Result<BTreeSet<u128>, String> {
    let words = raw.words().filter(|words| !words.is_empty()).ok_or_else(|| FORM.to_owned())?;
    let id = |word: &str| cluster(&RawValue::Word(word.trim().to_owned())).map_err(|_| FORM.to_owned());
    words.split(',').map(id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_cluster_ids_are_accepted() {
        let id = "000102030405060708090a0b0c0d0e0f";
        let read = |words: &str| former_clusters(&RawValue::Word(words.to_owned()));
        assert_eq!(read(&format!("{id}, {}", "f".repeat(32))).unwrap().len(), 2);
        for words in ["", ",", "12", &format!("{id},")] {
            assert_eq!(read(words), Err(FORM.to_owned()), "{words:?}");
        }
    }
}
