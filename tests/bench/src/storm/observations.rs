//! Collects and checks the holders' events during one storm.

use std::collections::BTreeMap;
use std::time::Duration;

use loadtest::checker::Checker;
use loadtest::history::{Event, EventKind, Nanos};
use loadtest::report::Counters;
use loadtest::target::Contender;
use loadtest::workers::Workers;
use loadtest::workload::{Tokens, Workload, lease_of};
use loadtest::{RunError, broken, clock};

use crate::Figure;
use crate::rounds::{Round, percentile_names};

/// How long it may take until all leases are held.
const TIMEOUT: Duration = Duration::from_secs(600);
/// How often to check for the end of the storm while no events arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Identifies a grant by its token, or by its holder if the protocol has no tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum GrantId {
    Token(u64),
    Holder(String),
}

pub(super) fn by_token(held: BTreeMap<String, u64>) -> BTreeMap<String, GrantId> {
    held.into_iter().map(|(lease, token)| (lease, GrantId::Token(token))).collect()
}

/// A summary of the holders' events so far.
pub(super) struct Observations {
    checker: Checker,
    holders: Vec<String>,
    leases: usize,
    /// Whether grants have tokens.
    tokens: Tokens,
    /// The latest grant of each claimed lease.
    grants: BTreeMap<String, (Nanos, GrantId)>,
    /// The latest time at which a lease was claimed for the first time.
    last_claim: Nanos,
    all_held: Option<Nanos>,
    pub(super) counters: Counters,
    why: Option<String>,
}

impl Observations {
    pub(super) fn new(workload: &Workload) -> Observations {
        Observations {
            checker: Checker::new(&workload.holders, workload.tokens()),
            holders: workload.holders.clone(),
            leases: workload.leases(),
            tokens: workload.tokens(),
            grants: BTreeMap::new(),
            last_claim: Nanos(0),
            all_held: None,
            counters: Counters { pool: workload.access.pool, ..Counters::default() },
            why: None,
        }
    }

    /// Processes events until every lease has been claimed, and returns the time of the last claim.
    pub(super) fn until_all_held(&mut self, workers: &Workers) -> Result<Nanos, RunError> {
        self.until(workers, clock::now().plus(TIMEOUT), |observations| observations.all_held.is_some())?;
        self.all_held.ok_or_else(|| {
            RunError::Broken(format!(
                "{} of {} leases were held after {TIMEOUT:?}, with {} errors{}",
                self.grants.len(),
                self.leases,
                self.counters.failed(),
                self.why.as_ref().map_or_else(String::new, |why| format!(": {why}"))
            ))
        })
    }

    /// Processes events until every holder has connected, or until the timeout.
    pub(super) fn until_all_connected(&mut self, workers: &Workers) -> Result<(), RunError> {
        let holders = self.holders.len() as u64;
        self.until(workers, clock::now().plus(TIMEOUT), |it| it.counters.connections >= holders)
    }

    /// Processes the workers' events until `time`, or until `enough` returns true.
    pub(super) fn until(
        &mut self,
        workers: &Workers,
        time: Nanos,
        enough: impl Fn(&Observations) -> bool,
    ) -> Result<(), RunError> {
        while !enough(self) && clock::now() < time {
            if let Some(event) = workers.next_event(POLL_INTERVAL.min(time.since(clock::now())))? {
                self.observe(&event);
            }
        }
        Ok(())
    }

    pub(super) fn observe(&mut self, event: &Event) {
        self.checker.observe(event);
        self.counters.observe(event);
        let lease = lease_of(&self.holders[event.holder as usize]);
        match &event.kind {
            EventKind::Claimed { token, .. } => {
                let grant_id = match self.tokens {
                    Tokens::Reported => GrantId::Token(*token),
                    Tokens::Absent => GrantId::Holder(self.holders[event.holder as usize].clone()),
                };
                // Events from different processes arrive in any order, so compare their timestamps.
                let before = self.grants.get(lease).map(|(at, _)| *at);
                if before.is_none_or(|before| before <= event.at) {
                    self.grants.insert(lease.to_owned(), (event.at, grant_id));
                }
                if before.is_none() {
                    self.last_claim = self.last_claim.max(event.at);
                    if self.grants.len() == self.leases {
                        self.all_held = Some(self.last_claim);
                    }
                }
            }
            EventKind::Lost { .. } => {
                self.why.get_or_insert_with(|| format!("{lease} was lost"));
            }
            EventKind::ConnectFailed { why, .. }
            | EventKind::Failed { why, .. }
            | EventKind::TimedOut { why, .. }
            | EventKind::Invalid { why } => {
                self.why.get_or_insert_with(|| why.clone());
            }
            _ => {}
        }
    }

    /// Checks the history, compares it with the service's list `held`, and returns the results.
    pub(super) fn round(
        self,
        contender: Contender,
        all_held: Nanos,
        start: Nanos,
        held: &BTreeMap<String, GrantId>,
        end: Nanos,
    ) -> Result<Round, RunError> {
        let wrong =
            self.grants.iter().filter(|(lease, (_, grant))| held.get(*lease) != Some(grant)).count() as u64;
        let mut round = Round {
            lost: self.counters.lost.max(wrong),
            errors: self.counters.failed(),
            why: self.why,
            leases_checked: self.grants.len() as u64,
            ..Round::default()
        };
        let verdict = self.checker.finish(end);
        match (verdict.is_clean(), contender) {
            (true, _) => {}
            (false, Contender::Tenure) => return Err(broken(verdict)),
            // Other services give different guarantees, so a violation is reported with their
            // results and is not an error.
            (false, _) => round.why = Some(verdict.to_string()),
        }
        round.add("all_held_s", Figure::Number(all_held.since(start).as_secs_f64()));
        round.add("connections", Figure::Count(self.counters.connections));
        round.add_percentiles(percentile_names!("claim_"), &self.counters.claim);
        round.add_percentiles(percentile_names!("extend_"), &self.counters.extend);
        Ok(round)
    }
}

#[cfg(test)]
mod tests {
    use loadtest::workload::{Pace, make_holders};

    use super::*;

    #[test]
    fn all_held_time_ignores_event_order() {
        let pace = Pace::of_ttl(Duration::from_secs(60));
        let workload = Workload { access: Default::default(), holders: make_holders(2, 2).unwrap(), pace };
        let mut observations = Observations::new(&workload);
        let claimed = |holder, at, token| Event {
            at: Nanos(at),
            holder,
            kind: EventKind::Claimed { token, until: Nanos(u64::MAX), took: Duration::from_millis(2) },
        };
        observations.observe(&claimed(2, 900, 8));
        observations.observe(&Event {
            at: Nanos(950),
            holder: 3,
            kind: EventKind::Denied { took: Duration::from_millis(1) },
        });
        assert_eq!(observations.all_held, None);
        observations.observe(&claimed(0, 700, 7));
        assert_eq!(observations.all_held, Some(Nanos(900)));
        let held = by_token(BTreeMap::from([("a0000".to_owned(), 7), ("a0001".to_owned(), 9)]));
        let round = observations.round(Contender::Tenure, Nanos(900), Nanos(0), &held, Nanos(1_000)).unwrap();
        assert_eq!((round.lost, round.leases_checked), (1, 2), "the service lists a different grant");
    }
}
