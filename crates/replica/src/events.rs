//! A ring of recent events, and the watches that read it.
//!
//! ```text
//!   applied batch ──▶ ring of recent events ◀── pulls from its position ── watch
//!                        │                                                   ▲
//!                        └── the first matching event wakes an idle watch ───┘
//! ```
//!
//! A *watch* is a position in the ring, without a queue of its own, so a slow watch costs nothing.
//! It ends as `compacted` once the ring has dropped its position.
//!
//! A watch that has seen all events is idle and has no position, so unrelated events neither wake
//! it nor compact it. The next matching event wakes it once. It then pulls until it is idle again.
//!
//! [`Window`] bounds the ring. The ring is local and not stored: after a restart it starts with the
//! entries that the log still has.

mod ledger;
mod ring;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use lease::{Event, Key, Name, Namespace, Revision, Ttl, WATCHES_MAX};

use crate::clock::Mono;
use crate::shares::with_reserve;
use ledger::Ledger;
pub use ledger::LedgerPage;
use ring::Ring;

/// The retention policy for events. An event is kept if it is among the newest `events` or is
/// younger than `age`. The memory limit `bytes` overrides both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// The number of events kept regardless of age.
    pub events: usize,
    /// The age up to which all events are kept.
    pub age: Ttl,
    /// The approximate memory limit.
    pub bytes: usize,
}

impl Default for Window {
    fn default() -> Window {
        Window { events: 262_144, age: Ttl::from_millis(5 * 60 * 1_000), bytes: 48 * 1024 * 1024 }
    }
}

/// The leases that a watch covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchTarget {
    /// One lease.
    Lease(Key),
    /// Every lease of a namespace with this name prefix.
    Prefix(Namespace, String),
}

/// Called when an idle watch has events to pull. It must be quick, and may pull.
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// Why a watch cannot start or continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchError {
    /// Events that the watch has not seen were dropped.
    Compacted {
        /// The oldest retained revision.
        first: Revision,
    },
    /// The requested revision does not exist yet.
    Ahead {
        /// The newest revision.
        newest: Revision,
    },
    /// This member cannot serve the watch.
    Unavailable(crate::Unavailable),
}

/// The result of one pull.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EventPage {
    /// The next events, in order.
    pub events: Vec<Event>,
    /// Whether to pull again; if not, the watch is woken when there is more.
    pub more: bool,
}

/// The most events that one pull scans while it holds the lock.
const PULL_LOOKS_MAX: usize = 4_096;

pub(crate) struct Events {
    window: Window,
    /// How many watches there may be.
    capacity: usize,
    ring: Ring,
    newest: Revision,
    /// Watches that wait for their barrier.
    reserved: BTreeSet<u64>,
    watches: BTreeMap<u64, Watch>,
    by_key: BTreeMap<Key, BTreeSet<u64>>,
    by_prefix: BTreeMap<Namespace, BTreeMap<String, BTreeSet<u64>>>,
    ledger: Option<Ledger>,
}

struct Watch {
    watched: WatchTarget,
    /// The next revision to scan; `None` while the watch is idle.
    next: Option<Revision>,
    wake: Wake,
    /// The error that the next pull reports.
    over: Option<crate::Unavailable>,
}

impl Events {
    pub(crate) fn new(window: Window) -> Events {
        Events {
            window,
            capacity: with_reserve(WATCHES_MAX),
            ring: Ring::default(),
            newest: Revision(0),
            reserved: BTreeSet::new(),
            watches: BTreeMap::new(),
            by_key: BTreeMap::new(),
            by_prefix: BTreeMap::new(),
            ledger: None,
        }
    }

    /// The number of active watches.
    pub(crate) fn watches(&self) -> usize {
        self.watches.len()
    }

    /// Whether another watch may be requested.
    pub(crate) fn has_room(&self) -> bool {
        self.reserved.len() + self.watches.len() < self.capacity
    }

