//! Measures the throughput and server cost of extends. Holders extend their leases round-robin in a
//! closed loop, or at a fixed rate.
//!
//! The services give different guarantees for the same purpose. Tenure acknowledges an extend
//! after a majority has synced it. etcd's leader answers a LeaseKeepAlive from memory, and a new
//! leader restarts the ttl of every lease.
//!
//! The benchmark checks that each response has the requested token, and at the end that the service
//! lists each lease under that token.

use std::fmt;

use clap::{Args, value_parser};
use loadtest::RunError;
use loadtest::servers::cluster::ServerOptions;
use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::{Lineup, Report, count, raise_file_limit};

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Extend {
    /// Number of leases [default: one per holder].
    #[arg(long, value_name = "N", value_parser = count(1..=2_000_000))]
    pub(crate) leases: Option<usize>,
    /// Number of holders, each with one request in flight and, by default, its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = count(1..=1_000_000))]
    pub(crate) holders: usize,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "5", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
    /// Extend N leases a second in all, evenly spaced. Latency counts from the time at which an
    /// extend was due [default: as fast as possible].
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=1_000_000))]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rate: Option<u32>,
    /// The rounds, and the services to compare with.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) lineup: Lineup,
}

impl fmt::Display for Extend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Extend { leases, holders, seconds, rate, lineup } = self;
        let runs = lineup.schedule.runs;
        let leases = leases.unwrap_or(*holders);
        let pace = rate.map_or("in a closed loop".to_owned(), |rate| format!("at {rate} a second"));
        write!(f, "{leases} leases, extended by {holders} holders {pace}; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(mut extend: Extend, options: &ServerOptions) -> Result<Report<Extend>, RunError> {
    let leases = *extend.leases.get_or_insert(extend.holders);
    // Every holder needs at least one lease.
    extend.holders = extend.holders.min(leases);
    raise_file_limit(extend.holders)?;

    let load = Load::new(Operation::Extend(leases), extend.holders, extend.seconds);
    extend.lineup.measure("extend", extend, Load { rate: extend.rate, ..load }, options)
}
