//! Parses the hosts that a member's certificate is issued for.

use std::net::IpAddr;
use std::str::FromStr;

use lease::Quoted;
use rustls::pki_types::DnsName;

/// A DNS name or IP address at which clients reach a member.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Host {
    /// A DNS name.
    Name(String),
    /// An IP address.
    Address(IpAddr),
}

/// A text that is neither a DNS name nor an IP address.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the host {} is not a DNS name or IP address: write it without a port, such as lease1.example, \
     10.0.0.7 or ::1",
    Quoted(.0)
)]
pub struct InvalidHost(String);

impl Host {
    /// The host of `HOST:PORT`, unless it is loopback.
    pub fn of_remote(address: &str) -> Option<Host> {
        let host: Host = address.rsplit_once(':')?.0.trim_matches(['[', ']']).parse().ok()?;
        (!host.is_this_machine()).then_some(host)
    }

    /// Formats the host for a URL.
    pub(super) fn in_url(&self) -> String {
        match self {
            Host::Address(IpAddr::V6(address)) => format!("[{address}]"),
            host => host.to_string(),
        }
    }

    /// Whether this is `localhost` or a loopback address.
    pub(super) fn is_this_machine(&self) -> bool {
        match self {
            Host::Name(name) => name == "localhost",
            Host::Address(address) => address.is_loopback(),
        }
    }
}

impl FromStr for Host {
    type Err = InvalidHost;

    fn from_str(text: &str) -> Result<Host, InvalidHost> {
        if let Ok(address) = text.parse() {
            return Ok(Host::Address(address));
        }
        match DnsName::try_from(text) {
            Ok(name) => Ok(Host::Name(name.as_ref().to_ascii_lowercase())),
            Err(_) => Err(InvalidHost(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_dns_names_and_ip_addresses_are_hosts() {
        for (text, in_url) in
            [("Lease1.example", "lease1.example"), ("10.0.0.7", "10.0.0.7"), ("::1", "[::1]")]
        {
            let host: Host = text.parse().unwrap();
            assert_eq!(host.in_url(), in_url);
        }
        for text in ["", "a:7400", "[::1]", "*.example", "a b", "https://a", "a/b", "-", "a..b"] {
            let error = text.parse::<Host>().unwrap_err().to_string();
            assert!(error.contains(&format!("{text:?}")) && error.contains("lease1.example"), "{error}");
        }
    }
}
