//! The caller's handle to a watch.

use std::sync::Arc;

use api::calls::Reply;
use api::wire;
use tokio::sync::oneshot;

use crate::feed::Feed;
use crate::machine::OpId;
use crate::machine::steps::Response;
use crate::mailbox::Command;
use crate::session::unexpected;
use crate::{Error, Session, Unavailable};

/// A stream of lease events, each delivered once and in order. It keeps the session open, and
/// dropping it ends the watch.
///
/// After a reconnect, the watch resumes after the last event. If the cluster no longer retains that
/// revision, the watch ends with `compacted`. List the leases again, and watch after the list's
/// revision.
///
/// Up to 10,000 unread events are buffered. If more arrive, the watch ends with
/// [`Unavailable::Unread`] after the buffered ones.
#[derive(Debug)]
pub struct Watcher {
    session: Session,
    op: OpId,
    feed: Arc<Feed>,
    revision: u64,
    /// Whether `next` has returned the error that ends the watch.
    ended: bool,
}

impl Session {
    /// Watches one lease, a name prefix or a namespace. Returns when the watch has started.
    pub async fn watch(&self, watch: wire::Watch) -> Result<Watcher, Error> {
        self.check_usable()?;
        let after = watch.after;
        let ends = Some(self.now().after(self.deadline));
        let (answer, answered) = oneshot::channel();
        let (op, feed) = (self.shared.mailbox.next_op(), Arc::new(Feed::default()));
        // Create the watcher first, so that dropping this future cancels the watch.
        let mut watcher =
            Watcher { session: self.clone(), op, feed: feed.clone(), revision: 0, ended: false };
        self.shared.mailbox.post(Command::Watch { op, watch, ends, answer, feed });
        let closed = Err(Error::Unavailable(Unavailable::Closed));
        let Response::Reply(Reply::Watching(watching)) = answered.await.unwrap_or(closed)? else {
            return Err(unexpected());
        };
        watcher.revision = after.unwrap_or(watching.revision);
        Ok(watcher)
    }

    /// Watches one lease after a revision.
    pub(crate) async fn watch_lease(
        &self,
        namespace: &str,
        name: &str,
        after: u64,
    ) -> Result<Watcher, Error> {
        let (namespace, name) = (namespace.to_owned(), Some(name.to_owned()));
        self.watch(wire::Watch { namespace, name, prefix: None, after: Some(after) }).await
    }
}

impl Watcher {
    /// Returns the next event. When the watch ends, returns the error once and `None` afterwards.
    /// Cancel safe.
    pub async fn next(&mut self) -> Option<Result<wire::Event, Error>> {
        if self.ended {
            return None;
        }
        let next = match self.session.shared.mailbox.origin.check() {
            Ok(()) => self.feed.next().await?,
            Err(error) => Err(error),
        };
        match &next {
            Ok(event) => self.revision = event.revision,
            Err(_) => self.ended = true,
        }
        Some(next)
    }

    /// The revision up to which all events have been read. Pass it as `after` to resume in another
    /// watch.
    pub fn revision(&self) -> u64 {
        self.revision
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.session.shared.mailbox.post(Command::Abandon { op: self.op });
    }
}
