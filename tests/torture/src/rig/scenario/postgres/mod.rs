//! `torture postgres`: three servers that keep their log in PostgreSQL, under faults of the leader and
//! of the database.
//!
//! ```text
//!   clients ──▶ servers 1, 2, 3 ──▶ primary ── replication ──▶ standby      (nodes 4 and 5)
//! ```
//!
//! The faults follow each other in one history. Besides the checker's rules, a run requires:
//! * Each fault has a visible effect, such as a new term or a crash recovery.
//! * After each fault, every client process gets grants or extends again.
//! * No keeper loses its lease.
//! * The rig claims a *canary* lease with a long ttl before each fault. All are held at the end.
//! * At the end, `tenure.leaseholders` lists exactly the leases that are held.

mod cluster;
mod connections;
mod failover;
mod isolation;
mod leader;
mod leaseholders;
mod outage;
mod progress;
mod snapshot;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, ValueEnum};
use torture::check::Minimums;

use super::conclude;
use super::histories::kept;
use super::stage::Stage;
use crate::clock;
use crate::rig::clients::ClientMix;
use crate::rig::command;
use crate::rig::database::{self, Database};
use crate::rig::member::Setup;
use crate::rig::prerequisites::missing_prerequisite;
use crate::rig::verdict::{limits, until_judged};
use crate::rig::world::World;
use crate::rig::{RunError, RunOutcome, judged, make_network, stop_observers, until_healed};
use cluster::Cluster;

const SERVERS: u64 = 3;
/// More frequent polls of `/readyz` would be most of the servers' load.
const POLL_INTERVAL: Duration = Duration::from_millis(80);
/// The extenders keep appends in flight, so that faults hit commits.
const CLIENTS: ClientMix =
    ClientMix { keepers: 4, extenders: 1, keep: Duration::from_secs(10), ..ClientMix::MIXED };

/// Run servers on PostgreSQL with a standby, under faults of the leader and of the database.
#[derive(Clone, Debug, Args)]
pub(crate) struct Postgres {
    /// Kill 200 connections, crash the database 50 times, and run every variant of the other faults.
    #[arg(long)]
    full: bool,
    /// Inject only these faults, in this order [default: all]
    #[arg(long, value_name = "FAULT", value_delimiter = ',')]
    only: Vec<Fault>,
    /// The seed of the clients and of the faults' variants [default: from the clock]
    #[arg(long)]
    seed: Option<u64>,
    /// The tenure binary to test [default: next to this program]
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) tenure: Option<PathBuf>,
    /// Where to save the histories and logs of a failed run.
    #[arg(long, value_name = "DIR", default_value = "target/torture")]
    keep: PathBuf,
}

/// The faults, in their default order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Fault {
    // This comes first, because the log reuses its own free space after a clean-up.
    /// The primary's disk is full.
    FullDisk,
    /// The leader is killed.
    KillLeader,
    /// The leader is suspended, and resumes after it was replaced.
    StopLeader,
    /// The leader is cut off from the database, but not from its clients.
    CutLeader,
    /// The leader reaches only the database.
    IsolateLeader,
    /// No server reaches another, and clients reach all.
    CutPeers,
    /// The leader's connection is killed before or during a commit.
    Connection,
    /// The leader's wait for the standby is cancelled.
    CancelWait,
    /// The primary is killed, with or without a power cut.
    Crash,
    /// The leader is killed just after it has published a snapshot.
    Snapshot,
    /// The primary is shut down and started.
    Restart,
    /// A synchronous standby replaces the primary.
    SyncFailover,
    /// A standby that lacks acknowledged commits replaces the primary.
    AsyncFailover,
}

impl Fault {
    /// How often a run injects it.
    fn rounds(self, full: bool) -> u64 {
        match (self, full) {
            (Fault::Connection, true) => 200,
            (Fault::Crash, true) => 50,
            (Fault::CutLeader | Fault::SyncFailover | Fault::AsyncFailover, true) => 3,
            (Fault::Connection, false) => 4,
            (Fault::Crash, false) | (Fault::IsolateLeader, _) => 2,
            _ => 1,
        }
    }

