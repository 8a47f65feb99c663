//! Parses the address of a member: `127.0.0.1:7400`, `https://lease.example:7400`,
//! `ws://[::1]:7400`, or `https://proxy.example:443/tenure` behind a proxy.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;
use std::sync::Arc;

use api::rules::Quoted;

use crate::followed_file::FollowedFile;

/// The default port of an endpoint.
pub use api::PORT_DEFAULT;

/// The address of one member's client port.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Endpoint {
    scheme: Scheme,
    /// A name, an IPv4 address, or an IPv6 address without brackets.
    host: String,
    port: u16,
    /// Empty, or a path such as `/tenure`, without a slash at its end.
    prefix: Box<str>,
    pub(crate) source: Source,
}

/// Where an endpoint came from. Comparisons ignore it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Source {
    /// Whether it came from `TENURE_ENDPOINTS` or its default.
    pub(crate) is_environment: bool,
    /// For a server that tests share: the random number of this test's namespace.
    pub(crate) test: Option<u64>,
    /// The access file that listed it.
    pub(crate) file: Option<Arc<FollowedFile>>,
}

impl Eq for Source {}

impl PartialEq for Source {
    fn eq(&self, _: &Source) -> bool {
        true
    }
}

impl Ord for Source {
    fn cmp(&self, _: &Source) -> Ordering {
        Ordering::Equal
    }
}

impl PartialOrd for Source {
    fn partial_cmp(&self, other: &Source) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for Source {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Whether the endpoint uses TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Scheme {
    /// `http`, `ws`, or none.
    Plain,
    /// `https`, `wss`.
    Tls,
}

impl Endpoint {
    /// Parses a comma-separated list.
    ///
    /// # Errors
    /// The list is empty, or an entry is malformed. The error names the first such entry.
    pub fn parse_list(text: &str) -> Result<Vec<Endpoint>, InvalidEndpoint> {
        text.split(',').map(|one| one.trim().parse()).collect()
    }

    /// The host, without brackets.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The port, never 0.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// The path that precedes the path of each request, such as `/tenure`. It may be empty.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Whether the endpoint uses TLS.
    pub fn is_tls(&self) -> bool {
        self.scheme == Scheme::Tls
    }

    /// Host and port, as in the `Host` header.
    pub(crate) fn authority(&self) -> String {
        if self.host.contains(':') {
            format!("[{}]:{}", self.host, self.port)
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_tls() { "https://" } else { "" })?;
        write!(f, "{}{}", self.authority(), self.prefix)
    }
}

impl FromStr for Endpoint {
    type Err = InvalidEndpoint;

    fn from_str(text: &str) -> Result<Endpoint, InvalidEndpoint> {
        let invalid = |why: &str| InvalidEndpoint { text: Quoted(text).to_string(), why: why.to_owned() };
        let (scheme, rest) = scheme_of(text).map_err(|why| invalid(&why))?;
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (authority, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = split_port(authority).map_err(|why| invalid(&why))?;
        check_host(host).map_err(|why| invalid(&why))?;
        check_prefix(prefix).map_err(|why| invalid(&why))?;
        Ok(Endpoint { scheme, host: host.to_owned(), port, prefix: prefix.into(), source: Source::default() })
    }
}

/// A malformed endpoint. The message gives the reason and an example.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "endpoint {text}: {why}; write HOST:PORT, as in 127.0.0.1:7400, or https://lease.example:7400 for TLS"
)]
pub struct InvalidEndpoint {
    /// The input, quoted for the message.
    text: String,
    why: String,
}

fn scheme_of(text: &str) -> Result<(Scheme, &str), String> {
    match text.split_once("://") {
        None => Ok((Scheme::Plain, text)),
        Some(("http" | "ws", rest)) => Ok((Scheme::Plain, rest)),
        Some(("https" | "wss", rest)) => Ok((Scheme::Tls, rest)),
        Some((scheme, _)) => Err(format!("the scheme {} is not http, https, ws or wss", Quoted(scheme))),
    }
}

fn split_port(text: &str) -> Result<(&str, u16), String> {
    if let Some(rest) = text.strip_prefix('[') {
        let (host, after) = rest.split_once(']').ok_or("the bracket is not closed")?;
        host.parse::<std::net::Ipv6Addr>().map_err(|_| "the brackets contain no IPv6 address")?;
        return match after.strip_prefix(':') {
            Some(port) => Ok((host, parse_port(port)?)),
            None if after.is_empty() => Ok((host, PORT_DEFAULT)),
            None => Err("the bracket is followed by something other than a port".to_owned()),
        };
    }
    match text.split_once(':') {
        None => Ok((text, PORT_DEFAULT)),
        Some((_, port)) if port.contains(':') => {
            Err("an IPv6 address needs brackets, as in [::1]:7400".to_owned())
        }
        Some((host, port)) => Ok((host, parse_port(port)?)),
    }
}

fn parse_port(text: &str) -> Result<u16, String> {
    let digits_only = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse::<u16>() {
        Ok(port) if digits_only && port > 0 => Ok(port),
        _ => Err(format!("the port {} is not a number from 1 to 65535", Quoted(text))),
    }
}

fn check_host(host: &str) -> Result<(), String> {
    if host.is_empty() {
        return Err("the host is missing".to_owned());
    }
    if host.len() > 253 {
        return Err(format!("the host has {} bytes, and the limit is 253", host.len()));
    }
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | ':');
    match host.chars().find(|c| !allowed(*c)) {
        Some(c) => Err(format!("the host has the character {}", Quoted(c.encode_utf8(&mut [0; 4])))),
        None => Ok(()),
    }
}

