//! Rejects cross-site requests and DNS rebinding, on every path and before any handler runs.
//!
//! A web page can make a browser send requests to any address, including loopback. The browser
//! reports the page's site in `Origin` and the name it resolved in `Host`.

use std::net::SocketAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};
use lease::Quoted;

/// The `Host` values that a listener accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AllowedHosts {
    /// Only loopback names. On a loopback listener, any other name indicates DNS rebinding.
    Loopback,
    /// Any name, because other machines may know this one by any name.
    Any,
}

impl AllowedHosts {
    /// The names for a listener. With TLS the client verifies the host name, which prevents DNS
    /// rebinding.
    pub(crate) fn of(address: SocketAddr, has_tls: bool) -> AllowedHosts {
        if address.ip().is_loopback() && !has_tls { AllowedHosts::Loopback } else { AllowedHosts::Any }
    }
}

/// Checks the `Host` and the `Origin` of a request. The error is a message for the client.
pub(super) fn check(names: AllowedHosts, uri: &Uri, headers: &HeaderMap) -> Result<(), String> {
    // HTTP/2 and proxied HTTP/1.1 put the host in the request target. If the header is present too,
    // both must pass.
    let in_target = uri.authority().map(|authority| authority.as_str().to_owned());
    let in_headers = headers.get_all(header::HOST).iter().map(|host| lossy(host.as_bytes()));
    let hosts: Vec<String> = in_target.into_iter().chain(in_headers).collect();
    if names == AllowedHosts::Loopback
        && let Some(foreign) = hosts.iter().find(|host| !is_loopback(host))
    {
        return Err(format!(
            "the Host {} is not a loopback name, and this member listens on loopback: use localhost, \
             127.0.0.1 or [::1]",
            Quoted(foreign)
        ));
    }
    for origin in headers.get_all(header::ORIGIN) {
        let origin = lossy(origin.as_bytes());
        if hosts.is_empty() || !hosts.iter().all(|host| is_same(&origin, host)) {
            return Err(format!(
                "the Origin {} does not match the Host: web pages of other sites may not call this \
                 member",
                Quoted(&origin)
            ));
        }
    }
    Ok(())
}

fn lossy(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn is_loopback(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return false };
    let name = authority.host();
    let address = name.trim_start_matches('[').trim_end_matches(']').parse::<std::net::IpAddr>();
    // A host with user information, such as `user@localhost`, is invalid.
    !host.contains('@')
        && (name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback()))
}

/// Whether an origin such as `http://localhost:7400` matches `host`. Either may omit the scheme's
/// default port.
fn is_same(origin: &str, host: &str) -> bool {
    let (rest, port) = match origin.split_once("://") {
        Some(("http" | "ws", rest)) => (rest, ":80"),
        Some(("https" | "wss", rest)) => (rest, ":443"),
        // For example "null", the origin of a sandboxed page.
        _ => return false,
    };
    let tidy = |text: &str| text.strip_suffix(port).unwrap_or(text).to_ascii_lowercase();
    tidy(rest) == tidy(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(names: AllowedHosts, uri: &str, given: &[(&str, &str)]) -> Result<(), String> {
        let mut headers = HeaderMap::new();
        for (name, value) in given {
            let name = header::HeaderName::from_bytes(name.as_bytes()).unwrap();
            headers.append(name, value.parse().unwrap());
        }
        check(names, &uri.parse().unwrap(), &headers)
    }

    #[test]
    fn loopback_listener_accepts_only_loopback_names() {
        let host = |host| checked(AllowedHosts::Loopback, "/", &[("host", host)]);
        for own in ["localhost", "LocalHost:7400", "127.0.0.1:1", "127.8.9.1", "[::1]", "[::1]:7400"] {
            assert_eq!(host(own), Ok(()), "{own}");
        }
        for foreign in [
            "evil.example",
            "localhost.evil.example:7400",
            "10.0.0.1",
            "[::2]:1",
            "a@localhost",
            "",
            "0.0.0.0",
        ] {
            let message = host(foreign).unwrap_err();
            assert!(message.contains(&format!("the Host \"{foreign}\"")), "{message}");
        }
        assert_eq!(
            checked(AllowedHosts::Loopback, "/", &[]),
            Ok(()),
            "HTTP/1.0 may omit the Host; browsers never do"
        );
        assert!(checked(AllowedHosts::Loopback, "http://evil.example/", &[]).is_err());
        assert_eq!(checked(AllowedHosts::Any, "/", &[("host", "lease.example:7400")]), Ok(()));
    }

    #[test]
    fn origin_must_match_host() {
        let from = |origin, host| checked(AllowedHosts::Any, "/", &[("host", host), ("origin", origin)]);
        for (origin, host) in [
            ("http://localhost:7400", "localhost:7400"),
            ("http://Lease.example", "lease.example:80"),
            ("https://lease.example:443", "lease.example"),
        ] {
            assert_eq!(from(origin, host), Ok(()), "{origin} to {host}");
        }
        for (origin, host) in [
            ("http://evil.example", "localhost:7400"),
            ("http://localhost:3000", "localhost:7400"),
            ("null", "localhost:7400"),
            ("http://localhost:7400.evil.example", "localhost:7400"),
            ("file://", "localhost"),
        ] {
            let message = from(origin, host).unwrap_err();
            assert!(message.contains(&format!("the Origin \"{origin}\"")), "{message}");
        }
        assert!(
            checked(AllowedHosts::Any, "/", &[("origin", "http://a")]).is_err(),
            "an Origin requires a Host"
        );
    }
}
