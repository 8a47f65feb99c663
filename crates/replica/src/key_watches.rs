//! Watches of [keys](lease::keys), and waits for a keyspace's revision.
//!
//! A watch is a position in its keyspace's history, and is pulled like those of `events`. A watch
//! that has seen everything is idle: other keys neither wake it nor move it, and the next change of
//! its own keys sets its position and wakes it once.
//!
//! The history is part of the table, so a snapshot ends no watch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_channel::oneshot;
use lease::keys::{Bytes, KeyChange, KeyRange};
use lease::{Namespace, RANGE_WATCHES_MAX, Table};

use crate::events::Wake;
use crate::response::Unavailable;
use crate::shares::with_reserve;

/// The result of one pull.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyPage {
    /// The next changes, in order. A revision is never split.
    pub changes: Vec<KeyChange>,
    /// The keyspace's newest revision.
    pub revision: i64,
    /// Whether to pull again. If not, the watch has seen everything up to `revision`, and is woken
    /// when there is more.
    pub more: bool,
}

/// Why a watch of keys has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyWatchError {
    /// The history may have dropped changes that the watch has not seen.
    Compacted {
        /// The oldest revision that can be watched.
        first: i64,
        /// The keyspace's newest revision.
        revision: i64,
    },
    /// This member cannot serve the watch.
    Unavailable(Unavailable),
}

/// Receives the end of a wait for a revision.
pub(crate) type Arrival = oneshot::Sender<Result<(), Unavailable>>;

#[derive(Default)]
pub(crate) struct KeyWatches {
    watches: BTreeMap<u64, Watch>,
    /// The watches of one key.
    by_key: BTreeSet<(Namespace, Bytes, u64)>,
    /// The watches of a range.
    ranges: BTreeSet<(Namespace, u64)>,
    /// The waits for each revision that is not applied yet.
    arrivals: BTreeMap<Namespace, BTreeMap<i64, Vec<Arrival>>>,
}

struct Watch {
    namespace: Namespace,
    keys: KeyRange,
    /// The newest revision that the client may have seen before the watch (`known <= next`).
    known: i64,
    /// The watch wants no change below this revision.
    next: i64,
    /// Whether its keys have had no change from `next` on.
    is_idle: bool,
    wake: Wake,
    /// The error that the next pull reports.
    over: Option<Unavailable>,
}

impl Watch {
    /// Wakes the watch if it is idle and wants a change with a revision in `from..=to`.
    fn rouse(&mut self, from: i64, to: i64, wakes: &mut Vec<Wake>) {
        if self.is_idle && self.next <= to {
            (self.next, self.is_idle) = (self.next.max(from), false);
            wakes.push(Arc::clone(&self.wake));
        }
    }
}

impl KeyWatches {
    pub(crate) fn len(&self) -> usize {
        self.watches.len()
    }

    /// Whether the limit of range watches allows a watch of `keys`.
    pub(crate) fn has_room(&self, keys: &KeyRange) -> bool {
        keys.is_one() || self.ranges.len() < with_reserve(RANGE_WATCHES_MAX)
    }

    /// Starts a watch at revision `start`, or after the keyspace's `revision` if that is zero or less.
    /// It is not woken before its first pull.
    pub(crate) fn watch(
        &mut self,
        id: u64,
        namespace: Namespace,
        keys: KeyRange,
        start: i64,
        revision: i64,
        wake: Wake,
    ) {
        let known = if start > 0 { start } else { revision };
        let next = if start > 0 { start } else { revision + 1 };
        if keys.is_one() {
            self.by_key.insert((namespace.clone(), keys.key.clone(), id));
        } else {
            self.ranges.insert((namespace.clone(), id));
        }
        self.watches.insert(id, Watch { namespace, keys, known, next, is_idle: false, wake, over: None });
    }

    pub(crate) fn unwatch(&mut self, id: u64) {
        let Some(Watch { namespace, keys, .. }) = self.watches.remove(&id) else { return };
        if keys.is_one() {
            self.by_key.remove(&(namespace, keys.key, id));
        } else {
            self.ranges.remove(&(namespace, id));
        }
    }

    /// Returns about `limit` changes. An error ends the watch.
    pub(crate) fn pull(&mut self, id: u64, table: &Table, limit: usize) -> Result<KeyPage, KeyWatchError> {
        let page = self.next_page(id, table, limit);
        if page.is_err() {
            self.unwatch(id);
        }
        page
    }

    fn next_page(&mut self, id: u64, table: &Table, limit: usize) -> Result<KeyPage, KeyWatchError> {
        let watch = self.watches.get_mut(&id).ok_or(KeyWatchError::Unavailable(Unavailable::Stopping))?;
        if let Some(why) = watch.over {
            return Err(KeyWatchError::Unavailable(why));
        }
        let space = table.keyspace(&watch.namespace);
        let revision = space.revision();
        if watch.is_idle {
            return Ok(KeyPage { changes: Vec::new(), revision, more: false });
        }
        let page = space.changes(&watch.keys, watch.next, limit);
        let page = page.ok_or(KeyWatchError::Compacted { first: space.first(), revision })?;
        (watch.next, watch.is_idle) = (page.next, page.next > revision);
        Ok(KeyPage { changes: page.changes, revision, more: !watch.is_idle })
    }

