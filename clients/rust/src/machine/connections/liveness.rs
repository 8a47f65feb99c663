//! Closes connections that are dead: they answer no ping, or never identify their cluster.

use std::time::Duration;

use crate::Instant;
use crate::machine::op::Stage;
use crate::machine::steps::Effect;
use crate::machine::{LinkId, Machine, OpId, Timer};

/// A connection is pinged after this much silence.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_secs(20);
/// A connection is replaced if a ping has no response for this long.
const PONG_TIMEOUT: Duration = Duration::from_secs(10);

impl Machine {
    pub(in crate::machine) fn link_due(&mut self, now: Instant, id: LinkId) {
        if let Some(draining) = self.connections.draining.iter().find(|it| it.link.id == id) {
            let since = draining.since;
            return self.draining_due(now, id, since);
        }
        if self.connections.is_candidate(id) {
            return self.break_link(now, id, "the member did not identify its cluster in time");
        }
        let Some(link) = self.connections.link(id) else { return };
        let due = match link.pinged_at {
            Some(pinged_at) if pinged_at.after(PONG_TIMEOUT) <= now => {
                self.leave_silent(now, id);
                return;
            }
            Some(pinged_at) => pinged_at.after(PONG_TIMEOUT),
            None if link.heard_at.after(IDLE_TIMEOUT) <= now => {
                link.pinged_at = Some(now);
                self.out.push(Effect::Ping { link: id });
                now.after(PONG_TIMEOUT)
            }
            None => link.heard_at.after(IDLE_TIMEOUT),
        };
        self.timers.set(Timer::Connection(id), Some(due));
    }

    /// Pings the connection when an attempt is overdue and there is no other endpoint. Resending on
    /// a working connection would not help, but replacing a dead connection does. Returns true if
    /// the connection is no longer in use.
    pub(in crate::machine) fn probe(
        &mut self,
        now: Instant,
        id: LinkId,
        sent_at: Instant,
        attempt_timeout: Duration,
    ) -> bool {
        let Some(link) = self.connections.link(id) else { return true };
        if link.heard_at > sent_at {
            return false;
        }
        match link.pinged_at {
            None => {
                link.pinged_at = Some(now);
                self.out.push(Effect::Ping { link: id });
                self.timers.set(Timer::Connection(id), Some(now.after(PONG_TIMEOUT)));
                false
            }
            Some(pinged_at) if pinged_at.after(attempt_timeout) <= now => {
                self.leave_silent(now, id);
                true
            }
            Some(_) => false,
        }
    }

    // Stops using a connection that has failed a ping. Closing it would not recall a claim, so the
    // connection drains if it can still report a grant.
    fn leave_silent(&mut self, now: Instant, id: LinkId) {
        let cause = "no response to a ping";
        let drains = self.may_report_grant(id);
        let Some(link) = self.connections.current.take_if(|link| drains && link.id == id) else {
            return self.break_link(now, id, cause);
        };
        self.connections.causes[link.endpoint] = Some(cause.to_owned());
        let is_stalled = |stage| matches!(stage, Stage::InFlight { link, .. } if link == id);
        let stalled: Vec<OpId> =
            self.ops.iter().filter(|(_, op)| is_stalled(op.stage)).map(|(id, _)| *id).collect();
        self.schedule_reconnect(now);
        self.drain(now, link);
        for id in stalled {
            let Some(op) = self.ops.get_mut(&id) else { continue };
            op.stage = Stage::Unsent;
            self.arm_op(id);
        }
    }
}
