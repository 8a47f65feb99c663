//! The TLS ports for Juju's Go clients. Juju's load tool has one port for all hosts, so member N
//! listens on 127.0.0.N. The ports are chosen at each start.

use std::net::SocketAddr;
use std::os::unix::net::UnixDatagram;

use tokio::net::TcpSocket;

use super::member::Member;
use super::ports::reserve_at;
use crate::system;

/// The API port of Juju's controllers.
const PORT_DEFAULT: u16 = 17_070;
/// A port that is free at the first address may be taken at another.
const ATTEMPTS: usize = 5;

/// One port, reserved at the addresses of the first members.
#[derive(Debug, Default)]
pub(super) struct JujuPorts {
    /// In the order of the members' ids.
    addresses: Vec<SocketAddr>,
    _sockets: Vec<TcpSocket>,
    /// Keeps other clusters off the default port, which a reservation does not.
    _lock: Option<UnixDatagram>,
}

impl JujuPorts {
    /// Reserves a port for `count` members. If only 127.0.0.1 exists, as on macOS, only the first
    /// member gets it.
    pub(super) fn reserve(count: u8, prefers_default: bool) -> JujuPorts {
        let lock = prefers_default.then(|| system::lock_name("tenure dev-cluster --juju").ok()).flatten();
        let default = lock.is_some().then_some(PORT_DEFAULT);
        let ports = || default.into_iter().chain([0; ATTEMPTS]);
        let reserve = |count| ports().find_map(|port| JujuPorts::at(port, count));
        let reserved = reserve(count).or_else(|| reserve(1)).unwrap_or_default();
        JujuPorts { _lock: lock.flatten(), ..reserved }
    }

    /// Reserves `port`, or any free port if it is 0.
    fn at(mut port: u16, count: u8) -> Option<JujuPorts> {
        let mut reserved = JujuPorts::default();
        for number in 1..=count {
            let (address, socket) = reserve_at(SocketAddr::from(([127, 0, 0, number], port))).ok()?;
            port = address.port();
            reserved.addresses.push(address);
            if system::SHARES_BOUND_PORTS {
                reserved._sockets.push(socket);
            }
        }
        Some(reserved)
    }

    pub(super) fn of(&self, member: Member) -> Option<SocketAddr> {
        self.addresses.get(usize::try_from(member.id).ok()?.checked_sub(1)?).copied()
    }

    /// The flags with which `leadershipclaimer` reaches these ports.
    pub(super) fn flags(&self) -> Option<String> {
        let port = self.addresses.first()?.port();
        let hosts: Vec<String> = self.addresses.iter().map(|address| address.ip().to_string()).collect();
        Some(format!("--hosts {} --port {port}", hosts.join(",")))
    }
}
