//! `tenure bench growth`: cost as a function of size, as figures and charts.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use loadtest::RunError;
use loadtest::bench::Report;
use loadtest::bench::growth::{self, Growth as GrowthParams};

use super::OutputArgs;
use crate::exit::{Exit, Failure};

/// Measure how cost grows with the number of leases and connections.
///
/// Reports the latency and CPU cost of an extend at 1,000 leases, 10,000 leases and so on. Also
/// reports memory per lease, and per connection with and without TLS. Runs on temporary clusters.
#[derive(Debug, Args)]
pub(super) struct Growth {
    /// Number of leases in the largest step.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = clap::value_parser!(u32).range(1..=2_000_000))]
    leases: u32,
    /// Number of holders that extend the leases, each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = clap::value_parser!(u32).range(1..=15_000))]
    holders: u32,
    /// Number of connections in the largest step, each with a pending wait.
    #[arg(long, value_name = "N", default_value = "15000", value_parser = clap::value_parser!(u32).range(1..=17_000))]
    connections: u32,
    /// Length of each round of extends in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "10", value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Number of rounds at each size, each on fresh servers; medians are reported.
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    runs: u32,
    /// Write an SVG chart of each figure to DIR, replacing existing charts.
    #[arg(long, value_name = "DIR")]
    charts: Option<PathBuf>,
    #[command(flatten)]
    output: OutputArgs,
}

impl Growth {
    pub(super) fn run(&self) -> Result<Exit, Failure> {
        // Check this first, because the run takes minutes.
        if let Some(folder) = self.charts.as_deref().filter(|folder| !folder.is_dir()) {
            let folder = folder.display();
            return Err(Failure::usage(format!("--charts {folder} is not a folder; create it first")));
        }
        let growth = GrowthParams {
            leases: self.leases as usize,
            holders: self.holders as usize,
            connections: self.connections as usize,
            seconds: self.seconds,
            runs: self.runs,
        };
        self.output.run(|| {
            let report = growth::measure(growth)?;
            if let Some(folder) = &self.charts {
                draw(&report, folder)?;
            }
            Ok(report)
        })
    }
}

fn draw(report: &Report<GrowthParams>, folder: &Path) -> Result<(), RunError> {
    for (file, chart) in growth::charts(report) {
        let path = folder.join(file);
        let written = fs::write(&path, chart.to_string());
        written.map_err(|error| RunError::Broken(format!("cannot write {}: {error}", path.display())))?;
    }
    Ok(())
}
