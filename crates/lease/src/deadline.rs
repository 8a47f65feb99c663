//! The deadline index. It finds the exact next expiry, although extends never update it.
//!
//! Each slot with a deadline has one valid entry, in a time bucket **at or before** that deadline.
//! An extend only moves the deadline later, so the entry stays valid.
//!
//! ```text
//!     buckets  ──▶  [opened: (at, token) → slot, ordered] [closed: slots] [closed: slots] ...
//!     marks    ──▶  slot → the bucket that has its valid entry
//! ```
//!
//! When a bucket becomes the first, it is *opened*: entries with a later deadline move to their
//! proper bucket, and the rest become an ordered set. The first entry of that set is checked
//! against its record once more, and is then the minimum by (deadline, token). The result does not
//! depend on the index's past, so a table loaded from a snapshot gives the same answers.
//!
//! A bucket stays closed until its time is near. An entry therefore moves about once per ttl,
//! however often its grant is extended, and these moves are spread over time.
//!
//! An entry is *stale* if its slot's mark names another bucket. A bucket is cleaned when half of
//! its entries are stale, so repeated claims and releases do not grow the index.

use std::collections::{BTreeMap, BTreeSet};

use crate::Time;
use crate::record::{Expiry, Slot};

/// A bucket is 2^22 ns (about 4 ms) wide. With a million leases of 15 s, it has a few hundred
/// entries.
const BUCKET_BITS: u32 = 22;
/// A bucket with fewer entries than this is cleaned only when all of them are stale.
const CLEAN_MIN: usize = 32;
const NOWHERE: u64 = u64::MAX;
/// Marks per chunk.
const MARKS: usize = 512;

#[derive(Debug, Default)]
pub(crate) struct Deadlines {
    buckets: BTreeMap<u64, Bucket>,
    marks: Marks,
}

/// Maps each slot to the bucket with its valid entry. Chunks are allocated on demand, because a
/// snapshot may contain a single record in a very high slot.
#[derive(Debug, Default)]
struct Marks(Vec<Option<Box<[u64; MARKS]>>>);

#[derive(Debug)]
struct Bucket {
    entries: Entries,
    stale: usize,
}

#[derive(Debug)]
enum Entries {
    Closed(Vec<Slot>),
    Opened(BTreeSet<(Expiry, Slot)>),
}

fn bucket_of(at: Time) -> u64 {
    at.as_nanos() >> BUCKET_BITS
}

impl Deadlines {
    /// Ensures that `slot` has an entry at or before `due`.
    pub(crate) fn place(&mut self, slot: Slot, due: Expiry) {
        let bucket = bucket_of(due.at);
        let mark = self.marks.of(slot);
        if mark < bucket {
            return;
        }
        if mark > bucket {
            self.leave(slot);
            self.marks.set(slot, bucket);
        }
        let home = self.buckets.entry(bucket).or_insert_with(Bucket::new);
        match &mut home.entries {
            Entries::Closed(_) if mark == bucket => {}
            Entries::Closed(slots) => slots.push(slot),
            // A second entry for the same slot is harmless, and counts as stale.
            Entries::Opened(set) => home.stale += usize::from(set.insert((due, slot)) && mark == bucket),
        }
        self.clean(bucket);
    }

    /// Invalidates the entry of `slot`, because its record is gone or needs an earlier entry.
    pub(crate) fn leave(&mut self, slot: Slot) {
        let mark = self.marks.set(slot, NOWHERE);
        if let Some(bucket) = self.buckets.get_mut(&mark) {
            bucket.stale += 1;
            self.clean(mark);
        }
    }

    /// The earliest entry by (deadline, token), unless it is after `horizon`. Later buckets stay
    /// closed. `due_of` returns a slot's current deadline.
    pub(crate) fn first(
        &mut self,
        horizon: Time,
        due_of: impl Fn(Slot) -> Option<Expiry>,
    ) -> Option<(Expiry, Slot)> {
        loop {
            let (&at, bucket) =
                self.buckets.iter_mut().next().filter(|(at, _)| **at <= bucket_of(horizon))?;
            let Entries::Opened(set) = &mut bucket.entries else {
                self.open(at, &due_of);
                continue;
            };
            let Some(&(key, slot)) = set.first() else {
                self.buckets.remove(&at);
                continue;
            };
            if self.marks.of(slot) != at {
                set.pop_first();
                bucket.stale = bucket.stale.saturating_sub(1);
                continue;
            }
            match due_of(slot) {
                Some(due) if due == key => return (due.at <= horizon).then_some((due, slot)),
                due => {
                    set.pop_first();
                    self.marks.set(slot, NOWHERE);
                    if let Some(due) = due {
                        self.place(slot, due);
                    }
                }
            }
        }
    }

