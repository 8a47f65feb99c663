//! Admission of new connections: the connection limit, accept pacing and TCP keepalive.
//!
//! ```text
//!   listen backlog ─▶ permit ─▶ pacing ─▶ socket options ─▶ TLS handshake (up to 64) ─▶ HTTP
//!                     │         └ under load: 500 per second
//!                     └ none left: rejected
//! ```
//!
//! Commands on existing connections have priority over logins. Under load, new connections wait in
//! the kernel's backlog, where they cost the server nothing.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use auth::tls::HandshakeCounters;
use lease::CONNECTIONS_PRESSED_A_SECOND;
use member::connection_limit::ConcurrencyLimit;
use os::system;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use super::connection::PortLimits;
use super::handshake::Handshakes;
use crate::protocols::SessionTimeouts;
use crate::service::Service;

/// Unanswered keepalive probes after which a connection is closed.
const TRIES: u32 = 3;
/// The kernel's resolution for keepalive times.
const SECOND: Duration = Duration::from_secs(1);

/// A port's limits on new connections. Clones share the limits on connections and handshakes.
#[derive(Clone)]
pub(crate) struct ConnectionAdmission {
    pub(crate) gate: Arc<ConcurrencyLimit>,
    /// Set if the port uses TLS.
    pub(crate) handshakes: Option<Arc<Handshakes>>,
    pub(crate) service: Arc<Service>,
    pub(super) limits: PortLimits,
    keepalive: Keepalive,
}

/// TCP keepalive settings, which detect an unreachable client under any protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Keepalive {
    /// Idle time before the first probe.
    after: Duration,
    /// Interval between probes.
    every: Duration,
    /// Lower bound of `TCP_USER_TIMEOUT`. That timeout also disconnects a client that does not
    /// read, so it must exceed the session's own stall timeout.
    at_least: Duration,
}

impl ConnectionAdmission {
    pub(crate) fn new(
        gate: Arc<ConcurrencyLimit>,
        handshakes: Option<Arc<Handshakes>>,
        service: Arc<Service>,
        times: &SessionTimeouts,
    ) -> ConnectionAdmission {
        ConnectionAdmission {
            gate,
            handshakes,
            service,
            limits: PortLimits::CLIENT,
            keepalive: Keepalive::of(times),
        }
    }

    /// The admission of the etcd port, which shares the limits of the client port.
    pub(crate) fn for_etcd(&self) -> ConnectionAdmission {
        ConnectionAdmission { limits: PortLimits::ETCD, ..self.clone() }
    }

    /// The admission of the port `juju.listen`, which shares the limits of the client port. It has
    /// TLS even if the client port has none.
    ///
    /// # Errors
    /// No certificate could be generated.
    pub(crate) fn for_juju(&self, counters: Arc<HandshakeCounters>) -> io::Result<ConnectionAdmission> {
        let handshakes = match &self.handshakes {
            Some(handshakes) => Arc::clone(handshakes),
            None => Arc::new(Handshakes::self_signed(counters)?),
        };
        Ok(ConnectionAdmission { handshakes: Some(handshakes), ..self.clone() })
    }

    /// Sets the socket options. A failure only delays the detection of a dead client, so the
    /// connection is served anyway.
    pub(crate) fn tune(&self, stream: &TcpStream) {
        // A reply is one small packet, and must not wait for a full segment.
        let tuned = stream.set_nodelay(true).and_then(|()| self.keepalive.set(stream));
        if let Err(error) = tuned {
            tracing::debug!(%error, "could not set the socket options of a connection");
        }
    }

    /// Delays the next accept while the member is under load.
    pub(crate) async fn pace(&self) {
        if self.service.is_under_pressure() {
            tokio::time::sleep(SECOND / CONNECTIONS_PRESSED_A_SECOND).await;
        }
    }
}

impl Keepalive {
    /// Derives the keepalive times from the session timeouts. The results are shorter than the
    /// session's idle timeout. That is safe because the kernel of a slow client still answers
    /// probes.
    fn of(times: &SessionTimeouts) -> Keepalive {
        let (after, every) = ((times.ping_every / 2).max(SECOND), (times.ping_every / 10).max(SECOND));
        Keepalive { after, every, at_least: times.stall_after + every }
    }

    /// How long probes or data may stay unacknowledged before the connection is closed.
    fn gone_after(self) -> Duration {
        (self.after + self.every * TRIES).max(self.at_least)
    }

    fn set(self, stream: &TcpStream) -> io::Result<()> {
        let socket = SockRef::from(stream);
        system::set_user_timeout(&socket, self.gone_after())?;
        let tries = TcpKeepalive::new().with_time(self.after).with_interval(self.every).with_retries(TRIES);
        socket.set_tcp_keepalive(&tries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keepalive_fires_before_the_session_timeout() {
        let times = |ping_every| SessionTimeouts {
            ping_every,
            dead_after: 2 * ping_every,
            stall_after: Duration::from_secs(2),
            going_for: SECOND,
        };
        let usual = times(Duration::from_secs(20));
        assert_eq!(Keepalive::of(&usual).gone_after(), Duration::from_secs(16));
        assert!(Keepalive::of(&usual).gone_after() < usual.dead_after);
        assert_eq!(Keepalive::of(&times(Duration::from_millis(100))).gone_after(), Duration::from_secs(4));
        let patient = SessionTimeouts { stall_after: Duration::from_secs(60), ..usual };
        assert_eq!(Keepalive::of(&patient).gone_after(), Duration::from_secs(62));
    }
}
