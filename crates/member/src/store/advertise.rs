//! Chooses where a server listens for its peers, and the address that it publishes in the table
//! `servers`.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

use database::Url;

use crate::config::{Config, PEER_LISTEN_DEFAULT};

/// The address of the peer port. A sidecar's clients are local, but its peers are not.
pub(super) fn listen_address(config: &Config, url: &Url) -> SocketAddr {
    if let Some(address) = config.peer_listen {
        return address;
    }
    if config.sidecar().is_none() || config.dev {
        return SocketAddr::new(config.listen.ip(), 0);
    }
    let own = own_addresses(url).find(|ip| !ip.is_loopback());
    SocketAddr::new(wildcard(own.is_some_and(|ip| ip.is_ipv6())), PEER_LISTEN_DEFAULT.port())
}

/// This machine's addresses, the most promising first. All servers reach the database, so they can
/// probably reach each other on its network. The host name helps if the database or a proxy is local.
fn own_addresses(url: &Url) -> impl Iterator<Item = IpAddr> {
    let name = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok());
    let hosts = url.tcp_hosts().into_iter().chain(name.map(|name| (name, PEER_LISTEN_DEFAULT.port())));
    hosts.filter_map(|host| host.to_socket_addrs().ok()).flatten().filter_map(source_towards)
}

fn wildcard(is_ipv6: bool) -> IpAddr {
    if is_ipv6 { Ipv6Addr::UNSPECIFIED.into() } else { Ipv4Addr::UNSPECIFIED.into() }
}

/// The address at which the other servers should reach the listener at `bound`.
pub(super) fn address(config: &Config, url: &Url, bound: SocketAddr) -> String {
    if let Some(address) = &config.peer_advertise {
        return address.clone();
    }
    let address = choose(bound, own_addresses(url));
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
    let socket = UdpSocket::bind((wildcard(target.is_ipv6()), 0)).ok()?;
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
