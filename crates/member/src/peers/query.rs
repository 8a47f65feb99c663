//! Queries: requests between servers that bypass the replica, such as for a member's status.
//!
//! ```text
//! request    0 u8 │ body          a replica's frames start with their version, which is never 0
//! response   body                 empty if the member does not support the query; 0 u8 if it is too busy
//! ```

use replica::{ReplyFuture, WireError};
use tokio::sync::{mpsc, oneshot};

use super::listen::{HandlerFactory, RequestHandler};

/// The first byte of a query's frame.
pub const QUERY_MARK: u8 = 0;
/// The most queries that wait for the client threads.
const WAITING_MAX: usize = 64;

/// A query from another member.
pub struct Query {
    /// The id of the member that sent it. Only TLS proves this id.
    pub caller: u64,
    /// The encoded query.
    pub body: Vec<u8>,
    /// Takes the encoded response.
    pub response: oneshot::Sender<Vec<u8>>,
}

/// Passes queries from the replica's thread to the task that answers them.
#[derive(Clone)]
pub(crate) struct QuerySender(mpsc::Sender<Query>);

/// Diverts queries, and passes all other frames to `inner`.
pub(crate) struct QueryFilter<T> {
    queries: QuerySender,
    inner: T,
}

/// The [`QueryFilter`] of one member's connection.
pub(crate) struct FilteredConnection<T> {
    caller: u64,
    queries: QuerySender,
    inner: T,
}

impl QuerySender {
    /// Creates both ends of the queue.
    pub(crate) fn channel() -> (QuerySender, mpsc::Receiver<Query>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        (QuerySender(sender), receiver)
    }

    /// Puts the filter in front of the replica's handler.
    pub(crate) fn filter<T>(self, inner: T) -> QueryFilter<T> {
        QueryFilter { queries: self, inner }
    }
}

impl<T: HandlerFactory> HandlerFactory for QueryFilter<T> {
    type Connection = FilteredConnection<T::Connection>;

    fn connection(&self, caller: u64) -> Self::Connection {
        FilteredConnection { caller, queries: self.queries.clone(), inner: self.inner.connection(caller) }
    }

    fn address(&self, member: u64) -> Option<String> {
        self.inner.address(member)
    }

    fn note_duplicate(&self, member: u64) {
        self.inner.note_duplicate(member);
    }
}

impl<T: RequestHandler> RequestHandler for FilteredConnection<T> {
    fn take(&mut self, frame: &[u8]) -> Result<ReplyFuture, WireError> {
        let [QUERY_MARK, body @ ..] = frame else { return self.inner.take(frame) };
        let (response, answered) = oneshot::channel();
        // A waiting query occupies one of the connection's request slots, which Raft needs. So a
        // full queue drops the query.
        drop(self.queries.0.try_send(Query { caller: self.caller, body: body.to_vec(), response }));
        Ok(Box::pin(async move { answered.await.unwrap_or_else(|_| vec![QUERY_MARK]) }))
    }
}
