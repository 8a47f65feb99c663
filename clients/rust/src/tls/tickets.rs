//! Session tickets, with which a new connection skips the exchange of certificates.
//!
//! A ticket stands for the server certificate that a full handshake verified. The client offers it
//! only where that certificate would still be accepted
//! ([RFC 8446, 4.6.1](https://www.rfc-editor.org/rfc/rfc8446#section-4.6.1)):
//!
//! * to a host that the certificate names, which may be another member's host;
//! * until a certificate of its chain expires, and for at most a day after the full handshake;
//! * with the same CA and client certificate. rustls enforces this rule: it discards the tickets of
//!   an earlier configuration.
//!
//! Each ticket is used once. If the member declines it, the same handshake continues as a full one.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, Mutex, OnceLock};

use pki::first_expiry;
use rustls::client::{
    ClientSessionStore, Tls12ClientSessionValue, Tls13ClientSessionValue, verify_server_name,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConnection, HandshakeKind, NamedGroup};

use super::lock;

/// The most tickets in a store. Beyond this, the oldest is dropped.
const TICKETS_MAX: usize = 256;
/// How long a full handshake can be resumed, however often its ticket is renewed.
const VERIFICATION_SECONDS: u64 = 24 * 60 * 60;

/// The unused tickets, oldest first.
#[derive(Default)]
pub(super) struct TicketStore(Mutex<VecDeque<(Tls13ClientSessionValue, Arc<Verification>)>>);

/// The result of a full handshake. All connections that resume it share this value.
struct Verification {
    /// The member's certificate.
    certificate: CertificateDer<'static>,
    /// The last second in which the handshake can be resumed, in Unix time.
    until: u64,
}

impl Verification {
    fn of(chain: &[CertificateDer<'static>]) -> Option<Arc<Verification>> {
        let until = first_expiry(chain).min(UnixTime::now().as_secs() + VERIFICATION_SECONDS);
        Some(Arc::new(Verification { certificate: chain.first()?.clone(), until }))
    }

    fn covers(&self, host: &ServerName<'_>) -> bool {
        ParsedCertificate::try_from(&self.certificate)
            .and_then(|parsed| verify_server_name(&parsed, host))
            .is_ok()
    }
}

/// One connection's access to the store. It attaches a [`Verification`] to each new ticket.
pub(super) struct ConnectionTickets {
    store: Arc<TicketStore>,
    /// The verification of the ticket that this connection offered, if any.
    offered: OnceLock<Arc<Verification>>,
    /// The verification that this connection relies on, once its handshake is complete.
    established: OnceLock<Option<Arc<Verification>>>,
}

impl ConnectionTickets {
    pub(super) fn new(store: Arc<TicketStore>) -> ConnectionTickets {
        ConnectionTickets { store, offered: OnceLock::new(), established: OnceLock::new() }
    }

    /// Records the completed handshake. The member's ticket arrives with a later read.
    pub(super) fn record(&self, connection: &ClientConnection) {
        self.established.get_or_init(|| match connection.handshake_kind()? {
            HandshakeKind::Resumed => self.offered.get().cloned(),
            _ => Verification::of(connection.peer_certificates()?),
        });
    }
}

impl ClientSessionStore for ConnectionTickets {
    fn insert_tls13_ticket(&self, _: ServerName<'static>, ticket: Tls13ClientSessionValue) {
        let Some(Some(verification)) = self.established.get() else { return };
        let mut tickets = lock(&self.store.0);
        if tickets.len() == TICKETS_MAX {
            tickets.pop_front();
        }
        tickets.push_back((ticket, Arc::clone(verification)));
    }

    fn take_tls13_ticket(&self, host: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        let (mut tickets, now) = (lock(&self.store.0), UnixTime::now().as_secs());
        tickets.retain(|(_, verification)| now <= verification.until);
        let newest = tickets.iter().rposition(|(_, verification)| verification.covers(host))?;
        let (ticket, verification) = tickets.remove(newest)?;
        self.offered.set(verification).ok()?;
        Some(ticket)
    }

    // Members accept the client's first key exchange group, so a hint would save nothing.
    fn set_kx_hint(&self, _: ServerName<'static>, _: NamedGroup) {}

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        None
    }

    // TLS 1.2 is never negotiated.
    fn set_tls12_session(&self, _: ServerName<'static>, _: Tls12ClientSessionValue) {}

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        None
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {}
}

impl fmt::Debug for ConnectionTickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ConnectionTickets").finish_non_exhaustive()
    }
}
