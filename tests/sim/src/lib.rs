//! Deterministic simulations of Tenure under faults. The same seed always produces a byte-identical
//! trace.
//!
//! * [`leader_sim`] runs the real leader logic over an ideal log. It is fast, and covers many
//!   seeds.
//! * [`cluster_sim`] runs complete members with Raft and the real storage format, or with the
//!   PostgreSQL engine and a model of the database.
//!
//! *True time* is the simulator's clock. Every member and client has its own clock, which normally
//! drifts by at most *rho* ([`lease::RHO_PER_MILLE`]).
//!
//! Both simulations share the `invariants`, the random requests of `caller` and
//! `operator_commands`, and the `front_end`.
//!
//! Each simulation has three workloads. The basic one has only single leases. The *locks*
//! workload adds pools, sets and cooldowns (`lock_user`). The *jobs* workload calls a job
//! with named occurrences (`job_user`). The cluster simulation also has the *keys* workload, whose
//! clients lock through etcd's API.

#![allow(clippy::result_large_err, reason = "a violation ends the run, so it is moved only once")]

mod caller;
mod clock;
pub mod cluster_sim;
pub mod command;
pub mod counters;
mod disruption;
mod front_end;
mod invariants;
mod job_user;
pub mod leader_sim;
mod lock_user;
mod operator_commands;
mod rng;
mod workload;

use std::fmt;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The seed that reproduces it.
    pub seed: u64,
    /// When, in simulated nanoseconds.
    pub at: u64,
    /// The invariant's name.
    pub invariant: &'static str,
    /// What happened.
    pub what: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {} at {}: {}: {}", self.seed, clock::Seconds(self.at), self.invariant, self.what)
    }
}

/// The summary of one seed's run.
#[derive(Clone, Debug, Default)]
pub struct RunSummary {
    /// The initial number of voters. Zero in the leader simulation.
    pub voters: u64,
    /// The simulated duration. Zero in the leader simulation.
    pub simulated_time: Duration,
    /// The CPU time used.
    pub took: Duration,
    /// How many events there were.
    pub events: u64,
    /// One line per event, if tracing is on.
    pub trace: String,
    /// Counts of faults and outcomes. The leader simulation counts only those of jobs.
    pub counters: counters::Counters,
}

impl PartialEq for RunSummary {
    /// Ignores the CPU time, which is not deterministic.
    fn eq(&self, other: &RunSummary) -> bool {
        let seeds = |it: &RunSummary| (it.voters, it.simulated_time, it.events);
        seeds(self) == seeds(other) && self.trace == other.trace && self.counters == other.counters
    }
}

/// Whether to record a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trace {
    /// Record one line per event.
    On,
    /// Record nothing.
    Off,
}

/// The CPU time of the current thread.
fn thread_cpu_time() -> Duration {
    clock_gettime(ClockId::CLOCK_THREAD_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}
