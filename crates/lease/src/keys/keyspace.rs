//! The keys of one namespace, and their history.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use super::entry::{Bytes, Entry, KeyChange};
use crate::{
    KEY_BYTES_RESERVE, KEY_HISTORY_BYTES_MAX, KEY_HISTORY_MAX, KEYS_RESERVE, KEYSPACE_BYTES_MAX,
    KEYSPACE_KEYS_MAX, Token,
};

/// The keys of one namespace.
#[derive(Clone, Debug)]
pub(crate) struct Keyspace {
    /// The revision of the newest change, or the floor.
    pub(crate) revision: i64,
    /// The history has every change from this revision on (`floor <= first <= revision`).
    pub(crate) first: i64,
    pub(crate) entries: BTreeMap<Bytes, Arc<Entry>>,
    /// The newest changes, oldest first. A write during a snapshot copies this buffer. With the
    /// changes inline, it would have 10 MiB, and its copies would fragment the heap for hours.
    pub(crate) history: VecDeque<Arc<KeyChange>>,
    /// The keys that have a lease, by its grant.
    by_token: BTreeSet<(Token, Bytes)>,
    /// The size of `entries`.
    pub(crate) bytes: usize,
    /// The size of `history`.
    history_bytes: usize,
}

impl Keyspace {
    /// A keyspace without keys or history.
    pub(crate) const fn new(revision: i64) -> Keyspace {
        Keyspace {
            revision,
            first: revision,
            entries: BTreeMap::new(),
            history: VecDeque::new(),
            by_token: BTreeSet::new(),
            bytes: 0,
            history_bytes: 0,
        }
    }

