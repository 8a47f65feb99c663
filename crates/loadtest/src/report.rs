//! The report of a load test, as JSON or text.

use std::fmt;
use std::time::Duration;

use input::duration::GoDuration;
use serde::{Serialize, Serializer};

use crate::checker::Verdict;
use crate::history::{Event, EventKind};
use crate::latency::{Latencies, Quantiles};
use crate::process::Usage;
use crate::timeline::Timeline;

/// The counters of a running load test.
#[derive(Default)]
pub struct Counters {
    /// Open connections.
    pub connections: u64,
    /// The size of the connection pool, if holders share one.
    pub pool: Option<usize>,
    /// Whether any holder has ever connected.
    pub reached: bool,
    /// Grants that their holders lost.
    pub lost: u64,
    /// Calls and connection attempts that failed without effect and were retried.
    pub errors: u64,
    /// Calls that had an unknown outcome and were retried.
    pub timeouts: u64,
    /// Latencies of granted and denied claims.
    pub claim: Latencies,
    /// Latencies of extends.
    pub extend: Latencies,
    /// How long answered waits lasted.
    pub wait: Latencies,
}

impl Counters {
    /// Calls and connection attempts that failed or timed out.
    pub fn failed(&self) -> u64 {
        self.errors + self.timeouts
    }

    /// Counts an event.
    pub fn observe(&mut self, event: &Event) {
        match &event.kind {
            EventKind::Connected { .. } => {
                self.connections = self.pool.map_or(self.connections + 1, |pool| pool as u64);
                self.reached = true;
            }
            EventKind::Disconnected => self.connections = self.connections.saturating_sub(1),
            EventKind::Claimed { took, .. } | EventKind::Denied { took } => self.claim.record(*took),
            EventKind::Extended { took, .. } => self.extend.record(*took),
            EventKind::Lost { took, .. } => {
                self.lost += 1;
                self.extend.record(*took);
            }
            EventKind::Waited { took } => self.wait.record(*took),
            EventKind::ConnectFailed { .. } | EventKind::Failed { .. } => self.errors += 1,
            EventKind::TimedOut { .. } => self.timeouts += 1,
            EventKind::Invalid { .. } => {}
        }
    }
}

/// The results of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    /// Leases competed for.
    pub leases: usize,
    /// Holders that competed.
    pub holders: usize,
    /// Connections open at the end.
    pub connections: u64,
    /// Leases held at the end.
    pub held: usize,
    /// Grants that their holders lost.
    pub lost: u64,
    /// Calls and connection attempts that failed without effect and were retried.
    pub errors: u64,
    /// Calls without an answer.
    pub timeouts: u64,
    /// `"clean"`, or a list of violations.
    #[serde(serialize_with = "clean_or_reasons")]
    pub verdict: Verdict,
    /// Claims, granted and denied.
    pub claim_ms: Quantiles,
    /// Extends.
    pub extend_ms: Quantiles,
    /// Waits that were answered.
    pub wait_ms: Quantiles,
    /// Pairs of nominal seconds since the start and leases held at that time.
    pub held_over_time: Vec<(f64, usize)>,
    /// Resource usage of each server that the run started.
    pub servers: Vec<Usage>,
    /// The course of the run, for `tenure plot`.
    pub timeline: Timeline,
    /// The duration and call counts, for the text report only.
    #[serde(skip)]
    pub sample_size: SampleSize,
}

/// The sample size behind the results.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct SampleSize {
    /// The real duration of the run.
    pub lasted: Duration,
    /// How many claims were answered.
    pub claims: u64,
    /// How many extends were answered.
    pub extends: u64,
    /// How many waits were answered.
    pub waits: u64,
}

fn clean_or_reasons<S: Serializer>(verdict: &Verdict, serializer: S) -> Result<S::Ok, S::Error> {
    if verdict.is_clean() {
        serializer.serialize_str("clean")
    } else {
        serializer.collect_seq(&verdict.reasons)
    }
}

impl Report {
    /// Builds the report.
    pub fn new(
        holders: usize,
        lasted: Duration,
        counters: &Counters,
        verdict: Verdict,
        held_over_time: Vec<(f64, usize)>,
        servers: Vec<Usage>,
        timeline: Timeline,
    ) -> Report {
        Report {
            leases: verdict.leases,
            holders,
            connections: counters.connections,
            held: verdict.held,
            lost: counters.lost,
            errors: counters.errors,
            timeouts: counters.timeouts,
            verdict,
            claim_ms: counters.claim.quantiles(),
            extend_ms: counters.extend.quantiles(),
            wait_ms: counters.wait.quantiles(),
            held_over_time,
            servers,
            timeline,
            sample_size: SampleSize {
                lasted,
                claims: counters.claim.count(),
                extends: counters.extend.count(),
                waits: counters.wait.count(),
            },
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sample_size = &self.sample_size;
        let lasted = GoDuration::from(sample_size.lasted).to_millis();
        writeln!(f, "leases    {} of {} held after {lasted}", self.held, self.leases)?;
        writeln!(f, "holders   {} on {} connections", self.holders, self.connections)?;
        writeln!(f, "trouble   {} lost, {} errors, {} timeouts", self.lost, self.errors, self.timeouts)?;
        if let (gaps @ 1.., Some(longest)) = (self.verdict.gaps, self.verdict.gap_longest) {
            writeln!(f, "gaps      {gaps}, the longest {}", GoDuration::from(longest).to_millis())?;
        }
        writeln!(f, "claims    {}", CallSummary(sample_size.claims, self.claim_ms))?;
        writeln!(f, "extends   {}", CallSummary(sample_size.extends, self.extend_ms))?;
        writeln!(f, "waits     {}", CallSummary(sample_size.waits, self.wait_ms))?;
        for server in &self.servers {
            let mebibytes = server.rss_bytes as f64 / 1_048_576.0;
            writeln!(
                f,
                "server    pid {}: {mebibytes:.1} MiB, {:.2} s of CPU",
                server.pid, server.cpu_seconds
            )?;
        }
        write!(f, "verdict   {}", self.verdict)
    }
}

/// Displays the count of a kind of call, and its latencies if there are any.
struct CallSummary(u64, Quantiles);

impl fmt::Display for CallSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => f.write_str("0: -"),
            count => write!(f, "{count}: {}", self.1),
        }
    }
}

#[cfg(test)]
mod tests;
