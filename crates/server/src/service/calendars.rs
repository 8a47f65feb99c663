//! Keeps the reads of schedulers cheap: caches their calendars, and paces their polls.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use api::wire::Problem;

use crate::schedule::{POLL_MAX_MS, Schedule};

/// The cache is emptied when it has this many schedules.
const CACHED_MAX: usize = 2 * lease::JOBS_MAX;
/// Longer texts are not cached.
const TEXT_BYTES_MAX: usize = 2 * lease::NAME_BYTES_MAX;
/// How long a scheduler sleeps at a quiet member.
const POLL_MIN_MS: u64 = 10_000;
/// The same with `--dev`, so that a test need not wait for the run that it has requested.
const DEV_POLL_MIN_MS: u64 = 500;
/// A member aims at one poll in this time.
const POLL_SPACING: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct Calendars {
    /// By expression and zone, as the callers spell them.
    cache: Mutex<HashMap<(String, String), Arc<Schedule>>>,
    /// Held during a search, so that searches use at most one processor.
    search: tokio::sync::Mutex<()>,
    /// When the polls so far would end, if they had come at the intended rate.
    booked_until: Mutex<Option<Instant>>,
    pub(super) is_dev: bool,
}

impl Calendars {
    /// The schedule, [prepared](Schedule::prepared) for `now_ms`. A search runs on another thread,
    /// because it would delay the extends on this one.
    pub(super) async fn get(&self, cron: &str, zone: &str, now_ms: u64) -> Result<Arc<Schedule>, Problem> {
        let key = (cron.to_owned(), zone.to_owned());
        let cached = || lock(&self.cache).get(&key).filter(|it| it.is_prepared_for(now_ms)).cloned();
        if let Some(schedule) = cached() {
            return Ok(schedule);
        }
        let _search = self.search.lock().await;
        if let Some(schedule) = cached() {
            return Ok(schedule);
        }
        let (cron, zone) = key.clone();
        let search = tokio::task::spawn_blocking(move || Schedule::parse(&cron, &zone)?.prepared(now_ms));
        let schedule = Arc::new(search.await.map_err(|_| super::stopping())??);
        let mut cache = lock(&self.cache);
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        if key.0.len() + key.1.len() <= TEXT_BYTES_MAX {
            cache.insert(key, Arc::clone(&schedule));
        }
        Ok(schedule)
    }

    /// Counts a plan that lets its scheduler sleep.
    pub(super) fn count_poll(&self, now: Instant) {
        let mut booked = lock(&self.booked_until);
        let until = booked.map_or(now, |it| it.max(now)) + POLL_SPACING;
        *booked = Some(until.min(now + Duration::from_millis(POLL_MAX_MS)));
    }

    /// How long a scheduler sleeps. It rises while polls come faster than intended.
    pub(super) fn poll_ms(&self, now: Instant) -> u64 {
        let backlog =
            lock(&self.booked_until).map_or(0, |it| it.saturating_duration_since(now).as_millis() as u64);
        backlog.clamp(if self.is_dev { DEV_POLL_MIN_MS } else { POLL_MIN_MS }, POLL_MAX_MS)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    use super::*;

    /// The polls in the second hour of that many schedulers.
    fn polls(schedulers: usize) -> u64 {
        let calendars = Calendars::default();
        let start = Instant::now();
        let mut wakes = BinaryHeap::from(vec![Reverse(0); schedulers]);
        let mut count = 0;
        while let Some(Reverse(ms)) = wakes.pop().filter(|it| it.0 < 7_200_000) {
            let now = start + Duration::from_millis(ms);
            wakes.push(Reverse(ms + calendars.poll_ms(now)));
            calendars.count_poll(now);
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
}