    #[cfg(test)]
    pub(crate) fn set_capacity(&mut self, capacity: usize) {
        self.capacity = capacity;
    }

    /// Clears the ring after a snapshot at `revision` has replaced the state. Returns the watches
    /// to wake.
    pub(crate) fn restart(&mut self, revision: Revision) -> Vec<Wake> {
        let first = self.first();
        if let Some(ledger) = &mut self.ledger {
            (first.0..)
                .zip(self.ring.iter_from(0))
                .for_each(|(at, stored)| ledger.lose(Revision(at), stored));
        }
        (self.ring, self.newest) = (Ring::default(), revision);
        let missed = self.watches.values_mut();
        missed
            .map(|watch| {
                watch.next = Some(Revision(0));
                Arc::clone(&watch.wake)
            })
            .collect()
    }

    /// Makes the next pull of every watch fail as `behind`. Returns the watches to wake.
    pub(crate) fn fall_behind(&mut self) -> Vec<Wake> {
        let all = self.watches.values_mut();
        all.map(|watch| {
            watch.over = Some(crate::Unavailable::Behind);
            Arc::clone(&watch.wake)
        })
        .collect()
    }

    /// Appends the events of a batch. Returns the watches to wake.
    pub(crate) fn on_applied(&mut self, events: &[Event], now: Mono) -> Vec<Wake> {
        let mut wakes = Vec::new();
        for event in events {
            self.wake_for(event, &mut wakes);
            self.newest = event.revision;
            self.ring.push(event, now);
        }
        self.trim(now);
        wakes
    }

    /// Reserves a slot for a watch that waits for its barrier.
    pub(crate) fn reserve(&mut self, id: u64) {
        self.reserved.insert(id);
    }

    /// Removes a reservation. Returns false if the watch was cancelled meanwhile.
    pub(crate) fn take_reservation(&mut self, id: u64) -> bool {
        self.reserved.remove(&id)
    }

    /// Starts a watch after revision `after`, by default the newest. Returns that revision.
    pub(crate) fn watch(
        &mut self,
        id: u64,
        watched: WatchTarget,
        after: Option<Revision>,
        wake: Wake,
    ) -> Result<Revision, WatchError> {
        let newest = self.newest;
        let after = after.unwrap_or(newest);
        let first = self.first();
        if after > newest {
            return Err(WatchError::Ahead { newest });
        }
        if after.0 + 1 < first.0 {
            return Err(WatchError::Compacted { first });
        }
        match &watched {
            WatchTarget::Lease(key) => self.by_key.entry(key.clone()).or_default().insert(id),
            WatchTarget::Prefix(namespace, prefix) => {
                let prefixes = self.by_prefix.entry(namespace.clone()).or_default();
                prefixes.entry(prefix.clone()).or_default().insert(id)
            }
        };
        let next = (after < newest).then_some(Revision(after.0 + 1));
        self.watches.insert(id, Watch { watched, next, wake, over: None });
        Ok(after)
    }

    /// Ends a watch.
    pub(crate) fn unwatch(&mut self, id: u64) {
        self.reserved.remove(&id);
        let Some(watch) = self.watches.remove(&id) else { return };
        match &watch.watched {
            WatchTarget::Lease(key) => drop_from(&mut self.by_key, key, id),
            WatchTarget::Prefix(namespace, prefix) => {
                let Some(prefixes) = self.by_prefix.get_mut(namespace) else { return };
                drop_from(prefixes, prefix, id);
                if prefixes.is_empty() {
                    self.by_prefix.remove(namespace);
                }
            }
        }
    }

