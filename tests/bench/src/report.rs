//! The report of a benchmark, as JSON or text.

use std::collections::BTreeMap;
use std::fmt;

use loadtest::latency::{Latencies, Quantiles};
use loadtest::servers::environment::Environment;
use loadtest::timeline;
use serde::Serialize;

use super::standings::{self, Standing};

/// The results of one service, by name.
pub(crate) type Figures = BTreeMap<&'static str, Figure>;

/// The results of a benchmark with parameters `P`.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Report<P> {
    /// The benchmark's name.
    pub(crate) bench: &'static str,
    /// Its parameters.
    pub(crate) run: P,
    /// Its environment.
    pub(crate) setting: Environment,
    /// The results, by service and then by name.
    pub(crate) results: BTreeMap<&'static str, Figures>,
    /// The factor by which Tenure beats the first compared service in the main result.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ratio: Option<f64>,
    /// The table of a comparison of extends, claims or held leases.
    #[serde(rename = "comparison", skip_serializing_if = "Vec::is_empty")]
    pub(super) standings: Vec<Standing>,
    /// The correctness checks that were made.
    pub(crate) checked: Vec<String>,
}

impl<P> Report<P> {
    /// A report on Tenure alone.
    pub(super) fn new(
        bench: &'static str,
        run: P,
        setting: Environment,
        figures: Figures,
        checked: Vec<String>,
    ) -> Self {
        Report {
            bench,
            run,
            setting,
            results: [("tenure", figures)].into(),
            ratio: None,
            standings: Vec::new(),
            checked,
        }
    }
}

impl<P: fmt::Display> fmt::Display for Report<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}; {}", self.bench, self.run, self.setting)?;
        // With several compared services, these lines would bury the table.
        if self.standings.len() <= 2 {
            for (service, figures) in &self.results {
                for (name, figure) in figures {
                    writeln!(f, "  {service}  {name:23}  {figure}")?;
                }
            }
            if let Some(ratio) = self.ratio {
                writeln!(f, "  ratio  {ratio:.2}")?;
            }
        }
        if !self.standings.is_empty() {
            standings::write(f, &self.standings)?;
        }
        write!(f, "  checked: {}", self.checked.join("; "))
    }
}

/// One result of a benchmark.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub(crate) enum Figure {
    /// A latency distribution, in milliseconds.
    Percentiles {
        /// The median.
        p50: f64,
        /// The 99th percentile.
        p99: f64,
        /// The maximum.
        max: f64,
    },
    /// A count.
    Count(u64),
    /// One count per server.
    Counts(Vec<u64>),
    /// A quantity. The result's name gives the unit.
    Number(#[serde(serialize_with = "rounded")] f64),
    /// One quantity per size. The result's name gives the unit.
    Numbers(#[serde(serialize_with = "each_rounded")] Vec<f64>),
}

fn rounded<S: serde::Serializer>(number: &f64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(timeline::rounded(*number))
}

fn each_rounded<S: serde::Serializer>(numbers: &[f64], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(numbers.iter().copied().map(timeline::rounded))
}

impl Figure {
    pub(crate) fn percentiles(latencies: &Latencies) -> Figure {
        let Quantiles { p50, p99, max, .. } = latencies.quantiles();
        Figure::Percentiles { p50, p99, max }
    }

    /// The value used for medians and ratios.
    pub(crate) fn size(&self) -> f64 {
        match self {
            Figure::Percentiles { p50, .. } => *p50,
            Figure::Count(count) => *count as f64,
            Figure::Counts(counts) => counts.iter().sum::<u64>() as f64,
            Figure::Number(number) => *number,
            Figure::Numbers(numbers) => numbers.iter().sum(),
        }
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Figure::Percentiles { p50, p99, max } => write!(f, "p50 {p50:.3}  p99 {p99:.3}  max {max:.3}"),
            Figure::Count(count) => count.fmt(f),
            Figure::Counts(counts) => {
                f.write_str(&counts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
            }
            Figure::Number(number) => write!(f, "{number:.3}"),
            Figure::Numbers(numbers) => f.write_str(
                &numbers.iter().map(|number| format!("{number:.3}")).collect::<Vec<_>>().join("  "),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn percentiles_are_in_milliseconds() {
        let mut times = Latencies::default();
        (1..=100).for_each(|ms| times.record(Duration::from_millis(ms)));
        let Figure::Percentiles { p50, p99, max } = Figure::percentiles(&times) else { panic!() };
        assert!((p50 - 50.0).abs() < 0.1 && (p99 - 99.0).abs() < 0.1 && (max - 100.0).abs() < 0.1);
        assert_eq!(
            serde_json::to_string(&Figure::Percentiles { p50: 1.0, p99: 2.0, max: 3.5 }).unwrap(),
            r#"{"p50":1.0,"p99":2.0,"max":3.5}"#
        );
    }
}
