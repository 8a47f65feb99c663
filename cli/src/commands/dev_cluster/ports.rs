//! Reserves the local ports of a development cluster.
//!
//! A reservation is a bound socket that does not listen. SO_REUSEADDR lets a member listen on the
//! same port, and the kernel does not give the port away while the member is down.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::net::UnixDatagram;

use tokio::net::TcpSocket;

use crate::exit::Failure;
use crate::system;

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
