//! The conditions, and the systems that run under them.

use std::fmt;
use std::time::Duration;

use clap::ValueEnum;
use clap::builder::PossibleValue;

/// A service and its store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum System {
    /// Three members of Tenure on Raft.
    Raft,
    /// One server of Tenure on a temporary PostgreSQL.
    #[value(name = "postgres-1")]
    Postgres1,
    /// Three servers of Tenure on a temporary PostgreSQL.
    #[value(name = "postgres-3")]
    Postgres3,
    /// Three members of etcd.
    Etcd,
}

impl System {
    pub(super) fn has_database(self) -> bool {
        matches!(self, System::Postgres1 | System::Postgres3)
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_possible_value().map_or(Ok(()), |value| f.write_str(value.get_name()))
    }
}

/// A fault with its name on the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    name: &'static str,
    pub(super) fault: Fault,
}

/// What slows the cluster down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    /// This round trip between members, and to the database, from the first start on.
    RoundTrip(Duration),
    /// The same, with a steady load of extends.
    LoadedRoundTrip(Duration),
    /// This round trip on all links of one follower of five members, until the end of the trial.
    SlowVoter(Duration),
    /// All members are stopped at once, and then run, in turns.
    Pauses { stopped: Duration, running: Duration },
    /// Each sync of every member, or of the database, takes this much longer.
    Syncs(Duration),
    /// The same, only for the member that leads at the start.
    LeaderSyncs(Duration),
}

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

static ALL: [Condition; 17] = [
    Condition { name: "rtt-0", fault: Fault::RoundTrip(ms(0)) },
    Condition { name: "rtt-60", fault: Fault::RoundTrip(ms(60)) },
    Condition { name: "rtt-200", fault: Fault::RoundTrip(ms(200)) },
    Condition { name: "rtt-400", fault: Fault::RoundTrip(ms(400)) },
    Condition { name: "rtt-0-loaded", fault: Fault::LoadedRoundTrip(ms(0)) },
    Condition { name: "rtt-60-loaded", fault: Fault::LoadedRoundTrip(ms(60)) },
    Condition { name: "rtt-200-loaded", fault: Fault::LoadedRoundTrip(ms(200)) },
    Condition { name: "rtt-400-loaded", fault: Fault::LoadedRoundTrip(ms(400)) },
    Condition { name: "slow-voter-900", fault: Fault::SlowVoter(ms(900)) },
    Condition { name: "pause-700", fault: Fault::Pauses { stopped: ms(700), running: ms(2_300) } },
    Condition { name: "pause-2000", fault: Fault::Pauses { stopped: ms(2_000), running: ms(4_000) } },
    // A CPU quota of a cgroup has the same period by default.
    Condition { name: "cpu-tenth", fault: Fault::Pauses { stopped: ms(90), running: ms(10) } },
    Condition { name: "sync-400", fault: Fault::Syncs(ms(400)) },
    Condition { name: "sync-1200", fault: Fault::Syncs(ms(1_200)) },
    Condition { name: "sync-3000", fault: Fault::Syncs(ms(3_000)) },
    Condition { name: "leader-sync-1200", fault: Fault::LeaderSyncs(ms(1_200)) },
    Condition { name: "leader-sync-4000", fault: Fault::LeaderSyncs(ms(4_000)) },
];

impl Condition {
    pub(super) fn applies_to(self, system: System) -> bool {
        match self.fault {
            Fault::LeaderSyncs(_) => !system.has_database(),
            Fault::SlowVoter(_) => system != System::Postgres1,
            _ => true,
        }
    }

    pub(super) fn members(self, system: System) -> usize {
        match (system, self.fault) {
            (System::Postgres1, _) => 1,
            (_, Fault::SlowVoter(_)) => 5,
            _ => 3,
        }
    }

    pub(super) fn round_trip(self) -> Duration {
        match self.fault {
            Fault::RoundTrip(time) | Fault::LoadedRoundTrip(time) => time,
            Fault::SlowVoter(_) | Fault::Pauses { .. } | Fault::Syncs(_) | Fault::LeaderSyncs(_) => {
                Duration::ZERO
            }
        }
    }

    /// The least time that a claim can take while the condition is in effect.
    pub(super) fn claim_min(self) -> Duration {
        if let Fault::Syncs(delay) = self.fault { delay } else { self.round_trip() }
    }

    /// The ttl of the leases that are kept alive.
    pub(super) fn ttl(self) -> Duration {
        Duration::from_secs(if self.claim_min() >= ms(3_000) { 60 } else { 15 })
    }
}

impl ValueEnum for Condition {
    fn value_variants<'a>() -> &'a [Condition] {
        &ALL
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        Some(PossibleValue::new(self.name))
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
