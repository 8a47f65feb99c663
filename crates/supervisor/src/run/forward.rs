//! Decides which signals the guardian forwards to the command. Pure: time is an argument.
//!
//! `tenure` forwards the signals that it receives. But `systemctl stop` signals every process in
//! the unit, and `timeout` and some supervisors signal the whole process group. Forwarding would
//! then deliver a duplicate, and many programs treat a second SIGTERM as "exit immediately". The
//! guardian is in the same unit and group as the command. If the guardian receives the signal too,
//! it assumes that the command has received it.
//!
//! ```text
//!   tenure ──signal──▶ pending ──100 ms──▶ did the guardian get it too? ── no ──▶ forward
//!                                                      └── yes ──▶ drop
//! ```

use std::collections::BTreeSet;
use std::time::Duration;

use tenure_client::Instant;

/// How long to wait for the same signal to reach the guardian. A service manager signals processes
/// one at a time.
pub(crate) const LATER: Duration = Duration::from_millis(100);

/// How long the guardian remembers a signal that it received. On a busy machine, `tenure` can be
/// slow to report the same signal.
const EARLIER: Duration = Duration::from_secs(1);

/// The recent signals.
#[derive(Debug, Default)]
pub(crate) struct Forwarder {
    /// The signals that `tenure` reported, with the time of each report, oldest first.
    pending: Vec<(i32, Instant)>,
    /// The signals that the guardian received itself, with their times.
    witnessed: Vec<(i32, Instant)>,
    /// The signals that were dropped once. A repeat is always forwarded, in case the sender signals
    /// `tenure` and the guardian but not the command.
    dropped: BTreeSet<i32>,
}

impl Forwarder {
    /// Records a signal that the guardian received.
    pub(crate) fn witness(&mut self, signal: i32, now: Instant) {
        self.witnessed.retain(|(_, at)| now < at.after(EARLIER + LATER));
        self.witnessed.push((signal, now));
    }

    /// Whether the guardian received this signal recently.
    pub(crate) fn has_witnessed(&self, signal: i32, now: Instant) -> bool {
        self.witnessed.iter().any(|(seen, at)| *seen == signal && now < at.after(EARLIER))
    }

    /// Records a signal that `tenure` received. Pending duplicates are merged, as in the kernel.
    pub(crate) fn hold(&mut self, signal: i32, now: Instant) {
        if !self.pending.iter().any(|(pending, _)| *pending == signal) {
            self.pending.push((signal, now));
        }
    }

    /// When to call [`Forwarder::due`] next.
    pub(crate) fn next(&self) -> Option<Instant> {
        self.pending.first().map(|(_, at)| at.after(LATER))
    }

    /// Returns the signals to forward now. If the command has left the process group, it may have
    /// missed a broadcast, so no signal is dropped.
    pub(crate) fn due(&mut self, now: Instant, is_in_group: bool) -> Vec<i32> {
        let is_due = |(_, at): &(i32, Instant)| now >= at.after(LATER);
        let due: Vec<_> = self.pending.extract_if(.., |pending| is_due(pending)).collect();
        let had = |(signal, at): &(i32, Instant)| {
            let is_near = |seen: Instant| seen < at.after(LATER) && *at < seen.after(EARLIER);
            self.witnessed.iter().any(|(seen, when)| seen == signal && is_near(*when))
        };
        let (had, missed): (Vec<_>, Vec<_>) =
            due.into_iter().partition(|pending| is_in_group && had(pending));
        let again = had.into_iter().filter(|(signal, _)| !self.dropped.insert(*signal));
        again.chain(missed).map(|(signal, _)| signal).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TERM: i32 = 15;
    const HUP: i32 = 1;
    const NOTHING: [i32; 0] = [];

    fn at(ms: u64) -> Instant {
        Instant::from_millis(ms)
    }

    #[test]
    fn signal_to_tenure_alone_is_forwarded() {
        let mut forwarder = Forwarder::default();
        forwarder.witness(TERM, at(1_000));
        forwarder.witness(HUP, at(2_000));
        forwarder.hold(TERM, at(2_000));
        assert_eq!(forwarder.next(), Some(at(2_100)));
        assert_eq!(forwarder.due(at(2_099), true), NOTHING);
        assert_eq!(forwarder.due(at(2_100), true), [TERM]);
        assert_eq!((forwarder.due(at(2_200), true), forwarder.next()), (NOTHING.to_vec(), None));
    }

    #[test]
    fn broadcast_is_dropped_in_either_order() {
        for witnessed in [100, 1_050] {
            let mut forwarder = Forwarder::default();
            forwarder.hold(TERM, at(1_000));
            forwarder.witness(TERM, at(witnessed));
            forwarder.hold(TERM, at(1_001));
            assert_eq!(forwarder.due(at(1_200), true), NOTHING, "{witnessed}");
        }
    }

    #[test]
    fn second_broadcast_is_forwarded() {
        let mut forwarder = Forwarder::default();
        for (ms, expected) in [(1_000, vec![]), (2_000, vec![TERM])] {
            forwarder.hold(TERM, at(ms));
            forwarder.witness(TERM, at(ms));
            assert_eq!(forwarder.due(at(ms + 100), true), expected);
        }
    }

    #[test]
    fn command_outside_the_group_gets_everything() {
        let mut forwarder = Forwarder::default();
        forwarder.hold(TERM, at(1_000));
        forwarder.witness(TERM, at(1_000));
        assert_eq!(forwarder.due(at(1_100), false), [TERM]);
    }
}
