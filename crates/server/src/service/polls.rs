//! Keeps many schedulers cheap: spaces their polls, and queues a burst of them.

use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use api::calls::GetPlan;
use schedule::POLL_MAX_MS;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::calendars::lock;

/// How long a scheduler sleeps at a quiet member.
const POLL_MIN_MS: u64 = 10_000;
/// The same with `--dev`, so that a test need not wait for the run that it has requested.
const DEV_POLL_MIN_MS: u64 = 500;
/// A member aims at one poll in this time.
const POLL_SPACING: Duration = Duration::from_millis(100);
/// Longer sleeps end at a multiple of this, so that the polls share one round to the leader.
const POLL_STEP_MS: u64 = 2_000;
/// At a busy member, routine polls rely on a round to the leader for this long.
const ROUND_SHARED_FOR: Duration = Duration::from_secs(1);
/// A fleet's schedulers all wake on the hour. They must leave room for other reads.
const IN_PROGRESS_MAX: usize = lease::READS_MAX / 8;
/// After this time in the queue, a plan competes with other reads, where light users have a reserve.
/// It is shorter than the 2 s after which a client tries another member.
const QUEUED_MAX: Duration = Duration::from_millis(1_500);

pub(super) struct Polls {
    in_progress: Semaphore,
    /// When the polls so far would end, if they had come at the intended rate.
    booked_until: Mutex<Option<Instant>>,
    /// When the last successful round to the leader began.
    last_round: Mutex<Option<Instant>>,
    pub(super) is_dev: bool,
}

impl Default for Polls {
    fn default() -> Polls {
        Polls {
            in_progress: Semaphore::new(IN_PROGRESS_MAX),
            booked_until: Mutex::default(),
            last_round: Mutex::default(),
            is_dev: false,
        }
    }
}

impl Polls {
    /// Waits until few plans are in progress, or for [`QUEUED_MAX`].
    pub(super) async fn turn(&self) -> Option<SemaphorePermit<'_>> {
        tokio::time::timeout(QUEUED_MAX, self.in_progress.acquire()).await.ok()?.ok()
    }

    /// Counts a plan that lets its scheduler sleep.
    pub(super) fn count(&self, now: Instant) {
        let mut booked = lock(&self.booked_until);
        let until = booked.map_or(now, |it| it.max(now)) + POLL_SPACING;
        *booked = Some(until.min(now + Duration::from_millis(POLL_MAX_MS)));
    }

    pub(super) fn record_round(&self, began: Instant) {
        *lock(&self.last_round) = Some(began);
    }

    /// Whether a poll may do without a round of its own. It then learns what a poll at the time of the
    /// last round would have learned.
    ///
    /// `period` runs from the latest scheduled time to the present. The scheduler's last offer must be
    /// within it, and old, because a new occurrence or its own report needs the current state.
    pub(super) fn shares_round(&self, now: Instant, request: &GetPlan, period: Range<u64>) -> bool {
        let settled = period.start..period.end.saturating_sub(POLL_MIN_MS);
        let is_routine = request.repeat && request.after_ms.is_some_and(|it| settled.contains(&it));
        let is_recent = lock(&self.last_round).is_some_and(|began| now < began + ROUND_SHARED_FOR);
        is_routine && is_recent && self.interval_ms(now) > POLL_MIN_MS
    }

    /// The longest sleep of a scheduler. It rises while polls come faster than intended.
    pub(super) fn interval_ms(&self, now: Instant) -> u64 {
        let backlog =
            lock(&self.booked_until).map_or(0, |it| it.saturating_duration_since(now).as_millis() as u64);
        backlog.clamp(if self.is_dev { DEV_POLL_MIN_MS } else { POLL_MIN_MS }, POLL_MAX_MS)
    }

    /// The sleep of a scheduler that polls at the wall time `clock_ms`.
    pub(super) fn sleep_ms(&self, now: Instant, clock_ms: u64) -> u64 {
        let interval = self.interval_ms(now);
        if interval > POLL_MIN_MS + POLL_STEP_MS {
            interval - (clock_ms + interval) % POLL_STEP_MS
        } else {
            interval
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use super::*;

    /// The polls in the second hour of that many schedulers.
    fn polls(schedulers: usize) -> u64 {
        let polls = Polls::default();
        let start = Instant::now();
        let mut wakes = BinaryHeap::from(vec![Reverse(0); schedulers]);
        let mut count = 0;
        while let Some(Reverse(ms)) = wakes.pop().filter(|it| it.0 < 7_200_000) {
            let now = start + Duration::from_millis(ms);
            wakes.push(Reverse(ms + polls.sleep_ms(now, ms)));
            polls.count(now);
            count += u64::from(ms >= 3_600_000);
        }
        count
    }

    #[test]
    fn more_schedulers_sleep_longer() {
        assert_eq!(polls(90), 90 * 360);
        assert!(polls(2_000) < 11 * 3_600);
        assert!(polls(10_000) < 38 * 3_600);
    }

    #[test]
    fn only_routine_polls_at_a_busy_member_share_a_round() {
        let polls = Polls::default();
        let began = Instant::now();
        let shares = |now, after_ms| {
            let mut request = GetPlan::default();
            request.repeat = true;
            request.after_ms = after_ms;
            polls.shares_round(now, &request, 600_000..900_000)
        };
        polls.record_round(began);
        assert!(!shares(began, Some(600_000)), "the member is quiet");
        for _ in 0..1_000 {
            polls.count(began);
        }
        assert!(shares(began, Some(600_000)));
        assert!(!shares(began + ROUND_SHARED_FOR, Some(600_000)));
        for after_ms in [None, Some(599_999), Some(899_000)] {
            assert!(!shares(began, after_ms), "{after_ms:?}");
        }
    }

    #[test]
    fn schedulers_of_a_busy_member_wake_together() {
        let polls = Polls::default();
        let now = Instant::now();
        assert_eq!(polls.sleep_ms(now, 700), 10_000);
        for _ in 0..1_000 {
            polls.count(now);
        }
        assert_eq!([polls.sleep_ms(now, 700), polls.sleep_ms(now, 1_900)], [99_300, 98_100]);
    }
}
