//! Notices that this process did not run for a while, so that a loss is blamed on that only if it happened.

use std::time::Duration;

use tenure_client::Instant;

pub(crate) struct Pauses {
    /// The hold time of the leases.
    hold: Duration,
    /// When the process last ran.
    ran_at: Instant,
    /// The end and the length of the latest pause that could cost a lease.
    latest: Option<(Instant, Duration)>,
}

impl Pauses {
    pub(crate) fn new(hold: Duration, now: Instant) -> Pauses {
        Pauses { hold, ran_at: now, latest: None }
    }

    /// Records that the process runs. Call this many times in each hold time.
    pub(crate) fn tick(&mut self, now: Instant) {
        let gap = self.ran_at.until(now);
        if gap >= self.hold / 3 {
            self.latest = Some((now, gap));
        }
        self.ran_at = now;
    }

    /// The length of a pause that ended within one hold time before the last tick.
    pub(crate) fn recent(&self) -> Option<Duration> {
        self.latest.filter(|(end, _)| end.until(self.ran_at) <= self.hold).map(|(_, length)| length)
    }
}
