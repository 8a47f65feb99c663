//! The checker: twelve rules that every history must satisfy, one per file.
//!
//! ```text
//!   records ─▶ Evidence: calls, beliefs, the log, fault periods ─▶ H1 … H12 ─▶ Verdict
//! ```
//!
//! | rule | requirement |
//! |---|---|
//! | H1 exclusive | two beliefs in the same lease never overlap |
//! | H2 fencing | tokens increase and name one grant each; a fenced resource rejects old ones |
//! | H3 durable | an acknowledged call is in every member's log once; a refused call is not |
//! | H4 early | no grant ends before its holder's deadline |
//! | H5 late | a grant that is not extended ends within a known bound |
//! | H6 linear | the history is linearizable |
//! | H7 waiters | each wait ends once, and reports a lease as free only if it was |
//! | H8 liveness | all members serve after the last fault; holders keep leases that they extend |
//! | H9 pools | a slot is within its caller's size, and all believers have one size; no caller waits beside a free slot |
//! | H10 cooldowns | no lease is granted during its cooldown |
//! | H11 sets | the leases of one call are held together; a claim grants all of them or none |
//! | H12 values | a grant has the values that its holder set, and reads return them |
//!
//! *rho* is the largest error in a clock's rate that the contract allows.
//!
//! Each rule maps the evidence to a [`Finding`]. It counts a fact as *checked* only if the fact
//! could have violated it. A fact that an exception or a fault period covers counts as *excused*. A
//! run is clean only if it reaches its [`Minimums`] of checked facts. The audit log is not checked.
//!
//! A database failover that loses commits splits a history into two branches. The rules then apply
//! to each branch (`fork.rs`).
//!
//! [`needless_elections`] is a further rule, for the scenarios in which members are only slow.

mod cooldowns;
mod durable;
mod early;
mod elections;
mod evidence;
mod exclusive;
mod fault_periods;
mod fencing;
mod fork;
mod late;
mod linear;
mod liveness;
mod minimums;
mod pools;
mod report;
mod sets;
mod values;
mod waiters;

use std::collections::BTreeMap;
use std::fmt;

pub use elections::needless_elections;
pub use evidence::{Evidence, HistoryError};
pub use minimums::{Minimums, Shortfall};
pub use report::Report;

use crate::history::{ClientKind, Nanos, Record};
use fork::Fork;

pub(crate) const MS: Nanos = 1_000_000;
pub(crate) const SECOND: Nanos = 1_000 * MS;

/// The tolerances of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The largest error in any clock's rate, in thousandths.
    pub rho_per_mille: u64,
    /// How long a fault's effects may last after it ends.
    pub settle: Nanos,
    /// The allowance for a tick, a commit and a watch, beyond a grant's ttl and the clock error.
    pub late: Nanos,
    /// The additional allowance for each leader change.
    pub leader_change: Nanos,
    /// The limit on the 99.9th percentile of the delay in notifying a waiter.
    pub notified: Nanos,
    /// How soon after the last fault the cluster must have recovered.
    pub heal: Nanos,
}

impl Default for Limits {
    /// The limits of the contract.
    fn default() -> Limits {
        Limits {
            rho_per_mille: 10,
            settle: 5 * SECOND,
            late: 500 * MS,
            leader_change: 2 * SECOND,
            notified: 250 * MS,
            heal: 30 * SECOND,
        }
    }
}

impl Limits {
    /// The least true time in which a clock can count `ms`.
    pub(crate) fn shortest(&self, ms: u64) -> Nanos {
        let nanos = u128::from(ms) * u128::from(MS) * 1_000 / u128::from(1_000 + self.rho_per_mille);
        u64::try_from(nanos).unwrap_or(Nanos::MAX)
    }
}

/// A rule of the checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the module's table describes them")]
pub enum Rule {
    H1Exclusive,
    H2Fencing,
    H3Durable,
    H4Early,
    H5Late,
    H6Linear,
    H7Waiters,
    H8Liveness,
    H9Pools,
    H10Cooldowns,
    H11Sets,
    H12Values,
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rule::H1Exclusive => "H1 exclusive",
            Rule::H2Fencing => "H2 fencing",
            Rule::H3Durable => "H3 durable",
            Rule::H4Early => "H4 early",
            Rule::H5Late => "H5 late",
            Rule::H6Linear => "H6 linear",
            Rule::H7Waiters => "H7 waiters",
            Rule::H8Liveness => "H8 liveness",
            Rule::H9Pools => "H9 pools",
            Rule::H10Cooldowns => "H10 cooldowns",
            Rule::H11Sets => "H11 sets",
            Rule::H12Values => "H12 values",
        })
    }
}

/// A subset of a rule's facts, which can have a minimum of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The facts about one kind of client.
    Client(ClientKind),
    /// H7 and H9: how long a waiter waited for a free lease.
    Delay,
    /// H8: a member's recovery after the last fault.
    Recovery,
    /// H11: a claim of several leases in one step.
    Atomic,
    /// H12: a read of a value.
    Read,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Client(kind) => write!(f, "{kind}"),
            Part::Delay => f.write_str("delays"),
            Part::Recovery => f.write_str("recoveries"),
            Part::Atomic => f.write_str("atomic claims"),
            Part::Read => f.write_str("reads"),
        }
    }
}

