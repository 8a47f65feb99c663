//! Accepts client connections: the socket, the limits, the TLS handshake and the HTTP connection.
//! A request reaches a protocol only through these.

pub(super) mod connection;
pub(crate) mod connection_admission;
pub(crate) mod handshake;
pub(crate) mod listen;
pub(super) mod overflow;
#[cfg(test)]
mod tests;
pub(super) mod transport;
