//! Limits concurrent key exchanges by the time that they take.
//!
//! A request on an existing connection can wait for the key exchanges of all slots. Under a CPU
//! limit each takes longer, so there are fewer slots.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::queue::{Permit, Queue};

/// How long the key exchanges of all slots may take together, on each thread.
const BUDGET: Duration = Duration::from_millis(25);
/// One address can occupy a slot with stalled handshakes, so the others need a second.
const SLOTS_MIN: usize = 2;
/// The inverse of a new sample's weight in the moving average.
const SMOOTHING: u32 = 32;
/// Limits the effect of one pause of the process. It is the usual period of a CPU limit.
const SAMPLE_MAX: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Slots {
    queue: Arc<Queue>,
    max: usize,
    /// The moving average of a key exchange's duration, including waits for a processor.
    average: Mutex<Duration>,
}

impl Slots {
    pub(super) fn new(max: usize) -> Slots {
        Slots { queue: Queue::new(max), max, average: Mutex::default() }
    }

    pub(super) async fn acquire(&self, accepted_at: Instant) -> Permit {
        self.queue.acquire(accepted_at).await
    }

    pub(super) fn count(&self) -> usize {
        self.queue.limit()
    }

    /// Adapts the number of slots to the duration of a key exchange.
    pub(super) fn record(&self, took: Duration, threads: usize) {
        let mut average = self.average.lock().unwrap_or_else(PoisonError::into_inner);
        *average = (*average * (SMOOTHING - 1) + took.min(SAMPLE_MAX)) / SMOOTHING;
        let fitting = usize::try_from(BUDGET.as_micros() / average.as_micros().max(1)).unwrap_or(self.max);
        self.queue.set_limit(fitting.saturating_mul(threads).max(SLOTS_MIN).min(self.max));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_follow_the_duration_of_key_exchanges() {
        let slots = Slots::new(64);
        for (micros, samples, expected) in
            [(0, 1, 64), (60_000_000, 1, 8), (50_000, 50, 2), (6_000, 200, 4), (300, 200, 64)]
        {
            (0..samples).for_each(|_| slots.record(Duration::from_micros(micros), 1));
            assert_eq!(slots.count(), expected, "after {samples} of {micros} us");
        }
        (0..200).for_each(|_| slots.record(Duration::from_millis(6), 3));
        assert_eq!(slots.count(), 12);
    }
}
