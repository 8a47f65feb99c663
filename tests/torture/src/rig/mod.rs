//! A run: starts a cluster of real processes, injects and heals faults under load, and checks the
//! history.
//!
//! ```text
//!   prerequisites ─▶ sweep ─▶ network, disks, members ─▶ ready ─▶ clients ─▶ planned faults
//!                                                                               │
//!   verdict ◀── check ◀── histories of all processes ◀── stop ◀── recovered ◀───┘
//! ```
//!
//! Dropping [`World`] removes all resources, also after an error or a signal. The next run sweeps
//! up what a `kill -9` leaves.

mod clients;
mod command;
mod cuts;
mod database;
mod disk;
mod faked;
mod host;
mod member;
mod nemesis;
mod net;
mod observers;
mod prerequisites;
mod readiness;
mod scenario;
mod schedule;
mod sweep;
mod tools;
mod world;

use std::fmt;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use torture::check::{Limits, Report, Verdict, check, order};
use torture::history::{self, Record};

pub(crate) use cuts::{Cuts, run as run_cuts};
pub(crate) use scenario::{Postgres, Scenario, run as run_scenario, run_postgres};
pub(crate) use schedule::Kind;

use clients::ClientMix;
use member::Setup;
use nemesis::ActiveFault;
use net::Network;
use prerequisites::{missing_for, missing_prerequisite};
use schedule::PlannedFault;
use world::World;

/// The options of a run.
#[derive(Clone, Debug)]
pub(crate) struct Run {
    /// The binary under test.
    pub(crate) tenure: PathBuf,
    pub(crate) members: u64,
    pub(crate) seed: u64,
    pub(crate) kinds: Vec<Kind>,
    pub(crate) length: Length,
    /// Where to save the evidence of a failure.
    pub(crate) keep: PathBuf,
}

/// How long faults are injected.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Length {
    /// Random faults, for this long in total.
    For(Duration),
    /// Each kind once, for this long each.
    Each(Duration),
}

/// The outcome of a run.
#[derive(Debug)]
pub(crate) enum RunOutcome {
    /// No rule was violated.
    Clean,
    /// A rule was violated, and the evidence is saved.
    Broken,
    /// This machine lacks a prerequisite.
    Skipped(String),
    /// A signal stopped the run.
    Interrupted,
}

/// Why a run was aborted.
#[derive(Clone, Debug)]
pub(crate) enum RunError {
    /// The rig itself failed.
    Rig(String),
    /// The rig directly observed a violation of the contract.
    Broken(String),
    /// A signal arrived.
    Interrupted,
}

/// Set by SIGINT and SIGTERM.
pub(crate) static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// The contract's limits, with looser latencies because one machine runs everything.
fn limits() -> Limits {
    let default = Limits::default();
    Limits { late: 4 * default.late, notified: 8 * default.notified, ..default }
}

/// Performs a run and prints its progress.
pub(crate) fn run(run: &Run) -> Result<RunOutcome, RunError> {
    if let Some(why) = missing_prerequisite() {
        return Ok(RunOutcome::Skipped(why));
    }
    let (possible, lacking): (Vec<Kind>, Vec<Kind>) =
        run.kinds.iter().partition(|kind| missing_for(**kind).is_none());
    for kind in &lacking {
        println!("skipped: {kind}: {}", missing_for(*kind).unwrap_or_default());
    }
    if possible.is_empty() {
        return Ok(RunOutcome::Skipped("none of these nemeses is possible here".to_owned()));
    }
    judged(&run.keep.join(format!("seed-{}", run.seed)), |folder| in_folder(run, &possible, folder))
}

