//! A namespace's ordered index of names. It stores slots, and reads the names from the records.
//!
//! ```text
//!     bound ""      [slot slot slot …]     up to 128 slots per chunk, sorted by name
//!     bound "m"     [slot slot …]          a bound is <= every name in its chunk,
//!     bound "t/7"   [slot slot slot …]     and > every name in the previous chunk
//! ```
//!
//! This takes about 10 bytes per name, compared with 35 for a tree of names. The bounds are few and
//! stay in the CPU cache.

mod chunk;

use std::collections::BTreeMap;
use std::ops::Bound;

use self::chunk::{Chunk, name};
use crate::error::broken;
use crate::record::Slot;
use crate::slab::Slab;

const CHUNK: usize = 128;

#[derive(Debug, Default)]
pub(crate) struct Names {
    chunks: BTreeMap<Box<str>, Chunk>,
    len: usize,
}

impl Names {
    /// Builds the index in bulk, three times as fast as by inserts. Returns `None` on a duplicate
    /// name.
    pub(crate) fn index(slots: &[Slot], slab: &Slab) -> Option<Names> {
        let mut named: Vec<(&str, Slot)> = slots.iter().map(|slot| (name(slab, *slot), *slot)).collect();
        named.sort_unstable();
        let is_each_once = named.is_sorted_by(|a, b| a.0 < b.0);
        // Leave room in each chunk for later inserts.
        let chunks = named.chunks(CHUNK * 3 / 4).enumerate().map(|(number, chunk)| {
            let bound = if number == 0 { "" } else { chunk[0].0 };
            let slots: Vec<Slot> = chunk.iter().map(|(_, slot)| *slot).collect();
            (bound.into(), Chunk::new(&slots, slab))
        });
        is_each_once.then(|| Names { chunks: chunks.collect(), len: named.len() })
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn get(&self, wanted: &str, slab: &Slab) -> Option<Slot> {
        let (_, chunk) = self.chunks.range::<str, _>(upto(wanted)).next_back()?;
        chunk.find(wanted, slab).ok().map(|at| chunk.slot(at))
    }

    /// Adds the record at `slot`. Its name must be new.
    pub(crate) fn insert(&mut self, slot: Slot, slab: &Slab) {
        let new = name(slab, slot);
        let is_last = self.chunks.last_key_value().is_none_or(|(bound, _)| **bound <= *new);
        let (bound, chunk) = match self.chunks.range_mut::<str, _>(upto(new)).next_back() {
            Some(found) => found,
            None => return self.begin("", slot, slab),
        };
        let Err(at) = chunk.find(new, slab) else { broken("a name has two records") };
        if chunk.len() < CHUNK {
            chunk.insert(at, slot, slab);
            self.len += 1;
        } else if at == CHUNK && is_last {
            // Start a new chunk instead of splitting, so that ascending inserts leave full chunks.
            self.begin(new, slot, slab);
        } else {
            let upper = chunk.split(slab);
            let middle = name(slab, upper.slot(0));
            debug_assert!(**bound < *middle, "a chunk begins below its bound");
            self.chunks.insert(middle.into(), upper);
            self.insert(slot, slab);
        }
    }

    fn begin(&mut self, bound: &str, slot: Slot, slab: &Slab) {
        self.chunks.insert(bound.into(), Chunk::new(&[slot], slab));
        self.len += 1;
    }

    /// Removes `slot` from the index. Its record must still be in the slab.
    pub(crate) fn remove(&mut self, slot: Slot, slab: &Slab) {
        let gone = name(slab, slot);
        let Some((bound, chunk)) = self.chunks.range_mut::<str, _>(upto(gone)).next_back() else { return };
        let Ok(at) = chunk.find(gone, slab) else { return };
        chunk.remove(at);
        self.len -= 1;
        if chunk.len() == 0 {
            // The previous chunk takes over this range. `keep_least` handles the first chunk.
            let bound = bound.clone();
            self.chunks.remove(&bound);
            self.keep_least();
        }
    }

    /// Resets the first bound to the empty string, so that every name maps to a chunk.
    fn keep_least(&mut self) {
        match self.chunks.first_entry() {
            Some(first) if !first.key().is_empty() => {
                let chunk = first.remove();
                self.chunks.insert("".into(), chunk);
            }
            _ => {}
        }
    }

    /// The slots from `start` on, by name.
    pub(crate) fn from<'a>(
        &'a self,
        start: Bound<&'a str>,
        slab: &'a Slab,
    ) -> impl Iterator<Item = Slot> + 'a {
        let least = match start {
            Bound::Included(least) | Bound::Excluded(least) => least,
            Bound::Unbounded => "",
        };
        let home = self.chunks.range::<str, _>(upto(least)).next_back();
        let home = home.map_or("", |(bound, _)| bound);
        let chunks = self.chunks.range::<str, _>((Bound::Included(home), Bound::Unbounded));
        let is_before = move |slot: &Slot| match start {
            Bound::Included(start) => name(slab, *slot) < start,
            Bound::Excluded(start) => name(slab, *slot) <= start,
            Bound::Unbounded => false,
        };
        chunks.flat_map(|(_, chunk)| chunk.slots()).skip_while(is_before)
    }

    /// Whether fewer than `limit` names start with `prefix`. It reads the records of two chunks.
    pub(crate) fn has_fewer(&self, prefix: &str, limit: usize, slab: &Slab) -> bool {
        let matching = |chunk: &Chunk| chunk.slots().filter(|it| name(slab, *it).starts_with(prefix)).count();
        let home = self.chunks.range::<str, _>(upto(prefix)).next_back();
        let mut count = home.map_or(0, |(_, chunk)| matching(chunk));
        let later = self.chunks.range::<str, _>((Bound::Excluded(prefix), Bound::Unbounded));
        let mut later = later.take_while(|(bound, _)| bound.starts_with(prefix)).peekable();
        while let Some((_, chunk)) = later.next_if(|_| count < limit) {
            // Every name between two bounds with the prefix has it too.
            count += if later.peek().is_some() { chunk.len() } else { matching(chunk) };
        }
        count < limit
    }

    /// All slots, by name.
    pub(crate) fn slots(&self) -> impl Iterator<Item = Slot> + '_ {
        self.chunks.values().flat_map(Chunk::slots)
    }
}

