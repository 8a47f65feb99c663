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
use std::path::Path;
use std::time::Duration;

use serde::Serialize;

use super::closed_loop::{self, Operation, Service};
use super::comparison::{Benchmark, compare};
use super::rounds::Round;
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
pub fn measure(extend: Extend, options: &ServerOptions, program: &Path) -> Result<Report<Extend>, RunError> {
    raise_file_limit(extend.holders)?;
    if extend.leases < extend.holders {
        return Err(RunError::Invalid(format!(
            "{} leases are too few for {} holders: use --leases {} or more, or fewer --holders",
            extend.leases, extend.holders, extend.holders
        )));
    }
    let turns = (extend.runs, extend.members, extend.vs);
    let (rounds, setting) = compare(extend, turns, options, program)?;
    let ratio = rounds.ratio(extend.vs, "ops_per_s");
    Ok(Report { ratio, ..rounds.report("extend", extend, setting, "each extend returned its own token") })
}

impl Benchmark for Extend {
    async fn round<S: Service>(self, service: &S, pids: &[u32]) -> Result<Round, RunError> {
        let prefix = super::prefix("extend");
        let mut holders = closed_loop::connect(service, self.holders).await?;
        closed_loop::claim_all(&mut holders, self.leases, &prefix).await?;
        let lasts = Duration::from_secs(self.seconds);
        closed_loop::round(service, holders, Operation::Extend, &prefix, lasts, pids).await
    }
}
