//! Handles the frames that other servers send to this one.

use std::future::ready;
use std::sync::Arc;

use super::context::Context;
use super::wire::{Request, ServerStatus};
use crate::network::ReplyFuture;
use crate::peer::frame::WireError;
use crate::peer::peer_messages::{PeerRequest, PeerResponse, decode_request, encode_response};
use crate::response::{Answer, Unavailable};

/// Accepts connections from other servers.
#[derive(Clone)]
pub struct Peers {
    pub(super) context: Arc<Context>,
}

impl Peers {
    /// Accepts a connection from an authenticated server.
    pub fn connection(&self, _caller: u64) -> Connection {
        Connection { context: Arc::clone(&self.context) }
    }
}

/// A connection from another server.
pub struct Connection {
    context: Arc<Context>,
}

impl Connection {
    /// Handles a frame. Frames must be passed in order of arrival; their replies may complete in
    /// any order.
    ///
    /// # Errors
    /// [`WireError`]: the connection must be closed.
    pub fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        self.context.control().has_peer_frame = true;
        serve(&self.context, frame)
    }
}

/// Handles a frame from another server, or from this one.
pub(super) fn serve(context: &Context, frame: &[u8]) -> Result<ReplyFuture, WireError> {
    match Request::decode(frame)? {
        Request::Relay { term, frame } => return Ok(relay(context, term, decode_request(frame)?)),
        Request::Probe => {}
        Request::Drain(on) => {
            context.control().drains = on;
            context.shared.poke();
        }
    }
    let applied = context.shared.state().applied.map_or(0, |id| id.index);
    let control = context.control();
    let (leads, drains) = (control.leadership.leads, control.drains);
    let status = ServerStatus { applied, cluster_version: lease::CLUSTER_VERSION_KNOWN, leads, drains };
    Ok(Box::pin(ready(status.encode())))
}

/// Passes a request to the driver.
///
/// A sender in another term may have applied entries that the database has lost. It would compare a
/// read index with the wrong entries, and its commands would have deadlines on the wrong lease
/// clock.
fn relay(context: &Context, term: u64, request: PeerRequest) -> ReplyFuture {
    let is_other_term = term != context.leadership().term;
    let rejection = match request {
        PeerRequest::ReadIndex if is_other_term => PeerResponse::ReadIndex(None),
        PeerRequest::Commands(commands) if is_other_term => {
            PeerResponse::Answers(vec![Answer::Unavailable(Unavailable::NoLeader); commands.len()])
        }
        request => {
            let response = context.shared.serve(request);
            return Box::pin(async move { encode_response(&response.await) });
        }
    };
    Box::pin(ready(encode_response(&rejection)))
}
