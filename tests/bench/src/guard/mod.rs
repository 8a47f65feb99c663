//! The regression guard: compares two `tenure` binaries, and reports what became slower.
//!
//! ```text
//!   OLD, NEW ─┬─ one member under callgrind, fixed requests ──▶ instructions ─┬─▶ verdicts
//!             └─ three members of each binary, alternating ───▶ times ────────┘
//! ```
//!
//! Instruction counts are stable even on a busy machine, but omit replication, the kernel and
//! cache misses. Times include all of these, but are noisy.

mod callgrind;
mod change;
mod handshake;
mod instructions;
mod times;

use std::fmt;
use std::path::PathBuf;

use clap::{Args, ValueEnum, value_parser};
use loadtest::RunError;
use serde::Serialize;

use self::change::{Change, Verdict};
use super::count;
use crate::binary::Binary;

/// The parameters of the guard.
#[derive(Clone, Debug, Args)]
pub(crate) struct Guard {
    /// The path of the tenure binary to compare with.
    old: PathBuf,
    /// The path of the tenure binary to check.
    new: PathBuf,
    #[command(flatten)]
    method: Method,
}

#[derive(Clone, Copy, Debug, Args, Serialize)]
struct Method {
    /// Fail if a figure becomes worse by more than this percentage.
    #[arg(long = "threshold", value_name = "PERCENT", default_value = "5", value_parser = value_parser!(u32).range(1..=1_000))]
    threshold_percent: u32,
    /// Compare only one kind of figure [default: both].
    #[arg(long, value_name = "KIND")]
    only: Option<Kind>,
    /// Number of single claims and extends whose instructions are counted. The other workloads
    /// scale with it.
    #[arg(long, value_name = "N", default_value = "500", value_parser = count(10..=10_000))]
    requests: usize,
    /// Number of timed rounds of each binary and workload. More rounds reduce the noise.
    #[arg(long, value_name = "N", default_value = "5", value_parser = count(2..=1_000))]
    runs: usize,
    /// Length of each timed round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "1", value_parser = value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Number of holders in a timed round, each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = count(1..=1_000_000))]
    holders: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
enum Kind {
    /// Instruction counts, which need valgrind.
    Instructions,
    /// Timed rounds, which need an idle machine.
    Times,
}

/// The result of the guard, as JSON or text.
#[derive(Debug, Serialize)]
pub(crate) struct GuardReport {
    bench: &'static str,
    run: Method,
    old: Binary,
    new: Binary,
    results: Vec<Change>,
    /// Whether no figure has the verdict `slower`.
    pub(crate) passed: bool,
}

/// Compares the two binaries. Calls `progress` with a description of each step before it starts.
///
/// # Errors
/// A binary or valgrind is unusable, or a request failed.
pub(crate) fn measure(guard: &Guard, progress: impl Fn(String)) -> Result<GuardReport, RunError> {
    let (old, new) = (Binary::open("OLD", &guard.old)?, Binary::open("NEW", &guard.new)?);
    let Method { threshold_percent, only, requests, runs, seconds, holders } = guard.method;
    let mut samples = Vec::new();
    if only != Some(Kind::Times) {
        callgrind::check_installed()?;
        samples.extend(instructions::measure([&old, &new], requests, &progress)?);
    }
    if only != Some(Kind::Instructions) {
        samples.extend(times::Timing { runs, seconds, holders }.measure([&old, &new], &progress)?);
    }
    let results: Vec<_> = samples.into_iter().map(|samples| Change::of(samples, threshold_percent)).collect();
    let passed = results.iter().all(|change| change.verdict != Verdict::Slower);
    Ok(GuardReport { bench: "guard", run: guard.method, old, new, results, passed })
}

impl fmt::Display for GuardReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "guard: {}; {}\n", self.old, self.new)?;
        loadtest::table::write(f, Change::HEADINGS, self.results.iter().map(Change::row))?;
        let threshold = self.run.threshold_percent;
        for change in &self.results {
            match change.verdict {
                Verdict::Slower => write!(f, "\nslower: {change}")?,
                Verdict::Inconclusive => {
                    write!(
                        f,
                        "\ninconclusive: {change} is within the noise; use more --runs or an idle machine"
                    )?;
                }
                Verdict::Faster | Verdict::Ok => {}
            }
        }
        if self.passed {
            write!(f, "\npassed: NEW was not shown to be more than {threshold} % slower")
        } else {
            write!(f, "\nfailed: NEW is more than {threshold} % slower")
        }
    }
}
