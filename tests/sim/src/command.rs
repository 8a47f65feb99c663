//! The command line of both simulations.
//!
//! ```text
//! --seeds A..B [--cores N] [--seconds N]   run seeds A to B, excluding B; exit 1 on a violation
//! --seed N [--trace]                       run one seed; --trace prints each event
//! --planted [--few] [--seconds N]          check that an invariant catches each planted bug
//! ```
//!
//! Each planted bug has a budget of seeds, and `--seconds` limits the time per bug. `--few` selects
//! the bugs with small budgets, and `--bug NAME` selects one by its name in `lease::mutants::Bug`.
//!
//! `--store raft|postgres` selects the store of the cluster simulation. Without it, seeds run with
//! Raft, and `--planted` covers all stores. The suffix `+locks` adds the requests of cluster
//! version 3: `raft+locks`, `postgres+locks`, and `ideal+locks` in the leader simulation. The
//! suffix `+stops` checks the order of waiters across clean stops and closed requests. The suffix
//! `+slow` counts the needless elections of far, paused and slowly writing members. The suffix
//! `+jobs` calls a job with named occurrences. The suffix `+keys` locks through etcd's API.
//! `ideal+direct` and `both+direct` are `+locks` with direct acquires.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use lease::mutants::Bug;

use crate::counters::Totals;
use crate::{RunSummary, Trace, Violation};

const USAGE: &str = "usage: [--store NAME] (--seeds A..B [--cores N] [--seconds N] | --seed N [--trace] \
                     | --planted [--few] [--bug NAME] [--seconds N])";

/// `--few` skips a planted bug if its seed budget exceeds this many chunks.
#[cfg(planted)]
const FEW: u64 = 100;

/// Violations are truncated to this length, because one may contain two complete states.
#[cfg(planted)]
const LINE_MAX: usize = 300;

/// Describes a simulation to the command line.
#[derive(Clone, Copy)]
pub struct Program {
    /// The name of its binary.
    pub name: &'static str,
    /// Seeds that a thread takes at a time.
    pub chunk: u64,
    /// The stores that it simulates. Seeds run with the first.
    pub stores: &'static [Store],
}

/// The simulation of one store.
pub struct Store {
    /// The value of `--store`.
    pub name: &'static str,
    /// Runs one seed.
    pub run: fn(u64, Trace) -> (RunSummary, Result<(), Violation>),
    /// The planted bugs that it must catch.
    pub bugs: &'static [Bug],
}

#[derive(Debug, PartialEq, Eq)]
enum Mode {
    Seeds { seeds: Range<u64>, cores: usize, limit: Option<Duration> },
    Seed(u64, Trace),
    Planted { few: bool, bug: Option<Bug>, limit: Option<Duration> },
}

/// Parses the arguments and runs the simulation.
pub fn main(mut program: Program) -> ExitCode {
    match parse(&mut program, std::env::args().skip(1).collect()) {
        Ok(Mode::Seeds { seeds, cores, limit }) => many(program, &seeds, cores, limit),
        Ok(Mode::Seed(seed, trace)) => one(program, seed, trace),
        Ok(Mode::Planted { few, bug, limit }) => planted(program, few, bug, limit),
        Err(why) => {
            eprintln!("{why}\n{USAGE}");
            ExitCode::from(2)
        }
    }
}

/// Parses the arguments, and restricts `program` to the selected store.
fn parse(program: &mut Program, args: Vec<String>) -> Result<Mode, String> {
    let (mut seeds, mut seed, mut planted, mut trace) = (None, None, false, Trace::Off);
    let (mut few, mut bug, mut cores, mut seconds) = (false, None, None, None);
    let mut args = args.into_iter();
    while let Some(arg) = args.next() {
        let mut value = || args.next().ok_or(format!("{arg} requires a value"));
        match arg.as_str() {
            "--seeds" => seeds = Some(range(&value()?)?),
            "--seed" => seed = Some(number(&value()?)?),
            "--cores" => cores = Some(number(&value()?)?.clamp(1, 1_024) as usize),
            "--seconds" => seconds = Some(Duration::from_secs(number(&value()?)?)),
            "--planted" => planted = true,
            "--store" => {
                let store = choose("store", &value()?, program.stores.iter(), |store| store.name.to_owned())?;
                program.stores = std::slice::from_ref(store);
            }
            "--bug" => bug = Some(value()?),
            "--few" => few = true,
            "--trace" => trace = Trace::On,
            other => return Err(format!("unknown argument {other:?}")),
        }
    }
    let bugs = program.stores.iter().flat_map(|store| store.bugs).copied();
    let bug = bug.map(|name| choose("bug", &name, bugs, |bug| format!("{bug:?}"))).transpose()?;
    let every = || std::thread::available_parallelism().map_or(1, usize::from);
    match (seeds, seed, planted) {
        (Some(_), _, _) | (_, Some(_), _) if few || bug.is_some() => {
            Err("--few and --bug require --planted".to_owned())
        }
        (Some(_), None, false) if trace == Trace::On => Err("--trace requires --seed".to_owned()),
        (Some(seeds), None, false) => {
            Ok(Mode::Seeds { seeds, cores: cores.unwrap_or_else(every), limit: seconds })
        }
        (None, Some(seed), false) => Ok(Mode::Seed(seed, trace)),
        (None, None, true) => Ok(Mode::Planted { few, bug, limit: seconds }),
        _ => Err("use exactly one of --seeds, --seed and --planted".to_owned()),
    }
}

