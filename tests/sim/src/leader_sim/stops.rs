//! Injects the events that must not reorder a queue: clean stops, leadership transfers and closed
//! requests.

use api::calls::ServerFrame;
use api::wire::{Code, Push};
use replica::Absence;

use super::{Event, World};
use crate::front_end;
use crate::invariants::AWAITED_FOR;
use crate::rng::MILLI;

/// Which faults a run has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultMix {
    /// Those of `faults`.
    Harsh,
    /// Those of `faults`, and clean stops.
    HarshAndStops,
    /// Clean stops, leadership transfers and closed requests, on a reliable network.
    Gentle,
    /// Only closed requests, on a reliable network. Nothing excuses a free lease with a waiter.
    ClosedRequests,
}

impl FaultMix {
    /// Whether the order of waiters must survive all its faults.
    pub(crate) fn keeps_order(self) -> bool {
        matches!(self, FaultMix::Gentle | FaultMix::ClosedRequests)
    }
}

impl World {
    /// Injects a fault of this module if the run's mix picks one, and returns whether it did.
    pub(super) fn gentle_fault(&mut self) -> bool {
        match self.fault_mix {
            FaultMix::HarshAndStops if self.rng.one_in(2) => self.stop_any(),
            FaultMix::Harsh | FaultMix::HarshAndStops => return false,
            FaultMix::Gentle if self.invariants.ticket_order.is_settled() => match self.rng.below(5) {
                0..2 => self.stop_any(),
                2 => self.transfer_leadership(),
                _ => self.break_links(),
            },
            FaultMix::Gentle | FaultMix::ClosedRequests => self.break_links(),
        }
        true
    }

    /// The members other than `m` that are running and not stopping.
    fn others(&self, m: usize) -> Vec<usize> {
        let serves =
            |other: &usize| self.members[*other].leader.is_some() && !self.members[*other].is_stopping;
        (0..self.members.len()).filter(|other| *other != m).filter(serves).collect()
    }

    fn transfer_leadership(&mut self) {
        let old = self.log.get().leader;
        let others = self.others(old);
        if !others.is_empty() {
            self.invariants.ticket_order.unsettle(self.now);
            let to = self.rng.pick(&others);
            self.elect(Some(to));
            self.step_down(old);
        }
    }

    /// Starts a clean stop as the server does: sends the clients away, and then stops the replica.
    fn stop_any(&mut self) {
        let m = if self.rng.one_in(2) { self.log.get().leader } else { self.rng.index(self.members.len()) };
        if self.members[m].leader.is_none() || self.members[m].is_stopping || self.others(m).is_empty() {
            return;
        }
        self.trace_event(format!("m{m} stops"));
        self.members[m].is_stopping = true;
        self.invariants.ticket_order.unsettle(self.now);
        self.record_disruption(self.now);
        // The 5 s start when the leader learns of the stop, which harsh faults can delay.
        self.awaited_until = if self.fault_mix.keeps_order() { self.now + AWAITED_FOR } else { u64::MAX };
        let reconnect_after_ms = self.rng.between(1, 1_500);
        for c in 0..self.clients.len() {
            let links = self.clients[c].links.iter().filter(|(_, (to, _))| *to == m);
            for link in links.map(|(link, _)| *link).collect::<Vec<_>>() {
                let going = api::wire::Going { why: String::new(), reconnect_after_ms };
                let frame = Box::new(ServerFrame::push(Push::Going(going)));
                self.after(0, Event::ClientResponse { c, link, frame });
            }
        }
        for from in self.end_waits(m, |_| true, Absence::Awaited) {
            let retry_after_ms = self.rng.between(1, 2_000);
            self.answer(m, from, front_end::error_reply(Code::Stopping, Some(retry_after_ms)));
        }
        let after = self.rng.millis(0, 20);
        self.after(after, Event::StopReplica { m });
    }

    pub(super) fn stop_replica(&mut self, m: usize) {
        let Some(leader) = self.members[m].leader.as_ref().filter(|_| self.members[m].is_stopping) else {
            return;
        };
        leader.begin_stop();
        self.step_soon(m);
        // A Raft leader transfers its leadership at once. With PostgreSQL, the term ends later.
        if self.log.get().leader == m && self.rng.one_in(2) {
            self.after(MILLI / 10, Event::Transfer { m });
        }
    }

    pub(super) fn transfer_from(&mut self, m: usize) {
        if self.log.get().leader == m && self.members[m].leader.is_some() {
            self.transfer_leadership();
        }
    }

    /// Ends a stopping member once its driver has finished.
    pub(super) fn exit_if_stopped(&mut self, m: usize) {
        let member = &mut self.members[m];
        if member.is_stopping && member.leader.as_mut().is_some_and(|leader| leader.finish_stop()) {
            self.drain(m);
            self.crash(m);
            // Its clients may not notice the exit at once.
            self.unsettled_until = self.now + 200 * MILLI;
        }
    }

    /// Lets the check of the order advance, if the run's faults allow that check.
    pub(super) fn poll_order(&mut self) {
        if !self.fault_mix.keeps_order() {
            return;
        }
        let leader = self.log.get().leader;
        let is_stopping = self.members.iter().any(|member| member.is_stopping);
        if is_stopping || self.leads(leader).is_none() || self.now <= self.unsettled_until {
            self.invariants.ticket_order.unsettle(self.now);
        }
        self.invariants.ticket_order.poll(self.now);
    }
}
