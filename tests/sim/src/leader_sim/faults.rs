//! Injects faults: stalled or deposed leaders, a stalled log, restarts, broken connections, a slow
//! network and paused clients.

use tenure_client::machine::steps::Input;

use super::{Event, World};
use crate::rng::MILLI;

impl World {
    pub(crate) fn fault(&mut self) {
        if self.now >= self.faults_end {
            return;
        }
        if !self.gentle_fault() {
            self.harsh_fault();
        }
        let next = self.rng.millis(100, self.fault_interval_ms);
        self.after(next, Event::Fault);
    }

    /// Pauses client `c`, or starts an outage.
    pub(super) fn fault_at(&mut self, c: usize) {
        if self.now >= self.faults_end {
            return;
        }
        match self.rng.below(4) {
            0 => self.stall_log(),
            1 => (0..self.members.len()).for_each(|m| self.crash(m)),
            _ => self.pause_client(c),
        }
    }

    fn harsh_fault(&mut self) {
        match self.rng.below(10) {
            0 => self.stall_leader(),
            1 => self.stall_log(),
            2..4 => self.depose(),
            4 => self.restart_any(),
            5 => self.break_links(),
            6 => self.slow_network(),
            7 => self.pause_any_client(),
            8 => self.depose_while_stalled(),
            _ => {
                // Model a lost quorum: the log stalls, and then a new term starts.
                self.stall_log();
                self.after(self.log_stalled_until - self.now, Event::Elect { m: None });
            }
        }
    }

    fn length(&mut self) -> u64 {
        if self.rng.one_in(3) { self.rng.millis(500, 3_500) } else { self.rng.millis(20, 600) }
    }

    fn stall_leader(&mut self) {
        let m = self.log.get().leader;
        let length = self.length();
        self.stall(m, length);
    }

    /// Stops a member's driver for `length` nanoseconds. The member still applies committed
    /// entries.
    pub(crate) fn stall(&mut self, m: usize, length: u64) {
        let until = self.members[m].stalled_until.max(self.now + length);
        self.members[m].stalled_until = until;
        self.record_disruption(until);
        self.trace_event(format!("m{m} stalls until {}", crate::clock::Seconds(until)));
    }

    fn stall_log(&mut self) {
        let until = self.now + self.length();
        self.log_stalled_until = self.log_stalled_until.max(until);
        self.record_disruption(until);
        self.trace_event(format!("the log stalls until {}", crate::clock::Seconds(until)));
    }

    fn depose(&mut self) {
        self.elect(None);
    }

    /// Stalls the log until requests back up, and then stalls the leader. Another member leads for
    /// a while. The first is re-elected before it wakes up with its old requests.
    fn depose_while_stalled(&mut self) {
        if self.members.len() == 1 {
            return self.depose();
        }
        let m = self.log.get().leader;
        let full = self.rng.millis(60, 400);
        let away = full + self.rng.millis(1, 50);
        let back = away + self.rng.millis(1_100, 2_200);
        let woken = back + self.rng.millis(5, 200);
        self.log_stalled_until = self.log_stalled_until.max(self.now + away);
        for c in 0..self.clients.len() {
            for _ in 0..3 {
                let after = self.rng.below(full);
                self.after(after, Event::ExtraCall { c });
            }
        }
        self.after(full, Event::Stall { m, length: woken - full });
        self.after(away, Event::Elect { m: Some((m + 1) % self.members.len()) });
        self.after(back, Event::Elect { m: Some(m) });
        self.faults_end = self.faults_end.max(self.now + woken);
        self.end = self.end.max(self.faults_end + 1_500 * MILLI);
        self.record_disruption(self.now + woken);
        self.trace_event(format!("m{m} will stall, be deposed and lead again"));
    }

    fn restart_any(&mut self) {
        let m = self.rng.index(self.members.len());
        self.crash(m);
    }

    pub(crate) fn break_links(&mut self) {
        for c in 0..self.clients.len() {
            if self.rng.one_in(2) {
                self.break_links_of(c, None);
            }
        }
    }

    /// Breaks a client's connections to member `to`, or all of them.
    pub(crate) fn break_links_of(&mut self, c: usize, to: Option<usize>) {
        let links = self.clients[c].links.iter().filter(|(_, (m, _))| to.is_none_or(|to| to == *m));
        for link in links.map(|(link, _)| *link).collect::<Vec<_>>() {
            let after = self.rng.millis(0, 200);
            let input = Box::new(Input::Lost { link, cause: String::new() });
            self.after(after, Event::Link { c, input });
        }
    }

    fn slow_network(&mut self) {
        let until = self.now + self.length();
        self.network.slow_until = until;
        self.network.slow = self.rng.millis(50, 800);
        self.trace_event(format!("the network is slow until {}", crate::clock::Seconds(until)));
    }

    fn pause_any_client(&mut self) {
        let running: Vec<usize> = (0..self.clients.len()).filter(|c| !self.clients[*c].has_exited).collect();
        let c = self.rng.pick(&running);
        self.pause_client(c);
    }

    fn pause_client(&mut self, c: usize) {
        let until = self.now + self.length();
        if self.clients[c].paused_until < self.now {
            self.clients[c].paused_until = until;
            self.at(until, Event::Resume { c });
            self.trace_event(format!("c{c} pauses until {}", crate::clock::Seconds(until)));
        }
    }

    /// Draws the latency of a message, or `None` if it is lost.
    pub(crate) fn latency(&mut self) -> Option<u64> {
        if self.now < self.faults_end && self.rng.below(1_000) < self.network.lost {
            return None;
        }
        Some(match () {
            () if self.now < self.network.slow_until && self.rng.one_in(2) => {
                self.rng.between(0, self.network.slow)
            }
            () if self.now < self.faults_end && self.rng.below(100) < self.network.late => {
                self.rng.millis(0, 300)
            }
            () => self.rng.between(50_000, 2 * MILLI),
        })
    }
}
