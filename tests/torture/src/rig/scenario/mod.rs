//! Scenarios. Each injects one kind of fault for the duration that the contract names, and adds its
//! own checks to the checker's rules.
//!
//! ```text
//!   ready ─▶ poll /readyz ─▶ clients ─▶ scenario ─▶ recovered ─▶ own checks ─▶ H1 … H12
//!                                          │ failures                │
//!                                          └─────────────────────────┴──▶ BROKEN, with reasons
//! ```
//!
//! A failed check does not abort a scenario. The history is completed first, so that the rules can
//! be checked too.

mod calm;
mod catch_up;
mod cut;
mod histories;
mod postgres;
mod region;
mod slow;
mod stage;
mod stall;
mod stuck;

use std::fmt;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use torture::check::Minimums;

use super::clients::ClientMix;
use super::prerequisites::missing_prerequisite;
use super::verdict::read_all;
use super::{Run, RunError, RunOutcome, finish, judged, make_world};
use slow::Condition;
use stage::Stage;

pub(crate) use postgres::{Postgres, run as run_postgres};

/// The interval between two polls of a member's `/readyz`.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The available scenarios.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scenario {
    QuorumCut,
    LostRegion,
    Back(catch_up::Fault),
    FsyncStuck,
    DiskStall,
    Calm,
    Slow(Condition),
}

impl Scenario {
    /// All scenarios, with their command-line names and descriptions.
    pub(crate) const ALL: [(Scenario, &str, &str); 17] = [
        (
            Scenario::Back(catch_up::Fault::Kill),
            "back-kill",
            "a member that was down for 3 s catches up as a voter within 30 s",
        ),
        (Scenario::Back(catch_up::Fault::Stop), "back-stop", "the same, suspended for 30 s"),
        (
            Scenario::Back(catch_up::Fault::Partition),
            "back-partition",
            "the same, cut off from the others for 60 s; /readyz says why meanwhile",
        ),
        (
            Scenario::Back(catch_up::Fault::Wiped),
            "back-wiped",
            "the same, with its data folder removed: it refuses to start, and is replaced",
        ),
        (
            Scenario::Back(catch_up::Fault::FullDisk),
            "back-full-disk",
            "the same, its disk full for 20 s; /readyz says so meanwhile",
        ),
        (
            Scenario::QuorumCut,
            "quorum-cut",
            "the leader is cut off from the quorum for 5 s, ten times: leases with a ttl of 3 s survive",
        ),
        (
            Scenario::LostRegion,
            "lost-region",
            "two of five far voters go dark, ten times: 42 commands with a ttl of 15 s survive",
        ),
        (
            Scenario::FsyncStuck,
            "fsync-stuck",
            "the leader's fsync hangs for 30 s: once deposed, it acknowledges nothing as leader",
        ),
        (
            Scenario::DiskStall,
            "disk-stall",
            "the leader's disk stalls for 1.5 s, five times: no extend takes longer than 100 ms",
        ),
        (
            Scenario::Calm,
            "calm",
            "load and waves of reconnects for --seconds, without faults: no election happens",
        ),
        (
            Scenario::Slow(Condition::RoundTrip(20)),
            "rtt-20",
            "a round trip of 20 ms between members for --seconds: no election happens",
        ),
        (Scenario::Slow(Condition::RoundTrip(200)), "rtt-200", "the same, with 200 ms"),
        (Scenario::Slow(Condition::RoundTrip(400)), "rtt-400", "the same, with 400 ms"),
        (
            Scenario::Slow(Condition::Pauses(700)),
            "pause-700",
            "all members pause for 0.7 s, again and again for --seconds: at most one election",
        ),
        (Scenario::Slow(Condition::Pauses(2_000)), "pause-2000", "the same, for 2 s at a time"),
        (
            Scenario::Slow(Condition::Syncs(400)),
            "sync-400",
            "every sync of every member takes 0.4 s for --seconds: at most two elections",
        ),
        (Scenario::Slow(Condition::Syncs(1_200)), "sync-1200", "the same, with 1.2 s"),
    ];

