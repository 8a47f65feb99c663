//! Stores the records in pages of 32, which snapshots share copy-on-write.
//!
//! A snapshot of a million leases clones 31,250 pointers. The first write to a page after that
//! copies less than 3 KiB, and no strings.
//!
//! A new name or holder starts in a buffer of its own, which has about 32 bytes of overhead. After
//! 16 such changes, the page *packs* the texts of all its records into one buffer.
//!
//! A new record takes the lowest free slot. Members that applied the same log therefore have the
//! same slots and byte-identical snapshots.

use std::collections::BTreeSet;
use std::hint::black_box;
use std::sync::Arc;

use crate::NAME_BYTES_MAX;
use crate::record::{Lease, Slot, pack_texts};
use crate::span::Span;

const PAGE: usize = 32;
/// A page is packed after this many changes of its texts.
const PACK_AFTER: u8 = 16;
/// The number of pages whose reference counts are prefetched together.
const PREFETCH_PAGES: usize = 64;

const _: () = assert!((PAGE - 1) * 2 * NAME_BYTES_MAX <= Span::START_MAX);

#[derive(Clone, Debug, Default)]
pub(crate) struct Page {
    leases: [Option<Lease>; PAGE],
    /// The number of texts added, replaced or removed since the last packing. Below [`PACK_AFTER`].
    text_changes: u8,
}

