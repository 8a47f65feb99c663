//! Remembers when the lease clock stood still, as it does while nothing is held. The history adds
//! that time to its ages. This is for display only, and covers the time since the member's start.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use lease::Time;

/// A shorter pause is the usual time between ticks.
const PAUSE_MIN: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct IdleTime(Mutex<VecDeque<Pause>>);

/// The last one is the current reading, however short it is so far.
struct Pause {
    at: Time,
    began: Instant,
    length: Duration,
}

impl IdleTime {
    pub(super) fn observe(&self, at: Time, now: Instant) {
        let mut pauses = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match pauses.back_mut() {
            Some(last) if last.at == at => {
                last.length = now - last.began;
                return;
            }
            Some(last) if last.length < PAUSE_MIN => drop(pauses.pop_back()),
            _ => {}
        }
        if pauses.len() > lease::HISTORY_MAX {
            pauses.pop_front();
        }
        pauses.push_back(Pause { at, began: now, length: Duration::ZERO });
    }

    /// The idle milliseconds since each of these times, which are newest first.
    pub(super) fn since_each(&self, times: impl Iterator<Item = Time>) -> Vec<u64> {
        let pauses = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut pauses = pauses.iter().rev().filter(|pause| pause.length >= PAUSE_MIN).peekable();
        let mut total = 0;
        let since = |time| {
            while let Some(pause) = pauses.next_if(|pause| pause.at >= time) {
                total += pause.length.as_millis() as u64;
            }
            total
        };
        times.map(since).collect()
    }
}