    /// Returns up to `limit` events of a watch. An error ends the watch.
    pub(crate) fn pull(&mut self, id: u64, limit: usize) -> Result<EventPage, WatchError> {
        let first = self.first();
        let Some(watch) = self.watches.get_mut(&id) else { return Ok(EventPage::default()) };
        if let Some(why) = watch.over {
            self.unwatch(id);
            return Err(WatchError::Unavailable(why));
        }
        let Some(next) = watch.next else { return Ok(EventPage::default()) };
        if next < first {
            self.unwatch(id);
            return Err(WatchError::Compacted { first });
        }
        let from = (next.0 - first.0) as usize;
        let mut pulled = EventPage::default();
        let mut at = from;
        while let Some(stored) = self.ring.get(at) {
            if pulled.events.len() >= limit || at - from >= PULL_LOOKS_MAX {
                break;
            }
            if watch.watched.concerns(stored.bytes) {
                pulled.events.push(stored.event());
            }
            at += 1;
        }
        pulled.more = at < self.ring.len();
        watch.next = pulled.more.then_some(Revision(first.0 + at as u64));
        Ok(pulled)
    }

    /// Up to `limit` events after revision `after`, each with its age. `None` if the ring does not
    /// reach back to `after`, or `after` is in the future.
    pub(crate) fn after(&self, after: Revision, limit: usize, now: Mono) -> Option<Vec<(Event, Ttl)>> {
        let newer = usize::try_from(self.newest.0.checked_sub(after.0)?).ok()?;
        let stored = self.ring.iter_from(self.ring.len().checked_sub(newer)?).take(limit);
        Some(stored.map(|stored| (stored.event(), now.since(stored.at))).collect())
    }

    /// The oldest retained revision.
    fn first(&self) -> Revision {
        // Revisions are consecutive.
        Revision(self.newest.0 + 1 - self.ring.len() as u64)
    }

    fn wake_for(&mut self, event: &Event, wakes: &mut Vec<Wake>) {
        let Some(key) = event.what.key() else { return };
        let Events { watches, by_key, by_prefix, .. } = self;
        let prefixes =
            by_prefix.get(&key.namespace).into_iter().flat_map(|prefixes| matching(prefixes, &key.name));
        for id in by_key.get(key).into_iter().chain(prefixes).flatten() {
            if let Some(watch) = watches.get_mut(id).filter(|watch| watch.next.is_none()) {
                watch.next = Some(event.revision);
                wakes.push(Arc::clone(&watch.wake));
            }
        }
    }

    fn trim(&mut self, now: Mono) {
        let Window { events, age, bytes } = self.window;
        while let Some(oldest) = self.ring.get(0) {
            let is_old = self.ring.len() > events && oldest.at.after(age) < now;
            if !is_old && self.ring.bytes() <= bytes {
                break;
            }
            let revision = self.first();
            if let Some(ledger) = &mut self.ledger {
                ledger.lose(revision, oldest);
            }
            self.ring.pop();
        }
    }
}

impl WatchTarget {
    /// Whether the encoded event matches.
    fn concerns(&self, event: &[u8]) -> bool {
        let Some((namespace, name)) = Event::encoded_key(event) else { return false };
        match self {
            WatchTarget::Lease(wanted) => {
                (namespace, name) == (wanted.namespace.as_str(), wanted.name.as_str())
            }
            WatchTarget::Prefix(within, prefix) => {
                namespace == within.as_str() && name.starts_with(prefix.as_str())
            }
        }
    }
}

/// The watch ids of all prefixes of `name`.
fn matching<'a>(
    prefixes: &'a BTreeMap<String, BTreeSet<u64>>,
    name: &'a Name,
) -> impl Iterator<Item = &'a BTreeSet<u64>> {
    let name = name.as_str();
    let ends = (0..=name.len()).filter(|end| name.is_char_boundary(*end));
    ends.filter_map(|end| prefixes.get(&name[..end]))
}

fn drop_from<K: Ord>(map: &mut BTreeMap<K, BTreeSet<u64>>, key: &K, id: u64) {
    if let Some(ids) = map.get_mut(key) {
        ids.remove(&id);
        if ids.is_empty() {
            map.remove(key);
        }
    }
}

#[cfg(test)]
mod tests;
