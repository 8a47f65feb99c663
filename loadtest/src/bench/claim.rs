//! Measures the throughput and server cost of claims. Holders claim new leases in a closed loop.
//!
//! A claim in Tenure is one request. In etcd it is two: a LeaseGrant, and a transaction that
//! creates the key with that lease if the key is absent. Both services acknowledge a claim after a
//! majority has synced it.
//!
//! At the end, the benchmark checks that the service lists each lease under the token that its
//! holder received.

use std::fmt;

use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::comparison::compare;
use super::{Contender, Report, ServerOptions, raise_file_limit};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Claim {
    /// Maximum number of claims in a round.
    pub leases: usize,
    /// Number of holders. Each has its own connection and one claim in flight.
    pub holders: usize,
    /// How long each round is measured, in seconds.
    pub seconds: u64,
    /// Number of rounds.
    pub runs: u32,
    /// Number of members to start.
    pub members: u64,
    /// The service to compare with.
    pub vs: Option<Contender>,
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Claim { holders, seconds, runs, .. } = self;
        write!(f, "new leases, claimed by {holders} holders in a closed loop; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(claim: Claim, options: &ServerOptions) -> Result<Report<Claim>, RunError> {
    raise_file_limit(claim.holders)?;
    let turns = (claim.runs, claim.members, claim.vs);
    let operation = Operation::Claim(claim.leases.div_ceil(claim.holders));
    let load = Load { operation, holders: claim.holders, seconds: claim.seconds, frame: None };
    let (rounds, setting) = compare(turns, options, |servers| servers.closed_loop(load))?;
    let ratio = rounds.ratio(claim.vs, "ops_per_s");
    Ok(Report { ratio, ..rounds.report("claim", claim, setting, "each claim was granted") })
}
