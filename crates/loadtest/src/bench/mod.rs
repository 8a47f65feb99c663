//! Benchmarks of one property each. A benchmark starts temporary servers or uses external ones. It
//! reports results only after checking that the service behaved correctly.
//!
//! ```text
//!   options ──▶ deployment ──▶ measure, check ──▶ report: text or JSON
//! ```
//!
//! Each public module is one benchmark: a struct of parameters, which are also its flags, and a
//! function `measure`. Comparisons alternate between services (`rounds`). Throughput benchmarks use
//! `closed_loop`, with an adapter for each service.

use std::ops::RangeInclusive;

use clap::builder::RangedI64ValueParser;
use tenure_client::Endpoint;

use crate::credential::Credential;
pub use crate::embedded::Protocol;
pub use crate::target::Contender;
use crate::workload::Trust;
use crate::{RunError, Store, broken, on_one_thread};
pub use comparison::Schedule;
use deployment::Deployment;
pub use etcd_api::ApiFlag;
pub use lineup::Lineup;
pub use report::{Environment, Figure, Figures, Report};

mod agents;
mod binary;
pub mod bulk;
pub mod claim;
mod closed_loop;
mod cluster;
mod comparison;
pub mod conditions;
mod cost;
mod deployment;
mod etcd;
mod etcd_api;
pub mod expiry;
pub mod extend;
pub mod failover;
pub mod growth;
pub mod guard;
pub mod handover;
pub mod hold;
mod keep_alive;
mod lineup;
pub mod memory;
mod meter;
pub mod million;
pub mod overload;
mod pace;
mod redis;
mod report;
mod requests;
mod rounds;
mod rows;
pub(crate) mod servers;
mod standings;
pub mod storm;
mod tenure;
mod waiters;
mod window;

/// Number of connections that are opened concurrently.
const CONCURRENCY: usize = 64;

/// Selects the servers to measure.
#[derive(Clone, Debug, Default)]
pub struct ServerOptions {
    /// External servers. If this is empty, temporary servers are started.
    pub endpoints: Vec<Endpoint>,
    /// TLS files for external servers.
    pub trust: Option<Trust>,
    /// The bearer token for external servers.
    pub token: Option<Credential>,
    /// Whether temporary servers use TLS.
    pub tls: bool,
    /// Number of observers to start in addition to the voters.
    pub observers: u64,
    /// The protocol that clients use with temporary servers.
    pub protocol: Protocol,
    /// The database of temporary servers and of `postgres-rows`. Without it, servers use Raft.
    pub store: Option<Store>,
    /// The binary of temporary Raft members. Without it, they run this process's binary.
    pub program: Option<String>,
    /// Whether a killed member of a temporary Raft cluster stays down.
    pub no_restart: bool,
}

/// Parses the value of a flag that counts something.
pub(crate) fn count(range: RangeInclusive<i64>) -> RangedI64ValueParser<usize> {
    RangedI64ValueParser::new().range(range)
}

/// Returns a prefix for lease names that is unique to this run.
fn prefix(bench: &str) -> String {
    format!("bench/{bench}/{:x}/", crate::clock::now().0)
}

/// Raises the limit of open files for `holders` connections.
///
/// # Errors
/// The hard limit is too low.
fn raise_file_limit(holders: usize) -> Result<(), RunError> {
    crate::runner::raise_descriptors(holders).map_err(|error| RunError::Invalid(error.to_string()))
}

/// Runs a future on a runtime with two worker threads.
fn on_two_threads<T>(future: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?.block_on(future)
}
