//! Implements `replica::Network`. Each member has a bounded queue of requests, which
//! [`dial`](super::dial) sends.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use replica::{Link, Network, PEER_FRAME_BYTES_MAX, ResponseFuture, SendError};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use super::dial::Dialer;
use super::hello::ProcessId;
use super::request::{QueuedRequest, Reservation};
use super::{PeerIdentity, QUEUED_BYTES_MAX, Security};

/// The bytes that each queued frame is charged in addition to its length, so that the byte limit
/// also bounds the number of empty frames.
const FRAME_COST: usize = 128;

/// Unused links are dropped once there are this many. A server of the PostgreSQL store has a new id
/// after each start, so its old links would accumulate.
const LINKS_KEPT: usize = 256;

/// This member's links to the other members, each created on first use.
#[derive(Debug)]
pub(crate) struct TcpNetwork {
    me: PeerIdentity,
    process: ProcessId,
    security: Security,
    links: Mutex<BTreeMap<u64, TcpLink>>,
    /// The setting `peer.addresses`.
    overrides: BTreeMap<u64, String>,
}

/// A handle to the request queue of one member.
#[derive(Clone, Debug)]
pub(crate) struct TcpLink {
    address: String,
    requests: UnboundedSender<QueuedRequest>,
    queued: Arc<AtomicUsize>,
}

impl TcpNetwork {
    /// Creates a network without links. A link runs on the tokio runtime in which it is first
    /// requested.
    pub(crate) fn new(me: PeerIdentity, security: Security) -> TcpNetwork {
        TcpNetwork {
            me,
            process: ProcessId::own(),
            security,
            links: Mutex::default(),
            overrides: BTreeMap::new(),
        }
    }

    pub(crate) fn with_overrides(self, overrides: BTreeMap<u64, String>) -> TcpNetwork {
        TcpNetwork { overrides, ..self }
    }

    /// The network of `tenure join`. Its connections do not compete with those of the member.
    pub(crate) fn for_join(me: PeerIdentity, security: Security) -> TcpNetwork {
        TcpNetwork { process: ProcessId::JOIN, ..TcpNetwork::new(me, security) }
    }
}

impl Network for TcpNetwork {
    type Link = TcpLink;

    fn address_override(&self, member: u64) -> Option<&str> {
        self.overrides.get(&member).map(String::as_str)
    }

    fn link(&self, member: u64, address: &str) -> TcpLink {
        let mut links = self.links.lock().unwrap_or_else(PoisonError::into_inner);
        match links.get(&member) {
            Some(link) if link.address == address => link.clone(),
            // The member is new or has moved. An old connection closes when its last handle is
            // dropped.
            _ => {
                if links.len() >= LINKS_KEPT {
                    links.retain(|_, link| link.requests.strong_count() > 1);
                }
                let link = TcpLink::start(self, member, address);
                links.insert(member, link.clone());
                link
            }
        }
    }
}

impl TcpLink {
    fn start(network: &TcpNetwork, member: u64, address: &str) -> TcpLink {
        let (requests, requests_rx) = unbounded_channel();
        let TcpNetwork { me, process, security, .. } = network;
        let dialer = Dialer::new(*me, *process, security.clone(), member, address.to_owned(), requests_rx);
        drop(tokio::spawn(dialer.run()));
        TcpLink { address: address.to_owned(), requests, queued: Arc::default() }
    }

    fn reserve(&self, frame: &[u8]) -> Result<Reservation, SendError> {
        if frame.len() > PEER_FRAME_BYTES_MAX {
            let bytes = frame.len();
            return Err(SendError::never_left(format!(
                "a frame of {bytes} bytes; the limit is {PEER_FRAME_BYTES_MAX}"
            )));
        }
        let cost = frame.len() + FRAME_COST;
        let room = |queued| (queued == 0 || queued + cost <= QUEUED_BYTES_MAX).then_some(queued + cost);
        match self.queued.try_update(Ordering::AcqRel, Ordering::Acquire, room) {
            Ok(_) => Ok(Reservation { queued: Arc::clone(&self.queued), cost }),
            Err(queued) => Err(SendError::never_left(format!(
                "{queued} bytes are already queued for {}; the limit is {QUEUED_BYTES_MAX}",
                self.address
            ))),
        }
    }
}

impl Link for TcpLink {
    fn ask(&self, frame: Vec<u8>) -> ResponseFuture {
        let reservation = match self.reserve(&frame) {
            Ok(reservation) => reservation,
            Err(why) => return Box::pin(ready(Err(why))),
        };
        let (answer, answered) = oneshot::channel();
        // If the dialer has ended, this drops the request and so closes its response channel.
        drop(self.requests.send(QueuedRequest { frame, answer, reservation }));
        let address = self.address.clone();
        Box::pin(async move {
            answered.await.unwrap_or_else(|_| {
                Err(SendError::unanswered(format!("the connection to {address} was shut down")))
            })
        })
    }
}
