//! Latency histograms for the load test and the benchmarks.

use std::fmt;
use std::time::Duration;

use hdrhistogram::Histogram;
use serde::Serialize;

/// Latencies are capped at one day, in microseconds.
const LATENCY_MICROS_MAX: u64 = 24 * 60 * 60 * 1_000_000;

/// Latencies of one kind of call.
pub struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Latencies {
        // Three significant digits from 1 µs to a day. The bounds are constant, so this cannot
        // fail.
        match Histogram::new_with_bounds(1, LATENCY_MICROS_MAX, 3) {
            Ok(histogram) => Latencies(histogram),
            Err(error) => unreachable!("the histogram's bounds are wrong: {error}"),
        }
    }
}

impl Latencies {
    /// Records a latency.
    pub fn record(&mut self, took: Duration) {
        self.0.saturating_record(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
    }

    /// Number of recorded latencies.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    /// The reported percentiles, or zeros if nothing was recorded.
    pub fn quantiles(&self) -> Quantiles {
        let at = |quantile| self.0.value_at_quantile(quantile) as f64 / 1_000.0;
        Quantiles { p50: at(0.5), p99: at(0.99), p999: at(0.999), max: at(1.0) }
    }

    /// Merges `other` into this histogram.
    pub fn add(&mut self, other: &Latencies) {
        // This fails only if the bounds differ, and they are constant.
        let added = self.0.add(&other.0);
        debug_assert!(added.is_ok(), "{added:?}");
    }
}

/// Latencies in milliseconds, to three significant digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub struct Quantiles {
    /// The median.
    pub p50: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The 99.9th percentile.
    pub p999: f64,
    /// The maximum.
    pub max: f64,
}

impl fmt::Display for Quantiles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "p50 {} ms, p99 {} ms, p99.9 {} ms, max {} ms", self.p50, self.p99, self.p999, self.max)
    }
}