    /// The first `limit` entries due before `at`, by (deadline, token). Does not modify the index.
    pub(crate) fn before(
        &self,
        at: Time,
        limit: usize,
        due_of: impl Fn(Slot) -> Option<Expiry>,
    ) -> Vec<(Expiry, Slot)> {
        let mut due: Vec<(Expiry, Slot)> = Vec::new();
        for (&bucket, Bucket { entries, .. }) in self.buckets.range(..=bucket_of(at)) {
            let mut look = |slot: Slot| {
                let good = self.marks.of(slot) == bucket;
                due.extend(
                    good.then(|| due_of(slot)).flatten().filter(|due| due.at < at).map(|due| (due, slot)),
                );
            };
            match entries {
                Entries::Closed(slots) => slots.iter().for_each(|slot| look(*slot)),
                Entries::Opened(set) => set.iter().for_each(|(_, slot)| look(*slot)),
            }
        }
        due.sort_unstable();
        // A slot may appear twice in its bucket.
        due.dedup();
        due.truncate(limit);
        due
    }

    /// Turns the first bucket into an ordered set, and moves entries with later deadlines to their
    /// buckets. All lookups come first, so that their cache misses overlap and the set is built in
    /// bulk.
    fn open(&mut self, at: u64, due_of: &impl Fn(Slot) -> Option<Expiry>) {
        let slots = self.take_valid_slots(at).into_iter();
        let due: Vec<(Option<Expiry>, Slot)> = slots.map(|slot| (due_of(slot), slot)).collect();
        let stays = |due: Option<Expiry>| due.filter(|due| bucket_of(due.at) == at);
        let set = due.iter().filter_map(|(due, slot)| Some((stays(*due)?, *slot))).collect();
        self.buckets.insert(at, Bucket { entries: Entries::Opened(set), stale: 0 });
        for (due, slot) in due.into_iter().filter(|(due, _)| stays(*due).is_none()) {
            self.marks.set(slot, NOWHERE);
            if let Some(due) = due {
                self.place(slot, due);
            }
        }
    }

    fn clean(&mut self, at: u64) {
        let Some(bucket) = self.buckets.get(&at) else { return };
        let len = bucket.entries.len();
        let dirty = bucket.stale >= len || (len >= CLEAN_MIN && bucket.stale > len / 2);
        if bucket.stale == 0 || !dirty {
            return;
        }
        let slots = self.take_valid_slots(at);
        if slots.is_empty() {
            self.buckets.remove(&at)
        } else {
            self.buckets.insert(at, Bucket { entries: Entries::Closed(slots), stale: 0 })
        };
    }

    /// Removes the bucket, and returns the slots of its valid entries without duplicates.
    fn take_valid_slots(&mut self, at: u64) -> Vec<Slot> {
        let mut slots = match self.buckets.remove(&at).map(|bucket| bucket.entries) {
            Some(Entries::Closed(slots)) => slots,
            Some(Entries::Opened(set)) => set.into_iter().map(|(_, slot)| slot).collect(),
            None => Vec::new(),
        };
        slots.retain(|slot| self.marks.of(*slot) == at);
        slots.sort_unstable();
        slots.dedup();
        slots
    }

    /// Whether `slot` has an entry at or before `due`.
    pub(crate) fn meets(&self, slot: Slot, due: Expiry) -> bool {
        let mark = self.marks.of(slot);
        let Some(bucket) = self.buckets.get(&mark) else { return false };
        mark <= bucket_of(due.at)
            && match &bucket.entries {
                Entries::Closed(slots) => slots.contains(&slot),
                Entries::Opened(set) => set.iter().any(|(key, of)| *of == slot && *key <= due),
            }
    }

    /// The number of entries, including stale ones.
    pub(crate) fn len(&self) -> usize {
        self.buckets.values().map(|bucket| bucket.entries.len()).sum()
    }
}

impl Marks {
    fn of(&self, slot: Slot) -> u64 {
        let chunk = self.0.get(slot as usize / MARKS).and_then(Option::as_deref);
        chunk.map_or(NOWHERE, |chunk| chunk[slot as usize % MARKS])
    }

    /// Sets the mark of `slot`, and returns the previous one.
    fn set(&mut self, slot: Slot, bucket: u64) -> u64 {
        let at = slot as usize / MARKS;
        if self.0.len() <= at {
            self.0.resize_with(at + 1, || None);
        }
        let chunk = self.0[at].get_or_insert_with(|| Box::new([NOWHERE; MARKS]));
        std::mem::replace(&mut chunk[slot as usize % MARKS], bucket)
    }
}

impl Bucket {
    fn new() -> Bucket {
        Bucket { entries: Entries::Closed(Vec::new()), stale: 0 }
    }
}

impl Entries {
    fn len(&self) -> usize {
        match self {
            Entries::Closed(slots) => slots.len(),
            Entries::Opened(set) => set.len(),
        }
    }
}
