//! TLS for both ports: certificate files, the identities in certificates, and rustls
//! configurations.
//!
//! ```text
//! files ──▶ chain, key, CAs ──▶ check permissions, key pair, dates ──▶ rustls configuration
//!   ▲                                                                          │
//!   └── reload on SIGHUP and every minute; invalid files change nothing ◀──────┘
//! ```
//!
//! Guarantees:
//! * Only TLS 1.3 ([RFC 8446](https://www.rfc-editor.org/rfc/rfc8446)) is accepted. The provider is
//!   always aws-lc-rs, passed explicitly so that no other can replace it.
//! * Generated keys are ECDSA P-256, and the key exchange is X25519MLKEM768, X25519 or P-256. The
//!   client port also uses P-384, but only with a client that offers none of these.
//! * Only the client port resumes sessions, and only while their certificates are valid and its CAs
//!   are unchanged (`resumption`).
//! * A new certificate applies to new connections. Open ones are unaffected.
//! * A connection ends once the CA of the other side's certificate is retired (`issuer`).
//!
//! This module also provides the wall clock for the expiry of certificates, client tokens and join
//! tokens, and for the audit log. That clock has no effect on leases.

mod error;
mod expiry;
mod files;
mod issuer;
mod leaf;
mod logging_verifier;
mod name;
mod peers;
mod port;
mod rejection;
mod reloading_cert;
mod resumption;
mod self_signed;
mod stream;
#[cfg(test)]
mod tests;
mod ticket_keys;

use std::path::PathBuf;
use std::sync::Arc;

use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::crypto::CryptoProvider;

pub use error::TlsError;
pub use error::instant_now;
pub use expiry::Expiry;
pub use files::fingerprints;
pub use issuer::Issuer;
pub use leaf::Fingerprint;
pub use leaf::Leaf;
pub use name::{Name, Role, operator};
pub use peers::{PeerConfigs, member_of, peer_port};
pub use port::HandshakeCounters;
pub use port::needs_p384;
pub use port::{ClientCertificate, ClientPort, client_port};
pub use rejection::{PEER_CA, describe_handshake_error};
pub use reloading_cert::{OwnCa, Reload, ReloadingCert};
pub use resumption::resumable;
pub use self_signed::self_signed;
pub use stream::Stream;
pub use ticket_keys::{KeySet, TicketKeys};

/// The TLS files of one port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TlsFiles {
    /// The port's certificate, followed by its chain.
    pub cert: PathBuf,
    /// Its key.
    pub key: PathBuf,
    /// The CAs for verifying the other side. If `None`, no certificate is requested.
    pub ca: Option<PathBuf>,
    /// Further CA files, whose certificates have an identity only through a binding.
    pub binding_cas: Vec<PathBuf>,
}

/// The cryptography provider for all TLS configurations.
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(pki::provider())
}

/// The settings with the client port's certificate, key and CAs.
pub const CLIENT_TLS: [&str; 3] = ["tls.cert", "tls.key", "tls.client_ca"];
/// The same for the peer port.
pub const PEER_TLS: [&str; 3] = ["peer.tls.cert", "peer.tls.key", "peer.tls.ca"];

/// Generates the key of a certificate or a CA. With rcgen's default, P-384, each signature of a
/// handshake would cost several times as much.
pub fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}
