//! Tries further endpoints while a call waits for a candidate.
//!
//! A lost region silences several endpoints at once. Their timeouts in turn would outlast a lease,
//! so each candidate gets only a head start. The first one that is welcomed wins.

use std::time::Duration;

use crate::Instant;
use crate::machine::op::Stage;
use crate::machine::{Effect, Machine, Timer};

/// How long a candidate connects before the next one starts.
const HEAD_START: Duration = Duration::from_millis(500);

impl Machine {
    /// Opens the first candidate of a race.
    pub(in crate::machine) fn connect_due(&mut self, now: Instant) {
        if self.connections.candidates.is_empty() {
            self.connections.untried = self.endpoints() - usize::from(self.connections.current.is_some());
            self.open_candidate(now);
        }
    }

    pub(in crate::machine) fn head_start_due(&mut self, now: Instant) {
        if self.needs_candidate() {
            return self.open_candidate(now);
        }
        // A call may begin to wait later.
        self.begin_head_start(now);
    }

    /// Handles a failed attempt to connect. Once all other endpoints were tried, calls that were
    /// avoiding the current connection use it anyway, because a slow member is better than none.
    pub(super) fn candidate_lost(&mut self, now: Instant) {
        let has_link = self.connections.current.is_some();
        if !has_link && self.connections.candidates.is_empty() {
            self.end_race();
            if self.connections.failures as usize >= self.endpoints() {
                self.fail_ready();
            }
            self.schedule_connect(now);
        } else if self.needs_candidate() {
            self.open_candidate(now);
        } else if has_link {
            self.begin_head_start(now);
            for op in self.ops.values_mut() {
                op.avoid = None;
            }
            self.dispatch_all(now);
        }
    }

    /// Closes the remaining candidates.
    pub(super) fn end_race(&mut self) {
        self.connections.untried = 0;
        self.timers.set(Timer::HeadStart, None);
        for loser in std::mem::take(&mut self.connections.candidates) {
            self.timers.set(Timer::Connection(loser.id), None);
            self.out.push(Effect::Close { link: loser.id });
        }
    }

    // A session with neither a link nor a grant keeps to the order of its endpoints. Thousands of
    // them may connect at once, and further handshakes would slow all of them down.
    fn needs_candidate(&self) -> bool {
        self.connections.untried > 0
            && self.ops.values().any(|op| op.stage == Stage::Unsent)
            && (self.connections.current.is_some() || self.ttl_at_stake().is_some())
    }

    fn open_candidate(&mut self, now: Instant) {
        let (link, endpoint) = self.connections.open(now);
        self.out.push(Effect::Open { link, endpoint });
        self.connections.untried = self.connections.untried.saturating_sub(1);
        self.begin_head_start(now);
    }

    fn begin_head_start(&mut self, now: Instant) {
        let is_open = self.connections.untried > 0 && !self.connections.candidates.is_empty();
        self.timers.set(Timer::HeadStart, is_open.then(|| now.after(HEAD_START)));
    }
}
