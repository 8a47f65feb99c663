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

use serde::Serialize;

use super::closed_loop::{Load, Operation};
use super::comparison::compare;
use super::{Report, ServerOptions, raise_file_limit};
use crate::RunError;

/// The parameters of the benchmark.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Bulk {
    /// How many leases are held.
    pub leases: usize,
    /// Number of holders. Each has its own session and one frame in flight.
    pub holders: usize,
    /// How many leases a frame extends.
    pub frame: usize,
    /// How long each round is measured, in seconds.
    pub seconds: u64,
    /// Number of rounds.
    pub runs: u32,
    /// Number of members to start.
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
pub fn measure(bulk: Bulk, options: &ServerOptions) -> Result<Report<Bulk>, RunError> {
    raise_file_limit(bulk.holders)?;
    let Bulk { leases, holders, frame, seconds, runs, members } = bulk;
    let load = Load { operation: Operation::Extend(leases), holders, seconds, frame: Some(frame) };
    let (rounds, setting) = compare((runs, members, None), options, |servers| servers.closed_loop(load))?;
    Ok(rounds.report("bulk", bulk, setting, "each extend returned its own token"))
}