fn choose<T>(
    kind: &str,
    name: &str,
    choices: impl Iterator<Item = T> + Clone,
    name_of: fn(&T) -> String,
) -> Result<T, String> {
    choices.clone().find(|choice| name_of(choice) == name).ok_or_else(|| {
        let names: Vec<String> = choices.map(|choice| name_of(&choice)).collect();
        format!("unknown {kind} {name:?}: use one of {}", names.join(", "))
    })
}

fn number(text: &str) -> Result<u64, String> {
    text.replace('_', "").parse().map_err(|_| format!("{text:?} is not a number"))
}

fn range(text: &str) -> Result<Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or(format!("{text:?} is not a range: write A..B"))?;
    let (from, to) = (number(from)?, number(to)?);
    if from < to { Ok(from..to) } else { Err(format!("{text:?} is an empty range")) }
}

fn one(program: Program, seed: u64, trace: Trace) -> ExitCode {
    let (summary, checked) = (program.stores[0].run)(seed, trace);
    let mut totals = Totals::default();
    totals.add(&summary.counters);
    print!("{}{totals}", summary.trace);
    match checked {
        Ok(()) => {
            println!("seed {seed} clean, {} events", summary.events);
            ExitCode::SUCCESS
        }
        Err(violation) => {
            println!("{violation}");
            ExitCode::FAILURE
        }
    }
}

fn many(program: Program, seeds: &Range<u64>, cores: usize, limit: Option<Duration>) -> ExitCode {
    let (violation, runs) = search(program, seeds, cores, limit);
    print!("{}", runs.totals);
    if let Some(violation) = violation {
        println!("{violation}");
        return ExitCode::FAILURE;
    }
    println!("{runs}");
    ExitCode::SUCCESS
}

/// Statistics of many runs.
#[derive(Default)]
struct Runs {
    clean: u64,
    /// Keyed by the number of voters.
    sizes: BTreeMap<u64, Size>,
    totals: Totals,
}

/// Statistics of the runs with one cluster size.
#[derive(Clone, Copy, Default)]
struct Size {
    runs: u64,
    /// Total simulated time.
    simulated_time: Duration,
    /// Total CPU time.
    cpu_time: Duration,
}

impl Runs {
    fn add(&mut self, summary: &RunSummary, is_clean: bool) {
        self.clean += u64::from(is_clean);
        self.totals.add(&summary.counters);
        let size = self.sizes.entry(summary.voters).or_default();
        size.runs += 1;
        size.simulated_time += summary.simulated_time;
        size.cpu_time += summary.took;
    }
}

impl fmt::Display for Runs {
    /// Rates use CPU time, so they do not depend on other load on the machine.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rate = |runs: u64, cpu_time: Duration| runs as f64 / cpu_time.as_secs_f64().max(1e-9);
        let cpu_time = self.sizes.values().map(|size| size.cpu_time).sum();
        let runs = self.sizes.values().map(|size| size.runs).sum();
        write!(f, "{} seeds clean, {:.1} seeds/s per core", self.clean, rate(runs, cpu_time))?;
        for (voters, size) in self.sizes.iter().filter(|(voters, _)| **voters > 0) {
            let rate = rate(size.runs, size.cpu_time);
            let simulated_time = size.simulated_time.as_secs_f64() / size.runs as f64;
            write!(
                f,
                "; {voters} voters: {} seeds, {rate:.1}/s, {simulated_time:.0} simulated s each",
                size.runs
            )?;
        }
        Ok(())
    }
}

/// Runs seeds until all are done, time is up, or one fails. Returns the violation with the lowest
/// seed found.
fn search(
    program: Program,
    seeds: &Range<u64>,
    cores: usize,
    limit: Option<Duration>,
) -> (Option<Violation>, Runs) {
    let began = Instant::now();
    let (next, stop) = (AtomicU64::new(seeds.start), AtomicBool::new(false));
    let (found, runs) = (Mutex::new(None::<Violation>), Mutex::new(Runs::default()));
    let is_over = || stop.load(Ordering::Relaxed) || limit.is_some_and(|limit| began.elapsed() >= limit);
    let work = || {
        loop {
            let from = next.fetch_add(program.chunk, Ordering::Relaxed);
            for seed in from..seeds.end.min(from.saturating_add(program.chunk)) {
                let (summary, checked) = (program.stores[0].run)(seed, Trace::Off);
                runs.lock().unwrap_or_else(PoisonError::into_inner).add(&summary, checked.is_ok());
                if let Err(violation) = checked {
                    let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
                    if found.as_ref().is_none_or(|other| violation.seed < other.seed) {
                        *found = Some(violation);
                    }
                    stop.store(true, Ordering::Relaxed);
                    return;
                }
            }
            if from >= seeds.end || is_over() {
                return;
            }
        }
    };
    std::thread::scope(|scope| (0..cores).for_each(|_| drop(scope.spawn(work))));
    let found = found.into_inner().unwrap_or_else(PoisonError::into_inner);
    (found, runs.into_inner().unwrap_or_else(PoisonError::into_inner))
}

