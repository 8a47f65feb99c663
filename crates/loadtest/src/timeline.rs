//! The course of a run, as the charts need it. It is built from a run's events or from log lines.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The successful claims of a run are split into this many groups at most.
const CLAIM_GROUPS: usize = 20;

/// The course of one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    /// The name in a chart's legend.
    pub system: String,
    /// The successful claims in their order, in groups of equal size.
    pub claim_times: Vec<ClaimGroup>,
    /// One sample for each real second that has data.
    pub samples: Vec<Sample>,
}

/// Consecutive successful claims.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimGroup {
    /// Successful claims up to the end of this group.
    pub claims: usize,
    /// The group's mean latency.
    pub mean_ms: f64,
    /// Its highest latency.
    pub max_ms: f64,
}

/// The calls that ended in one second, and the state at its end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    /// The end of the second, in nominal seconds since the start.
    pub seconds: f64,
    /// Successful claims.
    pub claimed: u32,
    /// Successful extends.
    pub extended: u32,
    /// Extends that found their lease lost.
    pub lost: u32,
    /// Calls and connection attempts that failed or timed out.
    pub failed: u32,
    /// The mean latency of the successful claims.
    pub claim_mean_ms: Option<f64>,
    /// The mean latency of the successful extends.
    pub extend_mean_ms: Option<f64>,
    /// The highest latency of both.
    pub max_ms: Option<f64>,
    /// Open client connections.
    pub connections: Option<u64>,
    /// Resident memory of the servers that the run started.
    pub rss_bytes: Option<u64>,
}

/// The outcome of a call, with the latency of a success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Claimed(Duration),
    Extended(Duration),
    Lost,
    Failed,
}

/// Collects outcomes, which may arrive in any order of time.
#[derive(Default)]
pub(crate) struct TimelineBuilder {
    samples: BTreeMap<u64, Sample>,
    /// The latency of each successful claim, in milliseconds.
    claims: Vec<f64>,
}

impl TimelineBuilder {
    /// The sample of the second that contains or ends at `at`.
    pub(crate) fn sample(&mut self, at: Duration) -> &mut Sample {
        self.samples.entry((at.as_secs_f64().ceil() as u64).max(1)).or_default()
    }

    pub(crate) fn record(&mut self, at: Duration, outcome: Outcome) {
        let sample = self.sample(at);
        let (count, mean, took) = match outcome {
            Outcome::Claimed(took) => (&mut sample.claimed, &mut sample.claim_mean_ms, took),
            Outcome::Extended(took) => (&mut sample.extended, &mut sample.extend_mean_ms, took),
            Outcome::Lost => return sample.lost += 1,
            Outcome::Failed => return sample.failed += 1,
        };
        let (millis, mean) = (rounded(took.as_secs_f64() * 1_000.0), mean.get_or_insert(0.0));
        *count += 1;
        *mean += (millis - *mean) / f64::from(*count);
        sample.max_ms = Some(millis.max(sample.max_ms.unwrap_or(0.0)));
        if let Outcome::Claimed(_) = outcome {
            self.claims.push(millis);
        }
    }

    /// `scale` converts real seconds to nominal seconds.
    pub(crate) fn finish(self, system: &str, scale: f64) -> Timeline {
        let mut claims = 0;
        let claim_times = self.claims.chunks(self.claims.len().div_ceil(CLAIM_GROUPS).max(1)).map(|group| {
            claims += group.len();
            let mean_ms = rounded(group.iter().sum::<f64>() / group.len() as f64);
            ClaimGroup { claims, mean_ms, max_ms: group.iter().copied().fold(0.0, f64::max) }
        });
        let samples = self.samples.into_iter().map(|(second, sample)| Sample {
            seconds: rounded(second as f64 * scale),
            claim_mean_ms: sample.claim_mean_ms.map(rounded),
            extend_mean_ms: sample.extend_mean_ms.map(rounded),
            ..sample
        });
        Timeline { system: system.to_owned(), claim_times: claim_times.collect(), samples: samples.collect() }
    }
}

impl Sample {
    /// The number of successful claims, and their mean latency.
    pub(crate) fn claims(&self) -> (u32, Option<f64>) {
        (self.claimed, self.claim_mean_ms)
    }

    /// The number of successful extends, and their mean latency.
    pub(crate) fn extends(&self) -> (u32, Option<f64>) {
        (self.extended, self.extend_mean_ms)
    }
}

/// Combines pairs of a count and a mean. Returns `None` if there are no calls.
pub fn mean(parts: impl Iterator<Item = (u32, Option<f64>)>) -> Option<f64> {
    let parts = parts.filter_map(|(count, mean)| Some((f64::from(count), mean?)));
    let (count, sum) = parts.fold((0.0, 0.0), |all, (count, mean)| (all.0 + count, all.1 + count * mean));
    (count > 0.0).then(|| rounded(sum / count))
}

/// Rounds to three decimals. Further digits are noise.
pub fn rounded(number: f64) -> f64 {
    (number * 1_000.0).round() / 1_000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_grouped_by_order_and_by_second() {
        let mut builder = TimelineBuilder::default();
        for n in 1..=41 {
            builder.record(Duration::from_millis(100 * n), Outcome::Claimed(Duration::from_millis(n)));
        }
        builder.record(Duration::ZERO, Outcome::Lost);
        let Timeline { claim_times, samples, .. } = builder.finish("a", 10.0);
        assert_eq!(claim_times[0], ClaimGroup { claims: 3, mean_ms: 2.0, max_ms: 3.0 });
        assert_eq!(claim_times.last(), Some(&ClaimGroup { claims: 41, mean_ms: 40.5, max_ms: 41.0 }));
        let first = samples[0];
        assert_eq!(
            (first.seconds, first.claims(), first.max_ms, first.lost),
            (10.0, (10, Some(5.5)), Some(10.0), 1)
        );
        assert_eq!(mean(samples.iter().map(Sample::claims)), Some(21.0));
        assert_eq!(mean(samples.iter().map(Sample::extends)), None);
    }
}
