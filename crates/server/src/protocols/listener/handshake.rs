//! TLS handshakes of the client port. Their number and duration are limited, so that new
//! connections cannot starve existing ones.
//!
//! ```text
//! accept ─▶ first byte ─▶ first record ─▶ source permit ─▶ slot ─▶ key exchange ─▶ HTTP
//!           │ not TLS                     (128 each)       (64)    │ failed: alert
//!           ▼                                                      ▼
//!         closed ◀────────────── 5 s for all steps ───────────── closed
//! ```
//!
//! A handshake needs a *slot* to start its key exchange, which limits the server's cryptographic
//! work. A slow client loses its slot after 50 ms and continues its handshake without it. Occupying
//! all slots therefore takes 1,280 abandoned hellos per second. One address may have 128 handshakes
//! in progress, or 25 abandoned hellos per second, so an attacker needs fifty addresses. Existing
//! connections are served even then.

mod sources;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use api::wire::{Code, Problem};
use futures_util::FutureExt;
use lease::{HANDSHAKES_MAX, HANDSHAKES_OF_SOURCE_MAX};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use crate::log::LogLimiter;
use crate::protocols::reply::raw_problem;
use crate::tls::{
    ClientCertificate, ClientPort, HandshakeCounters, Issuer, ReloadingCert, Stream, TicketKeys, resumable,
};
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
    slots: Semaphore,
    within: Duration,
    slot_for: Duration,
    port: Arc<ReloadingCert<Arc<ClientPort>>>,
    /// `None` if resumption is turned off.
    ticket_keys: Option<Arc<TicketKeys>>,
    counters: Arc<HandshakeCounters>,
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
        let (sources, slots) = (Sources::new(HANDSHAKES_OF_SOURCE_MAX), Semaphore::new(HANDSHAKES_MAX));
        Handshakes { sources, slots, within: WITHIN, slot_for: SLOT_FOR, port, ticket_keys, counters }
    }

    /// The configuration for one handshake.
    fn config(&self, port: &Arc<ClientPort>) -> Result<Arc<ServerConfig>, rustls::Error> {
        match &self.ticket_keys {
            Some(keys) => resumable(Arc::clone(port), Arc::clone(keys)).map(Arc::new),
            None => Ok(Arc::clone(&port.config)),
        }
    }

    /// Performs the TLS handshake. On failure, sends the client an error if possible and closes the
    /// connection.
    pub(crate) async fn shake(&self, stream: TcpStream, peer: SocketAddr) -> Option<Secured> {
        let mut stage = Stage::Hello;
        match timeout(self.within, self.steps(stream, peer, &mut stage)).await {
            Ok(secured) => secured,
            Err(_) => {
                if let Some(held_back) = SLOW.pass(Instant::now()) {
                    let within = self.within;
                    match stage {
                        Stage::Hello => {
                            tracing::warn!(%peer, ?within, held_back, "closed a connection: timed out waiting for the TLS hello")
                        }
                        Stage::SourcePermit => {
                            tracing::warn!(
                                %peer, ?within, held_back,
                                "closed a connection: its address is at the limit of \
                                 {HANDSHAKES_OF_SOURCE_MAX} concurrent handshakes; connect more \
                                 slowly, or from more addresses"
                            );
                        }
                        Stage::Slot => {
                            tracing::warn!(
                                %peer, ?within, held_back,
                                "closed a connection: this member is at the limit of {HANDSHAKES_MAX} \
                                 concurrent handshakes; connect more slowly, or to more members"
                            );
                        }
                        Stage::Crypto => {
                            tracing::warn!(%peer, ?within, held_back, "closed a connection: the TLS handshake timed out");
                        }
                    }
                }
                None
            }
        }
    }

    async fn steps(&self, stream: TcpStream, peer: SocketAddr, stage: &mut Stage) -> Option<Secured> {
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
        let port = self.port.get();
        let mut secured = match self.config(&port).and_then(|config| Stream::new(stream, config)) {
            Ok(stream) => Box::new(stream),
            Err(error) => {
                log_failure(peer, &std::io::Error::other(error));
                return None;
            }
        };
        if let Err(error) = secured.first_record().await {
            log_failure(peer, &error);
            return None;
        }
        *stage = Stage::SourcePermit;
        // Unlike the slot, this permit is held for the whole handshake.
        let place = self.sources.enter(peer).await;
        *stage = Stage::Slot;
        let slot = self.slots.acquire().await.ok()?;
        // Skip the key exchange if the client disconnected while waiting for a slot.
        if let Some(Ok(0) | Err(_)) = secured.inner().peek(&mut first).now_or_never() {
            return None;
        }
        *stage = Stage::Crypto;
        let done = {
            let mut handshake = pin!(secured.handshake());
            let in_slot = timeout(self.slot_for, handshake.as_mut()).await;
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

fn log_failure(peer: SocketAddr, error: &std::io::Error) {
    if let Some(held_back) = FAILED.pass(Instant::now()) {
        tracing::warn!(%peer, %error, held_back, "a TLS handshake failed");
    }
}
