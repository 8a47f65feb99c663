//! An attempt takes effect at most once, and never if the response said that nothing was done.
// promise:linearizability

use std::collections::{BTreeMap, BTreeSet};

use lease::batches::Command;
use lease::{Entity, Key, Outcome, Reason};

use super::{CheckResult, CommittedEntry};
use crate::front_end::parsed;

#[derive(Default)]
pub(crate) struct AtMostOnce {
    /// The log index at which each attempt took effect.
    effects: BTreeMap<u64, u64>,
    rejected: BTreeSet<u64>,
}

impl AtMostOnce {
    /// The command of attempt `number`: a pin, because the table accepts it any number of times.
    pub(crate) fn command(key: &Key, number: u64) -> Command {
        let why = parsed(Reason::parse(&number.to_string()));
        Command::Pin { key: key.clone(), entity: parsed(Entity::parse("attempt")), why }
    }

    pub(crate) fn committed(&mut self, index: u64, entry: &CommittedEntry<'_>) -> CheckResult {
        for (request, _) in entry.outcomes().filter(|(_, outcome)| !matches!(outcome, Outcome::Refused(_))) {
            let Command::Pin { why, .. } = &request.command else { continue };
            let Ok(number) = why.as_str().parse() else { continue };
            if let Some(first) = self.effects.insert(number, index) {
                return Err(format!("attempt {number} took effect in entries {first} and {index}"));
            }
            self.check(number)?;
        }
        Ok(())
    }

    /// Records the response that nothing was done.
    pub(crate) fn rejected(&mut self, number: u64) -> CheckResult {
        self.rejected.insert(number);
        self.check(number)
    }

    /// Forgets the effects of the entries after `last`.
    pub(crate) fn truncate(&mut self, last: u64) {
        self.effects.retain(|_, index| *index <= last);
    }

    fn check(&self, number: u64) -> CheckResult {
        match self.effects.get(&number).filter(|_| self.rejected.contains(&number)) {
            Some(index) => Err(format!("attempt {number} was rejected, but took effect in entry {index}")),
            None => Ok(()),
        }
    }
}
