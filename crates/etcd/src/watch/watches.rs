//! The watches of one stream, and the responses that they have produced.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use lease::KEY_BYTES_MAX;
use lease::keys::KeyRange;
use replica::KeyWatchError;
use tokio::sync::mpsc::UnboundedSender;

use super::events::Events;
use crate::call::Call;
use crate::error::Error;
use crate::key_watch::KeyWatch;
use crate::service::Service;
use crate::wire::{FilterType, WatchCreateRequest, WatchResponse};

/// Watches on one stream. Go's client puts all watches of a program on one.
pub(super) const STREAM_WATCHES_MAX: usize = 65_536;
/// The id in a response that concerns no watch, or all of them.
pub(super) const NO_WATCH: i64 = -1;

/// A response before its header and events are built.
pub(super) struct Pending {
    pub(super) revision: i64,
    pub(super) response: WatchResponse,
    pub(super) events: Events,
}

struct Watch {
    position: KeyWatch,
    /// The requested start revision. Progress below it would move a resuming client back.
    start: i64,
    wants_puts: bool,
    wants_deletes: bool,
    wants_previous: bool,
    progress: Progress,
}

/// The state of a watch's periodic progress responses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Unwanted,
    /// It has had events in this period.
    Active,
    /// It has had no event in this period.
    Quiet,
    /// It gets one as soon as it has seen everything.
    Due,
}

pub(super) struct Watches {
    by_id: BTreeMap<i64, Watch>,
    /// The lowest id that the stream may choose next.
    next_id: i64,
    /// Takes the ids of the watches that need a pull.
    woken: UnboundedSender<i64>,
    /// The stream empties it before it adds the responses of another request or pull.
    pub(super) pending: VecDeque<Pending>,
}

