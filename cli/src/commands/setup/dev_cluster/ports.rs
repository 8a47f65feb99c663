//! The addresses of a development cluster's members, and the reservation of their ports.
//!
//! A reservation is a bound socket that does not listen. SO_REUSEADDR lets a member listen on the
//! same port, and the kernel does not give the port away while the member is down.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::net::UnixDatagram;

use command::exit::Failure;
use serde::{Deserialize, Serialize};
use tokio::net::TcpSocket;

use crate::system;

/// A member's entry in `cluster.json`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Member {
    pub(super) id: u64,
    /// Where clients connect.
    pub(super) clients: SocketAddr,
    /// Where the other members connect.
    pub(super) peers: SocketAddr,
    /// Where etcd's clients connect. Chosen at the first start with `--etcd`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) etcd_clients: Option<SocketAddr>,
    /// An observer is added once the voters are running. It has no vote until an operator promotes
    /// it.
    #[serde(default)]
    pub(super) observer: bool,
}

/// A lock on the consecutive ports that start at the default client port. Two reservations of one
/// port do not exclude each other, so clusters that start together need this lock.
#[derive(Debug)]
pub(super) struct DefaultPorts {
    _lock: Option<UnixDatagram>,
}

impl DefaultPorts {
    /// Takes the lock if `count` consecutive ports are free.
    pub(super) fn take(count: u16) -> Option<DefaultPorts> {
        let _lock = system::lock_name("tenure dev-cluster").ok()?;
        (0..count).all(|at| reserve(api::PORT_DEFAULT + at).is_ok()).then_some(DefaultPorts { _lock })
    }
}

/// Reserves a local port, or any free port if `port` is 0.
pub(super) fn reserve(port: u16) -> Result<(SocketAddr, TcpSocket), Failure> {
    reserve_at(SocketAddr::from((Ipv4Addr::LOCALHOST, port)))
}

/// Like [`reserve`], for any local address.
pub(super) fn reserve_at(address: SocketAddr) -> Result<(SocketAddr, TcpSocket), Failure> {
    let take = || {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        Ok((socket.local_addr()?, socket))
    };
    take().map_err(|error: io::Error| {
        Failure::unavailable(format!(
            "cannot bind {address}: {error}; stop the process that uses it, or use another folder for \
             a cluster with other ports"
        ))
    })
}

// The TLS ports for Juju's Go clients. Juju's load tool has one port for all hosts, so member N
// listens on 127.0.0.N. The ports are chosen at each start.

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