/// Rebuilds this program with the planted bugs, and runs it.
///
/// Only the workspace's crates are recompiled. Dependencies are reused.
#[cfg(not(planted))]
fn planted(program: Program, _few: bool, _only: Option<Bug>, _limit: Option<Duration>) -> ExitCode {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    let compiler = concat!(env!("CARGO_MANIFEST_DIR"), "/rustc-with-planted-bugs");
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let run = std::process::Command::new(cargo)
        .args([
            "run",
            "--quiet",
            "--profile",
            "simulation",
            "--manifest-path",
            manifest,
            "--bin",
            program.name,
        ])
        .arg("--")
        .args(std::env::args_os().skip(1))
        .env("RUSTC_WORKSPACE_WRAPPER", compiler)
        .status();
    match run {
        Ok(status) => ExitCode::from(status.code().and_then(|code| u8::try_from(code).ok()).unwrap_or(1)),
        Err(error) => {
            eprintln!("cargo could not be run: {error}");
            ExitCode::FAILURE
        }
    }
}

#[cfg(planted)]
fn planted(program: Program, few: bool, only: Option<Bug>, limit: Option<Duration>) -> ExitCode {
    use lease::mutants::plant;

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let is_wanted =
        |bug: &&Bug| only.map_or(!few || bug.seeds() <= FEW * program.chunk, |only| only == **bug);
    let (mut caught, mut wanted) = (0, 0);
    let bugs_of = |store: &'static Store| store.bugs.iter().filter(is_wanted).map(move |bug| (store, bug));
    for (store, bug) in program.stores.iter().flat_map(bugs_of) {
        let program = Program { stores: std::slice::from_ref(store), ..program };
        wanted += 1;
        plant(*bug);
        let (bug, seeds, began) = (bug.as_str(), bug.seeds(), Instant::now());
        let (violation, runs) = search(program, &(0..seeds), cores, limit);
        let took = began.elapsed().as_secs_f64();
        match violation {
            Some(violation) => {
                caught += 1;
                let (tried, invariant) = (runs.clean + 1, violation.invariant);
                let why: String = violation.to_string().chars().take(LINE_MAX).collect();
                println!("{bug} -> {invariant}, {tried} of {seeds} seeds, {took:.1} s ({why})");
            }
            None => println!("{bug} -> NOT CAUGHT in {} of {seeds} seeds, {took:.1} s", runs.clean),
        }
    }
    plant(Bug::None);
    println!("planted bugs caught: {caught} of {wanted}");
    if caught == wanted { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROGRAM: Program = Program {
        name: "test",
        chunk: 1,
        stores: &[store("raft", Bug::CLUSTER_SIM), store("postgres", Bug::POSTGRES_SIM)],
    };

    const fn store(name: &'static str, bugs: &'static [Bug]) -> Store {
        Store { name, run: |_, _| (RunSummary::default(), Ok(())), bugs }
    }

    #[test]
    fn bug_must_belong_to_the_selected_store() {
        let mode = Mode::Planted { few: false, bug: Some(Bug::WarningIgnored), limit: None };
        assert_eq!(parsed("--planted --bug WarningIgnored --store postgres"), Ok(mode));
        assert!(parsed("--planted --bug WarningIgnored --store raft").is_err());
        assert!(parsed("--seed 1 --store etcd").is_err());
    }

    fn parsed(text: &str) -> Result<Mode, String> {
        parse(&mut { PROGRAM }, text.split_whitespace().map(str::to_owned).collect())
    }

    #[test]
    fn exactly_one_mode_is_required() {
        let limit = Some(Duration::from_secs(9));
        assert_eq!(
            parsed("--seeds 1..1_000 --cores 1 --seconds 9"),
            Ok(Mode::Seeds { seeds: 1..1_000, cores: 1, limit })
        );
        assert_eq!(parsed("--seed 7 --trace"), Ok(Mode::Seed(7, Trace::On)));
        assert_eq!(parsed("--planted"), Ok(Mode::Planted { few: false, bug: None, limit: None }));
        assert_eq!(parsed("--planted --few --seconds 9"), Ok(Mode::Planted { few: true, bug: None, limit }));
        for wrong in [
            "",
            "--seed",
            "--seed x",
            "--seeds 3..3",
            "--seeds 3",
            "--seed 1 --planted",
            "--seed 1 --few",
            "--fast",
            "--seeds 1..2 --trace",
        ] {
            assert!(parsed(wrong).is_err(), "{wrong:?}");
        }
    }
}
