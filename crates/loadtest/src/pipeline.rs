//! Shares a stream whose server responds in request order, such as a Redis connection or etcd's
//! keep-alive stream.

use std::rc::Rc;

use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::{Mutex, MutexGuard};
use tokio::task::coop::unconstrained;

/// A stream with requests `Q` and a response reader `R`, for the tasks of one thread.
pub struct Pipeline<Q, R> {
    requests: UnboundedSender<Q>,
    /// The mutex is fair, so callers read in the order in which they sent.
    reader: Mutex<R>,
}

impl<Q, R> Pipeline<Q, R> {
    /// Joins the two directions of a stream.
    pub fn new(requests: UnboundedSender<Q>, reader: R) -> Rc<Self> {
        Rc::new(Pipeline { requests, reader: Mutex::new(reader) })
    }

    /// Sends a request at once, and returns the reader when the earlier responses have been read.
    /// Returns `None` if the stream is closed.
    ///
    /// The caller must read exactly one response. If it is cancelled, the pipeline is unusable.
    pub async fn send(&self, request: Q) -> Option<MutexGuard<'_, R>> {
        self.requests.send(request).ok()?;
        // A forced yield before this task joins the mutex's queue would let another overtake it.
        Some(unconstrained(self.reader.lock()).await)
    }
}
