//! `tenure-bench`: benchmarks of one property each. A benchmark starts temporary servers or uses
//! external ones. It reports results only after checking that the service behaved correctly.
//!
//! ```text
//!   options ──▶ deployment ──▶ measure, check ──▶ report: text or JSON
//! ```
//!
//! A benchmark's module has a struct of parameters, which are also its flags, and a function
//! `measure`. Comparisons alternate between services (`rounds`). Throughput benchmarks use
//! `closed_loop`, with an adapter for each service. The benchmarks of the client libraries are in
//! `../locks` and `../peers`.

#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a failing test should stop and show where"))]

use std::ops::RangeInclusive;
use std::process::ExitCode;

use clap::CommandFactory;
use clap::builder::RangedI64ValueParser;
use loadtest::RunError;

use lineup::Lineup;
use report::{Figure, Figures, Report};

mod agents;
mod binary;
mod claim;
mod cli;
mod closed_loop;
mod comparison;
mod conditions;
mod cost;
mod etcd;
mod etcd_api;
mod expiry;
mod extend;
mod failover;
mod guard;
mod handover;
mod hold;
mod keep_alive;
mod lineup;
mod memory;
mod meter;
mod overload;
mod redis;
mod report;
mod requests;
mod rounds;
mod rows;
mod server_flags;
mod standings;
mod storm;
mod tenure;
mod waiters;
mod window;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Number of connections that are opened concurrently.
const CONCURRENCY: usize = 64;

fn main() -> ExitCode {
    command::signals::unblock();
    tenure_client::leave_warnings_to_command();
    command::usage::read(std::env::args_os().collect(), cli::Cli::command).finish(false, cli::run)
}

/// Parses the value of a flag that counts something.
pub(crate) fn count(range: RangeInclusive<i64>) -> RangedI64ValueParser<usize> {
    RangedI64ValueParser::new().range(range)
}

/// Returns a prefix for lease names that is unique to this run.
fn prefix(bench: &str) -> String {
    format!("bench/{bench}/{:x}/", loadtest::clock::now().0)
}

/// Raises the limit of open files for `holders` connections.
///
/// # Errors
/// The hard limit is too low.
fn raise_file_limit(holders: usize) -> Result<(), RunError> {
    loadtest::runner::raise_descriptors(holders).map_err(|error| RunError::Invalid(error.to_string()))
}

/// Runs a future on a runtime with two worker threads.
fn on_two_threads<T>(future: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(future)
}
