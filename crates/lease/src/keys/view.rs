//! A keyspace as it was at an earlier revision, or as a transaction has changed it so far.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::entry::{Bytes, Entry, KeyRange};
use super::keyspace::Keyspace;
use super::response::KeyError;

/// The entries of a keyspace, some of which an overlay replaces.
#[derive(Clone)]
pub(super) struct View<'a> {
    space: &'a Keyspace,
    /// `None` hides the key.
    overlay: BTreeMap<Bytes, Option<Arc<Entry>>>,
}

impl<'a> View<'a> {
    /// Undoes the changes after `revision`, which must be at least `space.first - 1`. The view is
    /// right only for the keys that are `wanted`.
    pub(super) fn at(space: &'a Keyspace, revision: i64, wanted: impl Fn(&[u8]) -> bool) -> View<'a> {
        let mut overlay = BTreeMap::new();
        for change in space.changes_from(revision + 1).filter(|change| wanted(&change.key)) {
            overlay.entry(change.key.clone()).or_insert_with(|| change.before.clone());
        }
        View { space, overlay }
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<&Arc<Entry>> {
        self.overlay.get(key).map_or_else(|| self.space.entries.get(key), Option::as_ref)
    }

    pub(super) fn set(&mut self, key: Bytes, entry: Option<Arc<Entry>>) {
        self.overlay.insert(key, entry);
    }

    /// The entries in `keys`, in order.
    pub(super) fn range(&self, keys: &KeyRange, visits: &mut Visits) -> Result<Vec<&Arc<Entry>>, KeyError> {
        let mut entries = Vec::new();
        for (key, entry) in keys.select(&self.space.entries) {
            visits.spend(1)?;
            if !self.overlay.contains_key(key) {
                entries.push(entry);
            }
        }
        let stored = entries.len();
        for (_, entry) in keys.select(&self.overlay) {
            if let Some(entry) = entry {
                visits.spend(1)?;
                entries.push(entry);
            }
        }
        if entries.len() > stored {
            entries.sort_by(|a, b| a.key.cmp(&b.key));
        }
        Ok(entries)
    }
}

/// How many more keys a transaction may visit.
pub(super) struct Visits(pub(super) usize);

impl Visits {
    pub(super) fn spend(&mut self, keys: usize) -> Result<(), KeyError> {
        self.0 = self.0.checked_sub(keys).ok_or(KeyError::TooManyVisits)?;
        Ok(())
    }
}
