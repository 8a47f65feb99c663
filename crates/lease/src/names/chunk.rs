//! A sorted run of slots in the name index.
//!
//! Reading a record's name usually misses the CPU cache. Each slot therefore has a *hint*: the four
//! bytes of its name that follow the prefix which all names of the chunk share. Hints sort like the
//! names, so a search reads a record only if its hint equals that of the wanted name.

use crate::error::broken;
use crate::record::{Lease, Slot};
use crate::slab::Slab;

/// The number of entries by which a full vector grows.
const GROWTH: usize = 16;

#[derive(Debug)]
pub(super) struct Chunk {
    /// Every name of the chunk starts with these bytes.
    prefix: Box<[u8]>,
    /// Sorted by name.
    entries: Vec<Entry>,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    hint: u32,
    slot: Slot,
}

impl Chunk {
    /// `slots` must be sorted by name, and not empty.
    pub(super) fn new(slots: &[Slot], slab: &Slab) -> Chunk {
        let [first, last] = [slots[0], slots[slots.len() - 1]].map(|slot| name(slab, slot).as_bytes());
        let shared = first.iter().zip(last).take_while(|(a, b)| a == b).count();
        let entry = |&slot| Entry { hint: hint(&name(slab, slot).as_bytes()[shared..]), slot };
        Chunk { prefix: first[..shared].into(), entries: slots.iter().map(entry).collect() }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.entries.capacity()
    }

    pub(super) fn slot(&self, at: usize) -> Slot {
        self.entries[at].slot
    }

    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> + '_ {
        self.entries.iter().map(|entry| entry.slot)
    }

    /// The position of `wanted`, or else the position at which to insert it.
    pub(super) fn find(&self, wanted: &str, slab: &Slab) -> Result<usize, usize> {
        let Some(rest) = wanted.as_bytes().strip_prefix(&*self.prefix) else {
            return Err(if wanted.as_bytes() < &*self.prefix { 0 } else { self.len() });
        };
        let hint = hint(rest);
        self.entries
            .binary_search_by(|entry| entry.hint.cmp(&hint).then_with(|| name(slab, entry.slot).cmp(wanted)))
    }

    /// Inserts `slot` at the position that [`Chunk::find`] returned for its name.
    pub(super) fn insert(&mut self, at: usize, slot: Slot, slab: &Slab) {
        if let Some(rest) = name(slab, slot).as_bytes().strip_prefix(&*self.prefix) {
            // Doubling would leave half of most chunks unused.
            if self.len() == self.entries.capacity() {
                self.entries.reserve_exact(GROWTH);
            }
            self.entries.insert(at, Entry { hint: hint(rest), slot });
        } else {
            let mut slots: Vec<Slot> = self.slots().collect();
            slots.insert(at, slot);
            *self = Chunk::new(&slots, slab);
        }
    }

    pub(super) fn remove(&mut self, at: usize) {
        self.entries.remove(at);
        if self.len() < self.entries.capacity() / 4 {
            self.entries.shrink_to(self.len() * 2);
        }
    }

    /// Keeps the lower half, and returns the upper half.
    pub(super) fn split(&mut self, slab: &Slab) -> Chunk {
        let slots: Vec<Slot> = self.slots().collect();
        let (lower, upper) = slots.split_at(slots.len() / 2);
        *self = Chunk::new(lower, slab);
        Chunk::new(upper, slab)
    }
}

pub(super) fn name(slab: &Slab, slot: Slot) -> &str {
    slab.get(slot).map_or_else(|| broken("the name index points to an empty slot"), Lease::name)
}

/// The first four bytes of `rest`, padded with zeros.
fn hint(rest: &[u8]) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|at| rest.get(at).copied().unwrap_or(0)))
}
