//! Stops the reconnects of a session that every member sends away.
//!
//! A full member admits only a few short sessions, so that holders can extend, and soon ends each
//! with `going`. A session that returned at once would take the turn of a holder. A *resting*
//! session therefore connects only when a call needs it.

use std::time::Duration;

use super::{Connection, Connections};
use crate::Instant;
use crate::machine::Machine;

/// A connection is short if its member sends `going` within this time.
const SHORT: Duration = Duration::from_secs(3);
/// The shortest pause of a rejected wait, acquire or watch. Twice this time still keeps a place.
const PAUSE_MIN: Duration = Duration::from_secs(2);

impl Connections {
    /// Records a go-away notice on the current connection.
    pub(super) fn record_going(&mut self, now: Instant) {
        let Some(link) = self.current.as_mut().filter(|link| !link.is_sent_away) else { return };
        link.is_sent_away = true;
        let is_short = now < link.accepted_at.after(SHORT);
        self.short_links = if is_short { self.short_links.saturating_add(1) } else { 0 };
    }

    /// Records the end of a current connection.
    pub(super) fn record_end(&mut self, now: Instant, link: &Connection) {
        if !link.is_sent_away || link.accepted_at.after(SHORT) <= now {
            self.short_links = 0;
        }
    }

    /// Another endpoint may have room, so each gets one try before the session rests.
    pub(super) fn is_resting(&self) -> bool {
        self.short_links > self.causes.len()
    }
}

impl Machine {
    /// Whether every member has sent the session away.
    pub(crate) fn is_resting(&self) -> bool {
        self.connections.is_resting()
    }

    /// The pause of a wait, acquire or watch that a full member has rejected, if the session rests.
    pub(in crate::machine) fn resting_pause(&mut self) -> Option<Duration> {
        self.connections.is_resting().then(|| PAUSE_MIN + self.rng.up_to(PAUSE_MIN))
    }
}
