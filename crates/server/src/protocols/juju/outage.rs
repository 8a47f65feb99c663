//! Tracks how long this member has been unable to serve.
//!
//! An *outage* lasts from the member's first trouble until it has none, whatever its kinds.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The current or last outage of a member.
#[derive(Debug)]
pub(super) struct Outage {
    /// How long an outage is hidden from clients.
    pub(super) patience: Duration,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Debug)]
enum State {
    Never,
    Since(Instant),
    Ended(Instant),
}

impl Outage {
    pub(super) fn new(patience: Duration) -> Outage {
        Outage { patience, state: Mutex::new(State::Never) }
    }

    fn state(&self) -> State {
        *self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the member's health.
    pub(super) fn observe(&self, has_trouble: bool, now: Instant) {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        match (*state, has_trouble) {
            (State::Never | State::Ended(_), true) => *state = State::Since(now),
            (State::Since(_), false) => *state = State::Ended(now),
            _ => {}
        }
    }

    /// Whether the member had trouble at any time from `start` on.
    pub(super) fn overlaps(&self, start: Instant) -> bool {
        match self.state() {
            State::Never => false,
            State::Since(_) => true,
            State::Ended(end) => end >= start,
        }
    }

    /// Whether the current outage has outlasted the patience.
    pub(super) fn is_too_long(&self, now: Instant) -> bool {
        matches!(self.state(), State::Since(start) if now >= start + self.patience)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_gets_the_whole_patience() {
        let outage = Outage::new(Duration::from_secs(10));
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        for (seconds, has_trouble) in [(0, true), (8, false), (9, true), (15, true)] {
            outage.observe(has_trouble, at(seconds));
        }
        assert!(!outage.is_too_long(at(18)));
        assert!(outage.is_too_long(at(19)));
        outage.observe(false, at(20));
        assert!(!outage.is_too_long(at(30)));
        assert!(outage.overlaps(at(20)) && !outage.overlaps(at(21)));
    }
}