    /// Notifies `arrival` once the keyspace has reached `revision`.
    pub(crate) fn await_revision(&mut self, namespace: Namespace, revision: i64, arrival: Arrival) {
        self.arrivals.entry(namespace).or_default().entry(revision).or_default().push(arrival);
    }

    /// Returns the watches to wake after a batch with these changes.
    pub(crate) fn on_applied(&mut self, changed: &[(Namespace, KeyChange)], table: &Table) -> Vec<Wake> {
        let mut wakes = Vec::new();
        // Reclaiming a keyspace raises revisions without a change.
        self.notify_arrivals(table);
        if changed.is_empty() {
            return wakes;
        }
        if !self.by_key.is_empty() {
            changed.iter().for_each(|(namespace, change)| self.rouse_key(namespace, change, &mut wakes));
        }
        if !self.ranges.is_empty() {
            let mut sorted: Vec<_> = changed.iter().collect();
            sorted.sort_unstable_by_key(|(namespace, change)| (namespace, &change.key));
            sorted.chunk_by(|a, b| a.0 == b.0).for_each(|changes| self.rouse_ranges(changes, &mut wakes));
        }
        wakes
    }

    fn rouse_key(&mut self, namespace: &Namespace, change: &KeyChange, wakes: &mut Vec<Wake>) {
        let bound = |id| (namespace.clone(), change.key.clone(), id);
        for (_, _, id) in self.by_key.range(bound(0)..=bound(u64::MAX)) {
            if let Some(watch) = self.watches.get_mut(id) {
                watch.rouse(change.revision, change.revision, wakes);
            }
        }
    }

    /// `changes` are those of one namespace, sorted by key.
    fn rouse_ranges(&mut self, changes: &[&(Namespace, KeyChange)], wakes: &mut Vec<Wake>) {
        let revisions = changes.iter().map(|(_, change)| change.revision);
        let (Some(from), Some(to)) = (revisions.clone().min(), revisions.max()) else { return };
        let bound = |id| (changes[0].0.clone(), id);
        for (_, id) in self.ranges.range(bound(0)..=bound(u64::MAX)) {
            let Some(watch) = self.watches.get_mut(id).filter(|watch| watch.is_idle) else { continue };
            let first = changes.get(changes.partition_point(|(_, change)| change.key < watch.keys.key));
            if first.is_some_and(|(_, change)| watch.keys.contains(&change.key)) {
                watch.rouse(from, to, wakes);
            }
        }
    }

    /// Gives each idle watch a position, before `table` is replaced. Returns the watches to wake
    /// afterwards.
    pub(crate) fn rouse_all(&mut self, table: &Table) -> Vec<Wake> {
        let mut wakes = Vec::new();
        for watch in self.watches.values_mut() {
            watch.rouse(table.keyspace(&watch.namespace).revision() + 1, i64::MAX, &mut wakes);
        }
        wakes
    }

    /// Lets a watch of one key outlast the recovery of `table`, if it has seen exactly the history that
    /// survives. Call it after [`KeyWatches::rouse_all`], and before a recovery that changes no key.
    ///
    /// A watch that is ahead of `table` must end even if its key is unchanged. Its client may have lost
    /// its own key, and Go's `Campaign` does not check that before it leads.
    pub(crate) fn carry_over_recovery(&mut self, table: &Table) {
        for watch in self.watches.values_mut().filter(|watch| watch.keys.is_one()) {
            let revision = table.keyspace(&watch.namespace).revision();
            watch.is_idle = watch.known <= revision && watch.next == revision + 1;
        }
    }

    /// Ends the waits for the revisions that `table` has reached.
    pub(crate) fn notify_arrivals(&mut self, table: &Table) {
        self.arrivals.retain(|namespace, waits| {
            let later = waits.split_off(&(table.keyspace(namespace).revision() + 1));
            std::mem::replace(waits, later).into_values().flatten().for_each(|it| _ = it.send(Ok(())));
            !waits.is_empty()
        });
    }

    /// Ends all waits for a revision.
    pub(crate) fn end_arrivals(&mut self, why: Unavailable) {
        let waits = std::mem::take(&mut self.arrivals).into_values().flat_map(BTreeMap::into_values);
        waits.flatten().for_each(|it| _ = it.send(Err(why)));
    }

    /// Ends all waits, and makes the next pull of every watch fail. Returns the watches to wake.
    pub(crate) fn end_all(&mut self, why: Unavailable) -> Vec<Wake> {
        self.end_arrivals(why);
        let end = |watch: &mut Watch| {
            watch.over = Some(why);
            Arc::clone(&watch.wake)
        };
        self.watches.values_mut().map(end).collect()
    }
}

#[cfg(test)]
mod tests;
