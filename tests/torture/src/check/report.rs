//! Formats a verdict: one line per rule, and the records around the first violation.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Minimums, Verdict, Violation};
use crate::history::{Fact, Nanos, Record};

/// The number of records shown before and after each of the two conflicting records.
const AROUND: usize = 6;

/// A verdict with its history.
#[derive(Debug)]
pub struct Report<'a> {
    /// The verdict.
    pub verdict: &'a Verdict,
    /// The minimums of the run.
    pub minimums: &'a Minimums,
    /// The history that was checked.
    pub records: &'a [Record],
}

impl fmt::Display for Report<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shortfalls = self.minimums.shortfalls(self.verdict);
        for (rule, finding) in &self.verdict.findings {
            let word = if finding.broken.is_some() {
                "BROKEN"
            } else if shortfalls.iter().any(|shortfall| shortfall.rule == *rule) {
                "TOO FEW"
            } else if finding.checked == 0 {
                "nothing"
            } else {
                "kept"
            };
            write!(f, "{:<13} {word:<7} {} checked", rule.to_string(), finding.checked)?;
            if !finding.parts.is_empty() {
                let parts: Vec<_> =
                    finding.parts.iter().map(|(part, count)| format!("{part} {count}")).collect();
                write!(f, " ({})", parts.join(", "))?;
            }
            if finding.excused > 0 {
                write!(f, ", {} excused", finding.excused)?;
            }
            writeln!(f)?;
            if let Some(violation) = &finding.broken {
                writeln!(f, "    {}", violation.message)?;
            }
        }
        for shortfall in shortfalls {
            writeln!(f, "too few: {shortfall}")?;
        }
        let first = self.verdict.broken().min_by_key(|(_, violation)| violation.second);
        match first {
            Some((rule, violation)) => {
                writeln!(f, "\nfirst: {rule}: {}", violation.message)?;
                self.window(f, violation)
            }
            None => Ok(()),
        }
    }
}

impl<'a> Report<'a> {
    /// Prints the two records, with nearby faults, leader changes and records of the same lease.
    fn window(&self, f: &mut fmt::Formatter<'_>, violation: &Violation) -> fmt::Result {
        let from = self.records.first().map_or(0, |record| record.at);
        let leases = self.leases();
        let lease = leases[violation.second].or(leases[violation.first]);
        let near = |index: &usize| {
            let what = &self.records[*index].what;
            matches!(what, Fact::Fault(_) | Fact::Failover(_) | Fact::Leader(_))
                || (lease.is_some() && leases[*index] == lease)
        };
        let mut shown = BTreeSet::new();
        for index in [violation.first, violation.second] {
            shown.extend((0..index).rev().filter(near).take(AROUND));
            shown.insert(index);
            shown.extend((index + 1..self.records.len()).filter(near).take(AROUND));
        }
        for index in shown {
            let mark = if index == violation.first || index == violation.second { '>' } else { ' ' };
            writeln!(f, "{mark} {}", RecordLine { from, index, record: &self.records[index] })?;
        }
        Ok(())
    }

    /// Which lease each record concerns.
    fn leases(&self) -> Vec<Option<&'a str>> {
        let mut calls: BTreeMap<u64, &'a str> = BTreeMap::new();
        let lease_of = |record: &'a Record| {
            let lease: &'a str = match &record.what {
                Fact::Invoke(invoke) => {
                    calls.insert(invoke.op, &invoke.lease);
                    &invoke.lease
                }
                Fact::Return(answer) => calls.get(&answer.op)?,
                Fact::Believe(believe) => &believe.lease,
                Fact::Doubt(doubt) => &doubt.lease,
                Fact::Event(event) => &event.lease,
                Fact::Fenced(fenced) => &fenced.lease,
                _ => return None,
            };
            Some(lease)
        };
        self.records.iter().map(lease_of).collect()
    }
}

struct RecordLine<'a> {
    from: Nanos,
    index: usize,
    record: &'a Record,
}

impl fmt::Display for RecordLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let us = self.record.at.saturating_sub(self.from) / 1_000;
        let what = serde_json::to_string(&self.record.what).map_err(|_| fmt::Error)?;
        write!(f, "{:>6} {:>4}.{:06}s {what}", self.index, us / 1_000_000, us % 1_000_000)
    }
}
