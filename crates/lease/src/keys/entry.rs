//! A stored key, its changes, and ranges of keys.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use crate::Token;

/// A key or a value.
pub type Bytes = Arc<[u8]>;

/// A key with its value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The key.
    pub key: Bytes,
    /// The value.
    pub value: Bytes,
    /// The revision that created the key. It is the fencing token of an etcd lock.
    pub create_revision: i64,
    /// The revision of the last put.
    pub mod_revision: i64,
    /// The number of puts since the key was created.
    pub version: i64,
    /// The lease with which the key ends.
    pub lease: Option<LeaseRef>,
}

impl Entry {
    /// The bytes that count towards the limits.
    pub(crate) fn size(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

/// An etcd lease, and the grant that stands for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRef {
    /// The id that clients see.
    pub id: i64,
    /// The grant's token.
    pub token: Token,
}

/// A put or a deletion of one key. At least one of `before` and `after` is set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyChange {
    /// The revision that made the change.
    pub revision: i64,
    /// The key.
    pub key: Bytes,
    /// The earlier entry, unless the change created the key.
    pub before: Option<Arc<Entry>>,
    /// The new entry, unless the change deleted the key.
    pub after: Option<Arc<Entry>>,
}

impl KeyChange {
    /// The bytes that count towards the history's limit.
    pub(crate) fn size(&self) -> usize {
        self.before.iter().chain(&self.after).map(|entry| entry.size()).sum()
    }
}

/// One key, or the keys from `key` up to but not including `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRange {
    /// The first key.
    pub key: Bytes,
    /// Empty for one key. A single zero byte means that the range has no end.
    pub end: Bytes,
}

impl KeyRange {
    /// The range of one key.
    pub fn one(key: impl Into<Bytes>) -> KeyRange {
        KeyRange { key: key.into(), end: Bytes::default() }
    }

    /// The range of all keys that start with `prefix`.
    pub fn prefix(prefix: impl Into<Bytes>) -> KeyRange {
        let key: Bytes = prefix.into();
        let end = match key.iter().rposition(|byte| *byte < u8::MAX) {
            Some(last) => [&key[..last], &[key[last] + 1]].concat(),
            None => vec![0],
        };
        KeyRange { key, end: end.into() }
    }

    /// Whether this is one key, and not a range.
    pub fn is_one(&self) -> bool {
        self.end.is_empty()
    }

    /// Whether `key` is in the range.
    pub fn contains(&self, key: &[u8]) -> bool {
        match *self.end {
            [] => *key == *self.key,
            [0] => *key >= *self.key,
            _ => *key >= *self.key && *key < *self.end,
        }
    }

    /// The items of `map` in the range, in order.
    pub(crate) fn select<'a, V>(
        &self,
        map: &'a BTreeMap<Bytes, V>,
    ) -> impl Iterator<Item = (&'a Bytes, &'a V)> + use<'a, V> {
        let end = match *self.end {
            [] => Included(&*self.key),
            [0] => Unbounded,
            // A map panics if the end precedes the start.
            _ => Excluded((&*self.end).max(&self.key)),
        };
        map.range::<[u8], _>((Included(&*self.key), end))
    }
}