/// Two records that contradict each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// A description of the violation.
    pub message: String,
    /// The index of the first record.
    pub first: usize,
    /// The index of the record that contradicts it.
    pub second: usize,
}

/// The result of one rule.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Finding {
    /// The number of facts that could have violated the rule.
    pub checked: usize,
    /// How many of those belong to each part.
    pub parts: BTreeMap<Part, usize>,
    /// The first violation, if any.
    pub broken: Option<Violation>,
    /// The number of facts that an exception or a fault period covers.
    pub excused: usize,
}

impl Finding {
    /// The number of checked facts in a part.
    pub fn of(&self, part: Part) -> usize {
        self.parts.get(&part).copied().unwrap_or(0)
    }

    /// Counts a checked fact.
    pub(crate) fn count(&mut self) {
        self.checked += 1;
    }

    /// Counts a checked fact that belongs to a part.
    pub(crate) fn count_in(&mut self, part: Part) {
        self.count();
        *self.parts.entry(part).or_default() += 1;
    }

    /// Counts a checked fact about a client.
    pub(crate) fn count_for(&mut self, client: &str) {
        self.count_in(Part::Client(ClientKind::of(client)));
    }

    /// Counts an excused fact.
    pub(crate) fn excuse(&mut self) {
        self.excused += 1;
    }

    /// Records a violation, unless there already is one.
    pub(crate) fn broken(&mut self, first: usize, second: usize, message: String) {
        self.broken.get_or_insert(Violation { message, first, second });
    }

    /// Combines two findings of one rule. Their checked facts are not added, because many of them
    /// are the same.
    fn merge(mut self, other: Finding) -> Finding {
        for (part, count) in other.parts {
            self.parts.insert(part, count.max(self.of(part)));
        }
        Finding {
            parts: self.parts,
            checked: self.checked.max(other.checked),
            broken: self.broken.or(other.broken),
            excused: self.excused + other.excused,
        }
    }
}

/// The results of all rules.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    /// The findings, in the order of the rules.
    pub findings: Vec<(Rule, Finding)>,
}

impl Verdict {
    /// The violations, by rule.
    pub fn broken(&self) -> impl Iterator<Item = (Rule, &Violation)> {
        self.findings.iter().filter_map(|(rule, finding)| Some((*rule, finding.broken.as_ref()?)))
    }

    /// Whether no rule was violated, and each minimum was reached.
    pub fn is_clean(&self, minimums: &Minimums) -> bool {
        self.broken().next().is_none() && minimums.shortfalls(self).is_empty()
    }
}

type RuleCheck = fn(&Evidence<'_>) -> Finding;

const RULES: [(Rule, RuleCheck); 12] = [
    (Rule::H1Exclusive, exclusive::exclusive),
    (Rule::H2Fencing, fencing::fencing),
    (Rule::H3Durable, durable::durable),
    (Rule::H4Early, early::early),
    (Rule::H5Late, late::late),
    (Rule::H6Linear, linear::linear),
    (Rule::H7Waiters, waiters::waiters),
    (Rule::H8Liveness, liveness::liveness),
    (Rule::H9Pools, pools::pools),
    (Rule::H10Cooldowns, cooldowns::cooldowns),
    (Rule::H11Sets, sets::sets),
    (Rule::H12Values, values::values),
];

/// Sorts the records of all processes by time, as [`check`] requires.
pub fn order(records: &mut [Record]) {
    records.sort_by_key(|record| record.at);
}

/// Applies every rule to a history that is ordered by time.
///
/// # Errors
/// The history is malformed, for example by a response without a call.
pub fn check(records: &[Record], limits: Limits) -> Result<Verdict, HistoryError> {
    let evidence = Evidence::new(records, limits)?;
    let Some(fork) = Fork::first(&evidence) else {
        return Ok(Verdict { findings: RULES.map(|(rule, check)| (rule, check(&evidence))).into() });
    };
    let (lost, surviving) = (fork.lost_branch(), fork.surviving_branch());
    let before = Evidence::new(&lost.records, limits)?;
    // The surviving branch contains the later failovers.
    let after = check(&surviving.records, limits)?;
    let findings = RULES.into_iter().zip(after.findings).map(|((rule, check), (_, after))| {
        let after = surviving.locate(after);
        let finding = match rule {
            // Tokens must rise across both branches.
            Rule::H2Fencing => check(&evidence),
            // These rules need the end of the run, which the lost branch lacks.
            Rule::H5Late | Rule::H8Liveness => after,
            Rule::H3Durable => lost.locate(check(&before)).merge(after).merge(fork.separation()),
            _ => lost.locate(check(&before)).merge(after),
        };
        (rule, finding)
    });
    Ok(Verdict { findings: findings.collect() })
}
