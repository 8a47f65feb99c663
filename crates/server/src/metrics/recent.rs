//! This member's counters of the last minutes, so that a chart has a past when it is opened.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use api::wire::CounterSample;

const INTERVAL_MS: u64 = 5_000;
/// Five minutes of intervals.
const SAMPLES_MAX: usize = 61;

/// The samples, oldest first. Their `ago_ms` is set when they are read.
#[derive(Default)]
pub(crate) struct RecentCounters(Mutex<VecDeque<CounterSample>>);

impl RecentCounters {
    /// Keeps the result of `read`, if a sample is due at `uptime`.
    pub(crate) fn record(&self, uptime: Duration, read: impl FnOnce() -> CounterSample) {
        let uptime_ms = uptime.as_millis() as u64;
        let mut samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if samples.back().is_none_or(|last| last.uptime_ms / INTERVAL_MS < uptime_ms / INTERVAL_MS) {
            if samples.len() == SAMPLES_MAX {
                samples.pop_front();
            }
            samples.push_back(CounterSample { uptime_ms, ..read() });
        }
    }

    /// The samples, as seen at `uptime`.
    pub(crate) fn read(&self, uptime: Duration) -> Vec<CounterSample> {
        let ago_ms = |sample: &CounterSample| (uptime.as_millis() as u64).saturating_sub(sample.uptime_ms);
        let samples = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        samples.iter().map(|sample| CounterSample { ago_ms: ago_ms(sample), ..sample.clone() }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_sample_per_interval_is_kept_for_five_minutes() {
        let recent = RecentCounters::default();
        for second in 0..=400 {
            recent.record(Duration::from_secs(second), || CounterSample {
                grants: second,
                ..Default::default()
            });
        }
        let samples = recent.read(Duration::from_secs(402));
        let expected = (100..=400).step_by(5).map(|second| (second, (402 - second) * 1_000));
        assert!(samples.iter().map(|sample| (sample.grants, sample.ago_ms)).eq(expected));
    }
}
