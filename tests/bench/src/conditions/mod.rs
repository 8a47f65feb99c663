//! Measures how steady a cluster with default settings is on a slow network, on paused or throttled
//! hosts, and on slow disks.
//!
//! ```text
//!   conditions × systems ──▶ trial: members, proxy, pauses, slow_syncs, workload ──▶ row
//! ```
//!
//! A *trial* runs one system under one condition, on a cluster of its own. Each trial measures that
//! its condition was in effect. A cluster that never serves is a result. A trial that fails a check
//! has an error instead of figures, and the other trials continue.

mod clients;
mod condition;
mod members;
mod pauses;
mod proxy;
mod results;
mod slow_syncs;
mod trial;
mod workload;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::{Args, ValueEnum, value_parser};
use loadtest::etcd::servers as etcd;
use loadtest::servers::environment::Environment;
use loadtest::{RunError, installed};

use self::condition::{Condition, Fault, System};
pub(crate) use self::results::Results;
use self::results::Row;
use self::trial::Trial;
use super::binary::Binary;
use super::{count, raise_file_limit};

/// An estimate of the open files of a trial. Each connection through a proxy takes two.
const TRIAL_FILES: usize = 500;

/// The parameters of the benchmark.
#[derive(Clone, Debug, Args)]
pub(crate) struct Conditions {
    /// Comma-separated conditions [default: all].
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    conditions: Vec<Condition>,
    /// Comma-separated systems [default: all].
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    systems: Vec<System>,
    /// How long each condition lasts.
    #[arg(long, value_name = "N", default_value = "60", value_parser = value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// Seconds from the end of a condition until the leader is killed.
    #[arg(long, value_name = "N", default_value = "120", value_parser = value_parser!(u64).range(0..=3_600))]
    recovery: u64,
    /// Number of clusters that run side by side. They compete for the processors.
    #[arg(long, value_name = "N", default_value = "1", value_parser = count(1..=64))]
    parallel: usize,
    /// The tenure binary that runs the servers [default: as for the other benchmarks].
    #[arg(long, value_name = "FILE")]
    tenure: Option<PathBuf>,
    /// Keep the members' logs in DIR/SYSTEM-CONDITION, replacing earlier ones.
    #[arg(long, value_name = "DIR")]
    logs: Option<PathBuf>,
}

impl Conditions {
    /// The selected pairs that apply, in the order of the table.
    fn pairs(&self) -> Vec<(Condition, System)> {
        let systems = selected(&self.systems);
        let pairs = |condition| systems.iter().map(move |system| (condition, *system));
        let all = selected(&self.conditions).into_iter().flat_map(pairs);
        all.filter(|(condition, system)| condition.applies_to(*system)).collect()
    }
}

/// The values that a flag names, or all if it names none.
fn selected<T: ValueEnum + PartialEq>(named: &[T]) -> Vec<T> {
    T::value_variants().iter().filter(|value| named.is_empty() || named.contains(value)).cloned().collect()
}

/// Runs the trials, and passes a line to `progress` after each. Once `stop` returns true, the
/// results have only the trials that were complete.
///
/// # Errors
/// No selected condition applies to a selected system, or a program is missing.
pub(crate) fn measure(
    options: &Conditions,
    tenure: &Path,
    progress: impl Fn(String),
    stop: impl Fn() -> bool + Sync,
) -> Result<Results, RunError> {
    let pairs = options.pairs();
    if pairs.is_empty() {
        return Err(RunError::Invalid(
            "a slow disk of the leader needs members with disks, and a slow voter needs several members: \
             use --systems raft or etcd"
                .into(),
        ));
    }
    let tenure = Binary::open("--tenure", options.tenure.as_deref().unwrap_or(tenure))?;
    let etcd = check_programs(&pairs)?;
    raise_file_limit(options.parallel.min(pairs.len()) * TRIAL_FILES)?;
    let queue = Mutex::new(pairs.iter().copied().enumerate());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next().filter(|_| !stop());
    let run = |(condition, system): (Condition, System)| {
        let trial = Trial {
            condition,
            system,
            length: Duration::from_secs(options.seconds),
            recovery: Duration::from_secs(options.recovery),
        };
        let logs = options.logs.as_ref().map(|logs| logs.join(format!("{system}-{condition}")));
        Row::new(condition, system, trial.run(&tenure.path, logs, &stop))
    };
    let mut rows = BTreeMap::new();
    std::thread::scope(|scope| {
        let (sender, finished) = channel();
        for _ in 0..options.parallel {
            let (sender, next, run) = (sender.clone(), &next, &run);
            scope.spawn(move || {
                std::iter::from_fn(next).try_for_each(|(at, pair)| sender.send((at, run(pair))).ok())
            });
        }
        drop(sender);
        for (at, row) in finished.iter().filter(|_| !stop()) {
            progress(format!("{} of {}: {row}", rows.len() + 1, pairs.len()));
            rows.insert(at, row);
        }
    });
    Ok(Results {
        bench: "conditions",
        seconds: options.seconds,
        recovery: options.recovery,
        parallel: options.parallel,
        tenure,
        etcd,
        setting: Environment::unknown(),
        rows: rows.into_values().collect(),
    })
}

/// Checks for the programs that the trials need, and returns the version of etcd if it takes part.
/// A missing PostgreSQL fails the trials that need it.
fn check_programs(pairs: &[(Condition, System)]) -> Result<Option<String>, RunError> {
    installed::version("setpriv", "util-linux", "util-linux")?;
    if pairs.iter().any(|(condition, _)| matches!(condition.fault, Fault::Syncs(_) | Fault::LeaderSyncs(_))) {
        installed::version("strace", "strace", "version")?;
    }
    pairs.iter().any(|(_, system)| *system == System::Etcd).then(|| etcd::version(etcd::PROGRAM)).transpose()
}