/// Accepts only paths that need no escaping, and that no proxy normalizes.
fn check_prefix(prefix: &str) -> Result<(), String> {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_' | '~' | '/');
    if let Some(c) = prefix.chars().find(|c| !allowed(*c)) {
        return Err(format!("the path has the character {}", Quoted(c.encode_utf8(&mut [0; 4]))));
    }
    match prefix.split('/').skip(1).find(|segment| matches!(*segment, "" | "." | "..")) {
        Some(segment) => Err(format!("the path has the segment {}", Quoted(segment))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_forms() {
        let table = [
            ("127.0.0.1:7400", "127.0.0.1:7400"),
            ("http://127.0.0.1:7401/", "127.0.0.1:7401"),
            ("ws://lease.example:80", "lease.example:80"),
            ("localhost", "localhost:7400"),
            ("[::1]:7402", "[::1]:7402"),
            ("ws://[fe80::1]", "[fe80::1]:7400"),
            ("https://lease.example", "https://lease.example:7400"),
            ("wss://[::1]:7402/", "https://[::1]:7402"),
            ("https://proxy.example:443/tenure/", "https://proxy.example:443/tenure"),
            ("[::1]/a/b-1", "[::1]:7400/a/b-1"),
        ];
        for (text, shown) in table {
            let endpoint: Endpoint = text.parse().unwrap_or_else(|error| panic!("{text}: {error}"));
            assert_eq!(endpoint.to_string(), shown);
            assert_eq!(shown.parse(), Ok(endpoint), "Display must round-trip");
        }
        assert_eq!(Endpoint::parse_list("a:1, b:2").map(|list| list.len()), Ok(2));
    }

    #[test]
    fn errors_name_value_reason_and_example() {
        let table = [
            ("", "host is missing"),
            (":7400", "host is missing"),
            ("h:0", "the port \"0\" is not a number from 1 to 65535"),
            ("h:70000", "the port \"70000\""),
            ("h:+80", "the port \"+80\""),
            ("h:", "the port \"\""),
            ("::1", "needs brackets"),
            ("[::1", "not closed"),
            ("[nonsense]:1", "no IPv6 address"),
            ("[::1]7400", "other than a port"),
            ("HTTPS://h:1", "the scheme \"HTTPS\""),
            ("ftp://h:1", "the scheme \"ftp\""),
            ("h h:1", "the character \" \""),
            ("h/path:1", "the path has the character \":\""),
            ("h:1/a?b", "the path has the character \"?\""),
            ("h:1/a/../b", "the segment \"..\""),
            ("h:1//a", "the segment \"\""),
            ("user@h:1", "the character \"@\""),
        ];
        for (text, why) in table {
            let Err(error) = text.parse::<Endpoint>() else { panic!("{text} was accepted") };
            let message = error.to_string();
            assert!(message.contains(why), "{text}: {message}");
            assert!(
                message.contains(&format!("\"{text}\"")) && message.contains("127.0.0.1:7400"),
                "{message}"
            );
        }
        let long = "x".repeat(300);
        let Err(error) = long.parse::<Endpoint>() else { panic!("a long host was accepted") };
        assert!(error.to_string().contains("300 bytes") && error.to_string().len() < 250);
    }
}