impl Watches {
    pub(super) fn new(woken: UnboundedSender<i64>) -> Watches {
        Watches { by_id: BTreeMap::new(), next_id: 0, woken, pending: VecDeque::new() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    pub(super) fn ids(&self) -> Vec<i64> {
        self.by_id.keys().copied().collect()
    }

    /// Whether there are watches, and none of them starts after `revision`.
    pub(super) fn have_started(&self, revision: i64) -> bool {
        self.by_id.values().map(|watch| watch.start).max().is_some_and(|start| start <= revision)
    }

    pub(super) fn create<S: Service>(
        &mut self,
        call: &Call<S>,
        request: WatchCreateRequest,
    ) -> Result<(), Error> {
        let key = if request.key.is_empty() { &[0] } else { request.key.as_slice() };
        let keys = KeyRange { key: key.into(), end: request.range_end.as_slice().into() };
        if let Some(reason) = self.fault(&request, &keys) {
            self.refuse(call.revision(), reason);
            return Ok(());
        }
        let id = if request.watch_id == 0 { self.choose_id() } else { request.watch_id };
        let woken = self.woken.clone();
        let wake = Arc::new(move || {
            let _ = woken.send(id);
        });
        let (position, revision) = match KeyWatch::start(call, keys, request.start_revision, wake) {
            Ok(started) => started,
            // An error of the stream would make its client create all other watches again.
            Err(error @ Error::TooManyRequests) if !self.by_id.is_empty() => {
                self.refuse(call.revision(), error.to_string());
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let watch = Watch {
            position,
            start: request.start_revision,
            wants_puts: !request.filters.contains(&FilterType::NoPut.into()),
            wants_deletes: !request.filters.contains(&FilterType::NoDelete.into()),
            wants_previous: request.prev_kv,
            progress: if request.progress_notify { Progress::Quiet } else { Progress::Unwanted },
        };
        self.by_id.insert(id, watch);
        self.respond(revision, WatchResponse { watch_id: id, created: true, ..WatchResponse::default() });
        let _ = self.woken.send(id);
        Ok(())
    }

    /// As in etcd, an unknown id gets no response.
    pub(super) fn cancel(&mut self, id: i64, revision: i64) {
        if self.by_id.remove(&id).is_some() {
            self.respond(
                revision,
                WatchResponse { watch_id: id, canceled: true, ..WatchResponse::default() },
            );
        }
    }

    /// Pulls one page of the watch `id`, if it still exists. Returns whether it had nothing to report.
    pub(super) fn pull(&mut self, id: i64) -> Result<bool, Error> {
        let Some(watch) = self.by_id.get_mut(&id) else { return Ok(true) };
        let response = || WatchResponse { watch_id: id, ..WatchResponse::default() };
        let page = match watch.position.pull() {
            Ok(page) => page,
            Err(KeyWatchError::Compacted { first, revision }) => {
                self.by_id.remove(&id);
                self.respond(
                    revision,
                    WatchResponse { canceled: true, compact_revision: first, ..response() },
                );
                return Ok(false);
            }
            Err(KeyWatchError::Unavailable(why)) => return Err(why.into()),
        };
        let changes = page.changes.into_iter();
        let wanted =
            changes.filter(|it| if it.after.is_some() { watch.wants_puts } else { watch.wants_deletes });
        let groups = Events::group(wanted, watch.wants_previous);
        let count = groups.len();
        for (index, events) in groups.into_iter().enumerate() {
            // A client may resume after the header's revision, so it must not pass an unsent event.
            let revision =
                if index + 1 == count && !page.more { page.revision } else { events.last_revision() };
            self.pending.push_back(Pending { revision, response: response(), events });
        }
        if count > 0 && watch.progress != Progress::Unwanted {
            watch.progress = Progress::Active;
        }
        if page.more {
            let _ = self.woken.send(id);
        } else if watch.progress == Progress::Due && watch.start <= page.revision {
            watch.progress = Progress::Quiet;
            self.respond(page.revision, response());
        }
        Ok(!page.more && self.pending.is_empty())
    }

    /// Ends a period: each watch that wants progress responses, and had no event, gets one.
    pub(super) fn end_period(&mut self) {
        for (id, watch) in &mut self.by_id {
            match watch.progress {
                Progress::Unwanted => {}
                Progress::Active => watch.progress = Progress::Quiet,
                Progress::Quiet | Progress::Due => {
                    watch.progress = Progress::Due;
                    let _ = self.woken.send(*id);
                }
            }
        }
    }

    pub(super) fn respond(&mut self, revision: i64, response: WatchResponse) {
        self.pending.push_back(Pending { revision, response, events: Events::default() });
    }

    /// Why the watch cannot be created. The first three texts are etcd's.
    fn fault(&self, request: &WatchCreateRequest, keys: &KeyRange) -> Option<String> {
        let longest = keys.key.len().max(keys.end.len());
        if request.start_revision < 0 {
            Some(Error::Compacted.to_string())
        } else if !keys.is_one() && *keys.end != [0] && keys.key >= keys.end {
            Some("mvcc: watcher range is empty".to_owned())
        } else if request.watch_id != 0 && self.by_id.contains_key(&request.watch_id) {
            Some("mvcc: duplicate watch ID provided on the WatchStream".to_owned())
        } else if longest > KEY_BYTES_MAX + 1 {
            // The range that ends just after a key has one byte more.
            Some(format!("tenure: a key has {longest} bytes, and the limit is {KEY_BYTES_MAX}: shorten it"))
        } else if self.by_id.len() >= STREAM_WATCHES_MAX {
            Some(format!(
                "tenure: the stream has reached its limit of {STREAM_WATCHES_MAX} watches: open another"
            ))
        } else {
            None
        }
    }

    fn refuse(&mut self, revision: i64, cancel_reason: String) {
        let refusal =
            WatchResponse { watch_id: NO_WATCH, created: true, canceled: true, ..WatchResponse::default() };
        self.respond(revision, WatchResponse { cancel_reason, ..refusal });
    }

    fn choose_id(&mut self) -> i64 {
        while self.by_id.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }
}
