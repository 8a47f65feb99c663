//! The load test: a fleet of holders competes for leases, and a checker verifies the service's
//! guarantees.
//!
//! ```text
//!   workload ──▶ shares ──▶ workers: a thread or child processes ──▶ recorder ──▶ lines, report
//!                             │ holder: claim, extend, wait             │
//!                             ▼                                         ▼
//!                           target: Tenure, Juju, etcd or rows       checker
//! ```
//!
//! It is modelled on the tool that measured Juju's leases in "Lease Scale testing (2.5.0 vs
//! 2.5.1)", called *the article* in this crate. It has the same flags and output lines, and one
//! connection per holder. Unlike that tool, it retries failed calls and verifies the run before it
//! reports results: see [`checker`].
//!
//! `compare` runs the load test against several systems, and `plot` draws the results. `servers`
//! starts those systems, also for the benchmarks in `tests/bench`.
//!
//! The logic is pure: `workload`, `lines`, `checker`, `report`, and `holder` apart from its sleeps.
//! Processes, clocks and sockets are in `workers`, `runner`, `embedded`, `clock`, `process` and
//! `targets`.

use std::io;

pub mod chart;
pub mod checker;
pub mod clock;
pub mod compare;
pub mod connector;
pub mod credential;
pub mod embedded;
pub mod etcd;
pub mod flags;
pub mod history;
mod holder;
pub mod installed;
pub mod latency;
mod lines;
pub mod pipeline;
pub mod plot;
pub mod postgres;
mod printer;
pub mod process;
mod recorder;
pub mod report;
pub mod runner;
pub mod servers;
pub mod table;
pub mod target;
pub mod targets;
pub mod timeline;
pub mod workers;
pub mod workload;

pub use embedded::TIED_FLAG;
pub use lines::Style;
pub use postgres::Store;
pub use printer::OutputStream;
pub use process::Usage;
pub use workers::{CHILD_FLAG, child};

use crate::embedded::{EmbeddedServer, Protocol};
use crate::postgres::{Database, rows};
use crate::recorder::Recorder;
use crate::report::Report;
use crate::target::Contender;
use crate::workload::{Access, Workload};

/// The options of a load test.
pub struct Run {
    /// The holders and their timing.
    pub workload: Workload,
    /// Number of worker processes. `None` means as many as needed.
    pub processes: Option<usize>,
    /// Whether to start an embedded server. Its address replaces the workload's endpoints.
    pub embedded: bool,
    /// The database of the embedded server, or of `postgres-rows`.
    pub store: Option<Store>,
    /// The verbosity of the output lines.
    pub style: Style,
    /// The destination of the output lines.
    pub lines_to: OutputStream,
}

/// Why a run produced no report.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// The options are invalid.
    #[error("{0}")]
    Invalid(String),
    /// The machine, a process or a check failed.
    #[error("{0}")]
    Broken(String),
    /// The reader closed the output. This is not a failure, but the partial run is not checked.
    #[error("cannot print the results: the pipe is closed")]
    OutputClosed,
}

/// A failure of the machine, a process or a check.
pub fn broken(error: impl std::fmt::Display) -> RunError {
    RunError::Broken(error.to_string())
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Broken(error.to_string())
    }
}

/// Runs a workload and checks its history. The run ends early when `stop` returns true.
///
/// # Errors
/// The run could not be completed.
pub fn run(mut run: Run, stop: impl Fn() -> bool) -> Result<Report, RunError> {
    let processes = run.processes.unwrap_or_else(|| run.workload.processes_default());
    // Validate the number of processes before starting anything.
    let shares = run.workload.split(processes, history::Nanos(0))?;
    let most = shares.into_iter().map(|share| share.holders.len()).max().unwrap_or(0);
    runner::raise_descriptors(most).map_err(|error| RunError::Invalid(error.to_string()))?;
    let protocol = if run.workload.access.juju.is_some() { Protocol::Juju } else { Protocol::Session };
    let (database, node);
    if run.workload.access.service == Contender::PostgresRows {
        let rows = rows::create(&run.store.unwrap_or_default())?;
        run.workload.access = Access::rows(&rows.url, rows::POOL);
        (database, node) = (Some(rows), None);
    } else {
        database = run.store.as_ref().map(Database::open).transpose()?;
        let store = database.as_ref().map(|database| &database.url);
        node = run.embedded.then(|| EmbeddedServer::start(protocol, store, 0)).transpose()?;
    }
    if let Some(node) = &node {
        run.workload.access.endpoints = vec![node.endpoint.clone()];
    }
    let pids: Vec<u32> =
        node.iter().map(EmbeddedServer::pid).chain(database.as_ref().and_then(Database::pid)).collect();
    let system = match (run.workload.access.service, protocol, &database) {
        (Contender::Tenure, Protocol::Juju, _) => "juju",
        (Contender::Tenure, _, Some(_)) => "tenure-postgres",
        (service, ..) => service.name(),
    };
    let (mut recorder, workers) = Recorder::start(run.workload, processes, pids, run.style, run.lines_to)?;
    let end = recorder.record(&workers, |_| stop())?;
    recorder.finish(workers, end, system)
}

/// Runs a future and the tasks that it spawns on the current thread.
pub fn on_one_thread<T>(future: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(tokio::task::LocalSet::new().run_until(future))
}

fn write_file(path: &std::path::Path, bytes: impl AsRef<[u8]>) -> Result<(), RunError> {
    std::fs::write(path, bytes).map_err(|error| broken(format!("cannot write {}: {error}", path.display())))
}
