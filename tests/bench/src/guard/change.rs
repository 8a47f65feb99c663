//! Decides from pairs of measurements whether NEW is slower than OLD.
//!
//! The *cost* of an operation is its instructions, its CPU time, or the inverse of the throughput.
//! The change in cost is the geometric mean of the pairs' ratios. Its *noise* is half the width of
//! its 99 % confidence interval, by a paired t-test on the logarithms. A change counts only if it
//! exceeds both the threshold and the noise.

use std::fmt;

use loadtest::timeline::rounded;
use serde::{Serialize, Serializer};

/// The two-sided 99 % quantiles of Student's t for 2 to 10 pairs. More pairs use the last one,
/// which overstates the noise by at most 27 %.
const T_QUANTILES: [f64; 9] = [63.66, 9.925, 5.841, 4.604, 4.032, 3.707, 3.499, 3.355, 3.250];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Metric {
    Instructions,
    Throughput,
    ServerCpu,
}

impl Metric {
    pub(super) fn name(self) -> &'static str {
        match self {
            Metric::Instructions => "instructions_per_op",
            Metric::Throughput => "ops_per_s",
            Metric::ServerCpu => "server_cpu_us_per_op",
        }
    }
}

/// The measurements of one figure.
pub(super) struct Samples {
    pub(super) workload: &'static str,
    pub(super) metric: Metric,
    /// The values of OLD and NEW in each round. Not empty, and all positive.
    pub(super) pairs: Vec<[f64; 2]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The cost rose by more than the threshold and the noise.
    Slower,
    /// The cost rose by more than the threshold, but not by more than the noise.
    Inconclusive,
    /// The cost fell by more than the threshold and the noise.
    Faster,
    /// None of the above.
    Ok,
}

impl Verdict {
    fn name(self) -> &'static str {
        match self {
            Verdict::Slower => "slower",
            Verdict::Inconclusive => "inconclusive",
            Verdict::Faster => "faster",
            Verdict::Ok => "ok",
        }
    }
}

impl Serialize for Verdict {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

/// The comparison of one figure.
#[derive(Debug, Serialize)]
pub(super) struct Change {
    workload: &'static str,
    figure: &'static str,
    old: f64,
    new: f64,
    /// Positive if NEW is slower.
    cost_change_percent: f64,
    /// `None` for an instruction count, which is measured once.
    noise_percent: Option<f64>,
    pub(super) verdict: Verdict,
}

impl Change {
    pub(super) const HEADINGS: [&str; 7] = ["workload", "figure", "OLD", "NEW", "cost", "noise", "verdict"];

    pub(super) fn of(samples: Samples, threshold_percent: u32) -> Change {
        let Samples { workload, metric, pairs } = samples;
        let sign = if metric == Metric::Throughput { -1.0 } else { 1.0 };
        let log_ratios = pairs.iter().map(|[old, new]| sign * (new / old).ln());
        let change = mean(log_ratios.clone());
        let noise = pairs.len().checked_sub(2).map(|index| {
            let variance = mean(log_ratios.map(|ratio| (ratio - change).powi(2)));
            T_QUANTILES[index.min(T_QUANTILES.len() - 1)] * (variance / (pairs.len() - 1) as f64).sqrt()
        });
        let percent = |log_ratio: f64| rounded(100.0 * log_ratio.exp_m1());
        let is_significant = change.abs() > noise.unwrap_or(0.0);
        let threshold = f64::from(threshold_percent);
        let verdict = match percent(change) {
            cost if cost > threshold && is_significant => Verdict::Slower,
            cost if cost > threshold => Verdict::Inconclusive,
            cost if cost < -threshold && is_significant => Verdict::Faster,
            _ => Verdict::Ok,
        };
        let [old, new] = [0, 1].map(|side| rounded(mean(pairs.iter().map(|pair| pair[side].ln())).exp()));
        let (cost_change_percent, noise_percent) = (percent(change), noise.map(percent));
        Change { workload, figure: metric.name(), old, new, cost_change_percent, noise_percent, verdict }
    }

    pub(super) fn row(&self) -> [String; 7] {
        let decimals = usize::from(self.old < 1_000.0);
        [
            self.workload.to_owned(),
            self.figure.to_owned(),
            format!("{:.decimals$}", self.old),
            format!("{:.decimals$}", self.new),
            format!("{:+.1} %", self.cost_change_percent),
            self.noise_percent.map(|noise| format!("{noise:.1} %")).unwrap_or_default(),
            self.verdict.name().to_owned(),
        ]
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} (cost {:+.1} %)", self.workload, self.figure, self.cost_change_percent)
    }
}

fn mean(values: impl ExactSizeIterator<Item = f64>) -> f64 {
    let count = values.len() as f64;
    values.sum::<f64>() / count
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(metric: Metric, pairs: &[[f64; 2]]) -> Verdict {
        Change::of(Samples { workload: "extend", metric, pairs: pairs.to_vec() }, 5).verdict
    }

    #[test]
    fn instruction_count_is_compared_with_the_threshold() {
        let verdicts = [94.0, 96.0, 105.0, 105.1].map(|new| verdict(Metric::Instructions, &[[100.0, new]]));
        assert_eq!(verdicts, [Verdict::Faster, Verdict::Ok, Verdict::Ok, Verdict::Slower]);
    }

    #[test]
    fn steady_ratio_is_found_although_the_machine_varies() {
        let pairs = [[100.0, 90.0], [200.0, 182.0], [50.0, 44.0], [100.0, 91.0], [300.0, 270.0]];
        assert_eq!(verdict(Metric::Throughput, &pairs), Verdict::Slower);
        assert_eq!(verdict(Metric::ServerCpu, &pairs), Verdict::Faster);
    }

    #[test]
    fn change_within_the_noise_does_not_count() {
        let pairs = [140.0, 90.0, 125.0, 95.0, 110.0].map(|new| [100.0, new]);
        assert_eq!(verdict(Metric::ServerCpu, &pairs), Verdict::Inconclusive);
        assert_eq!(verdict(Metric::Throughput, &pairs), Verdict::Ok);
    }
}
