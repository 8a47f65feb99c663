//! `torture cuts`: measures how long extends pause when a firewall cuts one member off from the
//! others.
//!
//! Sessions extend continuously at each of three members, over TLS. Then nftables drops packets in
//! one member's namespace for a while. The *pause* is the longest time that any session goes
//! without a successful extend.
//!
//! Only the peer port is cut, so clients still reach the isolated member. After each cut, exactly
//! one member must report itself as leader, no lease may be lost, and the pause must not exceed
//! [`LONGEST`].

mod cluster;
mod extenders;
mod firewall;

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;

use super::net::{CLIENTS, Network, NodeId};
use super::prerequisites::missing_prerequisite;
use super::{Folder, RunError, RunOutcome, pause, sweep};
use cluster::Cluster;
use extenders::Extenders;
use firewall::{Cut, CutMode, CutTarget};

const MEMBERS: u64 = 3;
/// The limit on a pause, the same as for a killed leader.
const LONGEST: Duration = Duration::from_millis(1_500);
/// The time without faults before each cut.
const CALM: Duration = Duration::from_secs(2);
/// How long the members may take to be ready.
const READY_WITHIN: Duration = Duration::from_secs(30);

/// Measure how long extends pause when a firewall cuts one member off from the others.
#[derive(Clone, Debug, Args)]
pub(crate) struct Cuts {
    /// The number of repetitions of each cut.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// The duration of each cut, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 5)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    hold: u64,
    /// The ttl of the leases that are extended, in seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    ttl: u64,
    /// Sessions that extend at each member.
    #[arg(long, value_name = "N", default_value = "4")]
    sessions: NonZeroUsize,
    /// Run only these cuts, such as leader-in [default: all].
    #[arg(long, value_name = "CUT")]
    only: Vec<Cut>,
    /// The tenure binary to test [default: next to this program]
    #[arg(long, value_name = "PROGRAM")]
    pub(crate) tenure: Option<PathBuf>,
}

/// Makes every cut, and prints a line for each.
pub(crate) fn run(cuts: &Cuts, tenure: &Path) -> Result<RunOutcome, RunError> {
    if let Some(why) = missing_prerequisite() {
        return Ok(RunOutcome::Skipped(why));
    }
    sweep::sweep(&std::env::temp_dir());
    let own = std::process::id();
    let folder = Folder::make(std::env::temp_dir().join(format!("{}{own}", sweep::FOLDERS)))?;
    let network = Network::make(&format!("{}{own}", sweep::NAMESPACES), MEMBERS)?;
    let clients = network.namespace(CLIENTS);
    let mut cluster = Cluster::start(tenure, &folder.0, &network, MEMBERS)?;
    let mut pauses: BTreeMap<Cut, Vec<Duration>> = BTreeMap::new();
    let mut failures = Vec::new();
    let wanted = if cuts.only.is_empty() { Cut::all() } else { cuts.only.clone() };
    for run in 1..=cuts.runs {
        for cut in &wanted {
            cluster.leader(READY_WITHIN)?;
            let extenders = Extenders::start(
                &clients,
                cluster.reach()?,
                cuts.sessions.get(),
                Duration::from_secs(cuts.ttl),
            )?;
            wait(CALM)?;
            // Ask again, because the leader may change once more after the previous cut.
            let leader = cluster.leader(READY_WITHIN)?;
            let node = match cut.at {
                CutTarget::Leader => leader,
                CutTarget::Follower => leader % MEMBERS + 1,
            };
            extenders.reset();
            match cut.way {
                CutMode::Kill => cluster.kill(node)?,
                way => way.inject(&network.namespace(node))?,
            }
            wait(Duration::from_secs(cuts.hold))?;
            let leaders = cluster.reported_leaders()?;
            let longest = extenders.longest();
            match cut.way {
                CutMode::Kill => cluster.begin(node)?,
                _ => CutMode::heal(&network.namespace(node)),
            }
            cluster.until_ready(READY_WITHIN)?;
            let lost = extenders.stop()?;
            let all = longest.values().max().copied().unwrap_or_default();
            let each = longest.iter().map(|(home, gap)| format!("at {home} {:.2} s", gap.as_secs_f64()));
            let each = each.collect::<Vec<_>>().join(", ");
            println!(
                "{run} {cut}, member {node}: pause {:.2} s ({each}); {leaders:?} led",
                all.as_secs_f64()
            );
            if leaders.len() != 1 {
                failures
                    .push(format!("{cut}: {leaders:?} say that they lead, {} s after the cut", cuts.hold));
            }
            if all > LONGEST {
                failures.push(format!("{cut}: extends paused for {all:.2?}; the limit is {LONGEST:?}"));
            }
            if lost > 0 {
                failures.push(format!("{cut}: {lost} leases were lost"));
            }
            pauses.entry(*cut).or_default().push(all);
        }
    }
    println!("\ncut\tlongest pauses of extends, in ms");
    for (cut, pauses) in &pauses {
        let pauses: Vec<_> = pauses.iter().map(|pause| pause.as_millis().to_string()).collect();
        println!("{cut}\t{}", pauses.join(" "));
    }
    failures.iter().for_each(|failure| println!("BROKEN: {failure}"));
    Ok(if failures.is_empty() { RunOutcome::Clean } else { RunOutcome::Broken })
}

fn wait(length: Duration) -> Result<(), RunError> {
    let until = Instant::now() + length;
    while Instant::now() < until {
        pause(Duration::from_millis(20))?;
    }
    Ok(())
}

/// Polls until there is a value, or fails after `within`.
fn find<T>(within: Duration, what: &str, mut look: impl FnMut() -> Option<T>) -> Result<T, RunError> {
    let until = Instant::now() + within;
    loop {
        match look() {
            Some(found) => return Ok(found),
            None if Instant::now() < until => pause(Duration::from_millis(50))?,
            None => return Err(RunError::Broken(format!("{what} within {within:?}"))),
        }
    }
}

/// The HTTPS URL of a member's client port.
fn endpoint(node: NodeId) -> String {
    format!("https://{}:7400", super::net::address(node))
}
