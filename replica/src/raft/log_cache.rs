//! Caches all unpurged log entries in memory: the newest decoded, the older ones encoded.
//!
//! ```text
//!     purged │ bytes  bytes  bytes … │ entry  entry … entry │ the next
//!            first                    └──── at most 64 ─────┘
//! ```
//!
//! Applying and replicating normally read only the newest entries, and share them without copying.
//! The older entries, back to the last snapshot, serve lagging members. An extend takes 26 bytes
//! encoded and 112 decoded.

use std::collections::VecDeque;
use std::io;
use std::ops::{Bound, Range, RangeBounds};

use crate::codec::{decode_payload, encode_payload};
use crate::raft_types::{Entry, LogId};

/// The number of entries kept decoded. It exceeds the number in flight to an up-to-date member.
const DECODED_MAX: usize = 64;

/// A contiguous range of entries.
#[derive(Default)]
pub(super) struct LogCache {
    encoded: VecDeque<(LogId, Box<[u8]>)>,
    decoded: VecDeque<Entry>,
}

impl LogCache {
    pub(super) fn len(&self) -> usize {
        self.encoded.len() + self.decoded.len()
    }

    pub(super) fn last(&self) -> Option<LogId> {
        self.decoded.back().map(|entry| entry.log_id).or(self.encoded.back().map(|(id, _)| *id))
    }

    pub(super) fn push(&mut self, entry: Entry) {
        self.decoded.push_back(entry);
        if self.decoded.len() > DECODED_MAX
            && let Some(Entry { log_id, payload }) = self.decoded.pop_front()
        {
            let mut bytes = Vec::new();
            encode_payload(&payload, &mut bytes);
            self.encoded.push_back((log_id, bytes.into()));
        }
    }

    /// Forgets all but the first `count`.
    pub(super) fn truncate(&mut self, count: usize) {
        self.decoded.truncate(count.saturating_sub(self.encoded.len()));
        self.encoded.truncate(count);
    }

    /// Forgets the first `count`.
    pub(super) fn forget(&mut self, count: usize) {
        let encoded = count.min(self.encoded.len());
        self.encoded.drain(..encoded);
        self.decoded.drain(..(count - encoded).min(self.decoded.len()));
    }

    /// The entry at offset `at`.
    ///
    /// # Errors
    /// The entry cannot be decoded. That is a bug, because this process encoded it.
    pub(super) fn get(&self, at: usize) -> io::Result<Option<Entry>> {
        let Some((log_id, bytes)) = self.encoded.get(at) else {
            return Ok(self.decoded.get(at.wrapping_sub(self.encoded.len())).cloned());
        };
        let payload = decode_payload(bytes).map_err(io::Error::other)?;
        Ok(Some(Entry { log_id: *log_id, payload }))
    }

    /// Returns the first entries of `range`. Decodes at most `bytes` bytes, but always returns at
    /// least one entry. `first` is the index of the oldest cached entry.
    ///
    /// # Errors
    /// As [`LogCache::get`].
    pub(super) fn piece(&self, first: u64, range: Range<u64>, bytes: usize) -> io::Result<Vec<Entry>> {
        let start = range.start.max(first);
        let from = (start - first) as usize;
        let mut sizes = self.encoded.iter().skip(from).map(|(_, bytes)| bytes.len());
        let mut left = bytes;
        let read = sizes.position(|size| {
            let full = left < size;
            left = left.saturating_sub(size);
            full
        });
        // Decoded entries are shared, and do not count against the limit.
        let most = read.map_or(u64::MAX, |count| count.max(1) as u64);
        self.range(first, start..range.end.min(start.saturating_add(most)))
    }

    /// The cached entries in `range`. `first` is the index of the oldest cached entry.
    pub(super) fn range(&self, first: u64, range: impl RangeBounds<u64>) -> io::Result<Vec<Entry>> {
        let from = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let to = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        let place = |index: u64| (index.saturating_sub(first) as usize).min(self.len());
        (place(from)..place(to)).filter_map(|at| self.get(at).transpose()).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use lease::{Batch, Command, Request, Time, Token, Ttl};
    use openraft::EntryPayload;

    use super::*;
    use crate::raft_types::{CommittedLeaderId, Data};

    fn entry(index: u64) -> Entry {
        let command = Command::Extend { token: Token::from_u64(index), ttl: Ttl::from_millis(1_000) };
        let requests = vec![Request { not_after: None, command }];
        let batch = Batch { term: 1, stamp: Time::from_nanos(index), sweep: 0, requests };
        let log_id = LogId::new(CommittedLeaderId::new(1), index);
        Entry { log_id, payload: EntryPayload::Normal(Data(Arc::new(batch))) }
    }

    fn cache(count: u64) -> LogCache {
        let mut cache = LogCache::default();
        (0..count).for_each(|index| cache.push(entry(index)));
        cache
    }

    fn indexes(cache: &LogCache, first: u64, range: impl RangeBounds<u64>) -> Vec<u64> {
        let entries = cache.range(first, range).unwrap();
        entries.iter().for_each(|it| assert_eq!(*it, entry(it.log_id.index), "the entry is unchanged"));
        entries.iter().map(|entry| entry.log_id.index).collect()
    }

    #[test]
    fn encoded_and_decoded_entries_read_alike() {
        let cache = cache(200);
        assert_eq!((cache.encoded.len(), cache.decoded.len()), (200 - DECODED_MAX, DECODED_MAX));
        assert_eq!(indexes(&cache, 0, ..), (0..200).collect::<Vec<_>>());
        assert_eq!(indexes(&cache, 0, 130..=140), (130..=140).collect::<Vec<_>>());
        assert_eq!(indexes(&cache, 0, 198..), [198, 199]);
        assert!(indexes(&cache, 0, 200..).is_empty());
    }

    #[test]
    fn limited_read_is_bounded_and_never_empty() {
        let cache = cache(200);
        let size = cache.encoded[0].1.len();
        let piece = |range: Range<u64>, bytes| {
            let entries = cache.piece(0, range, bytes).unwrap();
            entries.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>()
        };
        assert_eq!(piece(0..200, 0), [0]);
        assert_eq!(piece(3..200, 1), [3]);
        assert_eq!(piece(3..200, 4 * size), [3, 4, 5, 6]);
        assert_eq!(piece(3..5, 4 * size), [3, 4]);
        assert_eq!(piece(134..200, 2 * size), (134..200).collect::<Vec<_>>(), "decoded entries do not count");
        assert_eq!(piece(150..160, 0), (150..160).collect::<Vec<_>>());
        let mut purged = cache;
        purged.forget(100);
        let entries = purged.piece(100, 0..200, 0).unwrap();
        assert_eq!(entries.iter().map(|entry| entry.log_id.index).collect::<Vec<_>>(), [100]);
    }

    #[test]
    fn purge_and_truncate_cover_both_parts() {
        for purged in [0, 3, 136, 150, 200] {
            for left in [0, 1, 100, 170] {
                let mut cache = cache(200);
                cache.forget(purged);
                let count = left.min(200 - purged);
                cache.truncate(count);
                let end = (purged + count) as u64;
                assert_eq!(indexes(&cache, purged as u64, ..), (purged as u64..end).collect::<Vec<_>>());
                assert_eq!(cache.last().map(|id| id.index), (count > 0).then(|| end - 1));
                cache.push(entry(end));
                assert_eq!(cache.len(), count + 1);
            }
        }
    }
}
