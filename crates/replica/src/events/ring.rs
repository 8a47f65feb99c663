//! A queue of encoded events, in pages of one size. An event needs no allocation of its own, and a
//! full queue reuses its pages. Buffers of varying sizes would fragment the heap for hours.

use std::collections::VecDeque;
use std::ops::Range;

use lease::Event;

use crate::clock::Mono;

const PAGE_BYTES: usize = 32 * 1024;
/// An event's end offset and time.
const SLOT_BYTES: usize = 12;

/// What an event counts towards the memory limit, besides its encoding: its slot, and a share of the
/// pages' unused bytes.
const OVERHEAD_BYTES: usize = 40;

#[derive(Default)]
pub(super) struct Ring {
    /// Oldest first.
    pages: VecDeque<Page>,
    /// The buffer of the page that was dropped last.
    spare: Vec<u8>,
    /// The buffer for encoding an event.
    scratch: Vec<u8>,
    /// The numbers of the events in the ring.
    numbers: Range<u64>,
    /// The sum of [`StoredEvent::size`].
    bytes: usize,
}

/// A slotted page: events fill it from the start, and their slots from the end.
struct Page {
    bytes: Vec<u8>,
    /// The number of its first event.
    first: u64,
    events: usize,
}

impl Page {
    /// The end offset and the time of the event at `index`.
    fn slot(&self, index: usize) -> (usize, Mono) {
        let (_, slots) = self.bytes.as_rchunks::<SLOT_BYTES>();
        let [a, b, c, d, time @ ..] = slots[slots.len() - 1 - index];
        (u32::from_le_bytes([a, b, c, d]) as usize, Mono(u64::from_le_bytes(time)))
    }

    fn start(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |previous| self.slot(previous).0)
    }

    fn get(&self, index: usize) -> StoredEvent<'_> {
        let (end, at) = self.slot(index);
        StoredEvent { bytes: &self.bytes[self.start(index)..end], at }
    }

    /// Returns false if `event` does not fit.
    fn push(&mut self, event: StoredEvent<'_>) -> bool {
        let (start, slots) = (self.start(self.events), self.bytes.len() - self.events * SLOT_BYTES);
        let end = start + event.bytes.len();
        if end + SLOT_BYTES > slots {
            return false;
        }
        self.bytes[start..end].copy_from_slice(event.bytes);
        let slot = &mut self.bytes[slots - SLOT_BYTES..slots];
        slot[..4].copy_from_slice(&(end as u32).to_le_bytes());
        slot[4..].copy_from_slice(&event.at.0.to_le_bytes());
        self.events += 1;
        true
    }
}

/// An event in the ring.
#[derive(Clone, Copy)]
pub(super) struct StoredEvent<'a> {
    /// The encoded event, which takes a third of the memory of a decoded one.
    pub(super) bytes: &'a [u8],
    /// When it was applied.
    pub(super) at: Mono,
}

impl StoredEvent<'_> {
    pub(super) fn event(self) -> Event {
        match Event::decode(self.bytes) {
            Ok(event) => event,
            Err(error) => panic!("an event that this member wrote itself cannot be read: {error}"),
        }
    }

    fn size(self) -> usize {
        OVERHEAD_BYTES + self.bytes.len()
    }
}

impl Ring {
    pub(super) fn len(&self) -> usize {
        (self.numbers.end - self.numbers.start) as usize
    }

    /// A generous estimate of the memory in use.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn push(&mut self, event: &Event, at: Mono) {
        self.scratch.clear();
        event.encode(&mut self.scratch);
        let event = StoredEvent { bytes: &self.scratch, at };
        while !self.pages.back_mut().is_some_and(|page| page.push(event)) {
            let mut bytes = std::mem::take(&mut self.spare);
            bytes.resize(PAGE_BYTES.max(event.bytes.len() + SLOT_BYTES), 0);
            self.pages.push_back(Page { bytes, first: self.numbers.end, events: 0 });
        }
        self.numbers.end += 1;
        self.bytes += event.size();
    }

    /// Drops the oldest event, if there is one.
    pub(super) fn pop(&mut self) {
        let Some(oldest) = self.get(0) else { return };
        self.bytes -= oldest.size();
        self.numbers.start += 1;
        let start = self.numbers.start;
        if let Some(page) = self.pages.pop_front_if(|page| page.first + page.events as u64 == start) {
            self.spare = page.bytes;
        }
    }

    /// The event at `position`. The oldest is at 0.
    pub(super) fn get(&self, position: usize) -> Option<StoredEvent<'_>> {
        if position >= self.len() {
            return None;
        }
        let number = self.numbers.start + position as u64;
        let page = match position {
            0 => &self.pages[0],
            _ => &self.pages[self.pages.partition_point(|page| page.first <= number) - 1],
        };
        Some(page.get((number - page.first) as usize))
    }

    /// The events from `position` on.
    pub(super) fn iter_from(&self, position: usize) -> impl Iterator<Item = StoredEvent<'_>> {
        (position..).map_while(|position| self.get(position))
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::granted;
    use super::*;

    #[test]
    fn ring_matches_a_queue_across_pages() {
        let (mut ring, mut model, mut revisions) = (Ring::default(), VecDeque::new(), 1..);
        for (pushes, pops) in [(3, 5), (253, 1), (0, 252), (2_700, 1_255), (1, 2), (1_600, 4_000)] {
            for revision in revisions.by_ref().take(pushes) {
                let event = granted(revision, &"n".repeat(1 + revision as usize % 50));
                ring.push(&event, Mono(revision));
                model.push_back((event, Mono(revision)));
            }
            for _ in 0..pops {
                ring.pop();
                model.pop_front();
            }
            assert_eq!(ring.len(), model.len());
            assert!(ring.iter_from(0).map(|stored| (stored.event(), stored.at)).eq(model.iter().cloned()));
        }
        assert_eq!((ring.bytes(), ring.pages.len()), (0, 0));
    }
}
