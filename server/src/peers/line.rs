//! Implements `replica::Network`. Each member has a bounded queue of requests, which
//! [`dial`](super::dial) sends.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use replica::{Asked, Link, Network, PEER_FRAME_BYTES_MAX, Unreached};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;

use super::dial::Dialer;
use super::{QUEUED_BYTES_MAX, Security, Who};

/// The fixed cost of a queued frame, so that the number of empty frames is bounded too.
const FRAME_COST: usize = 128;

/// This member's links to the other members, each created on first use.
#[derive(Debug)]
pub(crate) struct Carrier {
    me: Who,
    security: Security,
    lines: Mutex<BTreeMap<u64, Line>>,
}

/// A handle to the request queue of one member.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    address: String,
    asks: UnboundedSender<Ask>,
    queued: Arc<AtomicUsize>,
}

/// The channel for a request's response.
pub(super) type Waiting = oneshot::Sender<Result<Vec<u8>, Unreached>>;

/// A queued frame and the channel for its response.
#[derive(Debug)]
pub(super) struct Ask {
    pub(super) frame: Vec<u8>,
    pub(super) answer: Waiting,
    /// The frame's share of the queue, held until it is sent.
    place: Place,
}

impl Ask {
    /// Splits the request into frame and response channel. Returns `None` if the requester has
    /// given up.
    pub(super) fn take(self) -> Option<(Sending, Waiting)> {
        (!self.answer.is_closed()).then_some((Sending { frame: self.frame, _place: self.place }, self.answer))
    }
}

/// A frame that is being sent.
pub(super) struct Sending {
    pub(super) frame: Vec<u8>,
    _place: Place,
}

impl Carrier {
    /// Creates a network without links. A link runs on the tokio runtime in which it is first
    /// requested.
    pub(crate) fn new(me: Who, security: Security) -> Carrier {
        Carrier { me, security, lines: Mutex::default() }
    }
}

impl Network for Carrier {
    type Link = Line;

    fn link(&self, member: u64, address: &str) -> Line {
        let mut lines = self.lines.lock().unwrap_or_else(PoisonError::into_inner);
        match lines.get(&member) {
            Some(line) if line.address == address => line.clone(),
            // The member is new or has moved. An old connection closes when its last handle is
            // dropped.
            _ => {
                let line = Line::start(self.me, &self.security, member, address);
                lines.insert(member, line.clone());
                line
            }
        }
    }
}

impl Line {
    fn start(me: Who, security: &Security, member: u64, address: &str) -> Line {
        let (asks, asked) = unbounded_channel();
        let dialer = Dialer::new(me, security.clone(), member, address.to_owned(), asked);
        drop(tokio::spawn(dialer.run()));
        Line { address: address.to_owned(), asks, queued: Arc::default() }
    }

    fn place(&self, frame: &[u8]) -> Result<Place, Unreached> {
        if frame.len() > PEER_FRAME_BYTES_MAX {
            let bytes = frame.len();
            return Err(Unreached::never_left(format!(
                "a frame of {bytes} bytes; the limit is {PEER_FRAME_BYTES_MAX}"
            )));
        }
        let cost = frame.len() + FRAME_COST;
        let room = |queued| (queued == 0 || queued + cost <= QUEUED_BYTES_MAX).then_some(queued + cost);
        match self.queued.fetch_update(Ordering::AcqRel, Ordering::Acquire, room) {
            Ok(_) => Ok(Place { queued: Arc::clone(&self.queued), cost }),
            Err(queued) => Err(Unreached::never_left(format!(
                "{queued} bytes are already queued for {}; the limit is {QUEUED_BYTES_MAX}",
                self.address
            ))),
        }
    }
}

impl Link for Line {
    fn ask(&self, frame: Vec<u8>) -> Asked {
        let place = match self.place(&frame) {
            Ok(place) => place,
            Err(why) => return Box::pin(ready(Err(why))),
        };
        let (answer, answered) = oneshot::channel();
        // If the dialer has ended, this drops the request and so closes its response channel.
        drop(self.asks.send(Ask { frame, answer, place }));
        let address = self.address.clone();
        Box::pin(async move {
            answered.await.unwrap_or_else(|_| {
                Err(Unreached::unanswered(format!("the connection to {address} was shut down")))
            })
        })
    }
}

/// A reservation of bytes in the queue, released on drop.
#[derive(Debug)]
struct Place {
    queued: Arc<AtomicUsize>,
    cost: usize,
}

impl Drop for Place {
    fn drop(&mut self) {
        self.queued.fetch_sub(self.cost, Ordering::AcqRel);
    }
}
