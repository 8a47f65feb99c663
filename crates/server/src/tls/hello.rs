//! Reads the groups in a client's hello, before the handshake's configuration is chosen.

use rustls::NamedGroup;
use rustls::crypto::CryptoProvider;
use rustls::server::Acceptor;

/// Whether the hello at the start of `received` offers P-384, and none of the groups of `usual`.
/// False for an incomplete or malformed hello.
pub(crate) fn needs_p384(mut received: &[u8], usual: &CryptoProvider) -> bool {
    let mut acceptor = Acceptor::default();
    while !received.is_empty() && acceptor.read_tls(&mut received).is_ok() {}
    let Ok(Some(accepted)) = acceptor.accept() else { return false };
    let offered = accepted.client_hello().named_groups().unwrap_or_default();
    offered.contains(&NamedGroup::secp384r1)
        && !usual.kx_groups.iter().any(|group| offered.contains(&group.name()))
}
