//! Plans the faults of a run in advance. The same seed, kinds and length give the same plan.
//!
//! The checker judges no delay during a fault or while its effects settle. So bursts of faults
//! alternate with *quiet periods*, which outlast the settling time.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

/// No fault of a burst begins later than this after its first one.
const BURST: Duration = Duration::from_secs(20);
/// The time between two bursts. After the settling time of 5 s, it leaves two of the longest ttls.
const QUIET: Duration = Duration::from_secs(11);

macro_rules! kinds {
    ($($name:ident $word:literal $doc:literal;)*) => {
        /// The kind of fault that a nemesis injects.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) enum Kind { $(#[doc = $doc] $name,)* }

        impl Kind {
            /// All kinds.
            pub(crate) const ALL: &[Kind] = &[$(Kind::$name,)*];

            /// Its name on the command line and in histories.
            pub(crate) fn word(self) -> &'static str {
                match self { $(Kind::$name => $word,)* }
            }

            /// A one-line description.
            pub(crate) fn doc(self) -> &'static str {
                match self { $(Kind::$name => $doc,)* }
            }
        }
    };
}

kinds! {
    Kill "kill" "kill -9 one member or all members, and restart them later";
    Stop "stop" "suspend a member with SIGSTOP, then resume it";
    Partition "partition" "a member is cut off from the others, and perhaps from the clients";
    OneWay "one-way" "packets between two members are dropped in one direction";
    Bridge "bridge" "two members are cut off from each other, but not from the rest";
    Flap "flap" "a member is repeatedly cut off and reconnected";
    Loss "loss" "packets are dropped at random";
    SlowDisk "slow-disk" "every sync of a member takes longer";
    FullDisk "full-disk" "a member's disk is full";
    FailedSync "failed-sync" "a member's sync fails: its process must end at once";
    Clock "clock" "a member restarts with a clock rate error below rho";
    PowerCut "power-cut" "one member's disk, or all disks, lose their unsynced data";
    Pause "pause" "suspend a process of Rust clients and all other clients with SIGSTOP, then resume them";
    Crash "crash" "kill -9 a process of Rust clients and all other clients, and start new ones";
    WildClock "wild-clock" "like clock, but off by 50%: beliefs may overlap, while tokens must stay correct";
}

impl Kind {
    /// The kinds of a mixed run: all that the contract covers.
    pub(crate) fn mixed() -> Vec<Kind> {
        Kind::ALL.iter().copied().filter(|kind| *kind != Kind::WildClock).collect()
    }

    /// Whether the fault affects a member's process or disk. A member has at most one such fault at
    /// a time.
    pub(crate) fn is_of_process(self) -> bool {
        use Kind::{Clock, FailedSync, FullDisk, Kill, PowerCut, SlowDisk, Stop, WildClock};
        matches!(self, Kill | Stop | SlowDisk | FullDisk | FailedSync | Clock | PowerCut | WildClock)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(text: &str) -> Result<Kind, String> {
        let known = || Kind::ALL.iter().map(|kind| kind.word()).collect::<Vec<_>>().join(", ");
        let found = Kind::ALL.iter().copied().find(|kind| kind.word() == text);
        found.ok_or_else(|| format!("there is no nemesis {text:?}: name some of {}, or mixed", known()))
    }
}

/// The target of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// The leader at the time of injection.
    Leader,
    /// The member or client process with this index, modulo their number.
    One(u64),
    /// All at once, if the kind supports that.
    All,
}

/// One planned fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlannedFault {
    /// When it begins, from the start of the faults.
    pub(crate) from: Duration,
    /// When it is healed.
    pub(crate) to: Duration,
    pub(crate) kind: Kind,
    pub(crate) aim: Target,
    /// A random number that determines its other parameters.
    pub(crate) random: u64,
}

