//! Reads rows from the replica.
//!
//! The driver needs the same lock as these reads. Each read therefore copies only a few leases,
//! and the task yields between reads.

use std::collections::{BTreeMap, BTreeSet};

use lease::{EventKind, Filter, Key, Revision, Token};
use replica::Handle;
use tokio::task::yield_now;

use super::changes::{Changes, Charset, Holding, RowKey};

/// The most leases or events that are read under one hold of the replica's lock.
const CHUNK: usize = 64;
/// The leases or rows in one step of a comparison.
pub(super) const PAGE: usize = 16 * CHUNK;
/// The most events in one write.
const EVENTS_MAX: usize = 64 * CHUNK;

/// Collects the changes of one write. A later read of a lease replaces an earlier one.
pub(super) struct Source<'a> {
    pub(super) handle: &'a Handle,
    pub(super) charset: Charset,
    pub(super) changes: Changes,
}

impl Source<'_> {
    /// Adds the current state of the leases with an event after `revision`. Returns the last
    /// revision that it read, or `None` if the replica no longer has these events.
    pub(super) async fn add_events(&mut self, mut revision: Revision) -> Option<Revision> {
        let (mut keys, mut ages) = (BTreeSet::new(), BTreeMap::new());
        for _ in 0..EVENTS_MAX / CHUNK {
            let events = self.handle.events_after(revision, CHUNK)?;
            for (event, age) in &events {
                revision = event.revision;
                keys.extend(event.what.key().cloned());
                if let EventKind::Granted { token, .. } = event.what {
                    ages.insert(token, *age);
                }
            }
            if events.len() < CHUNK {
                break;
            }
            yield_now().await;
        }
        for keys in Vec::from_iter(keys).chunks(CHUNK) {
            let (grants, now) = self
                .handle
                .peek(|table, _| (Vec::from_iter(keys.iter().map(|key| table.get(key)?.grant)), table.now()));
            for (key, grant) in keys.iter().zip(grants) {
                let age = grant.as_ref().and_then(|grant| ages.get(&grant.token).copied());
                self.changes
                    .insert(self.charset.row_key(key), grant.map(|grant| Holding::new(grant, age, now)));
            }
            yield_now().await;
        }
        Some(revision)
    }

    /// Adds a page of leases after `after`. Returns the last key, or `None` at the table's end.
    pub(super) async fn add_leases(&mut self, mut after: Option<Key>) -> Option<Key> {
        for _ in 0..PAGE / CHUNK {
            let (leases, now) = self
                .handle
                .peek(|table, _| (table.list(&Filter::default(), after.as_ref(), CHUNK), table.now()));
            after = Some(leases.last()?.key.clone());
            for lease in leases {
                let holding = lease.grant.map(|grant| Holding::new(grant, None, now));
                self.changes.insert(self.charset.row_key(&lease.key), holding);
            }
            yield_now().await;
        }
        after
    }

    /// Adds a deletion for each of `rows` that is not a live grant.
    pub(super) async fn add_stale(&mut self, rows: &[(RowKey, Token)]) {
        for rows in rows.chunks(CHUNK) {
            let grants = self
                .handle
                .peek(|table, _| Vec::from_iter(rows.iter().map(|(_, token)| table.grant(*token))));
            for ((row, _), grant) in rows.iter().zip(grants) {
                if grant.is_none_or(|(key, _)| self.charset.row_key(&key) != *row) {
                    self.changes.insert(row.clone(), None);
                }
            }
            yield_now().await;
        }
    }
}
