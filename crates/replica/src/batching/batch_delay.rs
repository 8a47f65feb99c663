//! Delays batches, so that commands travel in a few large batches instead of many small ones.
//!
//! A *batch* is either a log entry, which the leader proposes, or a frame of commands, which a
//! follower forwards to the leader. A batch costs about the same whatever its size: a log entry
//! wakes threads on three members, syncs three disks and goes through Raft.
//!
//! The first matching row decides when the next batch is sent:
//!
//! ```text
//!   the previous batch left commands behind     at once
//!   `ready_size` commands wait                  at once
//!   a log entry is in flight                    not before it completes, or `max_delay` has passed
//!   as many wait as the previous batch had      at once
//!   the previous batch was large                `percent` of a round trip after the previous one
//!   it had at least a quarter of that size      after a proportional part of that delay
//!   otherwise                                   at once
//! ```
//!
//! A *round trip* is the time from sending a batch to its result, so the delay follows the speed
//! of the machine. `docs/internals/adr/0015-batch-delay.md` gives the reasons.
//!
//! This module reads no clock: the caller passes the time in.

use lease::Ttl;

use crate::clock::Mono;

/// The settings of a batch delay.
#[derive(Clone, Copy, Debug)]
pub struct DelayRule {
    /// A batch with at least this many commands is large.
    pub(crate) large_size: usize,
    /// With at least this many waiting commands, the next batch is not delayed.
    pub(crate) ready_size: usize,
    /// The delay after a large batch, in percent of the average round trip.
    pub(crate) percent: u64,
    /// The upper limit of each delay.
    pub(crate) max_delay: Ttl,
}

/// Decides when the next batch may be sent.
#[derive(Debug)]
pub(crate) struct BatchDelay {
    rule: DelayRule,
    /// The delay after a large batch: a moving average, at most `rule.max_delay`.
    delay: Ttl,
    /// The time and size of the previous batch; `None` if it left commands behind.
    previous: Option<(Mono, usize)>,
}

impl BatchDelay {
    pub(crate) fn new(rule: DelayRule) -> BatchDelay {
        BatchDelay { rule, delay: rule.max_delay, previous: None }
    }

    /// Records that a batch of `size` commands was sent at `now`, and that `left_behind` commands
    /// did not fit into it.
    pub(crate) fn record_batch(&mut self, now: Mono, size: usize, left_behind: usize) {
        self.previous = (left_behind == 0).then_some((now, size));
    }

    /// Records how long a batch took.
    pub(crate) fn record_round_trip(&mut self, took: Ttl) {
        let wanted = took.as_nanos().saturating_mul(self.rule.percent) / 100;
        // Limit each sample, so that one stall does not dominate the average.
        let wanted = wanted.min(self.rule.max_delay.as_nanos());
        self.delay = Ttl::from_nanos((7 * self.delay.as_nanos() + wanted) / 8);
    }

    /// How many commands must join the `waiting` ones to end the delay.
    pub(crate) fn commands_missing(&self, waiting: usize) -> usize {
        // Once all callers of the previous batch are back, a delay would only leave processors idle.
        let previous_size = self.previous.map_or(usize::MAX, |(_, size)| size);
        self.rule.ready_size.min(previous_size).saturating_sub(waiting)
    }

    /// How many commands must join the `waiting` ones for a batch beside one in flight.
    pub(crate) fn overlap_commands_missing(&self, waiting: usize) -> usize {
        self.rule.ready_size.saturating_sub(waiting)
    }

    /// Returns the earliest time for the next batch while `waiting` commands wait for it, or `None`
    /// if it may be sent at once.
    pub(crate) fn not_before(&self, waiting: usize) -> Option<Mono> {
        let (sent_at, size) = self.previous.filter(|_| self.commands_missing(waiting) > 0)?;
        // With the whole delay, one burst could keep batches large at a moderate rate.
        let (size, large) = (size as u64, self.rule.large_size as u64);
        let delay = Ttl::from_nanos(self.delay.as_nanos() * size.min(large) / large);
        (4 * size >= large).then(|| sent_at.after(delay))
    }

    /// Like [`BatchDelay::not_before`], while a log entry is in flight.
    pub(crate) fn overlap_not_before(&self, waiting: usize) -> Option<Mono> {
        let (sent_at, _) = self.previous.filter(|_| waiting < self.rule.ready_size)?;
        Some(sent_at.after(self.rule.max_delay))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;
    const RULE: DelayRule =
        DelayRule { large_size: 32, ready_size: 256, percent: 200, max_delay: Ttl::from_millis(4) };

    fn after_batch(size: usize, left_behind: usize) -> BatchDelay {
        let mut delay = BatchDelay::new(RULE);
        assert_eq!(delay.not_before(1), None, "the first batch is not delayed");
        delay.record_batch(Mono(10 * MS), size, left_behind);
        delay
    }

    #[test]
    fn large_batch_delays_the_next_until_enough_commands_wait() {
        let delay = after_batch(300, 0);
        assert_eq!(delay.not_before(255), Some(Mono(14 * MS)));
        assert_eq!(delay.not_before(256), None);
        assert_eq!(after_batch(8, 0).not_before(1), Some(Mono(11 * MS)));
    }

    #[test]
    fn delay_ends_once_as_many_wait_as_the_previous_batch_had() {
        let delay = after_batch(32, 0);
        assert_eq!(delay.not_before(31), Some(Mono(14 * MS)));
        assert_eq!(delay.not_before(32), None);
        assert_eq!(delay.overlap_not_before(32), Some(Mono(14 * MS)));
    }

    #[test]
    fn small_batch_delays_the_next_only_while_in_flight() {
        let delay = after_batch(7, 0);
        assert_eq!(delay.not_before(1), None);
        assert_eq!(delay.overlap_not_before(255), Some(Mono(14 * MS)));
        assert_eq!(delay.overlap_not_before(256), None);
    }

    #[test]
    fn commands_left_behind_by_a_full_batch_are_not_delayed() {
        let delay = after_batch(40, 1);
        assert_eq!((delay.not_before(1), delay.overlap_not_before(1)), (None, None));
    }

    #[test]
    fn delay_follows_the_round_trip_but_not_a_stall() {
        let mut delay = after_batch(32, 0);
        (0..200).for_each(|_| delay.record_round_trip(Ttl::from_millis(1)));
        assert_eq!(delay.not_before(1), Some(Mono(12 * MS)));
        delay.record_round_trip(Ttl::from_millis(60_000));
        assert_eq!(delay.not_before(1), Some(Mono(12 * MS + MS / 4)));
    }
}
