//! Measures what it costs a service to hold leases whose clients keep them alive in the background:
//! CPU time, syncs and bytes written. `keep_alive` has the load, and `meter` the measurements.
//!
//! The benchmark checks at the end that the service lists each lease under its token.

use std::fmt;
use std::time::Duration;

use clap::{Args, value_parser};
use loadtest::RunError;
use loadtest::servers::cluster::ServerOptions;
use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::{Lineup, Report, count, raise_file_limit};

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Hold {
    /// Number of leases.
    #[arg(long, value_name = "N", default_value = "16000", value_parser = count(1..=2_000_000))]
    pub(crate) leases: usize,
    /// Number of holders that share the leases, by default each with its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = count(1..=1_000_000))]
    pub(crate) holders: usize,
    /// The ttl in seconds. Each lease gets a keep-alive after each third of it.
    #[arg(long = "ttl", value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(2..=3_600))]
    pub(crate) ttl_s: u64,
    /// Seconds to measure in each round, after the claims, which take up to a third of the ttl.
    #[arg(long, value_name = "N", default_value = "10", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
    /// The rounds, and the services to compare with.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) lineup: Lineup,
}

impl fmt::Display for Hold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Hold { leases, holders, ttl_s, seconds, lineup } = self;
        let runs = lineup.schedule.runs;
        write!(
            f,
            "{leases} leases with a ttl of {ttl_s} s, kept alive by {holders} holders; {runs} x {seconds} s"
        )
    }
}

/// Runs the benchmark on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(mut hold: Hold, options: &ServerOptions) -> Result<Report<Hold>, RunError> {
    // Every holder needs at least one lease.
    hold.holders = hold.holders.min(hold.leases);
    raise_file_limit(hold.holders)?;

    let load = Load::new(Operation::Hold(hold.leases), hold.holders, hold.seconds);
    hold.lineup.measure("hold", hold, Load { ttl: Duration::from_secs(hold.ttl_s), ..load }, options)
}
