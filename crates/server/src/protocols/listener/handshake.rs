//! TLS handshakes of the client port. Their number and duration are limited, so that new
//! connections cannot starve existing ones.
//!
//! ```text
//! accept ─▶ first byte ─▶ first record ─▶ source permit ─▶ slot ─▶ key exchange ─▶ HTTP
//!           │ not TLS                     (128 each)       (2-64)  │ failed: alert
//!           ▼                                                      ▼
//!         closed ◀────────────── 5 s for all steps ───────────── closed
//! ```
//!
//! A handshake needs a *slot* to start its key exchange, which limits the server's cryptographic
//! work. A slow client loses its slot after 50 ms and continues its handshake without it. A member
//! that is short of CPU time has fewer slots, and a long [`queue`] lets new connections pass
//! overdue ones.
//!
//! An abandoned handshake costs 0.3 ms of CPU time, and occupies a slot for 50 ms. One address can
//! start 25 a second, and blocks only its own connections by doing so. Blocking all 64 slots takes
//! 1,280 handshakes a second, and so fifty addresses.

mod queue;
mod sources;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use api::wire::{Code, Problem};
use auth::tls::{
    ClientCertificate, ClientPort, HandshakeCounters, Issuer, ReloadingCert, Stream, TicketKeys, needs_p384,
    resumable,
};
use futures_util::FutureExt;
use lease::{HANDSHAKES_MAX, HANDSHAKES_OF_SOURCE_MAX};
use os::log::LogLimiter;
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::time::timeout;

use crate::protocols::reply::raw_problem;
use queue::{BACKLOG_AFTER, Permit, Queue};
use sources::Sources;

/// Timeout from accept to the end of the handshake.
const WITHIN: Duration = Duration::from_secs(5);
/// How long a handshake keeps its slot while it waits for the client. In a burst of connections,
/// this lets started handshakes finish before the next ones begin.
const SLOT_FOR: Duration = Duration::from_millis(50);
/// How long a rejected client has to read the error.
const CLOSE_WITHIN: Duration = Duration::from_secs(1);
/// The first byte of every TLS connection: the content type of a handshake record.
const RECORD_HANDSHAKE: u8 = 22;

static NO_TLS: LogLimiter = LogLimiter::new(Duration::from_secs(1));
static FAILED: LogLimiter = LogLimiter::new(Duration::from_secs(1));
static SLOW: LogLimiter = LogLimiter::new(Duration::from_secs(1));

/// A TLS connection. It is boxed because it is large and would be copied into each future.
pub(crate) type TlsConnection = Box<Stream<TcpStream>>;
/// A connection after its handshake, and the client's certificate with its CA, if it presented one.
type Secured = (TlsConnection, Option<ClientCertificate>, Option<Issuer>);

/// The TLS configuration and handshake limits of the port.
pub(crate) struct Handshakes {
    sources: Sources,
    slots: Slots,
    within: Duration,
    slot_for: Duration,
    port: PortConfig,
    /// `None` if resumption is turned off.
    ticket_keys: Option<Arc<TicketKeys>>,
    counters: Arc<HandshakeCounters>,
}

/// The source of a port's TLS configuration.
enum PortConfig {
    Files(Arc<ReloadingCert<Arc<ClientPort>>>),
    SelfSigned(Arc<ClientPort>),
}

/// The step at which a handshake timed out.
#[derive(Clone, Copy)]
enum Stage {
    Hello,
    SourcePermit,
    Slot,
    Crypto,
}

impl Handshakes {
    pub(crate) fn new(
        port: Arc<ReloadingCert<Arc<ClientPort>>>,
        ticket_keys: Option<Arc<TicketKeys>>,
        counters: Arc<HandshakeCounters>,
    ) -> Handshakes {
        Handshakes::of(PortConfig::Files(port), ticket_keys, counters)
    }

    /// The handshakes of a port with a new certificate, which no client can verify.
    ///
    /// # Errors
    /// The key or the certificate could not be generated.
    pub(crate) fn self_signed(counters: Arc<HandshakeCounters>) -> io::Result<Handshakes> {
        Ok(Handshakes::of(PortConfig::SelfSigned(Arc::new(ClientPort::self_signed()?)), None, counters))
    }

    fn of(
        port: PortConfig,
        ticket_keys: Option<Arc<TicketKeys>>,
        counters: Arc<HandshakeCounters>,
    ) -> Handshakes {
        let (sources, slots) = (Sources::new(HANDSHAKES_OF_SOURCE_MAX), Slots::new(HANDSHAKES_MAX));
        Handshakes { sources, slots, within: WITHIN, slot_for: SLOT_FOR, port, ticket_keys, counters }
    }

