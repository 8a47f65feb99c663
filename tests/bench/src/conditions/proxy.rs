//! TCP proxies on loopback that delay all bytes by half of a round trip in each direction.
//!
//! The delay does not limit the throughput. A connect succeeds at once, but its first bytes also
//! wait for the round trip of a handshake.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{fs, io};

use loadtest::installed::reserve_port;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::channel;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep, sleep_until};

const CHUNK_BYTES: usize = 16 * 1024;
/// The most chunks that are under way in one direction of a connection.
const CHUNKS_MAX: usize = 4_096;
const BACKLOG: u32 = 1_024;
/// The pause after a failed accept, which would otherwise repeat at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(10);
/// A new connection from the slow process has no delay for up to this long. A scan for each
/// connection would slow all links of etcd, which opens many.
const SCAN_INTERVAL: Duration = Duration::from_millis(500);

/// The proxies of one cluster. They have their own thread, so that the clients do not delay them.
/// Do not drop this in async code.
pub(super) struct Network {
    runtime: Runtime,
    link: Link,
}

/// A listening proxy. Dropping it refuses further connections, as a dead member would.
pub(super) struct Proxy {
    pub(super) port: u16,
    listener: JoinHandle<()>,
}

#[derive(Clone, Default)]
struct Link(Arc<Mutex<Delays>>);

#[derive(Default)]
struct Delays {
    round_trip: Duration,
    /// The sockets of the only process that is delayed; `None` if all are.
    only: Option<BTreeSet<Ports>>,
    /// The chunks that were delayed, and the sum of the times for which they were held.
    chunks: u32,
    held: Duration,
}

/// The sockets that a proxied connection joins: the caller's, and the target's listener.
type Ends = [Ports; 2];

impl Delays {
    /// The round trip of a connection, unless it is exempt.
    fn between(&self, ends: Ends) -> Option<Duration> {
        let is_delayed = self.only.as_ref().is_none_or(|own| ends.iter().any(|end| own.contains(end)));
        is_delayed.then_some(self.round_trip)
    }
}

impl Link {
    fn delays(&self) -> MutexGuard<'_, Delays> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Network {
    pub(super) fn start(round_trip: Duration) -> io::Result<Network> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let network = Network { runtime, link: Link::default() };
        network.set_round_trip(round_trip);
        Ok(network)
    }

    pub(super) fn set_round_trip(&self, round_trip: Duration) {
        self.link.delays().round_trip = round_trip;
    }

    /// Delays only the connections from and to the process `pid`, including the open ones.
    pub(super) fn slow_down(&self, pid: u32, round_trip: Duration) -> io::Result<()> {
        let only = Some(sockets_of(pid)?);
        *self.link.delays() = Delays { round_trip, only, ..Delays::default() };
        self.runtime.spawn(follow_sockets(pid, self.link.clone()));
        Ok(())
    }

    /// Twice the mean time for which a chunk was held. `None` if nothing has passed.
    pub(super) fn measured_round_trip(&self) -> Option<Duration> {
        let delays = self.link.delays();
        (delays.held * 2).checked_div(delays.chunks)
    }

    /// Starts a proxy for the loopback port `target`.
    pub(super) fn proxy(&self, target: u16) -> io::Result<Proxy> {
        let _context = self.runtime.enter();
        let (socket, port) = reserve_port()?;
        let (listener, link) = (socket.listen(BACKLOG)?, self.link.clone());
        let listener = tokio::spawn(async move {
            loop {
                if let Ok((client, _)) = listener.accept().await {
                    tokio::spawn(connect(client, target, link.clone()));
                } else {
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        });
        Ok(Proxy { port, listener })
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.listener.abort();
    }
}

/// Adds the new sockets of the slow process, until it ends.
async fn follow_sockets(pid: u32, link: Link) {
    while let Ok(Ok(found)) = spawn_blocking(move || sockets_of(pid)).await {
        link.delays().only.get_or_insert_default().extend(found);
        sleep(SCAN_INTERVAL).await;
    }
}

async fn connect(mut client: TcpStream, target: u16, link: Link) -> io::Result<()> {
    let ends = [(client.peer_addr()?.port(), client.local_addr()?.port()), (target, 0)];
    let handshake = link.delays().between(ends).unwrap_or_default();
    wait_until(Instant::now() + handshake).await;
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, target)).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(
        pass_on(from_client, to_server, &link, ends),
        pass_on(from_server, to_client, &link, ends)
    )
    .map(drop)
}

/// Copies one direction. The end of the stream travels as an empty chunk, so it is delayed too.
async fn pass_on(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, link: &Link, ends: Ends) -> io::Result<()> {
    let (sender, mut chunks) = channel(CHUNKS_MAX);
    let read = async move {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let length = from.read(&mut buffer).await.unwrap_or(0);
            if sender.send((Instant::now(), buffer[..length].to_vec())).await.is_err() || length == 0 {
                return Ok(());
            }
        }
    };
    let write = async move {
        while let Some((arrived, chunk)) = chunks.recv().await {
            let round_trip = link.delays().between(ends);
            wait_until(arrived + round_trip.unwrap_or_default() / 2).await;
            to.write_all(&chunk).await?;
            if round_trip.is_some() {
                let mut delays = link.delays();
                delays.chunks += 1;
                delays.held += arrived.elapsed();
            }
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}

/// tokio rounds a deadline up to a millisecond, which would add to a round trip of zero.
async fn wait_until(due: Instant) {
    if due > Instant::now() {
        sleep_until(due).await;
    }
}

/// The local and the remote port of a socket. The remote port of a listener is 0.
pub(super) type Ports = (u16, u16);

/// The IPv4 sockets that `pid` has open.
pub(super) fn sockets_of(pid: u32) -> io::Result<BTreeSet<Ports>> {
    let files = fs::read_dir(format!("/proc/{pid}/fd"))?;
    let open: BTreeSet<PathBuf> = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok()).collect();
    let port = |address: &str| u16::from_str_radix(address.split_once(':')?.1, 16).ok();
    let ports = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let socket = PathBuf::from(format!("socket:[{}]", columns.get(9)?));
        port(columns[1]).zip(port(columns[2])).filter(|_| open.contains(&socket))
    };
    Ok(fs::read_to_string("/proc/net/tcp")?.lines().filter_map(ports).collect())
}
