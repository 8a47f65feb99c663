//! The caller's handle to a watch.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, oneshot};

use crate::machine::{Done, OpId};
use crate::mailbox::Command;
use crate::session::unexpected;
use crate::{Failure, Outcome, Session, Unavailable};

/// The maximum number of unread events.
const UNREAD_MAX: usize = 10_000;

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
}

impl Session {
    /// Watches one lease, a name prefix or a namespace. Returns when the watch has started.
    pub async fn watch(&self, watch: api::Watch) -> Outcome<Watcher> {
        let after = watch.after;
        let ends = Some(self.now().after(self.deadline));
        let (answer, answered) = oneshot::channel();
        let (op, feed) = (self.shared.mailbox.next_op(), Arc::new(Feed::default()));
        // Create the watcher first, so that dropping this future cancels the watch.
        let mut watcher = Watcher { session: self.clone(), op, feed: feed.clone(), revision: 0 };
        self.shared.mailbox.post(Command::Watch { op, watch, ends, answer, feed });
        let closed = Err(Failure::Unavailable(Unavailable::Closed));
        let begun = answered.await.unwrap_or(closed).and_then(|done| match done {
            Done::Reply(api::Reply::Watching(watching)) => Ok(after.unwrap_or(watching.revision)),
            _ => Err(unexpected()),
        });
        begun
            .map(|revision| {
                watcher.revision = revision;
                watcher
            })
            .into()
    }
}

impl Watcher {
    /// Returns the next event. When the watch ends, returns the error once and `None` afterwards.
    /// Cancel safe.
    pub async fn next(&mut self) -> Option<Result<api::Event, Failure>> {
        let next = self.feed.next().await;
        if let Some(Ok(event)) = &next {
            self.revision = event.revision;
        }
        next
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

/// A bounded queue of events from the session's task to one watcher.
#[derive(Debug, Default)]
pub(crate) struct Feed {
    unread: Mutex<Unread>,
    told: Notify,
}

#[derive(Debug, Default)]
struct Unread {
    events: VecDeque<api::Event>,
    /// Why the watch ended. `None` once the watcher has read it.
    end: Option<Failure>,
    over: bool,
}

impl Feed {
    /// Appends as many events as fit. On overflow, ends the watch and returns false.
    pub(crate) fn push(&self, events: Vec<api::Event>) -> bool {
        let mut unread = self.unread();
        let room = UNREAD_MAX.saturating_sub(unread.events.len());
        let fits = events.len() <= room;
        unread.events.extend(events.into_iter().take(room));
        drop(unread);
        if !fits {
            self.end(Failure::Unavailable(Unavailable::Unread { limit: UNREAD_MAX }));
        }
        self.told.notify_one();
        fits
    }

    /// Ends the watch. Only the first reason is kept.
    pub(crate) fn end(&self, failure: Failure) {
        let mut unread = self.unread();
        if !unread.over {
            (unread.over, unread.end) = (true, Some(failure));
        }
        drop(unread);
        self.told.notify_one();
    }

    async fn next(&self) -> Option<Result<api::Event, Failure>> {
        loop {
            {
                let mut unread = self.unread();
                if let Some(event) = unread.events.pop_front() {
                    return Some(Ok(event));
                }
                if unread.over {
                    return unread.end.take().map(Err);
                }
            }
            self.told.notified().await;
        }
    }

    fn unread(&self) -> MutexGuard<'_, Unread> {
        self.unread.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(revisions: std::ops::Range<u64>) -> Vec<api::Event> {
        let (namespace, name) = ("default".to_owned(), "a".to_owned());
        let what = api::What::Unpinned(api::EventPin { entity: "e".to_owned() });
        let event = api::Event { revision: 0, namespace, name, what };
        revisions.map(|revision| api::Event { revision, ..event.clone() }).collect()
    }

    #[tokio::test]
    async fn overflow_is_reported_once_after_buffered_events() {
        let feed = Feed::default();
        assert!(feed.push(events(1..10_000)));
        assert!(!feed.push(events(10_000..10_003)), "only one of the three events fits");
        feed.end(Failure::Unavailable(Unavailable::Closed));
        for revision in 1..=10_000 {
            assert!(matches!(feed.next().await, Some(Ok(event)) if event.revision == revision));
        }
        let unread = Failure::Unavailable(Unavailable::Unread { limit: 10_000 });
        assert_eq!(feed.next().await, Some(Err(unread)));
        assert_eq!(feed.next().await, None);
        assert_eq!(feed.next().await, None);
    }
}
