//! Tries further endpoints while a call waits for a candidate.
//!
//! A lost region silences several endpoints at once. Their timeouts in turn would outlast a lease,
//! so each candidate gets only a head start. The first one that is welcomed wins.
//!
//! One address can lead to several members, as a Kubernetes Service does. So if a grant is at stake
//! or the current member is silent, the race goes on after each endpoint has had its turn.

use std::time::Duration;

use crate::machine::op::{Op, Stage};
use crate::machine::steps::{Effect, Request};
use crate::machine::{Machine, Timer};
use crate::{Instant, backoff};

/// How long a candidate connects before the next one starts.
const HEAD_START: Duration = Duration::from_millis(500);
/// A call that may wait long for its lease should still reach a member within this time.
const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// An endpoint is dialled again only while there are fewer candidates than this.
const CANDIDATES_MAX: usize = 4;

impl Machine {
    /// Opens the first candidate of a race.
    pub(in crate::machine) fn connect_due(&mut self, now: Instant) {
        if self.connections.candidates.is_empty() {
            let omitted = self.connections.omitted_endpoint(now);
            self.connections.untried = self.endpoints() - usize::from(omitted.is_some());
            self.connections.prefer_next_address(now);
            self.open_candidate(now);
        }
    }

    pub(in crate::machine) fn head_start_due(&mut self, now: Instant) {
        if self.needs_candidate() {
            return self.open_candidate(now);
        }
        if !self.connections.candidates.is_empty() {
            self.redial(now);
        }
        // A call may begin to wait later.
        self.begin_head_start(now);
    }

    /// Handles a failed attempt to connect. Once all other endpoints were tried, calls that were
    /// avoiding the current connection use it anyway, because a slow member is better than none.
    pub(super) fn candidate_lost(&mut self, now: Instant, dialled_at: Instant) {
        // A silent dial is replaced at once. Refused ones back off.
        if self.connections.untried == 0 && dialled_at.after(HEAD_START) <= now {
            self.redial(now);
        }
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

    fn needs_candidate(&self) -> bool {
        self.connections.untried > 0
            && (self.is_member_silent() || self.has_unsent_call())
            && (self.connections.avoids_silence || self.has_link_or_grant())
    }

    /// Dials the next endpoint again, if a grant or a waiter needs that.
    fn redial(&mut self, now: Instant) {
        if self.connections.candidates.len() < CANDIDATES_MAX
            && self.needs_other_link()
            && (self.is_member_silent() || self.ttl_at_stake().is_some())
        {
            let endpoint = self.connections.cursor;
            let link = self.connections.open_at(now, endpoint);
            self.out.push(Effect::Open { link, endpoint });
            self.begin_head_start(now);
        }
    }

    /// Whether some call cannot rely on the current connection.
    fn needs_other_link(&self) -> bool {
        self.is_member_silent() || self.ops.values().any(|op| op.stage == Stage::Unsent || op.is_overdue())
    }

    /// Whether a short session must not replace the current connection, whose place at a full member
    /// would be gone for good.
    pub(crate) fn declines_short_session(&self) -> bool {
        self.connections.current.is_some() && !self.needs_other_link()
    }

    pub(super) fn has_unsent_call(&self) -> bool {
        self.ops.values().any(|op| op.stage == Stage::Unsent)
    }

    fn has_link_or_grant(&self) -> bool {
        self.connections.current.is_some() || self.ttl_at_stake().is_some()
    }

    // A session with neither a link nor a grant waits as long as its calls allow. Thousands of them
    // may connect at once, and further handshakes would slow all of them down.
    fn head_start(&self) -> Duration {
        if !self.connections.avoids_silence || self.has_link_or_grant() {
            return HEAD_START;
        }
        let allowed = self.ops.values().map(|op| time_to_connect(op)).min().unwrap_or(CONNECT_WITHIN);
        backoff::head_start(allowed / 5 * 3, self.endpoints())
    }

    fn open_candidate(&mut self, now: Instant) {
        let (link, endpoint) = self.connections.open(now);
        self.out.push(Effect::Open { link, endpoint });
        self.connections.untried = self.connections.untried.saturating_sub(1);
        self.begin_head_start(now);
    }

    fn begin_head_start(&mut self, now: Instant) {
        let may_dial = self.connections.untried > 0 || self.has_link_or_grant();
        let is_open = may_dial && !self.connections.candidates.is_empty();
        self.timers.set(Timer::HeadStart, is_open.then(|| now.after(self.head_start())));
    }
}

fn time_to_connect(op: &Op) -> Duration {
    let timeout = op.timeout_at().map_or(CONNECT_WITHIN, |at| op.began.until(at));
    if *op.ask == Request::Ready { timeout } else { timeout.min(CONNECT_WITHIN) }
}
