//! Opens and configures the sockets between members. Other modules see only a [`Stream`].

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use os::system;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::secure::{Proof, Security};
use super::stream::Stream;
use super::{CONNECT_WITHIN, HELLO_WITHIN};

/// How long an address is tried alone. It is well below the election timeout.
const HEAD_START: Duration = Duration::from_millis(250);
/// `TCP_USER_TIMEOUT`: a connection is dropped if sent data stays unacknowledged for this long.
const UNACKNOWLEDGED_FOR: Duration = Duration::from_secs(2);
/// The interval and the number of TCP keepalive probes.
const TRY_AFTER: Duration = Duration::from_secs(1);
const TRIES: u32 = 2;

/// Binds the peer listener.
///
/// # Errors
/// The system's error.
pub fn bind(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    // On Unix this sets `SO_REUSEADDR`, so a restart need not wait for old connections in
    // `TIME_WAIT`.
    let listener = std::net::TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    Ok(listener)
}

/// Connects to `HOST:PORT`, at any of its addresses. With TLS, also returns the peer's identity.
///
/// # Errors
/// The error of the last address, or a timeout.
pub(super) async fn connect(address: &str, security: &Security) -> io::Result<(Stream, Proof)> {
    let addresses = timeout(CONNECT_WITHIN, tokio::net::lookup_host(address)).await;
    let addresses: Vec<SocketAddr> = addresses.map_err(|_| late("no address", CONNECT_WITHIN))??.collect();
    let tcp = first_to_connect(addresses, TcpStream::connect).await?;
    let secured = timeout(HELLO_WITHIN, outbound(tcp, security)).await;
    secured.map_err(|_| late("no TLS handshake", HELLO_WITHIN))?
}

/// Tries the next address as soon as one has failed, or has had its head start.
async fn first_to_connect<A, T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<A>,
    connect: impl Fn(A) -> F,
) -> io::Result<T> {
    let (mut untried, mut attempts) = (addresses.into_iter(), FuturesUnordered::new());
    let mut why = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    loop {
        attempts.extend(untried.next().map(|address| timeout(CONNECT_WITHIN, connect(address))));
        let Ok(finished) = timeout(HEAD_START, attempts.next()).await else { continue };
        let Some(result) = finished else { return Err(why) };
        match result.unwrap_or_else(|_| Err(late("no response", CONNECT_WITHIN))) {
            Ok(connection) => return Ok(connection),
            Err(error) => why = error,
        }
    }
}

fn late(what: &str, within: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("{what} within {within:?}"))
}

/// Prepares an outbound connection for the hello exchange.
async fn outbound(tcp: TcpStream, security: &Security) -> io::Result<(Stream, Proof)> {
    tune(&tcp)?;
    security.outbound(tcp).await
}

/// Prepares an inbound connection for the hello exchange. With TLS, also returns the caller's
/// identity.
///
/// # Errors
/// An I/O error, or the reason why the caller's certificate was rejected.
pub(super) async fn inbound(tcp: TcpStream, security: &Security) -> io::Result<(Stream, Proof)> {
    tune(&tcp)?;
    security.inbound(tcp).await
}

fn tune(tcp: &TcpStream) -> io::Result<()> {
    tcp.set_nodelay(true)?;
    let socket = SockRef::from(tcp);
    system::set_user_timeout(&socket, UNACKNOWLEDGED_FOR)?;
    let tries = TcpKeepalive::new().with_time(TRY_AFTER).with_interval(TRY_AFTER).with_retries(TRIES);
    socket.set_tcp_keepalive(&tries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn silent_address_costs_only_its_head_start() {
        let connect = async |address: &'static str| match address {
            "silent" => std::future::pending().await,
            "closed" => Err(io::ErrorKind::ConnectionRefused.into()),
            _ => Ok(address),
        };
        let start = tokio::time::Instant::now();
        assert_eq!(first_to_connect(vec!["silent", "closed", "live"], connect).await.unwrap(), "live");
        assert_eq!(start.elapsed(), HEAD_START);
        let error = first_to_connect(vec!["closed", "silent"], connect).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