    /// The configuration for one handshake.
    fn config(&self, port: &Arc<ClientPort>) -> Result<Arc<ServerConfig>, rustls::Error> {
        match &self.ticket_keys {
            Some(keys) => resumable(Arc::clone(port), Arc::clone(keys)).map(Arc::new),
            None => Ok(Arc::clone(&port.config)),
        }
    }

    /// Reads the client's first record, and chooses the configuration. Does no cryptography.
    async fn read_hello(&self, stream: TcpStream, port: &Arc<ClientPort>) -> io::Result<TlsConnection> {
        let secured = self.config(port).and_then(|config| Stream::new(stream, config));
        let mut secured = Box::new(secured.map_err(io::Error::other)?);
        secured.first_record().await?;
        if needs_p384(secured.received(), port.config.crypto_provider()) {
            let config = port.config_with_p384();
            config.and_then(|config| secured.reconfigure(config)).map_err(io::Error::other)?;
        }
        Ok(secured)
    }

    /// Performs the TLS handshake. On failure, sends the client an error if possible and closes the
    /// connection.
    pub(crate) async fn shake(&self, stream: TcpStream, peer: SocketAddr) -> Option<Secured> {
        let mut stage = Stage::Hello;
        timeout(self.within, self.steps(stream, peer, &mut stage)).await.unwrap_or_else(|_| {
            self.log_timeout(peer, stage, self.within);
            None
        })
    }

    fn log_timeout(&self, peer: SocketAddr, stage: Stage, within: Duration) {
        let Some(held_back) = SLOW.pass(Instant::now()) else { return };
        let cause = match stage {
            Stage::Hello => "timed out waiting for the TLS hello",
            Stage::SourcePermit => &format!(
                "its address is at the limit of {HANDSHAKES_OF_SOURCE_MAX} concurrent handshakes; connect \
                 more slowly, or from more addresses"
            ),
            Stage::Slot => &format!(
                "this member is at the limit of {} concurrent handshakes; connect more slowly, or to more \
                 members, or give this member more CPU time",
                self.slots.count()
            ),
            Stage::Crypto => "the TLS handshake timed out",
        };
        tracing::warn!(%peer, ?within, held_back, "closed a connection: {cause}");
    }

    async fn steps(&self, stream: TcpStream, peer: SocketAddr, stage: &mut Stage) -> Option<Secured> {
        let accepted_at = Instant::now();
        let mut first = [0];
        match stream.peek(&mut first).await {
            Ok(1..) if first[0] == RECORD_HANDSHAKE => {}
            Ok(1..) => {
                log_no_tls(peer);
                // Send an HTTP error only if the request looks like HTTP.
                if first[0].is_ascii_uppercase() {
                    let message =
                        "this port speaks TLS: use https, and verify the member with the cluster's CA";
                    send_and_close(stream, raw_problem(Problem::new(Code::BadRequest, message)).as_bytes())
                        .await;
                }
                return None;
            }
            Ok(0) | Err(_) => return None,
        }
        let port = match &self.port {
            PortConfig::Files(files) => files.get(),
            PortConfig::SelfSigned(port) => Arc::clone(port),
        };
        let mut secured = match self.read_hello(stream, &port).await {
            Ok(secured) => secured,
            Err(error) => {
                log_failure(peer, &error);
                return None;
            }
        };
        // This stage is logged if the client has disconnected before it could join a queue.
        *stage = Stage::Slot;
        let admitted = async {
            *stage = Stage::SourcePermit;
            // Unlike the slot, this permit is held for the whole handshake.
            let place = self.sources.enter(peer, accepted_at).await;
            *stage = Stage::Slot;
            (place, self.slots.acquire(accepted_at).await)
        };
        let (place, slot) = tokio::select! {
            biased;
            () = disconnected(secured.inner()) => {
                // After a short wait, the client has probably reached another member first.
                if accepted_at.elapsed() >= BACKLOG_AFTER {
                    self.log_timeout(peer, *stage, accepted_at.elapsed());
                }
                return None;
            }
            permits = admitted => permits,
        };
        *stage = Stage::Crypto;
        let done = {
            let mut handshake = pin!(secured.handshake());
            // The first poll computes the key exchange.
            let began = Instant::now();
            let at_once = handshake.as_mut().now_or_never();
            self.slots.record(began.elapsed(), Handle::current().metrics().num_workers());
            let in_slot = match at_once {
                Some(done) => Ok(done),
                None => timeout(self.slot_for, handshake.as_mut()).await,
            };
            drop(slot);
            match in_slot {
                Ok(done) => done,
                Err(_) => handshake.await,
            }
        };
        drop(place);
        match done {
            Ok(()) => {
                self.counters.count(secured.is_resumed());
                let issuer = secured.presented().map(|chain| port.issuers.issuer_of(chain));
                let certificate = secured.presented().and_then(|chain| port.identify(chain));
                Some((secured, certificate, issuer))
            }
            Err(error) => {
                log_failure(peer, &error);
                send_and_close(secured.into_inner(), b"").await;
                None
            }
        }
    }
}

