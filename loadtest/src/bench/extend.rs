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

use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::comparison::compare;
use super::{Contender, Report, ServerOptions, raise_file_limit};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Extend {
    /// How many leases are held.
    pub leases: usize,
    /// Number of holders. Each has its own connection and one extend in flight.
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

impl fmt::Display for Extend {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Extend { leases, holders, seconds, runs, .. } = self;
        write!(f, "{leases} leases, extended by {holders} holders in a closed loop; {runs} x {seconds} s")
    }
}

/// Runs the benchmark on the given endpoints, or on temporary servers.
///
/// # Errors
/// A check failed, or the benchmark could not run.
pub fn measure(extend: Extend, options: &ServerOptions) -> Result<Report<Extend>, RunError> {
    raise_file_limit(extend.holders)?;
    let turns = (extend.runs, extend.members, extend.vs);
    let operation = Operation::Extend(extend.leases);
    let load = Load { operation, holders: extend.holders, seconds: extend.seconds, frame: None };
    let (rounds, setting) = compare(turns, options, |servers| servers.closed_loop(load))?;
    let ratio = rounds.ratio(extend.vs, "ops_per_s");
    Ok(Report { ratio, ..rounds.report("extend", extend, setting, "each extend returned its own token") })
}
