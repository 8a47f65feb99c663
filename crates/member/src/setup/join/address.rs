//! Checks that a joining member will listen at the address that it advertises.
//!
//! An address is rejected only if it cannot work: it belongs to this machine, but the member will
//! not listen there. A DNS name or another machine's address may be forwarded by a port mapping or
//! a proxy, which the operator must set up.

use std::net::{IpAddr, SocketAddr, UdpSocket};

use super::JoinError;

/// How an advertised address leads to the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    /// The member appears to listen at the address.
    Direct,
    /// The address works only if something forwards connections.
    Forwarded,
}

/// Compares the advertised `address` with the configured `listen`. If `listen` is `None`, the
/// operator sets it at startup.
pub(super) fn check(address: &str, listen: Option<SocketAddr>) -> Result<Route, JoinError> {
    let (Some(listen), Some((host, port))) = (listen, address.rsplit_once(':')) else {
        return Ok(Route::Direct);
    };
    let is_port = port.parse() == Ok(listen.port());
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let (is_ours, is_heard) = match bare.parse::<IpAddr>() {
        Ok(ip) => (is_local(ip), accepts(listen.ip(), ip)),
        Err(_) if bare == "localhost" => (true, listen.ip().is_loopback() || listen.ip().is_unspecified()),
        Err(_) => (false, !listen.ip().is_loopback()),
    };
    if is_port && is_heard {
        Ok(Route::Direct)
    } else if is_ours && listen.port() != 0 {
        Err(JoinError::NotListening { address: address.to_owned(), listen })
    } else {
        Ok(Route::Forwarded)
    }
}

/// Whether a listener at `listen` accepts connections to `ip`.
fn accepts(listen: IpAddr, ip: IpAddr) -> bool {
    listen == ip || (listen.is_unspecified() && (listen.is_ipv6() || ip.is_ipv4()))
}

/// Whether `ip` belongs to this machine. The test binds a socket, which works only for a local
/// address, and sends nothing.
fn is_local(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_address_without_a_listener_is_rejected() {
        let cases = [
            ("127.0.0.1:7401", "127.0.0.1:7401", Some(Route::Direct)),
            ("127.0.0.1:7401", "0.0.0.0:7401", Some(Route::Direct)),
            ("localhost:7401", "127.0.0.1:7401", Some(Route::Direct)),
            ("d.example:7401", "0.0.0.0:7401", Some(Route::Direct)),
            ("d.example:17401", "0.0.0.0:7401", Some(Route::Forwarded)),
            ("d.example:7401", "127.0.0.1:7401", Some(Route::Forwarded)),
            // Reserved for documentation (RFC 5737), so never local.
            ("192.0.2.7:7401", "127.0.0.1:7401", Some(Route::Forwarded)),
            ("127.0.0.1:7402", "127.0.0.1:7401", None),
            ("127.0.0.2:7401", "127.0.0.1:7401", None),
            ("localhost:7402", "0.0.0.0:7401", None),
        ];
        for (address, listen, expected) in cases {
            let found = check(address, Some(listen.parse().unwrap()));
            assert_eq!(found.ok(), expected, "{address} with peer.listen {listen}");
        }
        assert!(matches!(check("127.0.0.1:1", None), Ok(Route::Direct)));
    }
}
