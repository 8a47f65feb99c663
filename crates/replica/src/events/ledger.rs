//! The *ledger*: the grants and grant ends that this member decided as leader. It has a single
//! reader, which logs them.
//!
//! ```text
//!   applied batch of this leader's term ──▶ unread range of the ring ──▶ pull ──▶ reader
//!                                             └── dropped before it was read: counted
//! ```
//!
//! Like a watch, the ledger only points into the ring. It omits the batches of other leaders, so
//! each event is in the ledger of one member. It never ends: a slow reader gets the number of
//! missed events and continues.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use lease::{Event, EventKind, Revision};

use super::ring::StoredEvent;
use super::{Events, Wake};

/// The result of one pull from the ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LedgerPage {
    /// The next grants and ends, in order.
    pub events: Vec<Event>,
    /// The number of earlier events that were dropped unread.
    pub missed: u64,
    /// Whether to pull again; if not, the reader is woken when there is more.
    pub more: bool,
}

pub(super) struct Ledger {
    /// The unread ranges of revisions, in order.
    unread: VecDeque<Range<u64>>,
    missed: u64,
    wake: Wake,
    /// Whether the reader has seen all events and must be woken for the next.
    asleep: bool,
}

impl Ledger {
    fn lead(&mut self, revisions: Range<u64>) {
        match self.unread.back_mut() {
            Some(last) if last.end == revisions.start => last.end = revisions.end,
            _ => self.unread.push_back(revisions),
        }
    }

    /// Records that the oldest event leaves the ring.
    pub(super) fn lose(&mut self, revision: Revision, stored: StoredEvent<'_>) {
        let Some(oldest) = self.unread.front_mut().filter(|oldest| oldest.contains(&revision.0)) else {
            return;
        };
        oldest.start = revision.0 + 1;
        if oldest.is_empty() {
            self.unread.pop_front();
        }
        self.missed += u64::from(belongs(&stored.event()));
    }
}

/// Whether the ledger reports this kind of event.
fn belongs(event: &Event) -> bool {
    matches!(event.what, EventKind::Granted { .. } | EventKind::Ended { .. })
}

impl Events {
    /// Starts a ledger, replacing any previous one.
    pub(crate) fn keep_ledger(&mut self, wake: Wake) {
        self.ledger = Some(Ledger { unread: VecDeque::new(), missed: 0, wake, asleep: true });
    }

    /// Marks the events of this leader's batch as unread, before they enter the ring. Returns the
    /// reader if it must be woken.
    pub(crate) fn lead(&mut self, events: &[Event]) -> Option<Wake> {
        let ledger = self.ledger.as_mut()?;
        let (first, last) = (events.first()?, events.last()?);
        ledger.lead(first.revision.0..last.revision.0 + 1);
        std::mem::take(&mut ledger.asleep).then(|| Arc::clone(&ledger.wake))
    }

    /// Scans up to `limit` unread events, and returns the grants and ends among them.
    pub(crate) fn pull_led(&mut self, limit: usize) -> LedgerPage {
        let first = self.first();
        let Some(ledger) = &mut self.ledger else { return LedgerPage::default() };
        let mut led = LedgerPage { missed: std::mem::take(&mut ledger.missed), ..LedgerPage::default() };
        let mut left = limit as u64;
        while let Some(oldest) = ledger.unread.front_mut().filter(|_| left > 0) {
            let end = oldest.end.min(oldest.start.saturating_add(left));
            left -= end - oldest.start;
            let from = (oldest.start - first.0) as usize;
            let stored = self.ring.iter_from(from).take((end - oldest.start) as usize);
            led.events.extend(stored.map(StoredEvent::event).filter(belongs));
            oldest.start = end;
            if oldest.is_empty() {
                ledger.unread.pop_front();
            }
        }
        led.more = !ledger.unread.is_empty();
        ledger.asleep = !led.more;
        led
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering;

    use lease::Entity;

    use super::super::tests::{counter, granted, key, small, wake};
    use super::*;
    use crate::clock::Mono;

    fn pinned(revision: u64) -> Event {
        let what = EventKind::Pinned { key: key("a"), entity: Entity::parse("e").unwrap() };
        Event { revision: Revision(revision), what }
    }

    /// Appends a batch of this leader. Returns whether the reader was woken.
    fn led(events: &mut Events, batch: &[Event]) -> bool {
        let woken = events.lead(batch);
        wake(woken.iter().cloned().collect());
        events.on_applied(batch, Mono(batch[0].revision.0));
        woken.is_some()
    }

    fn pulled(events: &mut Events, limit: usize) -> (Vec<u64>, u64, bool) {
        let led = events.pull_led(limit);
        (led.events.iter().map(|event| event.revision.0).collect(), led.missed, led.more)
    }

    #[test]
    fn ledger_has_only_this_leaders_grants_once() {
        let mut events = small(100);
        let (woken, waker) = counter();
        events.keep_ledger(waker);
        events.on_applied(&[granted(1, "a")], Mono(1));
        assert_eq!(pulled(&mut events, 9), (vec![], 0, false), "another leader's batch");
        assert!(led(&mut events, &[granted(2, "a"), pinned(3), granted(4, "b")]));
        assert!(!led(&mut events, &[granted(5, "c")]), "it has not pulled yet");
        events.on_applied(&[granted(6, "d")], Mono(1));
        assert!(!led(&mut events, &[granted(7, "e")]));
        assert_eq!(pulled(&mut events, 3), (vec![2, 4], 0, true));
        assert_eq!(pulled(&mut events, 9), (vec![5, 7], 0, false));
        assert!(led(&mut events, &[granted(8, "f")]));
        assert_eq!((pulled(&mut events, 9), woken.load(Ordering::Relaxed)), ((vec![8], 0, false), 2));
    }

    #[test]
    fn slow_reader_gets_a_missed_count_and_continues() {
        let mut events = small(3);
        let (_, waker) = counter();
        events.keep_ledger(waker);
        led(&mut events, &[granted(1, "a"), pinned(2), granted(3, "b")]);
        events.on_applied(&[granted(4, "x")], Mono(4));
        led(&mut events, &[granted(5, "c"), granted(6, "d"), granted(7, "e")]);
        // Of revisions 1 to 4, the second is not a grant and the fourth is another leader's.
        assert_eq!(pulled(&mut events, 9), (vec![5, 6, 7], 2, false));
        led(&mut events, &[granted(8, "f")]);
        let woken = events.restart(Revision(20));
        assert!(woken.is_empty(), "there is no watch, and the reader is awake");
        assert_eq!(pulled(&mut events, 9), (vec![], 1, false), "a snapshot replaced the event");
        led(&mut events, &[granted(21, "g")]);
        assert_eq!(pulled(&mut events, 9), (vec![21], 0, false));
    }

    #[test]
    fn ledger_is_empty_without_a_reader() {
        let mut events = small(100);
        assert!(!led(&mut events, &[granted(1, "a")]));
        assert_eq!(events.pull_led(9), LedgerPage::default());
    }
}
