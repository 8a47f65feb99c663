//! Connections that the session no longer sends on, and that still deliver responses.
//!
//! A draining connection is closed when all its frames are answered, or after 10 s. If it can still
//! report a grant (see `late`), it stays open for up to 10 minutes.

use std::time::Duration;

use super::Connection;
use crate::Instant;
use crate::machine::steps::Effect;
use crate::machine::{LinkId, Machine, Timer};

/// How long a replaced connection stays open for outstanding responses.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The same limit if the connection can still report a grant.
const LATE_TIMEOUT: Duration = Duration::from_mins(10);
/// The most draining connections. Each retry at a hanging member adds one, and each uses a socket.
const DRAINING_MAX: usize = 4;

#[derive(Debug)]
pub(super) struct Draining {
    pub(super) link: Connection,
    /// When the session stopped sending on it.
    pub(super) since: Instant,
}

impl Machine {
    /// Starts to drain the former current connection. Older draining connections stay open, because
    /// a slow cluster answers the oldest attempt first. If there are too many, closes the oldest one
    /// that cannot report a grant, or else the oldest.
    pub(super) fn drain(&mut self, now: Instant, link: Connection) {
        let older: Vec<LinkId> = self.connections.draining.iter().map(|it| it.link.id).collect();
        self.timers.set(Timer::Connection(link.id), Some(now.after(DRAIN_TIMEOUT)));
        self.move_waits(link.id);
        self.connections.draining.push(Draining { link, since: now });
        if older.len() >= DRAINING_MAX {
            let least_useful = older.iter().find(|id| !self.may_report_grant(**id)).unwrap_or(&older[0]);
            self.drop_link(now, *least_useful);
        }
    }

    pub(super) fn draining_due(&mut self, now: Instant, id: LinkId, since: Instant) {
        let closes_at = since.after(LATE_TIMEOUT);
        if now < closes_at && self.may_report_grant(id) {
            return self.timers.set(Timer::Connection(id), Some(closes_at));
        }
        self.drop_link(now, id);
    }

    /// Closes the draining connections that have no unanswered frame.
    pub(in crate::machine) fn close_drained(&mut self) {
        while let Some(at) = self.connections.draining.iter().position(|it| self.is_drained(it.link.id)) {
            let id = self.connections.draining.remove(at).link.id;
            self.timers.set(Timer::Connection(id), None);
            self.out.push(Effect::Close { link: id });
        }
    }

    fn is_drained(&self, id: LinkId) -> bool {
        !self.frames.values().any(|(_, on)| *on == id) && !self.expects_late_response(id)
    }

    fn drop_link(&mut self, now: Instant, id: LinkId) {
        self.break_link(now, id, "replaced by another connection");
    }
}