/// Waits until the client disconnects. Unread data hides the disconnect.
async fn disconnected(stream: &TcpStream) {
    if let Ok(1..) = stream.peek(&mut [0]).await {
        std::future::pending().await
    }
}

/// Sends a final message and drains the socket. Closing with unread data would reset the connection
/// before the client sees the message.
pub(crate) async fn send_and_close<S: AsyncRead + AsyncWrite + Unpin>(mut stream: S, words: &[u8]) {
    let goodbye = async {
        stream.write_all(words).await?;
        stream.shutdown().await?;
        let mut most = stream.take(1 << 20);
        tokio::io::copy(&mut most, &mut tokio::io::sink()).await
    };
    // The connection is closed either way.
    let _ = timeout(CLOSE_WITHIN, goodbye).await;
}

fn log_no_tls(peer: SocketAddr) {
    if let Some(held_back) = NO_TLS.pass(Instant::now()) {
        tracing::warn!(%peer, held_back, "closed a connection that does not use TLS");
    }
}

fn log_failure(peer: SocketAddr, error: &io::Error) {
    if let Some(held_back) = FAILED.pass(Instant::now()) {
        tracing::warn!(%peer, %error, held_back, "a TLS handshake failed");
    }
}

// Limits concurrent key exchanges by the time that they take.
//
// A request on an existing connection can wait for the key exchanges of all slots. Under a CPU
// limit each takes longer, so there are fewer slots.

/// How long the key exchanges of all slots may take together, on each thread.
const BUDGET: Duration = Duration::from_millis(25);
/// One address can occupy a slot with stalled handshakes, so the others need a second.
const SLOTS_MIN: usize = 2;
/// The inverse of a new sample's weight in the moving average.
const SMOOTHING: u32 = 32;
/// Limits the effect of one pause of the process. It is the usual period of a CPU limit.
const SAMPLE_MAX: Duration = Duration::from_millis(100);

#[derive(Debug)]
struct Slots {
    queue: Arc<Queue>,
    max: usize,
    /// The moving average of a key exchange's duration, including waits for a processor.
    average: Mutex<Duration>,
}

impl Slots {
    fn new(max: usize) -> Slots {
        Slots { queue: Queue::new(max), max, average: Mutex::default() }
    }

    async fn acquire(&self, accepted_at: Instant) -> Permit {
        self.queue.acquire(accepted_at).await
    }

    fn count(&self) -> usize {
        self.queue.limit()
    }

    /// Adapts the number of slots to the duration of a key exchange.
    fn record(&self, took: Duration, threads: usize) {
        let mut average = self.average.lock().unwrap_or_else(PoisonError::into_inner);
        *average = (*average * (SMOOTHING - 1) + took.min(SAMPLE_MAX)) / SMOOTHING;
        let fitting = usize::try_from(BUDGET.as_micros() / average.as_micros().max(1)).unwrap_or(self.max);
        self.queue.set_limit(fitting.saturating_mul(threads).max(SLOTS_MIN).min(self.max));
    }
}

#[cfg(test)]
mod slots_tests {
    use super::*;

    #[test]
    fn slots_follow_the_duration_of_key_exchanges() {
        let slots = Slots::new(64);
        for (micros, samples, expected) in
            [(0, 1, 64), (60_000_000, 1, 8), (50_000, 50, 2), (6_000, 200, 4), (300, 200, 64)]
        {
            (0..samples).for_each(|_| slots.record(Duration::from_micros(micros), 1));
            assert_eq!(slots.count(), expected, "after {samples} of {micros} us");
        }
        (0..200).for_each(|_| slots.record(Duration::from_millis(6), 3));
        assert_eq!(slots.count(), 12);
    }
}