impl Page {
    fn count_text_change(&mut self) {
        self.text_changes += 1;
        if self.text_changes == PACK_AFTER {
            pack_texts(&mut self.leases);
            self.text_changes = 0;
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Slab {
    pages: Vec<Arc<Page>>,
    /// The pages with a free slot.
    vacant: BTreeSet<u32>,
}

impl Slab {
    pub(crate) fn get(&self, slot: Slot) -> Option<&Lease> {
        find(&self.pages, slot)
    }

    /// Reads the cache lines that a change of the record at `slot` will need.
    pub(crate) fn touch(&self, slot: Slot) -> Option<(usize, u64, bool, bool)> {
        let page = self.pages.get(slot as usize / PAGE)?;
        let lease = page.leases[slot as usize % PAGE].as_ref()?;
        let deadline = lease.grant.as_ref().map_or(0, |grant| grant.deadline.as_nanos());
        Some((Arc::strong_count(page), deadline, lease.confirmed, lease.extras.is_some()))
    }

    pub(crate) fn get_mut(&mut self, slot: Slot) -> Option<&mut Lease> {
        let page = self.pages.get_mut(slot as usize / PAGE)?;
        Arc::make_mut(page).leases[slot as usize % PAGE].as_mut()
    }

    /// Applies a change that may replace the holder. Returns `None` if the slot is empty.
    pub(crate) fn edit<R>(&mut self, slot: Slot, change: impl FnOnce(&mut Lease) -> R) -> Option<R> {
        let page = Arc::make_mut(self.pages.get_mut(slot as usize / PAGE)?);
        let lease = page.leases[slot as usize % PAGE].as_mut()?;
        let buffer = lease.buffer_address();
        let result = change(lease);
        if lease.buffer_address() != buffer {
            page.count_text_change();
        }
        Some(result)
    }

    /// Puts `lease` into the lowest free slot.
    pub(crate) fn insert(&mut self, lease: Lease) -> Slot {
        let slot = self.lowest_free();
        self.put(slot, lease);
        slot
    }

    fn lowest_free(&self) -> Slot {
        let page = self.vacant.first().map_or(self.pages.len(), |page| *page as usize);
        let within = self.pages.get(page).and_then(|page| page.leases.iter().position(Option::is_none));
        (page * PAGE + within.unwrap_or(0)) as Slot
    }

    /// Puts `lease` into `slot`. Returns false if the slot is taken.
    pub(crate) fn put(&mut self, slot: Slot, lease: Lease) -> bool {
        let at = slot as usize / PAGE;
        if self.pages.len() <= at {
            // A snapshot may have gaps. Their empty pages share one allocation until they are
            // written.
            self.vacant.extend(self.pages.len() as u32..=at as u32);
            self.pages.resize(at + 1, Arc::default());
        }
        let page = Arc::make_mut(&mut self.pages[at]);
        let cell = &mut page.leases[slot as usize % PAGE];
        if cell.is_some() {
            return false;
        }
        *cell = Some(lease);
        page.count_text_change();
        // Pages fill from the front, so a free slot is most likely at the end.
        if page.leases.iter().rev().all(Option::is_some) {
            self.vacant.remove(&(at as u32));
        }
        true
    }

    pub(crate) fn remove(&mut self, slot: Slot) -> Option<Lease> {
        let at = slot as usize / PAGE;
        let page = Arc::make_mut(self.pages.get_mut(at)?);
        let lease = page.leases[slot as usize % PAGE].take()?;
        page.count_text_change();
        self.vacant.insert(at as u32);
        while self.pages.last().is_some_and(|page| page.leases.iter().all(Option::is_none)) {
            self.pages.pop();
            self.vacant.remove(&(self.pages.len() as u32));
        }
        Some(lease)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (Slot, &Lease)> {
        walk(&self.pages)
    }

    /// A copy-on-write view of the pages.
    pub(crate) fn share(&self) -> Vec<Arc<Page>> {
        let mut shared = Vec::with_capacity(self.pages.len());
        for group in self.pages.chunks(PREFETCH_PAGES) {
            // The cache misses of plain reads overlap. Those of atomic increments do not.
            black_box(group.iter().map(Arc::strong_count).max());
            shared.extend_from_slice(group);
        }
        shared
    }
}

/// The record at `slot` of `pages`.
pub(crate) fn find(pages: &[Arc<Page>], slot: Slot) -> Option<&Lease> {
    pages.get(slot as usize / PAGE)?.leases[slot as usize % PAGE].as_ref()
}

/// The records of `pages` with their slots, in slot order.
pub(crate) fn walk(pages: &[Arc<Page>]) -> impl Iterator<Item = (Slot, &Lease)> {
    let cells = pages.iter().flat_map(|page| page.leases.iter());
    (0..).zip(cells).filter_map(|(slot, cell)| Some((slot, cell.as_ref()?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Holder, Instance, Successor, Time, Token, Ttl};

    fn texts(pages: &[Arc<Page>]) -> Vec<(String, String)> {
        walk(pages).map(|(_, lease)| (lease.name().to_owned(), lease.holder().to_owned())).collect()
    }

    fn buffers(slab: &Slab) -> usize {
        slab.iter().map(|(_, lease)| lease.buffer_address()).collect::<BTreeSet<_>>().len()
    }

    #[test]
    fn packing_keeps_texts_and_leaves_snapshots_unchanged() {
        let longest = |n: usize| format!("{n:0NAME_BYTES_MAX$}");
        let original: Vec<_> = (0..PAGE).map(|n| (longest(n), longest(n + PAGE))).collect();
        let mut slab = Slab::default();
        for (name, holder) in &original {
            slab.insert(Lease::new(0, name, Some(holder)));
        }
        assert_eq!(buffers(&slab), 1);
        let (snapshot, mut expected) = (slab.share(), original.clone());
        for step in 0..500 {
            // Some of these holders are prefixes of the previous holder.
            let (slot, holder) = (step * 7 % PAGE, ["ü", "0", "ü"][step % 3].repeat(1 + step % 11));
            let to = Successor {
                holder: Holder::unchecked(&holder),
                instance: Instance(1),
                ttl: Ttl::ZERO,
                confirm: Ttl::ZERO,
                options: crate::GrantOptions::default(),
            };
            slab.edit(slot as Slot, |lease| {
                lease.grant_successor(Time::ZERO, Token::default(), &to, crate::Seq(0))
            });
            expected[slot].1 = holder;
            assert_eq!(texts(&slab.pages), expected);
            assert!(buffers(&slab) <= usize::from(PACK_AFTER));
        }
        for slot in 0..PAGE {
            slab.remove(slot as Slot);
            assert_eq!(texts(&slab.pages), expected[slot + 1..]);
        }
        assert_eq!(texts(&snapshot), original);
    }
}
