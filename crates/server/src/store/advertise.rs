//! Chooses the peer address that a server publishes in the table `servers`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

use database::Url;

use crate::config::Config;

/// The address at which the other servers should reach the listener at `bound`.
pub(super) fn address(config: &Config, url: &Url, bound: SocketAddr) -> String {
    if let Some(address) = &config.peer_advertise {
        return address.clone();
    }
    // All servers reach the database, so they can probably reach each other on the database's
    // network.
    let databases = url.tcp_hosts().into_iter().filter_map(|host| host.to_socket_addrs().ok()).flatten();
    let address = choose(bound, databases.filter_map(source_towards));
    if address.ip().is_loopback() && !config.dev {
        tracing::warn!(
            %address,
            "only servers on this machine can reach this one: if there are others, set peer.listen and \
             peer.advertise"
        );
    }
    address.to_string()
}

/// Replaces a wildcard by the first of the local `candidates` that other machines can use, or else
/// by loopback.
fn choose(bound: SocketAddr, mut candidates: impl Iterator<Item = IpAddr>) -> SocketAddr {
    if !bound.ip().is_unspecified() {
        return bound;
    }
    let loopback = if bound.is_ipv4() { Ipv4Addr::LOCALHOST.into() } else { Ipv6Addr::LOCALHOST.into() };
    // A listener on [::] also accepts IPv4.
    let usable = candidates.find(|ip| !ip.is_loopback() && (ip.is_ipv4() || bound.is_ipv6()));
    SocketAddr::new(usable.unwrap_or(loopback), bound.port())
}

/// The local address on the route to `target`. Connecting a UDP socket sends no packet.
fn source_towards(target: SocketAddr) -> Option<IpAddr> {
    let any: IpAddr =
        if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(target).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcard_becomes_an_address_that_the_listener_accepts() {
        let cases: [(&str, &[&str], &str); 5] = [
            ("192.0.2.1:9", &["192.0.2.2"], "192.0.2.1:9"),
            ("0.0.0.0:9", &["127.0.0.1", "2001:db8::1", "192.0.2.2"], "192.0.2.2:9"),
            ("[::]:9", &["2001:db8::1", "192.0.2.2"], "[2001:db8::1]:9"),
            ("0.0.0.0:9", &[], "127.0.0.1:9"),
            ("[::]:9", &["127.0.0.1"], "[::1]:9"),
        ];
        for (bound, candidates, expected) in cases {
            let candidates = candidates.iter().map(|ip| ip.parse().unwrap());
            assert_eq!(choose(bound.parse().unwrap(), candidates).to_string(), expected);
        }
    }
}
