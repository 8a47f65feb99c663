//! The TCP transport between members. The contents of the frames belong to `replica`.
//!
//! The *caller* opens a connection and sends requests. The *listener* accepts it and responds.
//!
//! ```text
//! replica::Link ──▶ link ──▶ dial ═══ requests, in order ═══▶ listen ──▶ replica::Connection
//!                                 ◀══ responses, any order ══
//!
//! caller    "TENURE" │ 1 u8 │ oldest u8 │ newest u8 │ cluster u128 │ caller u64 │ target u64
//! listener  "TENURE" │ 2 u8 │ oldest u8 │ newest u8 │ cluster u128 │ member u64 │ verdict u8
//! listener  process id u64      if the caller is accepted
//! caller    process id u64      likewise
//! frames    length u32 │ request id u64 │ payload
//!
//! verdict   0 accepted   1 unknown version   2 wrong cluster   3 wrong member
//!           4 connected to itself   5 full   6 certificate of another member
//! ```
//!
//! Integers are little-endian. The format of the two hellos never changes, so any two versions can
//! report why they are incompatible. Each side supports the protocol versions `oldest` to `newest`,
//! and the newest common one is used. A response carries the id of its request.
//!
//! * A member has one outbound connection to each other member, which all its links to that member
//!   share. A caller's new connection replaces its old one, unless the two are `duplicates`.
//! * A failed connection fails all its pending requests, and the next request reconnects. Unless
//!   the connection was stable, there is a backoff of at most 250 ms, during which requests fail at
//!   once. A member that is down therefore causes no delay.
//! * Queued bytes, pending requests, frame size, inbound connections, and the time for connecting
//!   and for the hellos are all bounded. So is a caller's silence, except between its requests.
//! * Repeated connection errors are logged once.
//! * Everything runs on the replica's thread, so clients cannot delay it.
//! * `socket` opens all connections, and `secure` adds TLS. With TLS, a hello must match the
//!   sender's certificate. With the PostgreSQL store, `pinning` takes the place of a CA.
//! * Each side ends a connection once it no longer trusts the CA of the other side's certificate.

mod dial;
mod duplicates;
mod frame;
mod hello;
mod link;
mod listen;
mod log_dedup;
#[cfg(any(test, feature = "testing"))]
pub mod parsers;
mod pinning;
mod query;
mod request;
mod secure;
mod socket;
mod stream;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub use duplicates::describe_duplicate;
pub(crate) use link::TcpNetwork;
pub(crate) use listen::HandlerFactory;
pub(crate) use listen::accept;
pub(crate) use pinning::Pinning;
pub(crate) use query::QuerySender;
pub use query::{QUERY_MARK, Query};
pub use secure::Security;
pub use socket::bind;

/// The timeout for connecting to one address, which takes a round trip. It bounds the round trip between members.
const CONNECT_WITHIN: Duration = Duration::from_secs(1);
/// The timeout of the TLS handshake, and of the hello exchange.
const HELLO_WITHIN: Duration = Duration::from_secs(2);
/// The maximum number of pending requests on a connection.
const UNANSWERED_MAX: usize = 4_096;
/// The maximum number of bytes queued for one member.
const QUEUED_BYTES_MAX: usize = 2 * replica::PEER_FRAME_BYTES_MAX;
/// The maximum number of inbound connections: one per member, plus dead ones not yet detected.
const INBOUND_MAX: usize = 64;
/// The maximum number of servers on one store. Each other server connects to the leader.
pub(crate) const SERVERS_MAX: usize = INBOUND_MAX;

const _: () = assert!(
    QUEUED_BYTES_MAX >= replica::PEER_FRAME_BYTES_MAX,
    "the longest frame must fit into an empty queue"
);

/// The identity of one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
#[display("member {member} of cluster {cluster:032x}")]
pub struct PeerIdentity {
    /// The cluster's id.
    pub cluster: u128,
    /// The member's id in the cluster.
    pub member: u64,
}
