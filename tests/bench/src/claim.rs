//! Measures the throughput and server cost of claims. Holders claim new leases in a closed loop.
//!
//! A claim in Tenure's API is one request. In etcd's it is two: a LeaseGrant, and a transaction
//! that creates the key with that lease if the key is absent. Keys that share a session lease need
//! only the transaction. Both services acknowledge a claim after a majority has synced it.
//!
//! At the end, the benchmark checks that the service lists each lease under the token that its
//! holder received.

use std::fmt;

use clap::{Args, value_parser};
use loadtest::RunError;
use loadtest::servers::cluster::ServerOptions;
use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::etcd_api::KEYS_MAX;
use super::{Lineup, Report, count, raise_file_limit};

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Args, Serialize)]
pub(crate) struct Claim {
    /// Maximum number of leases claimed in a round; with --api etcd, at most 100,000.
    #[arg(long, value_name = "N", default_value = "1000000", value_parser = count(1..=2_000_000))]
    pub(crate) leases: usize,
    /// Number of holders, each with one request in flight and, by default, its own connection.
    #[arg(long, value_name = "N", default_value = "512", value_parser = count(1..=1_000_000))]
    pub(crate) holders: usize,
    /// Length of each round in seconds, after one second of warm-up.
    #[arg(long, value_name = "N", default_value = "5", value_parser = value_parser!(u64).range(1..=3_600))]
    pub(crate) seconds: u64,
    /// The rounds, and the services to compare with.
    #[command(flatten)]
    #[serde(flatten)]
    pub(crate) lineup: Lineup,
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Claim { holders, seconds, lineup, .. } = self;
        let runs = lineup.schedule.runs;
        write!(f, "new leases, claimed by {holders} holders in a closed loop; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub(crate) fn measure(mut claim: Claim, options: &ServerOptions) -> Result<Report<Claim>, RunError> {
    claim.holders = claim.holders.min(claim.leases);
    if claim.lineup.api.is_etcd() {
        // All holders get the same share, and the keys of all shares must fit into a keyspace.
        claim.holders = claim.holders.min(KEYS_MAX);
        claim.leases = claim.leases.min(KEYS_MAX - KEYS_MAX % claim.holders);
    }
    raise_file_limit(claim.holders)?;

    let operation = Operation::Claim(claim.leases.div_ceil(claim.holders));
    claim.lineup.measure("claim", claim, Load::new(operation, claim.holders, claim.seconds), options)
}