    /// Injects and heals it. Consecutive values of `variant` cycle through its variants.
    fn play(self, cluster: &mut Cluster, variant: u64) -> Result<(), RunError> {
        match self {
            Fault::FullDisk => outage::full_disk(cluster),
            Fault::KillLeader => leader::kill(cluster),
            Fault::StopLeader => leader::stop(cluster),
            Fault::CutLeader => leader::cut(cluster, variant),
            Fault::IsolateLeader => {
                isolation::isolate_leader(cluster, variant).and_then(|()| cluster.until_caught_up())
            }
            Fault::CutPeers => isolation::cut_peers(cluster).and_then(|()| cluster.until_caught_up()),
            Fault::Connection => connections::kill(cluster, variant),
            Fault::CancelWait => connections::cancel_wait(cluster),
            Fault::Crash => outage::crash(cluster, variant),
            Fault::Snapshot => snapshot::force(cluster),
            Fault::Restart => outage::restart(cluster),
            Fault::SyncFailover => failover::synchronous(cluster, variant),
            Fault::AsyncFailover => failover::asynchronous(cluster, variant),
        }
    }
}

/// Performs a run, prints its progress, and checks its history.
pub(crate) fn run(options: &Postgres, tenure: &Path) -> Result<RunOutcome, RunError> {
    if let Some(why) = missing_prerequisite() {
        return Ok(RunOutcome::Skipped(why));
    }
    let Some(programs) = database::programs() else {
        return Ok(RunOutcome::Skipped(
            "PostgreSQL's programs are missing: install postgresql, version 14 or later".to_owned(),
        ));
    };
    let seed = options.seed.unwrap_or_else(clock::seed);
    println!("postgres, seed {seed}");
    let minimums = Minimums::new([]);
    judged(&options.keep.join(format!("postgres-{seed}")), &minimums, |folder| {
        let network = make_network(SERVERS + 2)?;
        let database = Database::start(&programs, folder, &network, [SERVERS + 1, SERVERS + 2])?;
        let namespace = format!("--net=/run/netns/{}", network.namespace(1));
        let program = tenure.to_string_lossy();
        command::run(&["nsenter", &namespace, &program, "init", "--sidecar", "--store", &database.url()])?;
        let setup = Setup { store: Some(database.url()), ..Setup::make(tenure, folder, SERVERS, seed)? };
        let stage = Stage::start(World::make(setup, network, seed)?, CLIENTS, POLL_INTERVAL, seed)?;
        let mut cluster = Cluster { stage, database, canaries: Vec::new() };
        inject_all(&mut cluster, options)?;
        finish(cluster, &minimums, folder)
    })
}

fn inject_all(cluster: &mut Cluster, options: &Postgres) -> Result<(), RunError> {
    let faults = if options.only.is_empty() { Fault::value_variants() } else { &options.only };
    for fault in faults {
        for round in 0..fault.rounds(options.full) {
            cluster.add_canary()?;
            fault.play(cluster, cluster.stage.seed.wrapping_add(round))?;
            cluster.until_progress()?;
        }
    }
    let counts: Vec<String> =
        faults.iter().map(|fault| format!("{} {fault:?}", fault.rounds(options.full))).collect();
    cluster.stage.say(&format!("all faults hit: {}", counts.join(", ")));
    Ok(())
}

fn finish(mut cluster: Cluster, minimums: &Minimums, folder: &Path) -> Result<(), RunError> {
    until_healed(&cluster.stage.world, limits())?;
    until_judged(folder, minimums)?;
    cluster.stage.world.stop_clients()?;
    leaseholders::check(&mut cluster)?;
    let Stage { world, failures, .. } = cluster.stage;
    stop_observers(world)?;
    conclude(
        folder,
        failures,
        Box::new(|records| {
            let kept = kept(records);
            println!("{} keepers with a ttl of {:?}: {} lost", kept.kept, CLIENTS.keep, kept.lost.len());
            kept.lost
        }),
    )
}
