//! Replaces the current connection when the session has new credentials.

use crate::Instant;
use crate::machine::{Effect, LinkId, Machine};

impl Machine {
    /// Opens a second connection to the current member. The first stays in use until the second
    /// works. Returns `None` if the session is connecting already.
    pub(crate) fn renew_link(&mut self, now: Instant) -> Option<Effect> {
        let connections = &mut self.connections;
        let endpoint = connections.current.as_ref().filter(|_| connections.candidates.is_empty())?.endpoint;
        Some(Effect::Open { link: connections.open_at(now, endpoint), endpoint })
    }

    /// Stops sending on a connection whose credentials were refused. The next step reconnects.
    pub(crate) fn retire_link(&mut self, now: Instant, id: LinkId, effects: &mut Vec<Effect>) {
        let Some(link) = self.connections.current.take_if(|link| link.id == id) else { return };
        std::mem::swap(&mut self.out, effects);
        self.connections.cursor = link.endpoint;
        self.drain(now, link);
        self.restart_connecting(now);
        std::mem::swap(&mut self.out, effects);
    }
}