/// Plans random faults for `length`. With several kinds, one fault in three may start during the
/// previous fault.
pub(crate) fn plan(seed: u64, kinds: &[Kind], length: Duration) -> Vec<PlannedFault> {
    let mut random = StdRng::seed_from_u64(seed);
    let (mut faults, mut free): (Vec<PlannedFault>, Duration) = (Vec::new(), Duration::from_secs(1));
    let mut burst = free;
    while let Some(kind) = kinds.choose(&mut random).copied() {
        let hold = Duration::from_millis(random.random_range(1_500..6_000));
        let rest = Duration::from_millis(random.random_range(500..4_000));
        let overlaps = kinds.len() > 1 && random.random_range(0..3) == 0;
        let last = faults.last().map_or(Duration::ZERO, |planned| planned.from);
        let from = start(if overlaps { last + rest / 2 } else { free + rest }, free, &mut burst);
        let to = from + hold;
        if to > length && !faults.is_empty() {
            break;
        }
        faults.push(PlannedFault { from, to, kind, aim: aim(&mut random), random: random.random() });
        free = free.max(to);
    }
    faults
}

/// Each kind once, one after the other.
pub(crate) fn each(seed: u64, kinds: &[Kind], hold: Duration, rest: Duration) -> Vec<PlannedFault> {
    let mut random = StdRng::seed_from_u64(seed);
    let (mut free, mut burst) = (Duration::ZERO, rest);
    let faults = kinds.iter().map(|kind| {
        let from = start(free + rest, free, &mut burst);
        free = from + hold;
        PlannedFault { from, to: from + hold, kind: *kind, aim: aim(&mut random), random: random.random() }
    });
    faults.collect()
}

/// When a fault begins: at `wanted` if that is within the burst that began at `burst`. Otherwise it
/// begins a new burst after a quiet period. All earlier faults are healed at `free`.
fn start(wanted: Duration, free: Duration, burst: &mut Duration) -> Duration {
    if wanted <= *burst + BURST {
        return wanted;
    }
    *burst = free + QUIET;
    *burst
}

fn aim(random: &mut StdRng) -> Target {
    match random.random_range(0..10) {
        0..5 => Target::Leader,
        5..9 => Target::One(random.random_range(0..1_000)),
        _ => Target::All,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plan_is_deterministic_and_ends_in_time() {
        let length = Duration::from_secs(60);
        for seed in 0..200 {
            let faults = plan(seed, &Kind::mixed(), length);
            assert_eq!(faults, plan(seed, &Kind::mixed(), length));
            assert!(faults.len() >= 4, "{seed}: {faults:?}");
            assert!(faults.iter().all(|planned| planned.from < planned.to && planned.to <= length));
        }
        assert_ne!(plan(1, &Kind::mixed(), length), plan(2, &Kind::mixed(), length));
    }

    #[test]
    fn plans_leave_time_in_which_delays_are_judged() {
        let settle = Duration::from_nanos(torture::check::Limits::default().settle);
        let quiet_periods = |faults: &[PlannedFault]| {
            let is_quiet_before = |i: &usize| {
                faults[..*i]
                    .iter()
                    .all(|earlier| earlier.to + settle + Duration::from_secs(6) <= faults[*i].from)
            };
            (1..faults.len()).filter(is_quiet_before).count()
        };
        for seed in 0..200 {
            assert!(quiet_periods(&plan(seed, &Kind::mixed(), Duration::from_secs(60))) >= 1, "{seed}");
        }
        let faults = each(0, &Kind::mixed(), Duration::from_secs(4), Duration::from_secs(2));
        assert_eq!(quiet_periods(&faults), 3);
    }

    #[test]
    fn faults_overlap_only_in_mixed_plans() {
        let overlap = |faults: &[PlannedFault]| faults.windows(2).any(|pair| pair[1].from < pair[0].to);
        let length = Duration::from_secs(60);
        assert!((0..50).all(|seed| !overlap(&plan(seed, &[Kind::Loss], length))));
        assert!((0..50).any(|seed| overlap(&plan(seed, &Kind::mixed(), length))));
    }

    #[test]
    fn nemesis_names_round_trip() {
        for kind in Kind::ALL {
            assert_eq!(kind.word().parse(), Ok(*kind));
        }
        let error = "kil".parse::<Kind>().unwrap_err();
        assert!(error.contains("\"kil\"") && error.contains("power-cut"), "{error}");
    }
}