    fn word(self) -> &'static str {
        Scenario::ALL.iter().find(|(scenario, ..)| *scenario == self).map_or("", |(_, word, _)| word)
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Scenario, String> {
        let found = Scenario::ALL.iter().find(|(_, word, _)| *word == text);
        found.map(|(scenario, ..)| *scenario).ok_or_else(|| {
            let known = Scenario::ALL.iter().map(|(_, word, _)| *word).collect::<Vec<_>>().join(", ");
            format!("there is no scenario {text:?}: name one of {known}")
        })
    }
}

/// Runs a scenario, prints its measurements, and checks its history.
pub(crate) fn run(run: &Run, scenario: Scenario, length: Duration) -> Result<RunOutcome, RunError> {
    if let Some(why) = missing_prerequisite() {
        return Ok(RunOutcome::Skipped(why));
    }
    println!("scenario {scenario}, seed {}", run.seed);
    let minimums = Minimums::new([]);
    judged(&run.keep.join(format!("{scenario}-{}", run.seed)), &minimums, |folder| {
        in_folder(run, scenario, length, &minimums, folder)
    })
}

fn in_folder(
    run: &Run,
    scenario: Scenario,
    length: Duration,
    minimums: &Minimums,
    folder: &Path,
) -> Result<(), RunError> {
    let mixed = ClientMix { keepers: 6, ..ClientMix::MIXED };
    let mix = match scenario {
        Scenario::QuorumCut => ClientMix { keepers: 20, ..mixed },
        Scenario::Back(_) => mixed,
        Scenario::FsyncStuck => ClientMix { extenders: 2, ..mixed },
        // Keep the background load low, so that it does not distort latencies on two cores.
        Scenario::DiskStall => {
            ClientMix { holders: 2, keepers: 2, extenders: 3, every: Duration::from_millis(25), ..mixed }
        }
        Scenario::Calm => ClientMix { holders: 2, keepers: 100, waiters: 2, ..mixed },
        Scenario::Slow(_) => slow::CLIENTS,
        Scenario::LostRegion => ClientMix { holders: 2, extenders: 0, ..slow::CLIENTS },
    };
    let (world, delay) = match scenario {
        Scenario::Slow(condition) => condition.start(run, folder)?,
        Scenario::LostRegion => {
            region::DISTANCE.start(&Run { members: region::VOTERS, ..run.clone() }, folder)?
        }
        _ => (make_world(run, folder)?, None),
    };
    let mut stage = Stage::start(world, mix, POLL_INTERVAL, run.seed)?;
    let check = match scenario {
        Scenario::QuorumCut => cut::play(&mut stage)?,
        Scenario::LostRegion => region::play(&mut stage, delay.as_ref())?,
        Scenario::Back(fault) => catch_up::play(&mut stage, fault)?,
        Scenario::FsyncStuck => stuck::play(&mut stage)?,
        Scenario::DiskStall => stall::play(&mut stage)?,
        Scenario::Calm => calm::play(&mut stage, length)?,
        Scenario::Slow(condition) => slow::play(&mut stage, condition, delay.as_ref(), length)?,
    };
    let Stage { world, readiness, failures, .. } = stage;
    drop(readiness);
    finish(world, minimums)?;
    conclude(folder, failures, check)
}

/// Applies `check` to the complete history, and fails if it or an earlier check has failed.
fn conclude(folder: &Path, mut failures: Vec<String>, check: Check) -> Result<(), RunError> {
    failures.extend(check(&read_all(folder)?));
    if failures.is_empty() { Ok(()) } else { Err(RunError::Broken(failures.join("\nBROKEN: "))) }
}

/// A check of the complete history. It prints its measurements and returns its failures.
type Check = Box<dyn FnOnce(&[torture::history::Record]) -> Vec<String>>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenario_names_round_trip() {
        for (scenario, word, _) in Scenario::ALL {
            assert_eq!(word.parse(), Ok(scenario));
            assert_eq!(scenario.to_string(), word);
        }
        let error = "back".parse::<Scenario>().unwrap_err();
        assert!(error.contains("\"back\"") && error.contains("back-wiped"), "{error}");
    }
}
