//! Injects and heals faults. The history records a fault's start before it is injected, and its end
//! after it is healed.

mod network;
mod process;

use std::collections::BTreeSet;
use std::time::Instant;

use torture::history::{Fact, Fault};

use super::RunError;
use super::schedule::{Kind, PlannedFault, Target};
use super::world::World;

/// A fault that is in effect.
pub(crate) struct ActiveFault {
    pub(crate) planned: PlannedFault,
    number: u64,
    target: String,
    /// The affected members or client processes.
    hit: Vec<u64>,
    /// For a flapping partition: the time of the next toggle, and whether it is cut now.
    turn: Option<(Instant, bool)>,
}

impl World {
    /// Injects a fault. Returns `None` if all possible targets already have one.
    pub(crate) fn inject(&mut self, planned: PlannedFault) -> Result<Option<ActiveFault>, RunError> {
        let hit = self.aim(&planned);
        if hit.is_empty() {
            return Ok(None);
        }
        self.faults += 1;
        let mut active = ActiveFault { planned, number: self.faults, target: String::new(), hit, turn: None };
        active.target = self.describe(&active);
        println!("{:>6.1}s {} {}", self.since().as_secs_f64(), planned.kind, active.target);
        self.mark(&active, true);
        if planned.kind.is_of_process() {
            self.busy.extend(&active.hit);
        }
        if self.inject_process(&mut active)? {
            return Ok(Some(active));
        }
        self.inject_network(&mut active)?;
        Ok(Some(active))
    }

    /// Heals a fault, then records its end.
    pub(crate) fn heal(&mut self, active: &ActiveFault) -> Result<(), RunError> {
        if !self.heal_process(active)? {
            self.network.heal(active.number)?;
        }
        if active.planned.kind.is_of_process() {
            self.busy.retain(|member| !active.hit.contains(member));
        }
        self.mark(active, false);
        println!("{:>6.1}s {} {} is over", self.since().as_secs_f64(), active.planned.kind, active.target);
        Ok(())
    }

    fn mark(&self, active: &ActiveFault, on: bool) {
        let (kind, target) = (active.planned.kind.word().to_owned(), active.target.clone());
        let beyond_rho = active.planned.kind == Kind::WildClock;
        self.recorder.note(Fact::Fault(Fault { fault: active.number, kind, target, on, beyond_rho }));
    }

    /// Chooses the members or client processes that a fault affects.
    fn aim(&self, planned: &PlannedFault) -> Vec<u64> {
        let of_clients = matches!(planned.kind, Kind::Pause | Kind::Crash);
        let all: Vec<u64> = if of_clients {
            self.clients.iter().map(|clients| clients.number).collect()
        } else {
            self.numbers()
        };
        let busy: &BTreeSet<u64> = &self.busy;
        let free: Vec<u64> =
            all.iter().copied().filter(|one| !planned.kind.is_of_process() || !busy.contains(one)).collect();
        let everyone = matches!(planned.kind, Kind::Kill | Kind::PowerCut | Kind::Loss);
        match planned.aim {
            Target::All if everyone => free,
            Target::Leader if !of_clients => {
                let leader = self.observers.seen.leader().filter(|leader| free.contains(leader));
                leader.or(free.first().copied()).into_iter().collect()
            }
            Target::One(one) => free.get(one as usize % free.len().max(1)).copied().into_iter().collect(),
            Target::All | Target::Leader => {
                free.get(planned.random as usize % free.len().max(1)).copied().into_iter().collect()
            }
        }
    }

    fn describe(&self, active: &ActiveFault) -> String {
        let what =
            if matches!(active.planned.kind, Kind::Pause | Kind::Crash) { "clients" } else { "member" };
        let leader = self.observers.seen.leader();
        let one = |hit: &u64| {
            let leads = if what == "member" && Some(*hit) == leader { " (the leader)" } else { "" };
            format!("{what} {hit}{leads}")
        };
        active.hit.iter().map(one).collect::<Vec<_>>().join(", ")
    }
}
