//! What readers see of a keyspace: its figures, and the changes for watches.

use super::entry::{Bytes, KeyChange, KeyRange};
use super::keyspace::Keyspace;
use crate::{REVISION_BITS_PER_EPOCH, Token};

/// A page ends with the revision in which it has scanned this many changes.
const PAGE_SCANS_MAX: usize = 4_096;
/// A page ends with the revision in which its changes reach this size. Clients accept 4 MiB.
const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// A keyspace as readers see it.
#[derive(Clone, Copy, Debug)]
pub struct KeyspaceView<'a> {
    pub(crate) space: &'a Keyspace,
    pub(crate) floor: i64,
}

/// Some changes of a watched range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangePage {
    /// The changes, oldest first. A revision is never split.
    pub changes: Vec<KeyChange>,
    /// The revision at which the next page starts.
    pub next: i64,
}

impl<'a> KeyspaceView<'a> {
    /// The newest revision.
    pub fn revision(self) -> i64 {
        self.space.revision
    }

    /// The oldest revision that can be read or watched.
    pub fn first(self) -> i64 {
        self.space.first
    }

    /// The number of keys.
    pub fn len(self) -> usize {
        self.space.entries.len()
    }

    /// Whether it has no keys.
    pub fn is_empty(self) -> bool {
        self.space.entries.is_empty()
    }

    /// The bytes of all keys and values.
    pub fn bytes(self) -> usize {
        self.space.bytes
    }

    /// The keys that end with the grant, in order.
    pub fn keys_of(self, token: Token) -> impl Iterator<Item = &'a Bytes> {
        self.space.keys_of(token)
    }

    /// About `limit` changes of `keys`, from revision `start` on. Returns `None` if the history may
    /// have dropped one of them.
    pub fn changes(self, keys: &KeyRange, start: i64, limit: usize) -> Option<ChangePage> {
        if start < self.space.first && !self.is_unchanged(keys, start) {
            return None;
        }
        let (mut changes, mut bytes, mut last) = (Vec::new(), 0, None);
        for (scanned, change) in self.space.changes_from(start).enumerate() {
            let is_full = changes.len() >= limit || bytes >= PAGE_BYTES_MAX || scanned >= PAGE_SCANS_MAX;
            if last.replace(change.revision).is_some_and(|last| is_full && last < change.revision) {
                return Some(ChangePage { changes, next: change.revision });
            }
            if keys.contains(&change.key) {
                bytes += change.size();
                changes.push(change.clone());
            }
        }
        Some(ChangePage { changes, next: start.max(self.space.revision + 1) })
    }

    /// Whether `keys` is one key that existed without a change from `start` until the history
    /// begins. A client that has waited long for a lock can then resume its watch.
    fn is_unchanged(self, keys: &KeyRange, start: i64) -> bool {
        keys.is_one() && self.has_survived(keys, start) && {
            let oldest = self.space.history.iter().find(|change| change.key == keys.key);
            let entry = oldest.map_or_else(|| self.space.entries.get(&keys.key), |it| it.before.as_ref());
            entry.is_some_and(|entry| entry.mod_revision < start)
        }
    }

    /// Whether `revision` provably was not lost in a recovery. A recovery loses only the end of an
    /// epoch, so a key that was written at or after `revision` in the same epoch is a proof.
    fn has_survived(self, keys: &KeyRange, revision: i64) -> bool {
        revision > self.floor || {
            let next_epoch = ((revision >> REVISION_BITS_PER_EPOCH) + 1) << REVISION_BITS_PER_EPOCH;
            let proofs = revision..next_epoch.min(self.floor);
            // This runs under the table's lock. The waiters of a lock are next to the watched key.
            let before = self.space.entries.range(..keys.key.clone()).rev().take(PAGE_SCANS_MAX);
            let after = self.space.entries.range(keys.key.clone()..).take(PAGE_SCANS_MAX);
            before.chain(after).any(|(_, entry)| proofs.contains(&entry.mod_revision))
        }
    }
}
