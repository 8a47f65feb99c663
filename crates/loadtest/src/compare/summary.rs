//! The table of a comparison: one row for each system.

use std::fmt;

use serde::Serialize;

use super::{Comparison, Measurement};
use crate::timeline::{Sample, mean, rounded};

/// The headings of [`Measurement::cells`].
pub(super) const HEADINGS: [&str; 8] = [
    "system",
    "leases held",
    "claim mean / max, ms",
    "extend p50 / p99, ms",
    "lost / failed",
    "CPU, s",
    "memory, MB",
    "result",
];

/// A row of `summary.csv`. A value that was not measured is `None`.
#[derive(Serialize)]
pub(super) struct Summary<'a> {
    software: &'a str,
    leases_held: usize,
    connections: u64,
    claim_mean_ms: Option<f64>,
    claim_max_ms: Option<f64>,
    extend_p50_ms: Option<f64>,
    extend_p99_ms: Option<f64>,
    lost: u64,
    failed: u64,
    server_cpu_s: Option<f64>,
    server_rss_mb: Option<f64>,
    result: &'static str,
}

impl Measurement {
    pub(super) fn summary(&self) -> Summary<'_> {
        let report = &self.report;
        let extends = (report.sample_size.extends > 0).then_some(report.extend_ms);
        // If a server has exited, a sum would understate the cost.
        let servers = (report.servers.len() == self.commands.len()).then_some(&report.servers);
        Summary {
            software: &self.software,
            leases_held: report.held,
            connections: report.connections,
            claim_mean_ms: mean(report.timeline.samples.iter().map(Sample::claims)),
            claim_max_ms: report.timeline.claim_times.iter().map(|group| group.max_ms).reduce(f64::max),
            extend_p50_ms: extends.map(|extends| extends.p50),
            extend_p99_ms: extends.map(|extends| extends.p99),
            lost: report.lost,
            failed: report.errors + report.timeouts,
            server_cpu_s: servers.map(|all| rounded(all.iter().map(|server| server.cpu_seconds).sum())),
            server_rss_mb: servers
                .map(|all| rounded(all.iter().map(|server| server.rss_bytes as f64 / 1e6).sum())),
            result: match (&self.stopped, report.verdict.is_clean()) {
                (Some(_), _) => "stopped",
                (None, true) => "clean",
                (None, false) => "not clean",
            },
        }
    }

    pub(super) fn cells(&self) -> [String; 8] {
        let row = self.summary();
        let number = |value: Option<f64>, decimals: usize| {
            value.map_or("-".to_owned(), |value| format!("{value:.decimals$}"))
        };
        let pair = |a, b| format!("{} / {}", number(a, 2), number(b, 1));
        [
            self.system.title().to_owned(),
            row.leases_held.to_string(),
            pair(row.claim_mean_ms, row.claim_max_ms),
            pair(row.extend_p50_ms, row.extend_p99_ms),
            format!("{} / {}", row.lost, row.failed),
            number(row.server_cpu_s, 1),
            number(row.server_rss_mb, 0),
            row.result.to_owned(),
        ]
    }
}

impl Comparison {
    /// The machine, the versions, and the details of each result that is not clean.
    pub(super) fn notes(&self) -> Vec<String> {
        let mut software: Vec<&str> = self.systems.iter().map(|result| result.software.as_str()).collect();
        software.dedup();
        let mut notes =
            vec![format!("Machine: {}.", self.machine), format!("Software: {}.", software.join("; "))];
        for Measurement { system, stopped, report, .. } in &self.systems {
            let title = system.title();
            notes.extend(
                stopped.iter().map(|why| format!("{title}: stopped at {} leases: {why}", report.held)),
            );
            notes.extend(report.verdict.reasons.iter().map(|reason| format!("{title}: {reason}")));
        }
        notes.extend(self.error.clone());
        notes
    }
}

impl fmt::Display for Comparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        crate::table::write(f, HEADINGS, self.systems.iter().map(Measurement::cells))?;
        writeln!(f)?;
        self.notes().iter().try_for_each(|note| writeln!(f, "* {note}"))
    }
}