fn upto(text: &str) -> (Bound<&str>, Bound<&str>) {
    (Bound::Unbounded, Bound::Included(text))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::record::Lease;

    /// The index, its records, and a `BTreeMap` as the reference model.
    #[derive(Default)]
    struct Fixture {
        names: Names,
        slab: Slab,
        twin: BTreeMap<String, Slot>,
    }

    impl Fixture {
        fn insert(&mut self, name: &str) {
            let slot = self.slab.insert(Lease::new(0, name, None));
            self.names.insert(slot, &self.slab);
            self.twin.insert(name.to_owned(), slot);
        }

        fn remove(&mut self, name: &str) {
            let slot = self.twin.remove(name).unwrap_or_else(|| panic!("{name} is not there"));
            self.names.remove(slot, &self.slab);
            self.slab.remove(slot);
        }

        fn check(&self) {
            assert_eq!(self.names.len(), self.twin.len());
            assert!(self.names.slots().eq(self.twin.values().copied()));
            let (names, slab) = (&self.names, &self.slab);
            for (name, slot) in &self.twin {
                assert_eq!(names.get(name, slab), Some(*slot));
                assert_eq!(names.get(&format!("{name}~"), slab), None);
            }
            for prefix in ["", "a", "aä", "n", "n01", "n0128", "n04", "z", "zz"] {
                let count = self.twin.keys().filter(|name| name.starts_with(prefix)).count();
                assert!(names.has_fewer(prefix, count + 1, slab) && !names.has_fewer(prefix, count, slab));
            }
            for start in ["", "a", "n0400", "n0400+", "zz"] {
                let starts = [Bound::Included(start), Bound::Excluded(start), Bound::Unbounded];
                for start in starts {
                    let twin = self.twin.range::<str, _>((start, Bound::Unbounded)).map(|(_, slot)| *slot);
                    assert!(names.from(start, slab).eq(twin), "from {start:?}");
                }
            }
        }
    }

    fn numbered(number: usize) -> String {
        format!("n{number:04}")
    }

    #[test]
    fn names_stay_sorted_in_any_insertion_order() {
        // In order, backwards, and scattered by a stride that hits each number once.
        for order in [|n: usize| n, |n: usize| 999 - n, |n: usize| n * 377 % 1_000] {
            let mut both = Fixture::default();
            (0..1_000).for_each(|n| both.insert(&numbered(order(n))));
            both.check();
            (0..1_000).filter(|n| n % 3 > 0).for_each(|n| both.remove(&numbered(order(n))));
            both.check();
            ["a", "n0400+", "z"].into_iter().for_each(|name| both.insert(name));
            both.check();
            let all: Vec<String> = both.twin.keys().cloned().collect();
            all.iter().for_each(|name| both.remove(name));
            both.check();
            assert!(both.names.is_empty() && both.names.chunks.is_empty());
        }
    }

    /// These names have equal hints, are prefixes of each other, and differ within a character.
    #[test]
    fn similar_names_are_told_apart() {
        let parts = ["a", "aaaaa", "ä", "ö", "/"];
        let name = |mut number: usize| {
            let mut name = String::new();
            while number > 0 {
                name += parts[number % parts.len()];
                number /= parts.len();
            }
            name
        };
        let mut both = Fixture::default();
        for name in (0..3_000).map(|n| name(1 + n * 377 % 3_000)) {
            assert_eq!(both.names.get(&name, &both.slab), both.twin.get(&name).copied());
            if both.twin.contains_key(&name) {
                both.remove(&name);
            } else {
                both.insert(&name);
            }
        }
        both.check();
    }

    #[test]
    fn full_inner_chunk_is_split() {
        let mut both = Fixture::default();
        (0..CHUNK).for_each(|n| both.insert(&format!("a{n:03}")));
        (0..500).for_each(|n| both.insert(&format!("z{:03}", 999 - n)));
        both.check();
        assert!(both.names.chunks.len() <= (CHUNK + 500) / (CHUNK / 2) + 1, "{}", both.names.chunks.len());
    }

    #[test]
    fn bulk_index_matches_inserts_and_rejects_duplicates() {
        let mut both = Fixture::default();
        (0..1_000).for_each(|n| both.insert(&numbered(n * 377 % 1_000)));
        let slots: Vec<Slot> = (0..1_000).collect();
        both.names = Names::index(&slots, &both.slab).unwrap_or_else(|| panic!("the names are unique"));
        both.check();
        both.insert("n0400+");
        both.remove("n0000");
        both.check();
        assert!(Names::index(&[1, 2, 1], &both.slab).is_none());
    }

    #[test]
    fn chunks_stay_well_filled() {
        for order in [|n: usize| n, |n: usize| n * 377 % 1_000] {
            let mut both = Fixture::default();
            (0..1_000).for_each(|n| both.insert(&numbered(order(n))));
            let room: usize = both.names.chunks.values().map(Chunk::capacity).sum();
            assert!(room <= 1_300, "capacity {room} for 1000 names");
        }
    }
}
