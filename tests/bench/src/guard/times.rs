//! Timed rounds. This program measures three members of each binary, always with its own client.

use std::time::Duration;

use loadtest::{RunError, broken, on_one_thread};
use serde_json::Value;
use tokio::process::Command;

use super::change::{Metric, Samples};
use crate::binary::{self, Binary};

const BENCHMARKS: [&str; 2] = ["extend", "claim"];
const METRICS: [Metric; 2] = [Metric::Throughput, Metric::ServerCpu];
/// The time allowed for a round to start its cluster, check its results and stop.
const OVERHEAD_MAX: Duration = Duration::from_secs(300);

/// The number and size of the rounds.
pub(super) struct Timing {
    pub(super) runs: usize,
    pub(super) seconds: u64,
    pub(super) holders: usize,
}

impl Timing {
    pub(super) fn measure(
        &self,
        binaries: [&Binary; 2],
        progress: impl Fn(String),
    ) -> Result<Vec<Samples>, RunError> {
        let mut all = Vec::new();
        for workload in BENCHMARKS {
            let mut samples =
                METRICS.map(|metric| Samples { workload, metric, pairs: vec![[0.0; 2]; self.runs] });
            for run in 0..self.runs {
                progress(format!("timing {workload}: round {} of {}", run + 1, self.runs));
                // Each binary goes first in every other round, so that a steady drift of the
                // machine's speed favours neither.
                for side in [run % 2, 1 - run % 2] {
                    let binary = binaries[side];
                    let failed = |error| broken(format!("`{workload}` of {binary}: {error}"));
                    let values = self.round(binary, workload).map_err(failed)?;
                    for (samples, value) in samples.iter_mut().zip(values) {
                        samples.pairs[run][side] = value;
                    }
                }
            }
            all.extend(samples);
        }
        Ok(all)
    }

    fn round(&self, binary: &Binary, benchmark: &str) -> Result<Vec<f64>, RunError> {
        let mut command = Command::new(std::env::current_exe()?);
        command.env("TENURE_BIN", &binary.path).args([benchmark, "--runs", "1", "--json", "-"]);
        command.args(["--seconds", &self.seconds.to_string(), "--holders", &self.holders.to_string()]);
        let timeout = Duration::from_secs(self.seconds) + OVERHEAD_MAX;
        values(&on_one_thread(binary::output(&mut command, timeout))?)
    }
}

/// Reads the [`METRICS`] from the JSON report of a benchmark.
fn values(report: &str) -> Result<Vec<f64>, RunError> {
    let report: Value =
        serde_json::from_str(report).map_err(|error| broken(format!("its report is not JSON: {error}")))?;
    let figures = &report["results"]["tenure"];
    let (lost, errors) = (&figures["lost"], &figures["errors"]);
    if *lost != 0 || *errors != 0 {
        return Err(broken(format!(
            "it reports {lost} lost leases and {errors} errors; run it alone to see why"
        )));
    }
    let value = |metric: &Metric| {
        let value = figures[metric.name()].as_f64().filter(|value| *value > 0.0);
        value.ok_or_else(|| broken(format!("it measured no {}; raise --seconds", metric.name())))
    };
    METRICS.iter().map(value).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn round_with_a_failure_or_without_a_figure_is_rejected() {
        let values = |lost: u64, errors: u64, cpu: f64| {
            let figures =
                json!({"lost": lost, "errors": errors, "ops_per_s": 9.0, "server_cpu_us_per_op": cpu});
            super::values(&json!({"results": {"tenure": figures}}).to_string()).ok()
        };
        assert_eq!(values(0, 0, 2.5), Some(vec![9.0, 2.5]));
        assert_eq!([values(1, 0, 2.5), values(0, 1, 2.5), values(0, 0, 0.0)], [None, None, None]);
    }
}
