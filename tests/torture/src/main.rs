//! `torture`: runs a cluster under faults, and checks that it keeps its contract.
//!
//! | exit code | meaning |
//! |---|---|
//! | 0 | no rule was violated, and each judged enough facts |
//! | 1 | a rule was violated or judged too few facts; the evidence is saved |
//! | 2 | usage error |
//! | 3 | the rig failed or was interrupted |
//! | 4 | this machine lacks a prerequisite; nothing was run |

mod answer;
mod clock;
mod recorder;
mod rig;
mod workload;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};
use torture::history::ClientKind;

use rig::{Cuts, Kind, Length, Postgres, Run, RunOutcome, Scenario};

/// The rig itself failed.
pub(crate) const EXIT_RIG: i32 = 3;

/// Run real members under real faults, and check the history.
#[derive(Debug, Parser)]
#[command(name = "torture", args_conflicts_with_subcommands = true)]
struct Cli {
    #[command(subcommand)]
    other: Option<Command>,
    /// How long to inject faults.
    #[arg(long, value_name = "N", default_value_t = 60, conflicts_with_all = ["hours", "each"])]
    seconds: u64,
    /// Repeat one-minute runs with consecutive seeds, for this long or until a rule is violated.
    #[arg(long, value_name = "H", conflicts_with = "each")]
    hours: Option<f64>,
    /// Run each nemesis once, for this many seconds.
    #[arg(long, value_name = "SECONDS")]
    each: Option<u64>,
    /// The random seed, which is printed [default: from the clock]
    #[arg(long)]
    seed: Option<u64>,
    /// A comma-separated list of nemeses, or `mixed` for all that the contract covers.
    #[arg(long, default_value = "mixed")]
    nemesis: String,
    /// The clients that compete, separated by commas. Rust clients always do, and are the only ones
    /// in a scenario. `java`, and Python's `sync`, compete only if they are named.
    #[arg(long, value_delimiter = ',', default_value = "rust,run,python,go,node")]
    #[arg(conflicts_with_all = ["scenario", "scenarios"])]
    clients: Vec<ClientKind>,
    /// Run a scenario: one specific fault with its own checks. `torture scenarios` lists them.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["hours", "each", "nemesis", "scenarios"])]
    scenario: Vec<Scenario>,
    /// Run all scenarios in turn.
    #[arg(long, conflicts_with_all = ["hours", "each", "nemesis"])]
    scenarios: bool,
    /// The number of members.
    #[arg(long, value_name = "N", default_value_t = 3)]
    members: u64,
    /// The tenure binary to test [default: next to this program]
    #[arg(long, value_name = "PROGRAM")]
    tenure: Option<PathBuf>,
    /// Where to save the histories and logs of a failed run.
    #[arg(long, value_name = "DIR", default_value = "target/torture")]
    keep: PathBuf,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check a saved history. Concatenate its files with `cat` first.
    Check {
        /// The history.
        file: PathBuf,
    },
    Cuts(Cuts),
    Postgres(Postgres),
    /// List the nemeses.
    Nemeses,
    /// List the scenarios.
    Scenarios,
    /// Run a client process. The rig starts this itself.
    #[command(hide = true)]
    Workload(workload::Workload),
}

fn main() -> ExitCode {
    let cli = Cli::parse();
    let ended = match &cli.other {
        Some(Command::Check { file }) => rig::judge_file(file),
        Some(Command::Cuts(cuts)) => listen_for_signals()
            .map_err(rig::RunError::from)
            .and_then(|()| rig::run_cuts(cuts, &program(cuts.tenure.as_ref())?)),
        Some(Command::Postgres(postgres)) => listen_for_signals()
            .map_err(rig::RunError::from)
            .and_then(|()| rig::run_postgres(postgres, &program(postgres.tenure.as_ref())?)),
        Some(Command::Nemeses) => {
            Kind::ALL.iter().for_each(|kind| println!("{:<12} {}", kind.word(), kind.doc()));
            Ok(RunOutcome::Clean)
        }
        Some(Command::Scenarios) => {
            Scenario::ALL.iter().for_each(|(_, word, doc)| println!("{word:<15} {doc}"));
            Ok(RunOutcome::Clean)
        }
        Some(Command::Workload(workload)) => {
            return match workload::run(workload) {
                Ok(()) => ExitCode::SUCCESS,
                Err(error) => failed(&error.to_string()),
            };
        }
        None => match kinds(&cli.nemesis) {
            Ok(kinds) => torture(&cli, kinds),
            Err(error) => {
                eprintln!("torture: --nemesis: {error}");
                return ExitCode::from(2);
            }
        },
    };
    match ended {
        Ok(RunOutcome::Clean) => ExitCode::SUCCESS,
        Ok(RunOutcome::Broken) => ExitCode::from(1),
        Ok(RunOutcome::Skipped(why)) => {
            println!("SKIPPED ({} nemeses): the torture rig did not run: {why}", Kind::ALL.len());
            ExitCode::from(4)
        }
        Ok(RunOutcome::Interrupted) => failed("interrupted"),
        Err(error) => failed(&error.to_string()),
    }
}

