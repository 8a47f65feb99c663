//! A watch of keys that resumes at another member when its stream ends, as Go's client does.

use std::sync::Arc;

use lease::keys::{KeyChange, KeyRange};
use openraft_rt::{AsyncRuntime as _, Select2};
use replica::{Handle, KeyPage, KeyWatchError};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::port;
use crate::cluster_sim::checker::{self, keys::observe};
use crate::cluster_sim::cluster::Cluster;
use crate::cluster_sim::executor::{sleep, spawn_in, with_rng};
use crate::cluster_sim::runtime::SimRuntime;
use crate::counters::Counter;
use crate::invariants::Observation;
use crate::rng::MILLI;
use crate::workload::etcd_namespace;

type Message = Result<KeyPage, KeyWatchError>;

/// How often a member checks whether it must end a stream.
const HEALTH_INTERVAL: u64 = 250 * MILLI;

pub(super) struct Watch {
    keys: KeyRange,
    /// The first revision that it has not seen.
    pub(super) next: i64,
    stream: Option<UnboundedReceiver<Message>>,
}

impl Watch {
    pub(super) fn new(keys: KeyRange, start: i64) -> Watch {
        Watch { keys, next: start, stream: None }
    }

    /// Closes the stream. The next page comes from a new one.
    pub(super) fn disconnect(&mut self) {
        self.stream = None;
    }

    /// Waits for the next page. Returns `None` if the history was compacted, and then continues at
    /// its first revision.
    pub(super) async fn page(&mut self, cluster: &Cluster) -> Option<Vec<KeyChange>> {
        loop {
            let stream = self.stream.get_or_insert_with(|| open(cluster, self.keys.clone(), self.next));
            match stream.recv().await {
                Some(Ok(page)) => return Some(self.advance(page)),
                Some(Err(KeyWatchError::Compacted { first, .. })) => {
                    checker::count(Counter::KeyWatchCompacted);
                    observe(Observation::Compacted { revision: self.next, first: Some(first) });
                    (self.next, self.stream) = (first, None);
                    return None;
                }
                Some(Err(KeyWatchError::Unavailable(_))) | None => {
                    checker::count(Counter::KeyWatchResumed);
                    self.disconnect();
                    sleep(100 * MILLI).await;
                }
            }
        }
    }

    fn advance(&mut self, KeyPage { changes, revision, more }: KeyPage) -> Vec<KeyChange> {
        let last = if more { changes.last().map_or(0, |change| change.revision) } else { revision };
        checker::add(Counter::KeyChangeWatched, changes.len() as u64);
        let (keys, revisions) = (self.keys.clone(), self.next..=last);
        observe(Observation::Watched { keys, revisions, changes: changes.clone() });
        self.next = self.next.max(last + 1);
        changes
    }
}

fn open(cluster: &Cluster, keys: KeyRange, start: i64) -> UnboundedReceiver<Message> {
    let (sender, stream) = unbounded_channel();
    if let Some((incarnation, handle)) = port::pick_member(cluster) {
        spawn_in(incarnation, serve(handle, keys, start, sender));
    }
    stream
}

/// The member's side. An idle watch pulls only after it is woken, so a lost wake stalls it.
async fn serve(handle: Handle, keys: KeyRange, start: i64, stream: UnboundedSender<Message>) {
    let (woken, limit) = (Arc::new(Notify::new()), with_rng(|it| it.pick(&[1, 3, 1_000])));
    let waker = Arc::clone(&woken);
    let wake = Arc::new(move || waker.notify_one());
    let Ok((watch, _)) = handle.watch_keys(etcd_namespace(), keys, start, wake) else { return };
    let mut has_more = true;
    while handle.status().serving && !stream.is_closed() {
        if has_more {
            let page = handle.pull_keys(watch, limit);
            has_more = page.as_ref().is_ok_and(|page| page.more);
            let has_ended = page.is_err();
            if stream.send(page).is_err() || has_ended {
                break;
            }
        } else {
            let event = SimRuntime::select2(Box::pin(woken.notified()), sleep(HEALTH_INTERVAL)).await;
            has_more = matches!(event, Select2::First(()));
        }
    }
    handle.unwatch_keys(watch);
}
