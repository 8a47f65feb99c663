//! Tracks all unpurged log entries. The newest are in memory. Of the others, only the location on
//! disk is kept.
//!
//! ```text
//!     purged │ location  location  location … │ entry  entry … entry │ the next
//!            first                             └──── at most 64 ─────┘
//! ```
//!
//! Applying and replicating normally read only the newest entries, and share them without copying.
//! The older entries serve lagging members and the replay at startup. An entry stays in memory
//! until it is synced, even if that exceeds the limits.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, OnceLock};

use openraft::EntryPayload;

use crate::codec::LogPayload;
use crate::log::{self, Location, LogId, Payload};
use crate::raft_types::{Data, Entry, log_id};

/// The number of entries kept in memory. It exceeds the number in flight to an up-to-date member.
const RECENT_ENTRIES_MAX: usize = 64;
/// The number of commands in these entries. A decoded extend takes 112 bytes.
const RECENT_COMMANDS_MAX: usize = 16 * lease::BATCH_COMMANDS_MAX;

/// An entry in memory. The cache shares it with the log's writer.
pub(super) struct RecentEntry {
    id: LogId,
    content: LogPayload,
    /// Set by the writer once the entry is synced.
    location: OnceLock<Location>,
}

impl RecentEntry {
    fn entry(&self) -> Entry {
        Entry { log_id: log_id(self.id), payload: self.content.payload.clone() }
    }

    fn commands(&self) -> usize {
        match &self.content.payload {
            EntryPayload::Normal(Data(batch)) => batch.requests.len(),
            EntryPayload::Blank | EntryPayload::Membership(_) => 0,
        }
    }
}

impl Payload for RecentEntry {
    fn encode(&self, into: &mut Vec<u8>) {
        self.content.encode(into);
    }

    fn on_synced(&self, location: Location) {
        self.location.get_or_init(|| location);
    }
}

/// A contiguous range of entries. Positions count from the oldest.
#[derive(Default)]
pub(super) struct LogCache {
    /// The entries that are only on disk.
    stored: VecDeque<log::Entry>,
    /// The entries after `stored`.
    recent: VecDeque<Arc<RecentEntry>>,
    /// The number of commands in `recent`.
    commands: usize,
}

/// Consecutive entries: first those that must be read from disk, then those from memory.
pub(super) struct Selection {
    pub(super) stored: Vec<log::Entry>,
    pub(super) recent: Vec<Entry>,
}

impl LogCache {
    pub(super) fn new(stored: VecDeque<log::Entry>) -> LogCache {
        LogCache { stored, ..LogCache::default() }
    }

    fn len(&self) -> usize {
        self.stored.len() + self.recent.len()
    }

    pub(super) fn id(&self, position: usize) -> Option<LogId> {
        match self.stored.get(position) {
            Some(entry) => Some(entry.id),
            None => self.recent.get(position - self.stored.len()).map(|entry| entry.id),
        }
    }

    pub(super) fn last(&self) -> Option<LogId> {
        self.id(self.len().checked_sub(1)?)
    }

    /// Appends an entry, and returns its payload for the writer.
    pub(super) fn push(&mut self, id: LogId, content: LogPayload) -> Arc<RecentEntry> {
        let entry = Arc::new(RecentEntry { id, content, location: OnceLock::new() });
        self.commands += entry.commands();
        self.recent.push_back(Arc::clone(&entry));
        while (self.recent.len() > RECENT_ENTRIES_MAX || self.commands > RECENT_COMMANDS_MAX)
            && let Some(oldest) = self.recent.front()
            && let Some(location) = oldest.location.get()
        {
            self.stored.push_back(log::Entry { id: oldest.id, location: *location });
            self.drop_recent(0..1);
        }
        entry
    }

    /// Forgets all but the first `count`.
    pub(super) fn truncate(&mut self, count: usize) {
        self.drop_recent(self.recent_part(count..usize::MAX));
        self.stored.truncate(count);
    }

    /// Forgets the first `count`.
    pub(super) fn forget(&mut self, count: usize) {
        self.drop_recent(self.recent_part(0..count));
        self.stored.drain(..count.min(self.stored.len()));
        // The log of an older version can have millions of entries.
        self.stored.shrink_to_fit();
    }

    /// Selects the entries at `positions`. Stops before the entries on disk exceed `bytes_max`, but
    /// never before the first entry.
    pub(super) fn select(&self, positions: Range<usize>, bytes_max: usize) -> Selection {
        let (mut stored, mut bytes) = (Vec::new(), 0);
        for entry in positions.clone().map_while(|position| self.stored.get(position)) {
            bytes += entry.location.bytes();
            if bytes > bytes_max && !stored.is_empty() {
                return Selection { stored, recent: Vec::new() };
            }
            stored.push(*entry);
        }
        Selection { stored, recent: self.recent_part(positions).map(|at| self.recent[at].entry()).collect() }
    }

    /// The indexes of `recent` that `positions` covers.
    fn recent_part(&self, positions: Range<usize>) -> Range<usize> {
        let index = |position: usize| position.saturating_sub(self.stored.len()).min(self.recent.len());
        index(positions.start)..index(positions.end)
    }

    fn drop_recent(&mut self, indexes: Range<usize>) {
        self.commands -= self.recent.drain(indexes).map(|entry| entry.commands()).sum::<usize>();
    }
}
