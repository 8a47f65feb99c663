//! A request in the send queue for another member.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use replica::SendError;
use tokio::sync::oneshot;

/// The channel for a request's response.
pub(super) type ResponseSender = oneshot::Sender<Result<Vec<u8>, SendError>>;

/// A queued frame and the channel for its response.
#[derive(Debug)]
pub(super) struct QueuedRequest {
    pub(super) frame: Vec<u8>,
    pub(super) answer: ResponseSender,
    /// The frame's share of the queue, held until it is sent.
    pub(super) reservation: Reservation,
}

impl QueuedRequest {
    /// Splits the request into frame and response channel. Returns `None` if the requester has
    /// given up.
    pub(super) fn take(self) -> Option<(OutgoingFrame, ResponseSender)> {
        (!self.answer.is_closed())
            .then_some((OutgoingFrame { frame: self.frame, _reservation: self.reservation }, self.answer))
    }
}

/// A frame that is being sent.
pub(super) struct OutgoingFrame {
    pub(super) frame: Vec<u8>,
    _reservation: Reservation,
}

/// A reservation of bytes in the queue, released on drop.
#[derive(Debug)]
pub(super) struct Reservation {
    pub(super) queued: Arc<AtomicUsize>,
    pub(super) cost: usize,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.queued.fetch_sub(self.cost, Ordering::AcqRel);
    }
}
