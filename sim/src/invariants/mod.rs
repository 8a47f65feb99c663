//! The invariants that must hold under any faults, one per file. Each observes the relevant events
//! and describes a violation in one sentence.

mod answers;
mod as_model;
mod caused;
mod clock_forward;
mod dead_waiter;
mod ends_once;
mod ledger;
mod loses_nothing;
mod never_early;
mod no_absent_holder;
mod not_after;
mod not_forgotten;
mod on_time;
mod one_believer;
mod one_leader;
mod replicas_agree;
mod served;
mod ticket_order;
mod tokens_rise;

use lease::{Applied, Batch, Command, Outcome, Request, Table, Token};

pub(crate) use answers::Answers;
pub(crate) use as_model::AsModel;
pub(crate) use clock_forward::ClockForward;
pub(crate) use ends_once::EndsOnce;
pub(crate) use ledger::Ledger;
pub(crate) use loses_nothing::LosesNothing;
pub(crate) use never_early::NeverEarly;
pub(crate) use not_forgotten::same_bytes;
pub(crate) use on_time::OnTime;
pub(crate) use one_believer::{Believed, OneBeliever};
pub(crate) use one_leader::OneLeader;
pub(crate) use replicas_agree::ReplicasAgree;
pub(crate) use served::{BOUND as SERVED_WITHIN, Served, Who};
pub(crate) use ticket_order::TicketOrder;

/// The result of a check. The error describes the violation.
pub(crate) type Kept = Result<(), String>;

/// A committed entry and its effects.
pub(crate) struct Committed<'a> {
    pub(crate) at: u64,
    /// The entry's term.
    pub(crate) term: u64,
    /// The member that proposed it.
    pub(crate) by: usize,
    pub(crate) batch: &'a Batch,
    pub(crate) applied: &'a Applied,
    /// The table after the entry.
    pub(crate) table: &'a Table,
    /// Total time of disruption so far.
    pub(crate) disruption: u64,
}

impl Committed<'_> {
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
    pub(crate) never_early: NeverEarly,
    pub(crate) on_time: OnTime,
    pub(crate) tokens_rise: tokens_rise::TokensRise,
    pub(crate) ends_once: EndsOnce,
    pub(crate) ticket_order: TicketOrder,
    pub(crate) served: Served,
    pub(crate) loses_nothing: LosesNothing,
    pub(crate) no_absent_holder: no_absent_holder::NoAbsentHolder,
    /// A clock drifts by more than rho, so beliefs and expiry times are not checked.
    pub(crate) strays: bool,
}

impl Invariants {
    /// Checks a committed entry.
    pub(crate) fn committed(&mut self, entry: &Committed<'_>) -> Result<(), (&'static str, String)> {
        let named = |name: &'static str| move |what: String| (name, what);
        not_after::committed(entry).map_err(named("no command takes effect after its not_after"))?;
        self.tokens_rise.committed(entry).map_err(named("tokens rise"))?;
        caused::committed(&mut self.ledger, entry).map_err(named("every end has a cause"))?;
        let judged = |kept: Kept| if self.strays { Ok(()) } else { kept };
        judged(self.never_early.committed(&self.ledger, entry)).map_err(named("never early"))?;
        judged(self.on_time.committed(entry)).map_err(named("expiry is on time"))?;
        self.loses_nothing.committed(entry).map_err(named("a timely extend keeps its grant"))?;
        self.no_absent_holder.committed(entry).map_err(named("no absent caller holds a lease"))?;
        self.ledger.committed(entry);
        dead_waiter::committed(&self.ledger, entry).map_err(named("unconfirmed grants end"))
    }

    /// Checks that a free key is served in time. `waits` says whether it has pending acquires and
    /// pending waits. Their arrival times are unknown.
    pub(crate) fn look(
        &mut self,
        key: usize,
        waits: [bool; 2],
        now: u64,
        calm_since: u64,
    ) -> [(&'static str, Kept); 2] {
        let [in_line, waiting] = waits.map(|waits| waits.then_some(0));
        let served = &mut self.served;
        [
            (
                "no claimable key with a live waiter stays free",
                served.look(key, Who::InLine, in_line, now, calm_since, served::BOUND),
            ),
            ("every wait ends", served.look(key, Who::Waiting, waiting, now, calm_since, served::BOUND)),
        ]
    }
}
