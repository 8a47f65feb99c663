//! The invariants that must hold under any faults, one per file. Each observes the relevant events
//! and describes a violation in one sentence.

mod at_most_once;
mod call_completion;
mod dead_waiter;
mod durability;
mod end_cause;
mod ledger;
mod liveness;
mod log_history;
mod log_order;
mod model;
mod monotonic_clock;
mod never_early;
mod no_absent_holder;
mod not_after;
mod on_time;
mod one_believer;
mod one_leader;
mod replicas_agree;
mod responses;
mod ticket_order;
mod timely_extend;
mod tokens_rise;

use lease::{Batch, BatchResult, Command, Outcome, Request, Table, Token};

pub(crate) use at_most_once::AtMostOnce;
pub(crate) use call_completion::CallCompletion;
pub(crate) use durability::same_bytes;
pub(crate) use ledger::Ledger;
pub(crate) use liveness::{BOUND as SERVED_WITHIN, Liveness, WaiterKind};
pub(crate) use log_history::LogHistory;
pub(crate) use log_order::LogOrder;
pub(crate) use model::Model;
pub(crate) use monotonic_clock::MonotonicClock;
pub(crate) use never_early::EarlyEndCheck;
pub(crate) use on_time::LateExpiryCheck;
pub(crate) use one_believer::{Belief, OneBeliever};
pub(crate) use one_leader::OneLeader;
pub(crate) use replicas_agree::ReplicaAgreement;
pub(crate) use responses::Responses;
pub(crate) use ticket_order::TicketOrder;
pub(crate) use timely_extend::TimelyExtend;

/// The result of a check. The error describes the violation.
pub(crate) type CheckResult = Result<(), String>;

/// A committed entry and its effects.
pub(crate) struct CommittedEntry<'a> {
    pub(crate) at: u64,
    /// The entry's term.
    pub(crate) term: u64,
    /// The member that proposed it.
    pub(crate) by: usize,
    pub(crate) batch: &'a Batch,
    pub(crate) applied: &'a BatchResult,
    /// The table after the entry.
    pub(crate) table: &'a Table,
    /// Total time of disruption so far.
    pub(crate) disruption: u64,
}

impl CommittedEntry<'_> {
    /// Pairs each request with its outcome.
    pub(crate) fn outcomes(&self) -> impl Iterator<Item = (&Request, &Outcome)> {
        self.batch.requests.iter().zip(&self.applied.outcomes)
    }

    /// The tokens of the grants that its claims and extends created or extended.
    pub(crate) fn moved(&self) -> impl Iterator<Item = Token> {
        self.outcomes().filter_map(|(request, outcome)| match (&request.command, outcome) {
            (
                Command::Extend { .. } | Command::Claim(_),
                Outcome::Extended(granted) | Outcome::Granted(granted),
            ) => Some(granted.token),
            _ => None,
        })
    }
}

#[derive(Default)]
pub(crate) struct Invariants {
    pub(crate) ledger: Ledger,
    pub(crate) one_believer: OneBeliever,
    pub(crate) never_early: EarlyEndCheck,
    pub(crate) on_time: LateExpiryCheck,
    pub(crate) tokens_rise: tokens_rise::TokenOrder,
    pub(crate) call_completion: CallCompletion,
    pub(crate) ticket_order: TicketOrder,
    pub(crate) liveness: Liveness,
    pub(crate) timely_extend: TimelyExtend,
    pub(crate) no_absent_holder: no_absent_holder::NoAbsentHolder,
    /// A clock drifts by more than rho, so beliefs and expiry times are not checked.
    pub(crate) strays: bool,
}

impl Invariants {
    /// Checks a committed entry.
    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) -> Result<(), (&'static str, String)> {
        let named = |name: &'static str| move |what: String| (name, what);
        not_after::committed(entry).map_err(named("no command takes effect after its not_after"))?;
        self.tokens_rise.committed(entry).map_err(named("tokens rise"))?;
        end_cause::committed(&mut self.ledger, entry).map_err(named("every end has a cause"))?;
        let unless_drifting = |checked: CheckResult| if self.strays { Ok(()) } else { checked };
        unless_drifting(self.never_early.committed(&self.ledger, entry)).map_err(named("never early"))?;
        unless_drifting(self.on_time.committed(entry)).map_err(named("expiry is on time"))?;
        self.timely_extend.committed(entry).map_err(named("a timely extend keeps its grant"))?;
        self.no_absent_holder.committed(entry).map_err(named("no absent caller holds a lease"))?;
        self.ledger.committed(entry);
        dead_waiter::committed(&self.ledger, entry).map_err(named("unconfirmed grants end"))
    }

    /// Records that `tokens` are all grants after lost history, and that each has its ttl again.
    pub(crate) fn renewed(&mut self, tokens: &[Token], table: &Table, at: u64, disruption: u64) {
        self.ledger.deadlines.clear();
        self.ledger.unconfirmed.clear();
        self.on_time = LateExpiryCheck::default();
        for token in tokens {
            self.ledger.refresh(table, *token);
            self.on_time.track(table, *token, at, disruption);
        }
    }

    /// Checks that a free key is served in time. `waits` says whether it has pending acquires and
    /// pending waits. Their arrival times are unknown.
    pub(crate) fn check_overdue(
        &mut self,
        key: usize,
        waits: [bool; 2],
        now: u64,
        calm_since: u64,
    ) -> [(&'static str, CheckResult); 2] {
        let [in_line, waiting] = waits.map(|waits| waits.then_some(0));
        let liveness = &mut self.liveness;
        [
            (
                "no claimable key with a live waiter stays free",
                liveness.check_overdue(key, WaiterKind::Acquire, in_line, now, calm_since, liveness::BOUND),
            ),
            (
                "every wait ends",
                liveness.check_overdue(key, WaiterKind::Wait, waiting, now, calm_since, liveness::BOUND),
            ),
        ]
    }
}