/// Runs `work` in a temporary folder, checks the resulting histories, and saves the evidence of a
/// failure.
fn judged(keep_in: &Path, work: impl FnOnce(&Path) -> Result<(), RunError>) -> Result<RunOutcome, RunError> {
    let temporary = std::env::temp_dir();
    let swept = sweep::sweep(&temporary);
    if swept > 0 {
        println!("swept {swept} leftovers of runs that were killed");
    }
    let folder = Folder::make(temporary.join(format!("{}{}", sweep::FOLDERS, std::process::id())))?;
    let outcome = work(&folder.0);
    if matches!(outcome, Err(RunError::Interrupted)) {
        // Do not check a partial run: its unhealed faults would cause false violations.
        return Ok(RunOutcome::Interrupted);
    }
    let verdict = judge(&folder.0);
    let ended = match (outcome, verdict) {
        (Err(error @ (RunError::Rig(_) | RunError::Interrupted)), _) => Err(error),
        (Err(RunError::Broken(what)), verdict) => {
            println!("BROKEN: {what}");
            verdict.map(|_| RunOutcome::Broken)
        }
        (Ok(()), Ok(true)) => Ok(RunOutcome::Clean),
        (Ok(()), Ok(false)) => Ok(RunOutcome::Broken),
        (Ok(()), Err(error)) => Err(error),
    };
    if !matches!(ended, Ok(RunOutcome::Clean)) {
        keep(&folder.0, keep_in)?;
    }
    ended
}

fn in_folder(run: &Run, kinds: &[Kind], folder: &Path) -> Result<(), RunError> {
    let faults = match run.length {
        Length::For(length) => schedule::plan(run.seed, kinds, length),
        Length::Each(hold) => schedule::each(run.seed, kinds, hold, Duration::from_secs(2)),
    };
    let mut world = make_world(run, folder)?;
    if kinds.iter().any(|kind| matches!(kind, Kind::Clock | Kind::WildClock)) {
        faked::prove(&world)?;
    }
    world.until_ready(Duration::from_secs(30))?;
    (0..3).try_for_each(|_| world.start_clients(ClientMix::MIXED))?;
    inject_all(&mut world, &faults)?;
    finish(world)
}

fn make_world(run: &Run, folder: &Path) -> Result<World, RunError> {
    let setup = Setup::make(&run.tenure, folder, run.members, run.seed)?;
    World::make(setup, make_network(run.members)?, run.seed)
}

fn make_network(nodes: u64) -> Result<Network, RunError> {
    Ok(Network::make(&format!("{}{}", sweep::NAMESPACES, std::process::id()), nodes)?)
}

/// Waits for the cluster to recover, then stops clients and observers, which completes the
/// histories.
fn finish(mut world: World) -> Result<(), RunError> {
    until_healed(&world, limits())?;
    world.stop_clients()?;
    stop_observers(world)
}

fn stop_observers(world: World) -> Result<(), RunError> {
    // Let every member's watch deliver the last events.
    pause(Duration::from_secs(1))?;
    println!(
        "{:>6.1}s {} leader changes",
        world.since().as_secs_f64(),
        world.observers.seen.leader_changes()
    );
    Ok(world.observers.stop()?)
}

/// Injects and heals the planned faults, until all are healed.
fn inject_all(world: &mut World, faults: &[PlannedFault]) -> Result<(), RunError> {
    let start = Instant::now();
    let mut next = faults.iter();
    let mut coming = next.next();
    let mut lasting: Vec<ActiveFault> = Vec::new();
    while coming.is_some() || !lasting.is_empty() {
        let now = start.elapsed();
        if let Some(planned) = coming.filter(|planned| planned.from <= now) {
            lasting.extend(world.inject(*planned)?);
            coming = next.next();
        }
        let (over, still): (Vec<ActiveFault>, Vec<ActiveFault>) =
            lasting.into_iter().partition(|active| active.planned.to <= now);
        over.iter().try_for_each(|active| world.heal(active))?;
        lasting = still;
        lasting.iter_mut().try_for_each(|active| world.turn(active))?;
        pause(Duration::from_millis(20))?;
    }
    Ok(())
}

/// Runs without faults for at least five seconds, until the cluster has recovered or `limits.heal`
/// has passed.
fn until_healed(world: &World, limits: Limits) -> Result<(), RunError> {
    let (calm, most) = (Duration::from_secs(5), Duration::from_nanos(limits.heal));
    let start = Instant::now();
    world.observers.probe();
    let well = || {
        let looks = world.numbers().into_iter().map(|member| world.observers.seen.look(member));
        looks.into_iter().all(|look| look.ready && look.probes > 0)
    };
    while start.elapsed() < most && !(start.elapsed() > calm && well()) {
        pause(Duration::from_millis(50))?;
    }
    println!(
        "{:>6.1}s {}",
        world.since().as_secs_f64(),
        if well() { "the cluster has recovered" } else { "the cluster has not recovered" }
    );
    Ok(())
}