fn failed(why: &str) -> ExitCode {
    eprintln!("torture: {why}");
    ExitCode::from(EXIT_RIG as u8)
}

fn kinds(text: &str) -> Result<Vec<Kind>, String> {
    match text {
        "mixed" => Ok(Kind::mixed()),
        words => words.split(',').map(|word| word.trim().parse()).collect(),
    }
}

/// Performs one run, or a series with `--hours`.
fn torture(cli: &Cli, kinds: Vec<Kind>) -> Result<RunOutcome, rig::RunError> {
    listen_for_signals()?;
    let length = match (cli.each, cli.hours) {
        (Some(seconds), _) => Length::Each(Duration::from_secs(seconds)),
        (None, Some(_)) => Length::For(Duration::from_secs(60)),
        (None, None) => Length::For(Duration::from_secs(cli.seconds)),
    };
    let tenure = program(cli.tenure.as_ref())?;
    let seed = cli.seed.unwrap_or_else(clock::seed);
    let clients = ClientKind::ALL.into_iter().filter(|kind| cli.clients.contains(kind)).collect();
    let mut run = Run { tenure, members: cli.members, seed, kinds, clients, length, keep: cli.keep.clone() };
    if cli.scenarios || !cli.scenario.is_empty() {
        return scenarios(cli, &run);
    }
    let until = cli.hours.map(|hours| Instant::now() + Duration::from_secs_f64(hours.max(0.0) * 3_600.0));
    loop {
        println!("seed {}, {} members, {}", run.seed, run.members, cli.nemesis);
        let ended = rig::run(&run)?;
        if !matches!(ended, RunOutcome::Clean) || until.is_none_or(|until| Instant::now() >= until) {
            return Ok(ended);
        }
        run.seed += 1;
    }
}

/// Runs each scenario in a fresh cluster. A violation does not stop the remaining ones.
fn scenarios(cli: &Cli, run: &Run) -> Result<RunOutcome, rig::RunError> {
    let wanted = if cli.scenarios {
        Scenario::ALL.iter().map(|(scenario, ..)| *scenario).collect()
    } else {
        cli.scenario.clone()
    };
    let mut all = RunOutcome::Clean;
    for scenario in wanted {
        match rig::run_scenario(run, scenario, Duration::from_secs(cli.seconds))? {
            RunOutcome::Clean => {}
            RunOutcome::Broken => all = RunOutcome::Broken,
            other => return Ok(other),
        }
    }
    Ok(all)
}

/// The path of the binary under test.
fn program(named: Option<&PathBuf>) -> Result<PathBuf, rig::RunError> {
    let found = named.cloned().or_else(beside).ok_or_else(|| {
        rig::RunError::Rig(
            "there is no tenure binary next to this program: build it, or name it with --tenure".to_owned(),
        )
    })?;
    Ok(found.canonicalize()?)
}

fn beside() -> Option<PathBuf> {
    let program = std::env::current_exe().ok()?.parent().map(|folder: &Path| folder.join("tenure"))?;
    program.exists().then_some(program)
}

/// The first signal requests a shutdown with cleanup. The second exits at once.
fn listen_for_signals() -> std::io::Result<()> {
    // Handle the signals instead of blocking them, because child processes inherit the signal mask.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (mut interrupt, mut terminate) = {
        let _inside = runtime.enter();
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?)
    };
    std::thread::spawn(move || {
        runtime.block_on(async {
            loop {
                tokio::select! {
                    _ = interrupt.recv() => {}
                    _ = terminate.recv() => {}
                }
                if rig::INTERRUPTED.swap(true, Ordering::AcqRel) {
                    std::process::exit(EXIT_RIG);
                }
            }
        });
    });
    Ok(())
}
