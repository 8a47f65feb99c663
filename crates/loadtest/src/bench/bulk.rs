//! Measures the throughput of extends in bulk frames. An agent that holds the leases of a whole
//! machine sends such frames.
//!
//! ```text
//!     session ── extend 1 … 1000 ──▶ member ── one outcome each ──▶ the next thousand
//! ```
//!
//! Each session holds a share of the leases and has one frame in flight. Latency is measured per
//! frame. The benchmark checks that each outcome has the requested token, and at the end that the
//! service lists each lease under that token.

use std::fmt;

use clap::{Args, value_parser};
use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::{Lineup, Report, ServerOptions, count, raise_file_limit};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub struct Bulk {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = count(1..=2_000_000))]
    pub leases: usize,
    /// Number of holders, each with its own session and one frame in flight.
    #[arg(long, value_name = "N", default_value = "10", value_parser = count(1..=1_000))]
    pub holders: usize,
    /// Number of leases that one frame extends.
    #[arg(long, value_name = "N", default_value = "1000", value_parser = count(1..=5_000))]
    pub frame: usize,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "10", value_parser = value_parser!(u64).range(1..=3_600))]
    pub seconds: u64,
    /// Number of rounds, each on fresh servers; medians are reported.
    #[arg(long, value_name = "N", default_value = "1", value_parser = value_parser!(u32).range(1..=1_000))]
    pub runs: u32,
    /// Number of members in the temporary cluster.
    #[arg(long, value_name = "N", default_value = "3")]
    pub members: u64,
}

impl fmt::Display for Bulk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Bulk { leases, holders, frame, seconds, runs, .. } = self;
        write!(f, "{leases} leases, extended by {holders} holders in frames of {frame}; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(mut bulk: Bulk, options: &ServerOptions) -> Result<Report<Bulk>, RunError> {
    bulk.holders = bulk.holders.min(bulk.leases);
    raise_file_limit(bulk.holders)?;
    let Bulk { leases, holders, frame, seconds, runs, members } = bulk;
    let load = Load { frame: Some(frame), ..Load::new(Operation::Extend(leases), holders, seconds) };
    Lineup::alone(runs, members).measure("bulk", bulk, load, options)
}
