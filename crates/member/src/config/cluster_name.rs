//! `tls.cluster_name`: the one name under which clients reach any member.

use std::net::Ipv6Addr;
use std::num::NonZeroU16;
use std::str::FromStr;

use rustls::pki_types::ServerName;

use super::error::ConfigError;
use super::raw::RawSettings;
use super::value::RawValue;

const KEY: &str = "tls.cluster_name";
const EXPECTED: &str =
    "a DNS name or an IP address, with an optional port, such as lease.example or lease.example:443";

/// The name of a DNS record with each member's address, or of a load balancer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterName {
    /// In lower case, and without brackets.
    host: String,
    /// `None` if it is the members' own client port.
    port: Option<NonZeroU16>,
}

impl ClusterName {
    /// Whether `host` is this name, in any spelling.
    pub fn is(&self, host: &str) -> bool {
        canonical(host.trim_matches(['[', ']'])).is_some_and(|host| host == self.host)
    }

    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    /// The endpoint for clients, if the members listen at `member_port`.
    pub fn endpoint(&self, member_port: u16) -> String {
        if self.port.is_some() { format!("https://{self}") } else { format!("https://{self}:{member_port}") }
    }

    pub(super) fn parse(raws: &RawSettings, is_managed: bool) -> Option<ClusterName> {
        let name = raws.get(KEY, |raw: &RawValue| raw.words().unwrap_or_default().parse())?;
        if !is_managed {
            let origin = raws.from(KEY);
            raws.mistake(None, ConfigError::Incomplete { missing: "tls.managed", set: KEY, origin });
        }
        Some(name)
    }
}

fn canonical(host: &str) -> Option<String> {
    let name = ServerName::try_from(host.strip_suffix('.').unwrap_or(host)).ok()?;
    Some(name.to_str().to_ascii_lowercase())
}

impl FromStr for ClusterName {
    /// A description of the valid forms.
    type Err = String;

    fn from_str(text: &str) -> Result<ClusterName, String> {
        let is_bare_address = text.trim_matches(['[', ']']).parse::<Ipv6Addr>().is_ok();
        let (host, port) = match text.rsplit_once(':').filter(|_| !is_bare_address) {
            Some((host, port)) => (host, Some(port.parse().map_err(|_| EXPECTED)?)),
            None => (text, None),
        };
        Ok(ClusterName { host: canonical(host.trim_matches(['[', ']'])).ok_or(EXPECTED)?, port })
    }
}

impl std::fmt::Display for ClusterName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]", self.host)?;
        } else {
            f.write_str(&self.host)?;
        }
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_has_a_host_and_an_optional_port() {
        let cases = [
            ("Lease.Example.", "https://lease.example:7400"),
            ("lease.example:443", "https://lease.example:443"),
            ("10.0.0.7", "https://10.0.0.7:7400"),
            ("0::1", "https://[::1]:7400"),
            ("[::1]:443", "https://[::1]:443"),
        ];
        for (text, endpoint) in cases {
            let name: ClusterName = text.parse().unwrap();
            assert_eq!(name.endpoint(7400), endpoint);
            assert_eq!(name.to_string().parse(), Ok(name));
        }
        for text in ["", "a:0", "a:", "a,b", "*.example", "https://a", "https://a:7400", "a\"b"] {
            assert!(text.parse::<ClusterName>().is_err(), "{text}");
        }
    }
}
