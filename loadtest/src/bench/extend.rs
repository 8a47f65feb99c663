//! Measures the throughput and server cost of extends. Holders extend their leases round-robin in a
//! closed loop.
//!
//! The two services give different guarantees for the same purpose. Tenure acknowledges an extend
//! after a majority has synced it. etcd's leader answers a LeaseKeepAlive from memory, and a new
//! leader restarts the ttl of every lease.
//!
//! The benchmark checks that each response has the requested token, and at the end that the service
//! lists each lease under that token.

use std::fmt;

use clap::{Args, value_parser};
use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::comparison::{Schedule, compare};
use super::{Report, ServerOptions, count, raise_file_limit};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub struct Extend {
    /// Number of leases [default: one per holder].
    #[arg(long, value_name = "N", value_parser = count(1..=2_000_000))]
    pub leases: Option<usize>,
    /// Number of holders, each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = count(1..=15_000))]
    pub holders: usize,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "5", value_parser = value_parser!(u64).range(1..=3_600))]
    pub seconds: u64,
    /// The rounds, and the service to compare with.
    #[command(flatten)]
    #[serde(flatten)]
    pub schedule: Schedule,
}

impl fmt::Display for Extend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Extend { leases, holders, seconds, schedule: Schedule { runs, .. }, .. } = self;
        let leases = leases.unwrap_or(*holders);
        write!(f, "{leases} leases, extended by {holders} holders in a closed loop; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(mut extend: Extend, options: &ServerOptions) -> Result<Report<Extend>, RunError> {
    let leases = *extend.leases.get_or_insert(extend.holders);
    // Every holder needs at least one lease.
    extend.holders = extend.holders.min(leases);
    raise_file_limit(extend.holders)?;

    let operation = Operation::Extend(leases);
    let load = Load { operation, holders: extend.holders, seconds: extend.seconds, frame: None };
    let (rounds, setting) = compare(extend.schedule, options, |servers| servers.closed_loop(load))?;
    let ratio = rounds.ratio(extend.schedule.vs, "ops_per_s");
    Ok(Report { ratio, ..rounds.report("extend", extend, setting, "each extend returned its own token") })
}
