//! The state machine's timers. Each timer has one entry, however often it is reset.
//!
//! A reset needs the timer's previous time. Calls and leases store that time themselves, which
//! saves a lookup, and use [`Timers::reset`]. All other timers use [`Timers::set`].

use std::collections::{BTreeMap, BTreeSet};

use super::lease_name::LeaseName;
use super::{LinkId, OpId};
use crate::Instant;

/// Identifies a timer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Timer {
    Op(OpId),
    Lease(LeaseName),
    Connection(LinkId),
    Connect,
    HeadStart,
    Home,
    HoldAll(OpId),
    Probe,
}

#[derive(Debug, Default)]
pub(super) struct Timers {
    by_time: BTreeSet<(Instant, Timer)>,
    /// The times of the timers that belong to neither a call nor a lease.
    times: BTreeMap<Timer, Instant>,
}

impl Timers {
    /// Sets or resets a timer. `None` cancels it.
    pub(super) fn set(&mut self, timer: Timer, at: Option<Instant>) {
        debug_assert!(!matches!(timer, Timer::Op(_) | Timer::Lease(_)), "{timer:?} must use reset");
        let mut old = match at {
            Some(at) => self.times.insert(timer.clone(), at),
            None => self.times.remove(&timer),
        };
        self.reset(|| timer, &mut old, at);
    }

    /// Moves a timer from the time in `stored` to `at`, and updates `stored`. The owner must clear
    /// `stored` when the timer fires.
    pub(super) fn reset(
        &mut self,
        timer: impl FnOnce() -> Timer,
        stored: &mut Option<Instant>,
        at: Option<Instant>,
    ) {
        let old = std::mem::replace(stored, at);
        if old == at {
            return;
        }
        let entry = (old.unwrap_or_default(), timer());
        if old.is_some() {
            let removed = self.by_time.remove(&entry);
            debug_assert!(removed, "{entry:?} was not set");
        }
        if let Some(at) = at {
            self.by_time.insert((at, entry.1));
        }
    }

    pub(super) fn is_set(&self, timer: &Timer) -> bool {
        self.times.contains_key(timer)
    }

    pub(super) fn first(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes and returns the earliest timer that is due at `now`.
    pub(super) fn pop_due(&mut self, now: Instant) -> Option<Timer> {
        if self.first()? > now {
            return None;
        }
        let (_, timer) = self.by_time.pop_first()?;
        self.times.remove(&timer);
        Some(timer)
    }
}
