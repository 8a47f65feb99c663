//! Benchmarks of one property each. A benchmark starts temporary servers or uses external ones. It
//! reports results only after checking that the service behaved correctly.
//!
//! ```text
//!   options ──▶ deployment ──▶ measure, check ──▶ report: text or JSON
//! ```
//!
//! Each public module is one benchmark with a function `measure`. Comparisons alternate between
//! services (`rounds`). Throughput benchmarks use `closed_loop`, with the adapters `tenure` and
//! `etcd`.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use client::Endpoint;
use serde::Serialize;

use crate::RunError;
use crate::credential::Credential;
pub use crate::embedded::Door;
use crate::embedded::Embedded;
use crate::latency::{Latencies, Quantiles};
pub use crate::target::Contender;
use crate::workload::Trust;
use cluster::Cluster;
use reach::Reach;

mod agents;
pub mod bulk;
pub mod claim;
mod closed_loop;
mod cluster;
mod cost;
mod crowd;
mod etcd;
pub mod expiry;
pub mod extend;
pub mod failover;
pub mod growth;
pub mod handover;
mod in_turn;
pub mod memory;
pub mod million;
pub mod overload;
mod reach;
mod requests;
mod rounds;
pub mod storm;
mod tenure;

/// Number of connections that are opened concurrently.
const AT_ONCE: usize = 64;

/// Selects the servers to measure.
#[derive(Clone, Debug, Default)]
pub struct At {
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
    pub door: Door,
}

/// The running servers of a benchmark.
pub(crate) struct Place {
    pub(crate) reach: Reach,
    /// The protocol that clients use.
    pub(crate) door: Door,
    whose: Whose,
    own: Own,
}

/// The processes started for a benchmark. Dropping this stops them.
enum Own {
    Nothing,
    Node(Embedded),
    Cluster(Box<Cluster>),
}

/// Whose the servers are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Whose {
    /// The bench's own.
    Ours,
    /// Those that it was given.
    Theirs,
}

impl Place {
    /// Uses the given endpoints. If there are none, starts a server or cluster from `program`.
    pub(crate) fn find(at: &At, program: &Path, members: u64) -> Result<Place, RunError> {
        if !at.endpoints.is_empty() {
            let reach = Reach::new(at.endpoints.clone(), at.trust.clone(), at.token.clone())?;
            return Ok(Place { reach, door: at.door, whose: Whose::Theirs, own: Own::Nothing });
        }
        let (reach, own) = if members > 1 || at.tls || at.observers > 0 {
            let cluster = Cluster::start(program, members, at)?;
            (cluster.reach().clone(), Own::Cluster(Box::new(cluster)))
        } else {
            let node = Embedded::start(program, at.door)?;
            let endpoint = node.endpoint.parse().map_err(|_| broken("the node has no address"))?;
            (Reach::new(vec![endpoint], None, None)?, Own::Node(node))
        };
        Ok(Place { reach, door: at.door, whose: Whose::Ours, own })
    }

    /// Waits until every member of a temporary cluster is ready.
    pub(crate) fn until_in_step(&self) -> Result<(), RunError> {
        match &self.own {
            Own::Cluster(cluster) => cluster.until_in_step(),
            Own::Nothing | Own::Node(_) => Ok(()),
        }
    }

    /// Whether the servers are external.
    pub(crate) fn is_theirs(&self) -> bool {
        self.whose == Whose::Theirs
    }

    /// The server processes. Empty for external servers.
    pub(crate) fn pids(&self) -> Vec<u32> {
        match &self.own {
            Own::Nothing => Vec::new(),
            Own::Node(node) => vec![node.pid()],
            Own::Cluster(cluster) => cluster.pids(),
        }
    }

    pub(crate) fn setting(&self) -> Setting {
        Setting { door: self.door, ..Setting::of(&self.reach.endpoints, self.whose) }
    }
}

/// The environment of a benchmark, which a reader needs to interpret its results.
#[derive(Clone, Debug, Serialize)]
pub struct Setting {
    version: &'static str,
    build: &'static str,
    processors: usize,
    own_node: bool,
    tls: bool,
    door: Door,
    endpoints: Vec<String>,
    /// The version of the service that Tenure was compared with.
    #[serde(skip_serializing_if = "Option::is_none")]
    beside: Option<String>,
}

impl Setting {
    /// Describes this build and machine, with the given servers.
    pub(crate) fn of(endpoints: &[Endpoint], whose: Whose) -> Setting {
        Setting {
            version: env!("CARGO_PKG_VERSION"),
            build: if cfg!(debug_assertions) { "debug" } else { "release" },
            processors: std::thread::available_parallelism().map_or(0, usize::from),
            own_node: whose == Whose::Ours,
            tls: endpoints.iter().any(Endpoint::is_tls),
            door: Door::Session,
            endpoints: endpoints.iter().map(ToString::to_string).collect(),
            beside: None,
        }
    }

    /// A placeholder for a run without rounds.
    pub(crate) fn unknown() -> Setting {
        Setting::of(&[], Whose::Ours)
    }

    /// Adds the version of the compared service.
    pub(crate) fn beside(self, other: Option<String>) -> Setting {
        Setting { beside: other, ..self }
    }
}

impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = match (self.own_node, self.endpoints.len()) {
            (false, _) => self.endpoints.join(", "),
            (true, 1) => "a temporary server".to_owned(),
            (true, members) => format!("a temporary cluster of {members}"),
        };
        let door = match self.door {
            Door::Session => "",
            Door::Juju => ", Juju protocol",
        };
        let tls = if self.tls && self.own_node { ", TLS" } else { "" };
        write!(
            f,
            "{node}{door}{tls}; tenure {}, {} build, {} processors",
            self.version, self.build, self.processors
        )?;
        self.beside.iter().try_for_each(|other| write!(f, "; compared with {other}"))
    }
}

/// The results of a benchmark with parameters `P`.
#[derive(Clone, Debug, Serialize)]
pub struct Report<P> {
    /// The benchmark's name.
    pub bench: &'static str,
    /// Its parameters.
    pub run: P,
    /// Its environment.
    pub setting: Setting,
    /// The results, by service and then by name.
    pub results: BTreeMap<&'static str, BTreeMap<&'static str, Figure>>,
    /// The factor by which Tenure beats the compared service in the main result, if there is a
    /// comparison.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f64>,
    /// The correctness checks that were made.
    pub checked: Vec<String>,
}

impl<P: fmt::Display> fmt::Display for Report<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}; {}", self.bench, self.run, self.setting)?;
        for (service, figures) in &self.results {
            for (name, figure) in figures {
                writeln!(f, "  {service}  {name:23}  {figure}")?;
            }
        }
        if let Some(ratio) = self.ratio {
            writeln!(f, "  ratio  {ratio:.2}")?;
        }
        write!(f, "  checked: {}", self.checked.join("; "))
    }
}

/// One result of a benchmark.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Figure {
    /// A latency distribution, in milliseconds.
    Percentiles {
        /// The median.
        p50: f64,
        /// The 99th percentile.
        p99: f64,
        /// The maximum.
        max: f64,
    },
    /// A count.
    Count(u64),
    /// One count per server.
    Counts(Vec<u64>),
    /// A quantity. The result's name gives the unit.
    Number(#[serde(serialize_with = "rounded")] f64),
    /// One quantity per size. The result's name gives the unit.
    Numbers(#[serde(serialize_with = "each_rounded")] Vec<f64>),
}

/// Rounds to three decimals. Further digits are noise.
fn rounded<S: serde::Serializer>(number: &f64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64((number * 1_000.0).round() / 1_000.0)
}

fn each_rounded<S: serde::Serializer>(numbers: &[f64], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(numbers.iter().map(|number| (number * 1_000.0).round() / 1_000.0))
}

impl Figure {
    pub(crate) fn percentiles(latencies: &Latencies) -> Figure {
        let Quantiles { p50, p99, max, .. } = latencies.quantiles();
        Figure::Percentiles { p50, p99, max }
    }

    /// The value used for medians and ratios.
    pub(crate) fn size(&self) -> f64 {
        match self {
            Figure::Percentiles { p50, .. } => *p50,
            Figure::Count(count) => *count as f64,
            Figure::Counts(counts) => counts.iter().sum::<u64>() as f64,
            Figure::Number(number) => *number,
            Figure::Numbers(numbers) => numbers.iter().sum(),
        }
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Figure::Percentiles { p50, p99, max } => write!(f, "p50 {p50:.3}  p99 {p99:.3}  max {max:.3}"),
            Figure::Count(count) => count.fmt(f),
            Figure::Counts(counts) => {
                f.write_str(&counts.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "))
            }
            Figure::Number(number) => write!(f, "{number:.3}"),
            Figure::Numbers(numbers) => f.write_str(
                &numbers.iter().map(|number| format!("{number:.3}")).collect::<Vec<_>>().join("  "),
            ),
        }
    }
}

/// The services to measure.
fn services(vs: Option<Contender>) -> Vec<Contender> {
    std::iter::once(Contender::Tenure).chain(vs).collect()
}

/// Returns the version of the compared service, if there is one.
///
/// # Errors
/// The service is not installed.
fn beside(vs: Option<Contender>) -> Result<Option<String>, RunError> {
    match vs {
        Some(Contender::Etcd) => crate::etcd::servers::version().map(Some),
        Some(Contender::Tenure) | None => Ok(None),
    }
}

/// Returns a prefix for lease names that is unique to this run.
fn prefix(bench: &str) -> String {
    format!("bench/{bench}/{:x}/", crate::clock::now().0)
}

/// Raises the limit of open files for `holders` connections.
///
/// # Errors
/// The hard limit is too low.
fn check_holders(holders: usize) -> Result<(), RunError> {
    crate::worker::raise_descriptors(holders).map_err(|error| RunError::Wrong(error.to_string()))
}

/// Runs a future and the tasks that it spawns on the current thread.
fn on_one_thread<T>(future: impl Future<Output = Result<T, RunError>>) -> Result<T, RunError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(tokio::task::LocalSet::new().run_until(future))
}

pub(crate) fn broken(error: impl fmt::Display) -> RunError {
    RunError::Broken(error.to_string())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn percentiles_are_in_milliseconds() {
        let mut times = Latencies::default();
        (1..=100).for_each(|ms| times.record(Duration::from_millis(ms)));
        let Figure::Percentiles { p50, p99, max } = Figure::percentiles(&times) else { panic!() };
        assert!((p50 - 50.0).abs() < 0.1 && (p99 - 99.0).abs() < 0.1 && (max - 100.0).abs() < 0.1);
        assert_eq!(
            serde_json::to_string(&Figure::Percentiles { p50: 1.0, p99: 2.0, max: 3.5 }).unwrap(),
            r#"{"p50":1.0,"p99":2.0,"max":3.5}"#
        );
    }
}