/// Sleeps, then fails if a signal has arrived.
fn pause(length: Duration) -> Result<(), RunError> {
    std::thread::sleep(length);
    if INTERRUPTED.load(Ordering::Acquire) { Err(RunError::Interrupted) } else { Ok(()) }
}

/// Polls until `poll` returns a value. Returns `None` after the timeout.
fn poll_for<T>(
    timeout: Duration,
    mut poll: impl FnMut() -> Result<Option<T>, RunError>,
) -> Result<Option<T>, RunError> {
    let until = Instant::now() + timeout;
    loop {
        let value = poll()?;
        if value.is_some() || Instant::now() > until {
            return Ok(value);
        }
        pause(Duration::from_millis(10))?;
    }
}

/// Polls until `poll` returns a value, and fails the run after the contract's time for a recovery.
/// `what` completes "waited for".
fn wait_for<T>(what: &str, poll: impl FnMut() -> Result<Option<T>, RunError>) -> Result<T, RunError> {
    let timeout = Duration::from_nanos(limits().heal);
    poll_for(timeout, poll)?.ok_or_else(|| RunError::Broken(format!("waited {timeout:?} in vain for {what}")))
}

/// Like [`wait_for`], for a condition.
fn wait_until(what: &str, mut holds: impl FnMut() -> Result<bool, RunError>) -> Result<(), RunError> {
    wait_for(what, || Ok(holds()?.then_some(())))
}

/// Whether the histories in the folder satisfy every rule.
fn judge(folder: &Path) -> Result<bool, RunError> {
    Ok(print_verdict(&read_all(folder)?)?.is_clean())
}

/// The histories of all processes, ordered by time.
fn read_all(folder: &Path) -> Result<Vec<Record>, RunError> {
    let mut records = Vec::new();
    for file in World::histories(folder)? {
        records.extend(read(&file)?);
    }
    order(&mut records);
    Ok(records)
}

/// Checks the history in one file.
pub(crate) fn judge_file(file: &Path) -> Result<RunOutcome, RunError> {
    let mut records = read(file)?;
    order(&mut records);
    Ok(if print_verdict(&records)?.is_clean() { RunOutcome::Clean } else { RunOutcome::Broken })
}

fn read(file: &Path) -> Result<Vec<Record>, RunError> {
    let input = BufReader::new(File::open(file)?);
    history::read(input).map_err(|bad| RunError::Rig(format!("{}: {bad}", file.display())))
}

fn print_verdict(records: &[Record]) -> Result<Verdict, RunError> {
    let verdict = check(records, limits()).map_err(|malformed| RunError::Rig(malformed.to_string()))?;
    println!("\n{} records\n{}", records.len(), Report { verdict: &verdict, records });
    Ok(verdict)
}

/// Saves the histories, logs and settings of a failed run, but not its disks.
fn keep(folder: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for file in fs::read_dir(folder)?.filter_map(|entry| Some(entry.ok()?.path())) {
        let wanted = file.extension().is_some_and(|kind| kind == "jsonl" || kind == "log" || kind == "toml");
        if let (true, Some(name)) = (wanted, file.file_name()) {
            fs::copy(&file, to.join(name))?;
        }
    }
    println!("kept in {}: histories, logs and settings", to.display());
    Ok(())
}

/// A run's working folder, removed on drop.
struct Folder(PathBuf);

impl Folder {
    fn make(path: PathBuf) -> io::Result<Folder> {
        fs::create_dir_all(&path)?;
        Ok(Folder(path))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        sweep::clear(&self.0);
    }
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RunError::Rig(why) | RunError::Broken(why) => f.write_str(why),
            RunError::Interrupted => f.write_str("it was interrupted"),
        }
    }
}

impl From<io::Error> for RunError {
    fn from(error: io::Error) -> RunError {
        RunError::Rig(error.to_string())
    }
}

impl From<command::CommandError> for RunError {
    fn from(failed: command::CommandError) -> RunError {
        RunError::Rig(failed.to_string())
    }
}
