//! Reads the histories of a run, and applies the checker to them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::Path;
use std::time::{Duration, Instant};

use torture::check::{Limits, Minimums, Report, Verdict, check, order};
use torture::history::{self, ClientKind, Fact, Record};

use super::{RunError, RunOutcome, pause};

/// How long a run continues after the recovery, at most, to reach its minimums.
const OVERTIME: Duration = Duration::from_secs(90);
/// The pause between two checks of a running history.
const RECHECK: Duration = Duration::from_secs(3);

/// The contract's limits, with looser latencies because one machine runs everything.
pub(super) fn limits() -> Limits {
    let default = Limits::default();
    Limits { late: 4 * default.late, notified: 8 * default.notified, ..default }
}

/// The minimums of a run with these clients, and perhaps with a clock error above rho.
pub(super) fn minimums(clients: impl IntoIterator<Item = ClientKind>, is_beyond_rho: bool) -> Minimums {
    let minimums = Minimums::new(clients);
    if is_beyond_rho { minimums.beyond_rho() } else { minimums }
}

/// Lets the clients work until the histories in the folder reach the minimums, or [`OVERTIME`] has
/// passed.
pub(super) fn until_judged(folder: &Path, minimums: &Minimums) -> Result<(), RunError> {
    // A stall of the host is recorded at its end, and then excuses facts that were counted before.
    let target = minimums.clone().with_margin();
    let until = Instant::now() + OVERTIME;
    loop {
        // Only the counts matter here. A running history can show false violations, because its
        // files are read one after the other.
        let shortfalls = target.shortfalls(&verdict(&read_all(folder)?)?);
        let Some(first) = shortfalls.first().filter(|_| Instant::now() < until) else { return Ok(()) };
        println!("        waiting for more facts: {first}");
        pause(RECHECK)?;
    }
}

/// Whether the histories in the folder are clean.
pub(super) fn judge(folder: &Path, minimums: &Minimums) -> Result<bool, RunError> {
    report(&read_all(folder)?, minimums)
}

/// Checks the history in one file, with the minimums of the clients and faults that it contains.
pub(crate) fn judge_file(file: &Path) -> Result<RunOutcome, RunError> {
    let mut records = read(file)?;
    order(&mut records);
    let (mut clients, mut is_beyond_rho) = (BTreeSet::new(), false);
    for record in &records {
        match &record.what {
            Fact::Invoke(invoke) => drop(clients.insert(ClientKind::of(&invoke.client))),
            Fact::Fault(fault) => is_beyond_rho |= fault.beyond_rho,
            _ => {}
        }
    }
    let is_clean = report(&records, &minimums(clients, is_beyond_rho))?;
    Ok(if is_clean { RunOutcome::Clean } else { RunOutcome::Broken })
}

/// The histories of all processes, ordered by time.
pub(super) fn read_all(folder: &Path) -> Result<Vec<Record>, RunError> {
    let mut records = Vec::new();
    for entry in fs::read_dir(folder)? {
        let file = entry?.path();
        if file.extension().is_some_and(|extension| extension == "jsonl") {
            records.extend(read(&file)?);
        }
    }
    order(&mut records);
    Ok(records)
}

/// The history of one process.
pub(super) fn read(file: &Path) -> Result<Vec<Record>, RunError> {
    let input = BufReader::new(File::open(file)?);
    history::read(input).map_err(|bad| RunError::Rig(format!("{}: {bad}", file.display())))
}

/// Prints the verdict, and returns whether it is clean.
fn report(records: &[Record], minimums: &Minimums) -> Result<bool, RunError> {
    let verdict = verdict(records)?;
    println!("\n{} records\n{}", records.len(), Report { verdict: &verdict, minimums, records });
    Ok(verdict.is_clean(minimums))
}

fn verdict(records: &[Record]) -> Result<Verdict, RunError> {
    check(records, limits()).map_err(|malformed| RunError::Rig(malformed.to_string()))
}
