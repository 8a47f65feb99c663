//! Leaves a silent member while a call waits for it.
//!
//! An acquire or a wait has no attempt timeout, because its lease may be held. A call with a short
//! deadline ends before that timeout. A *probe* finds out whether their member is still there:
//!
//! ```text
//!   call ──no data for 0.5 s──▶ ping ──no data for 2 s──▶ connect elsewhere ──welcomed──▶ calls move
//!                              ▲   │ any data
//!                              │   ▼
//!     no data for the ttl ─────┴─ answered ──no call waits──▶ the probe ends
//! ```
//!
//! A probe belongs to its connection, so all calls share it, and it outlives them. The connection
//! stays in use until another one works.
//!
//! Silence is counted in *ticks*, and each begins when the previous one was handled. A pause of this
//! process therefore counts as one tick, and the session reads the pong before the next.

use std::time::Duration;

use api::calls::Call;

use super::Connection;
use super::liveness::IDLE_TIMEOUT;
use crate::Instant;
use crate::machine::op::{Op, Stage};
use crate::machine::steps::Effect;
use crate::machine::{LinkId, Machine, Timer};

const TICK: Duration = Duration::from_millis(500);
/// After this many ticks without a pong, the member counts as silent.
const SILENT_TICKS: u32 = 4;
/// The shortest time between the probes of a waiter, whatever its ttl is.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub(super) enum Probe {
    Waiting {
        /// An earlier probe has covered the calls with lower frame ids.
        first_frame: u64,
        /// Whether data has arrived since the latest call. It may belong to another call.
        is_heard: bool,
    },
    Pinged {
        ticks: u32,
    },
    /// The member was alive after the latest call. It may still die while a call waits.
    Answered,
}

impl Probe {
    pub(super) fn after_data(self) -> Probe {
        let Probe::Waiting { first_frame, .. } = self else { return Probe::Answered };
        Probe::Waiting { first_frame, is_heard: true }
    }
}

impl Connection {
    fn has_missed(&self, least: u32) -> bool {
        matches!(self.probe, Some(Probe::Pinged { ticks }) if ticks >= least)
    }
}

impl Machine {
    /// Makes the session leave a member that answers no [`Effect::Ping`] while a call waits, and
    /// try silent endpoints in parallel even if it holds nothing. A [`crate::Session`] always does.
    pub fn avoid_silent_members(&mut self) {
        self.connections.avoids_silence = true;
    }

    /// Returns each silent endpoint that the session has left once.
    pub(crate) fn take_silent_endpoint(&mut self) -> Option<Box<str>> {
        self.connections.left_silent.take()
    }

    /// Starts a probe for the latest frame on the current connection, unless one is running.
    pub(in crate::machine) fn expect_answer(&mut self, now: Instant) {
        let is_enabled = self.connections.avoids_silence;
        let Some(link) = self.connections.current.as_mut().filter(|_| is_enabled) else { return };
        match &mut link.probe {
            None | Some(Probe::Answered) => {
                link.probe = Some(Probe::Waiting { first_frame: self.frame_last, is_heard: false });
                self.timers.set(Timer::Probe, Some(now.after(TICK)));
            }
            Some(Probe::Waiting { is_heard, .. }) => *is_heard = false,
            Some(Probe::Pinged { .. }) => {}
        }
    }

    pub(in crate::machine) fn probe_due(&mut self, now: Instant) {
        let Some(link) = &mut self.connections.current else { return };
        let Some(probe) = link.probe else { return };
        // A distant member gets as much time as for an attempt.
        let mut next = now.after(TICK.max(self.response_times.timeout() / SILENT_TICKS));
        match probe {
            Probe::Waiting { first_frame, is_heard: true }
                if !self.ops.values().any(|op| is_unanswered(op, first_frame)) =>
            {
                return self.repeat_probe(now);
            }
            Probe::Answered => return self.repeat_probe(now),
            Probe::Waiting { .. } if now < link.heard_at.after(TICK) => next = link.heard_at.after(TICK),
            Probe::Waiting { .. } => {
                link.probe = Some(Probe::Pinged { ticks: 0 });
                self.out.push(Effect::Ping { link: link.id });
            }
            Probe::Pinged { ticks } => {
                let ticks = ticks + 1;
                link.probe = Some(Probe::Pinged { ticks });
                // Back off while no other member can be reached.
                if ticks >= SILENT_TICKS && ticks.is_power_of_two() {
                    self.connect_due(now);
                }
            }
        }
        self.timers.set(Timer::Probe, Some(next));
    }

    /// Pings again once the member has been silent for the shortest interval of the waiting calls.
    fn repeat_probe(&mut self, now: Instant) {
        let Some(link) = &mut self.connections.current else { return };
        let Some(interval) = self.ops.values().filter_map(|op| probe_interval(op)).min() else {
            link.probe = None;
            return;
        };
        let due = link.heard_at.after(interval);
        if now < due {
            link.probe = Some(Probe::Answered);
            return self.timers.set(Timer::Probe, Some(due));
        }
        link.probe = Some(Probe::Waiting { first_frame: 0, is_heard: false });
        self.probe_due(now);
    }

    /// Whether an overdue call should race a new connection to the only endpoint, which may lead to
    /// another member. Waiting for a pong would use up the time for those dials.
    pub(in crate::machine) fn needs_new_link(&self, op: &Op, id: LinkId) -> bool {
        let link = self.connections.current.as_ref().filter(|link| link.id == id);
        let is_unheard = link.zip(op.attempts.last()).is_some_and(|(link, it)| link.heard_at <= it.sent_at);
        self.connections.avoids_silence && op.ttl_at_stake().is_some() && is_unheard
    }

    pub(super) fn is_member_silent(&self) -> bool {
        self.connections.current.as_ref().is_some_and(|link| link.has_missed(SILENT_TICKS))
    }

    /// An overdue extend may have replaced the connection before its probe was complete.
    pub(super) fn record_silence(&mut self, replaced: &Connection) {
        if replaced.has_missed(1) {
            self.connections.left_silent = Some(self.config.endpoints[replaced.endpoint].as_str().into());
        }
    }
}

fn is_unanswered(op: &Op, first_frame: u64) -> bool {
    !op.watching && matches!(op.stage, Stage::InFlight { frame, .. } if frame >= first_frame)
}

/// How long the member may be silent while this call waits. `None` if the call does not wait.
fn probe_interval(op: &Op) -> Option<Duration> {
    let ttl = match (op.stage, op.call()?) {
        (Stage::InFlight { .. }, Call::Acquire(acquire)) => {
            Duration::from_millis(acquire.ttl_ms.unwrap_or(api::rules::TTL_DEFAULT.as_millis()))
        }
        (Stage::InFlight { .. }, Call::Wait(_)) => IDLE_TIMEOUT,
        _ => return None,
    };
    Some(ttl.clamp(INTERVAL_MIN, IDLE_TIMEOUT))
}
