//! A queue of encoded events. Each block of 256 events shares one buffer, so that an event needs no
//! allocation of its own.

use std::collections::VecDeque;

use lease::Event;

use crate::clock::Mono;

const BLOCK_EVENTS: usize = 256;

/// What an event counts towards the memory limit, besides its encoding. Its offset and time take 12
/// bytes. The rest covers the partly used blocks at both ends, and gaps in the heap.
const OVERHEAD_BYTES: usize = 40;

#[derive(Default)]
pub(super) struct Ring {
    /// The full blocks, oldest first.
    full: VecDeque<Block>,
    /// The newest events, fewer than [`BLOCK_EVENTS`].
    open: Block,
    /// The number of dropped events at the start of the oldest block.
    dropped: usize,
    /// The sum of [`StoredEvent::size`].
    bytes: usize,
}

#[derive(Clone, Default)]
struct Block {
    bytes: Vec<u8>,
    /// Each event's offset in `bytes`.
    starts: Vec<u32>,
    /// When each event was applied.
    times: Vec<Mono>,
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
        self.full.len() * BLOCK_EVENTS + self.open.starts.len() - self.dropped
    }

    /// A generous estimate of the memory in use.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn push(&mut self, event: &Event, at: Mono) {
        let open = &mut self.open;
        let start = open.bytes.len();
        event.encode(&mut open.bytes);
        open.starts.push(start as u32);
        open.times.push(at);
        self.bytes += StoredEvent { bytes: &open.bytes[start..], at }.size();
        if open.starts.len() == BLOCK_EVENTS {
            // A clone has no spare capacity. Shrinking the buffers would fragment the heap.
            self.full.push_back(open.clone());
            open.bytes.clear();
            open.starts.clear();
            open.times.clear();
        }
    }

    /// Drops the oldest event, if there is one.
    pub(super) fn pop(&mut self) {
        let Some(oldest) = self.get(0) else { return };
        self.bytes -= oldest.size();
        self.dropped += 1;
        if self.dropped == BLOCK_EVENTS {
            self.full.pop_front();
            self.dropped = 0;
        }
    }

    /// The event at `position`. The oldest is at 0.
    pub(super) fn get(&self, position: usize) -> Option<StoredEvent<'_>> {
        if position >= self.len() {
            return None;
        }
        let number = self.dropped + position;
        let block = self.full.get(number / BLOCK_EVENTS).unwrap_or(&self.open);
        let within = number % BLOCK_EVENTS;
        let end = block.starts.get(within + 1).map_or(block.bytes.len(), |next| *next as usize);
        Some(StoredEvent { bytes: &block.bytes[block.starts[within] as usize..end], at: block.times[within] })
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
    fn ring_matches_a_queue_across_blocks() {
        let (mut ring, mut model, mut revisions) = (Ring::default(), VecDeque::new(), 1..);
        for (pushes, pops) in [(3, 5), (253, 1), (0, 252), (700, 255), (1, 2), (600, 2_000)] {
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
        assert_eq!((ring.bytes(), ring.full.len()), (0, 0));
    }
}
