//! Buffers the events of a watch until the caller reads them.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use crate::{Error, Unavailable};

/// The maximum number of unread events.
const UNREAD_MAX: usize = 10_000;

/// A bounded queue of events from the session's task to one watcher.
#[derive(Debug, Default)]
pub(crate) struct Feed {
    unread: Mutex<Buffer>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Buffer {
    events: VecDeque<api::wire::Event>,
    /// Why the watch ended. `None` once the watcher has read it.
    end: Option<Error>,
    over: bool,
}

impl Feed {
    /// Appends as many events as fit. On overflow, ends the watch and returns false.
    pub(crate) fn push(&self, events: Vec<api::wire::Event>) -> bool {
        let mut unread = self.unread();
        let room = UNREAD_MAX.saturating_sub(unread.events.len());
        let fits = events.len() <= room;
        unread.events.extend(events.into_iter().take(room));
        drop(unread);
        if !fits {
            self.end(Error::Unavailable(Unavailable::Unread { limit: UNREAD_MAX }));
        }
        self.changed.notify_one();
        fits
    }

    /// Ends the watch. Only the first reason is kept.
    pub(crate) fn end(&self, failure: Error) {
        let mut unread = self.unread();
        if !unread.over {
            (unread.over, unread.end) = (true, Some(failure));
        }
        drop(unread);
        self.changed.notify_one();
    }

    pub(crate) async fn next(&self) -> Option<Result<api::wire::Event, Error>> {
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
            self.changed.notified().await;
        }
    }

    fn unread(&self) -> MutexGuard<'_, Buffer> {
        self.unread.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(revisions: std::ops::Range<u64>) -> Vec<api::wire::Event> {
        let (namespace, name) = ("default".to_owned(), "a".to_owned());
        let what = api::wire::What::Unpinned(api::wire::EventPin { entity: "e".to_owned() });
        let event = api::wire::Event { revision: 0, namespace, name, what };
        revisions.map(|revision| api::wire::Event { revision, ..event.clone() }).collect()
    }

    #[tokio::test]
    async fn overflow_is_reported_once_after_buffered_events() {
        let feed = Feed::default();
        assert!(feed.push(events(1..10_000)));
        assert!(!feed.push(events(10_000..10_003)), "only one of the three events fits");
        feed.end(Error::Unavailable(Unavailable::Closed));
        for revision in 1..=10_000 {
            assert!(matches!(feed.next().await, Some(Ok(event)) if event.revision == revision));
        }
        let unread = Error::Unavailable(Unavailable::Unread { limit: 10_000 });
        assert_eq!(feed.next().await, Some(Err(unread)));
        assert_eq!(feed.next().await, None);
        assert_eq!(feed.next().await, None);
    }
}
