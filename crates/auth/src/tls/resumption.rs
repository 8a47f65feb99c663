//! Decides whether a handshake may resume a session, and issues its ticket
//! ([RFC 8446, 2.2](https://www.rfc-editor.org/rfc/rfc8446#section-2.2), docs/internals/adr/0022).
//!
//! A resumed handshake verifies no certificate. A ticket therefore has a *deadline*, until which
//! the verification in the full handshake stays valid. It is the earliest of:
//!
//! * the end of `tls.ticket_lifetime`,
//! * the expiry of any certificate that either side presented,
//! * the deadline of the ticket that this handshake resumed.
//!
//! rustls does not tell a ticketer which connection it works for. Each handshake therefore has its
//! own [`Ticketer`], which also observes the server name and the client's certificates. rustls
//! drops it when the handshake ends, so it adds nothing to an idle connection.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use pki::first_expiry;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ProducesTickets, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{DistinguishedName, Error, ServerConfig, version};

use super::port::ClientPort;
use super::ticket_keys::TicketKeys;

/// A ticket contains the client's certificates. A larger session gets no ticket, so that the
/// client's next hello fits into one TLS record.
const SESSION_BYTES_MAX: usize = 12 * 1024;

/// Creates the configuration of one handshake that accepts and issues tickets.
///
/// # Errors
/// rustls rejects the configuration.
pub fn resumable(port: Arc<ClientPort>, keys: Arc<TicketKeys>) -> Result<ServerConfig, Error> {
    let now = UnixTime::now().as_secs();
    let deadline = AtomicU64::new(port.until.min(now + keys.lifetime()));
    let ticketer = Arc::new(Ticketer { port, keys, now, deadline, name_prefix: OnceLock::new() });
    let base = &ticketer.port.config;
    let mut config = ServerConfig::builder_with_provider(Arc::clone(base.crypto_provider()))
        .with_protocol_versions(&[&version::TLS13])?
        .with_client_cert_verifier(ticketer.clone())
        .with_cert_resolver(ticketer.clone());
    config.alpn_protocols.clone_from(&base.alpn_protocols);
    config.session_storage = Arc::clone(&base.session_storage);
    config.ticketer = ticketer;
    config.send_tls13_tickets = 1;
    // Early data (0-RTT) could be replayed.
    config.max_early_data_size = 0;
    Ok(config)
}

/// The resumption state of one handshake. Times are Unix seconds.
struct Ticketer {
    port: Arc<ClientPort>,
    keys: Arc<TicketKeys>,
    /// When the client's hello arrived.
    now: u64,
    /// The deadline of the ticket that this handshake issues. It only moves earlier.
    deadline: AtomicU64,
    /// The [`name_prefix`] of this handshake, once its hello is parsed.
    name_prefix: OnceLock<Vec<u8>>,
}

/// The bytes with which rustls starts an encoded session for this server name (SNI).
///
/// rustls resumes only under the same name, but each member has its own. So a ticket omits these
/// bytes, and the member that opens it supplies them. This is safe because a member serves all
/// names alike. If rustls changes its encoding, no ticket is issued, and the tests fail.
fn name_prefix(name: Option<&str>) -> Vec<u8> {
    // A DNS name has at most 253 bytes.
    name.map_or_else(|| vec![0], |name| [&[1, name.len() as u8], name.as_bytes()].concat())
}

impl Ticketer {
    /// Moves the deadline to `until`, if that is earlier.
    fn limit(&self, until: u64) {
        self.deadline.fetch_min(until, Ordering::Relaxed);
    }
}

impl ProducesTickets for Ticketer {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        u32::try_from(self.deadline.load(Ordering::Relaxed).saturating_sub(self.now)).unwrap_or(u32::MAX)
    }

    fn encrypt(&self, session: &[u8]) -> Option<Vec<u8>> {
        let deadline = self.deadline.load(Ordering::Relaxed);
        if deadline <= self.now || session.len() > SESSION_BYTES_MAX {
            return None;
        }
        let session = session.strip_prefix(self.name_prefix.get()?.as_slice())?;
        self.keys.seal([&deadline.to_le_bytes(), session].concat(), &self.port.authorities.0, self.now)
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        let contents = self.keys.open(ticket, &self.port.authorities.0)?;
        let (deadline, session) = contents.split_first_chunk()?;
        let deadline = u64::from_le_bytes(*deadline).min(self.port.until);
        // Read the clock again, because the handshake may have waited for a slot.
        if deadline < UnixTime::now().as_secs() {
            return None;
        }
        self.limit(deadline);
        Some([self.name_prefix.get()?.as_slice(), session].concat())
    }
}

impl ResolvesServerCert for Ticketer {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.name_prefix.get_or_init(|| name_prefix(hello.server_name()));
        self.port.config.cert_resolver.resolve(hello)
    }
}

impl ClientCertVerifier for Ticketer {
    fn offer_client_auth(&self) -> bool {
        self.port.verifier.offer_client_auth()
    }

    fn client_auth_mandatory(&self) -> bool {
        self.port.verifier.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.port.verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.port.verifier.verify_client_cert(leaf, issuers, now)?;
        self.limit(first_expiry(std::slice::from_ref(leaf)).min(first_expiry(issuers)));
        Ok(verified)
    }

    pki::verify_signatures!();
}

impl fmt::Debug for Ticketer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticketer").field("deadline", &self.deadline).finish_non_exhaustive()
    }
}