    /// The keys that end with the grant, in order.
    pub(crate) fn keys_of(&self, token: Token) -> impl Iterator<Item = &Bytes> + use<'_> {
        let from = self.by_token.range((token, Bytes::default())..);
        from.take_while(move |(of, _)| *of == token).map(|(_, key)| key)
    }

    /// The changes from `revision` on, oldest first.
    pub(crate) fn changes_from(&self, revision: i64) -> impl ExactSizeIterator<Item = &KeyChange> {
        let start = self.history.partition_point(|change| change.revision < revision);
        self.history.range(start..).map(Arc::as_ref)
    }

    /// Whether `changes` grow neither the keys nor their bytes beyond the limits.
    pub(crate) fn has_room(&self, changes: &[KeyChange], with_reserve: bool) -> bool {
        let (mut keys, mut bytes) = (self.entries.len(), self.bytes);
        for change in changes {
            if let Some(entry) = &change.after {
                (keys, bytes) = (keys + 1, bytes + entry.size());
            }
            if let Some(entry) = &change.before {
                (keys, bytes) = (keys - 1, bytes - entry.size());
            }
        }
        let (keys_max, bytes_max) = limits(with_reserve);
        keys <= keys_max.max(self.entries.len()) && bytes <= bytes_max.max(self.bytes)
    }

    /// Applies the changes of the next revision.
    pub(crate) fn commit(&mut self, changes: &[KeyChange]) {
        self.revision += 1;
        for change in changes {
            debug_assert_eq!(change.revision, self.revision);
            if let Some(entry) = self.entries.remove(&change.key) {
                self.bytes -= entry.size();
                if let Some(lease) = entry.lease {
                    self.by_token.remove(&(lease.token, change.key.clone()));
                }
            }
            if let Some(entry) = &change.after {
                self.insert(Arc::clone(entry));
            }
            self.history_bytes += change.size();
            self.history.push_back(Arc::new(change.clone()));
        }
        while self.is_history_too_long() {
            self.drop_oldest_revision();
        }
    }

    /// Adds an entry for a key that does not exist.
    pub(crate) fn insert(&mut self, entry: Arc<Entry>) {
        self.bytes += entry.size();
        if let Some(lease) = entry.lease {
            self.by_token.insert((lease.token, entry.key.clone()));
        }
        self.entries.insert(entry.key.clone(), entry);
    }

    /// Adds a change that is older than all others.
    pub(crate) fn prepend(&mut self, change: KeyChange) {
        self.history_bytes += change.size();
        self.history.push_front(Arc::new(change));
    }

    /// The newest revision is kept, however large it is.
    fn is_history_too_long(&self) -> bool {
        (self.history.len() > KEY_HISTORY_MAX || self.history_bytes > KEY_HISTORY_BYTES_MAX)
            && self.history.front().is_some_and(|oldest| oldest.revision < self.revision)
    }

    fn drop_oldest_revision(&mut self) {
        let Some(oldest) = self.history.front().map(|change| change.revision) else { return };
        while let Some(change) = self.history.pop_front_if(|change| change.revision == oldest) {
            self.history_bytes -= change.size();
        }
        self.first = oldest + 1;
    }

    /// Continues at `revision`, without a history.
    pub(crate) fn restart_at(&mut self, revision: i64) {
        (self.revision, self.first) = (revision, revision);
        (self.history, self.history_bytes) = (VecDeque::new(), 0);
    }

    /// Checks the invariants that need no grant. The error names the first that is violated.
    pub(crate) fn check(&self, floor: i64, start: i64, with_reserve: bool) -> Result<(), &'static str> {
        let require = |holds: bool, fault| if holds { Ok(()) } else { Err(fault) };
        require(floor <= self.first && self.first <= self.revision, "has revisions out of order")?;
        let (keys_max, bytes_max) = limits(with_reserve);
        let fits = self.entries.len() <= keys_max && self.bytes <= bytes_max;
        require(fits && !self.is_history_too_long(), "exceeds a limit")?;
        let entries = || self.entries.values();
        require(entries().all(|entry| is_as_of(entry, self.revision)), "has an entry with wrong revisions")?;
        require(entries().map(|entry| entry.size()).sum::<usize>() == self.bytes, "has a wrong size")?;
        let leased = entries().filter_map(|entry| Some((entry.lease?.token, entry.key.clone())));
        require(leased.collect::<BTreeSet<_>>() == self.by_token, "has a stale index of leases")?;
        // The revision at which the keyspace began has no change, and every later one has.
        let skips_first = self.history.front().is_some_and(|oldest| oldest.revision > self.first);
        let began_at_first = self.first == floor || (self.first <= start && skips_first);
        let mut next = self.first + i64::from(began_at_first);
        for (at, change) in self.history.iter().enumerate() {
            let continues = at > 0 && change.revision == next - 1;
            require((continues || change.revision == next) && is_valid(change), "has an invalid change")?;
            next = change.revision + 1;
        }
        require(next == self.revision + 1, "has a history that ends early")?;
        let size: usize = self.history.iter().map(|change| change.size()).sum();
        require(size == self.history_bytes, "has a wrong size of its history")
    }
}

/// The most keys and bytes of a keyspace.
fn limits(with_reserve: bool) -> (usize, usize) {
    if with_reserve {
        (KEYSPACE_KEYS_MAX + KEYS_RESERVE.size, KEYSPACE_BYTES_MAX + KEY_BYTES_RESERVE.size)
    } else {
        (KEYSPACE_KEYS_MAX, KEYSPACE_BYTES_MAX)
    }
}

/// Whether a keyspace at `revision` can have this entry.
fn is_as_of(entry: &Entry, revision: i64) -> bool {
    let Entry { create_revision, mod_revision, version, .. } = *entry;
    (1..=mod_revision).contains(&create_revision)
        && mod_revision <= revision
        && (1..=mod_revision - create_revision + 1).contains(&version)
}

fn is_valid(change: &KeyChange) -> bool {
    (change.before.is_some() || change.after.is_some())
        && change.before.as_ref().is_none_or(|entry| is_as_of(entry, change.revision - 1))
        && change.after.as_ref().is_none_or(|entry| entry.mod_revision == change.revision)
}
