//! The tables of the simulated database, and the changes that its standby replays.

use std::collections::BTreeMap;
use std::time::Duration;

use replica::postgres::{
    DELETE_ENTRIES_MAX, Entry, EntryId, FOLLOW_ENTRIES_MAX, Registration, Server, Snapshot,
};

/// The committed rows of one database server.
#[derive(Clone)]
pub(super) struct Tables {
    pub(super) log: BTreeMap<u64, Entry>,
    /// Keyed by the index of the last entry.
    pub(super) snapshots: BTreeMap<u64, Snapshot>,
    pub(super) parts: BTreeMap<(u128, u32), Vec<u8>>,
    /// Each server, and the true time of its last registration.
    servers: BTreeMap<u64, (Server, u64)>,
}

/// A statement that writes. It has the same effect on equal tables.
#[derive(Clone)]
pub(super) enum Change {
    Append(Entry),
    Register(Server, u64),
    Unregister(u64),
    WritePart(u128, u32, Vec<u8>),
    Publish(Snapshot),
    DeleteOldSnapshots,
    DeleteEntries { below: u64 },
}

impl Tables {
    pub(super) fn new() -> Tables {
        Tables {
            log: BTreeMap::from([(0, Entry::default())]),
            snapshots: BTreeMap::new(),
            parts: BTreeMap::new(),
            servers: BTreeMap::new(),
        }
    }

    pub(super) fn contains(&self, id: EntryId) -> bool {
        self.log.get(&id.index).is_some_and(|entry| entry.id == id)
    }

    pub(super) fn last_index(&self) -> u64 {
        self.log.last_key_value().map_or(0, |(index, _)| *index)
    }

    pub(super) fn follow(&self, from: u64) -> Vec<Entry> {
        self.log.range(from..).take(FOLLOW_ENTRIES_MAX).map(|(_, entry)| entry.clone()).collect()
    }

    pub(super) fn newest_snapshot(&self) -> Option<Snapshot> {
        self.snapshots.values().next_back().copied()
    }

    pub(super) fn servers(&self, now: u64) -> Vec<Registration> {
        let row = |(server, seen): &(Server, u64)| Registration {
            server: server.clone(),
            seen_ago: Duration::from_nanos(now - seen),
        };
        self.servers.values().map(row).collect()
    }

    /// Whether a new server finds everything that it needs to rebuild the state.
    pub(super) fn is_loadable(&self) -> bool {
        self.newest_snapshot().map_or(self.log.contains_key(&0), |snapshot| self.is_complete(snapshot))
    }

    fn is_complete(&self, snapshot: Snapshot) -> bool {
        self.contains(snapshot.last)
            && (0..snapshot.parts).all(|part| self.parts.contains_key(&(snapshot.id, part)))
    }

    /// Returns the number of rows that the change has inserted or deleted.
    pub(super) fn apply(&mut self, change: Change) -> u64 {
        let before = self.rows();
        match change {
            Change::Append(entry) => drop(self.log.insert(entry.id.index, entry)),
            Change::Register(server, seen) => drop(self.servers.insert(server.id, (server, seen))),
            Change::Unregister(id) => drop(self.servers.remove(&id)),
            Change::WritePart(id, part, bytes) => drop(self.parts.insert((id, part), bytes)),
            Change::Publish(snapshot) => {
                if self.is_complete(snapshot) {
                    self.snapshots.entry(snapshot.last.index).or_insert(snapshot);
                }
            }
            Change::DeleteOldSnapshots => {
                while self.snapshots.len() > 2 {
                    self.snapshots.pop_first();
                }
                let lowest = self.snapshots.values().map(|snapshot| snapshot.id).min().unwrap_or(0);
                self.parts = self.parts.split_off(&(lowest, 0));
            }
            Change::DeleteEntries { below } => {
                let covered = self.snapshots.keys().next().copied().unwrap_or(0);
                let first = self.log.keys().next().copied().unwrap_or(0);
                self.log = self.log.split_off(&below.min(covered).min(first + DELETE_ENTRIES_MAX));
            }
        }
        self.rows().abs_diff(before) as u64
    }

    fn rows(&self) -> usize {
        self.log.len() + self.snapshots.len() + self.parts.len() + self.servers.len()
    }
}
