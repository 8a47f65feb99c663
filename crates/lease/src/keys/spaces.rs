//! All keyspaces of a table.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::entry::KeyChange;
use super::keyspace::Keyspace;
use crate::{KEYSPACES_MAX, Namespace, REVISION_BITS_PER_EPOCH, Token};

/// The keyspaces. A clone shares them until the next write.
#[derive(Clone, Debug)]
pub(crate) struct Keys {
    /// Zero below [`KEYS_SINCE`](crate::KEYS_SINCE).
    floor: i64,
    /// Stands for every missing keyspace. Its revision is the start (`floor <= start`).
    empty: Keyspace,
    pub(crate) spaces: BTreeMap<Namespace, Arc<Keyspace>>,
}

impl Default for Keys {
    fn default() -> Keys {
        Keys::new(0, 0)
    }
}

impl Keys {
    pub(crate) fn new(floor: i64, start: i64) -> Keys {
        Keys { floor, empty: Keyspace::new(start), spaces: BTreeMap::new() }
    }

    pub(crate) fn floor(&self) -> i64 {
        self.floor
    }

    pub(crate) fn start(&self) -> i64 {
        self.empty.revision
    }

    pub(crate) fn get(&self, namespace: &Namespace) -> &Keyspace {
        self.spaces.get(namespace).map_or(&self.empty, |space| space)
    }

    /// Whether the keyspace exists, or may be created.
    pub(crate) fn has_room_for(&self, namespace: &Namespace) -> bool {
        self.spaces.len() < KEYSPACES_MAX || self.spaces.contains_key(namespace)
    }

    /// Removes a keyspace. The start moves above its revisions, so that none repeats, and a watch
    /// that has missed its last change fails as compacted.
    pub(crate) fn remove(&mut self, namespace: &Namespace) {
        if let Some(space) = self.spaces.remove(namespace) {
            self.empty.restart_at(self.start().max(space.revision + 1));
        }
    }

    /// Applies the changes of the keyspace's next revision, and appends them to `changed`.
    pub(crate) fn commit(
        &mut self,
        namespace: &Namespace,
        changes: Vec<KeyChange>,
        changed: &mut Vec<(Namespace, KeyChange)>,
    ) {
        let space = self.spaces.entry(namespace.clone()).or_insert_with(|| Arc::new(self.empty.clone()));
        Arc::make_mut(space).commit(&changes);
        changed.extend(changes.into_iter().map(|change| (namespace.clone(), change)));
    }

    /// Deletes the keys of a grant that has ended, in one revision.
    pub(crate) fn end_grant(
        &mut self,
        namespace: &Namespace,
        token: Token,
        changed: &mut Vec<(Namespace, KeyChange)>,
    ) {
        let Some(space) = self.spaces.get(namespace) else { return };
        let deletion = |key: &Arc<[u8]>| KeyChange {
            revision: space.revision + 1,
            key: key.clone(),
            before: space.entries.get(key).cloned(),
            after: None,
        };
        let changes: Vec<_> = space.keys_of(token).map(deletion).collect();
        if !changes.is_empty() {
            self.commit(namespace, changes, changed);
        }
    }

    /// Drops the histories, but still claims to have them. Only a planted bug does this.
    pub(crate) fn forget_histories(&mut self) {
        for space in self.spaces.values_mut().map(Arc::make_mut) {
            let first = space.first;
            space.restart_at(space.revision);
            space.first = first;
        }
    }

    /// Continues every keyspace at the first revision of `epoch`, or above all its revisions.
    pub(crate) fn raise_floor(&mut self, epoch: u32) {
        let newest = self.spaces.values().map(|space| space.revision).fold(self.start(), i64::max);
        // The gap makes a watch fail as compacted, even if it has seen the newest revision.
        let above = if newest == 0 { 1 } else { newest + 2 };
        let floor = (i64::from(epoch) << REVISION_BITS_PER_EPOCH).max(above);
        self.floor = floor;
        self.empty.restart_at(floor);
        self.spaces.values_mut().for_each(|space| Arc::make_mut(space).restart_at(floor));
    }
}
