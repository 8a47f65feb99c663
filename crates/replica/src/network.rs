//! The transport between members, which the embedding program provides.

use std::pin::Pin;
use std::time::Duration;

use openraft_rt::AsyncRuntime;

/// The transport between members. It only carries frames.
pub trait Network: Send + Sync + 'static {
    /// A connection to one member.
    type Link: Link;

    /// Returns a link to `member`, which listens at `address`. It connects on first use and
    /// reconnects after a failure. Links to one member share a connection.
    fn link(&self, member: u64, address: &str) -> Self::Link;

    /// An address of `member` that overrides the registered one. Only a leader can register an
    /// address, so voters that have all moved could not find each other otherwise.
    fn address_override(&self, _member: u64) -> Option<&str> {
        None
    }
}

/// A connection to one member.
pub trait Link: Send + Sync + 'static {
    /// Sends a frame, after all earlier frames of this link, and returns its response. Dropping the
    /// future does not cancel the request.
    fn ask(&self, frame: Vec<u8>) -> ResponseFuture;
}

/// Resolves to the response to a frame.
pub type ResponseFuture = Pin<Box<dyn Future<Output = Result<Vec<u8>, SendError>> + Send>>;

/// Awaits a response, and gives up after `timeout`.
pub(crate) async fn response_within<R: AsyncRuntime>(
    timeout: Duration,
    response: ResponseFuture,
) -> Result<Vec<u8>, SendError> {
    let late = |_| Err(SendError::unanswered(format!("no answer within {timeout:?}")));
    R::timeout(timeout, response).await.unwrap_or_else(late)
}

/// Resolves to the encoded reply to a frame.
pub type ReplyFuture = Pin<Box<dyn Future<Output = Vec<u8>> + Send>>;

/// Why a frame got no response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct SendError {
    /// A human-readable reason.
    pub why: String,
    /// Whether the frame may still have arrived.
    pub may_have_arrived: bool,
    /// Whether the member runs, but speaks only a protocol that this program no longer has.
    pub is_outdated: bool,
}

impl SendError {
    /// No byte of the frame was sent.
    pub fn never_left(why: impl Into<String>) -> SendError {
        SendError { why: why.into(), may_have_arrived: false, is_outdated: false }
    }

    /// The frame may have arrived, but there was no response.
    pub fn unanswered(why: impl Into<String>) -> SendError {
        SendError { why: why.into(), may_have_arrived: true, is_outdated: false }
    }
}

/// The network of a single-member cluster, on which every request fails.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoNetwork;

impl Network for NoNetwork {
    type Link = NoNetwork;

    fn link(&self, _: u64, _: &str) -> NoNetwork {
        NoNetwork
    }
}

impl Link for NoNetwork {
    fn ask(&self, _: Vec<u8>) -> ResponseFuture {
        let why = SendError::never_left("this member was started without a network");
        Box::pin(std::future::ready(Err(why)))
    }
}
