//! Admits [name prefixes](crate::name_prefix) that use little to the *reserve* above a full limit.
//!
//! Nothing is counted by name prefix. These checks run only at a full limit, and each counts in an
//! ordered index, up to one name prefix's share.

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};

use crate::keys::{KeyChange, Keyspace};
use crate::name_prefix::{NamePrefixes, stem};
use crate::{
    JOBS_RESERVE, KEY_BYTES_RESERVE, KEYS_RESERVE, Key, LEASES_MAX_DEFAULT, LEASES_RESERVE, Namespace,
    RESERVE_SINCE, Table,
};

impl Table {
    pub(crate) fn has_reserves(&self) -> bool {
        self.settings.cluster_version >= RESERVE_SINCE
    }

    pub(crate) fn name_prefixes(&self) -> &NamePrefixes {
        self.name_prefixes.get_or_init(|| NamePrefixes::new(&self.settings))
    }

    /// The prefix of the names that share a reserve with `key`.
    pub fn application(&self, key: &Key) -> String {
        self.name_prefixes().of(&key.namespace, key.name.as_str())
    }

    /// The reserve above `leases_max`. A limit that an operator has set has none.
    pub(crate) fn lease_reserve(&self, leases_max: u64) -> u64 {
        if self.has_reserves() && leases_max == LEASES_MAX_DEFAULT { LEASES_RESERVE.size as u64 } else { 0 }
    }

    /// Whether the name prefix of `key` is below its share. Names in the history count too, because
    /// the index can then count without visiting each record.
    pub(crate) fn has_few_leases(&self, key: &Key) -> bool {
        let prefix = self.application(key);
        let space = self.spaces.find(&key.namespace);
        space.is_none_or(|space| space.names.has_fewer(&prefix, LEASES_RESERVE.share, &self.slab))
    }

    /// Whether the name prefix of the job `name` is below its share.
    pub(crate) fn has_few_jobs(&self, namespace: &Namespace, name: &str) -> bool {
        let prefix = self.name_prefixes().of(namespace, name);
        self.jobs.names(namespace, &prefix).nth(JOBS_RESERVE.share - 1).is_none()
    }

    /// Whether the limits of `space`, or their reserves, allow `changes`.
    pub(crate) fn has_room_for_keys(&self, space: &Keyspace, changes: &[KeyChange]) -> bool {
        space.has_room(changes, false)
            || (self.has_reserves() && space.has_room(changes, true) && stay_within_shares(space, changes))
    }
}

/// Whether each name prefix that puts a key has at most its share afterwards.
fn stay_within_shares(space: &Keyspace, changes: &[KeyChange]) -> bool {
    let mut added: BTreeMap<&[u8], (usize, usize)> = BTreeMap::new();
    for change in changes {
        let Some(after) = &change.after else { continue };
        let (keys, bytes) = added.entry(stem(&change.key)).or_default();
        *keys += usize::from(change.before.is_none());
        *bytes += after.size().saturating_sub(change.before.as_ref().map_or(0, |entry| entry.size()));
    }
    added.into_iter().all(|(prefix, (mut keys, mut bytes))| {
        let entries = space.entries.range::<[u8], _>((Included(prefix), Unbounded));
        for (_, entry) in entries.take_while(|(key, _)| key.starts_with(prefix)).take(KEYS_RESERVE.share + 1)
        {
            keys += 1;
            bytes += entry.size();
        }
        keys <= KEYS_RESERVE.share && bytes <= KEY_BYTES_RESERVE.share
    })
}

#[cfg(test)]
mod tests;
