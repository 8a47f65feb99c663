//! The checker: eight rules that every history must satisfy, one per file.
//!
//! ```text
//!   records ─▶ Evidence: calls, beliefs, the log, fault periods ─▶ H1 … H8 ─▶ Verdict
//! ```
//!
//! | rule | requirement |
//! |---|---|
//! | H1 exclusive | two clients never believe at once that they hold the same lease |
//! | H2 fencing | tokens increase and name one grant each; a fenced resource rejects old ones |
//! | H3 durable | an acknowledged call is in every member's log once; a refused call is not |
//! | H4 early | no grant ends before its holder's deadline |
//! | H5 late | a grant that is not extended ends within a known bound |
//! | H6 linear | the history is linearizable |
//! | H7 waiters | each wait ends once, and reports a lease as free only if it was |
//! | H8 liveness | all members serve after the last fault; holders keep leases that they extend |
//!
//! *rho* is the largest error in a clock's rate that the contract allows.
//!
//! Each rule maps the evidence to a [`Finding`] in O(n log n). It also counts the facts that it
//! checked, because a rule that checked nothing proves nothing. The audit log is not checked.
//!
//! A database failover that loses commits splits a history into two branches. The rules then apply
//! to each branch (`fork.rs`).

mod durable;
mod early;
mod evidence;
mod exclusive;
mod fault_periods;
mod fencing;
mod fork;
mod late;
mod linear;
mod liveness;
mod report;
mod waiters;

use std::fmt;

pub use evidence::{Evidence, HistoryError};
pub use report::Report;

use crate::history::{Nanos, Record};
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
        })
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
    /// The number of facts checked.
    pub checked: usize,
    /// The first violation, if any.
    pub broken: Option<Violation>,
    /// The number of contradictions that an exception excuses.
    pub excused: usize,
}

impl Finding {
    /// Counts a checked fact.
    pub(crate) fn count(&mut self) {
        self.checked += 1;
    }

    /// Records a violation, unless there already is one.
    pub(crate) fn broken(&mut self, first: usize, second: usize, message: String) {
        self.broken.get_or_insert(Violation { message, first, second });
    }

    /// Combines two findings of one rule. Their `checked` counts are not added, because they cover
    /// many of the same facts.
    fn merge(self, other: Finding) -> Finding {
        Finding {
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

    /// Whether no rule was violated and at least one fact was checked. A single rule may have
    /// checked nothing, because not every run has waiters or faults.
    pub fn is_clean(&self) -> bool {
        let looked = self.findings.iter().any(|(_, finding)| finding.checked > 0);
        looked && self.broken().next().is_none()
    }
}

type RuleCheck = fn(&Evidence<'_>) -> Finding;

const RULES: [(Rule, RuleCheck); 8] = [
    (Rule::H1Exclusive, exclusive::exclusive),
    (Rule::H2Fencing, fencing::fencing),
    (Rule::H3Durable, durable::durable),
    (Rule::H4Early, early::early),
    (Rule::H5Late, late::late),
    (Rule::H6Linear, linear::linear),
    (Rule::H7Waiters, waiters::waiters),
    (Rule::H8Liveness, liveness::liveness),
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
