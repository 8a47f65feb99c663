//! Decides when a leader that reaches only its database hands over, and to which server.
//!
//! A server is *isolated* if other servers are registered, but neither they nor clients reach it.
//! It then registers as draining. An isolated leader hands over to a server that does not. A leader
//! that serves a client or a peer therefore stays, and so does the leader of an idle cluster
//! without peer links.
//!
//! This module reads no clock and runs no statement. It counts the rounds of `probe`.

use std::collections::BTreeMap;
use std::time::Duration;

use super::database::Registration;
use crate::clock::{Mono, duration};
use crate::membership::contact::SILENT_ROUNDS;
use crate::timing::Slowdown;

/// The most rounds for which a client's request shows that a leader is reachable.
const LEADER_REQUEST_ROUNDS: u64 = 300;
/// The same for a follower. It is shorter, because the client may have gone on to the leader.
const FOLLOWER_REQUEST_ROUNDS: u64 = 30;
/// A request counts for at most this multiple of the rounds without peers before it. The same fault
/// may cut off the clients a moment after the peers.
const REQUEST_FACTOR: u64 = 4;
/// A successor must register as eligible again after this time. Its earlier row may be from before
/// it died, or before it noticed its own isolation.
const CONFIRM_AFTER: Duration = Duration::from_secs(1);

/// The evidence that this server is reachable.
#[derive(Debug, Default)]
pub(super) struct Isolation {
    /// The consecutive rounds without contact with a peer.
    rounds: u64,
    /// The last of these rounds with a client's request, or 0.
    request_round: u64,
    /// Since when this isolated leader has seen each server as eligible.
    eligible_since: BTreeMap<u64, Mono>,
}

impl Isolation {
    pub(super) fn end_round(&mut self, has_contact: bool, has_request: bool) {
        if has_contact {
            self.rounds = 0;
            self.request_round = 0;
            return;
        }
        self.rounds += 1;
        if has_request && self.lacks_peers() {
            self.request_round = self.rounds;
        }
    }

    pub(super) fn lacks_peers(&self) -> bool {
        self.rounds >= SILENT_ROUNDS.into()
    }

    pub(super) fn is_isolated(&self, leads: bool) -> bool {
        let most = if leads { LEADER_REQUEST_ROUNDS } else { FOLLOWER_REQUEST_ROUNDS };
        self.lacks_peers() && self.rounds - self.request_round > most.min(self.request_round * REQUEST_FACTOR)
    }

    /// The server to hand over to, if any. `others` are the other servers' rows, read at `now`.
    pub(super) fn successor(
        &mut self,
        leads: bool,
        others: &[Registration],
        now: Mono,
        slowdown: Slowdown,
    ) -> Option<u64> {
        let before = std::mem::take(&mut self.eligible_since);
        if !leads || !self.is_isolated(leads) {
            return None;
        }
        for Registration { server, seen_ago } in others {
            if server.drains {
                continue;
            }
            let since = before.get(&server.id).copied().unwrap_or(now);
            if duration(now.since(since)) >= *seen_ago + slowdown.stretch(CONFIRM_AFTER) {
                return Some(server.id);
            }
            self.eligible_since.insert(server.id, since);
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::postgres::Server;

    /// The round in which a leader without peers hands over. For each round, `row` gives the other
    /// server's `drains`, and the age of its row in rounds.
    fn handover(has_request: fn(u64) -> bool, row: fn(u64) -> (bool, u64)) -> Option<u64> {
        let mut isolation = Isolation::default();
        (1..2_000).find(|round| {
            isolation.end_round(false, has_request(*round));
            let (drains, age) = row(*round);
            let server = Server { id: 2, drains, ..Server::default() };
            let rows = [Registration { server, seen_ago: Duration::from_millis(age * 100) }];
            isolation.successor(true, &rows, Mono(round * 100_000_000), Slowdown::NONE).is_some()
        })
    }

    #[test]
    fn leader_stays_while_clients_reach_it() {
        assert_eq!(handover(|round| round % 50 == 12, |_| (false, 0)), None);
        assert_eq!(handover(|round| round < 3, |_| (false, 0)), Some(16));
        assert_eq!(handover(|round| round <= 1_000, |_| (false, 0)), Some(1_311));
    }

    #[test]
    fn dead_or_isolated_server_is_no_successor() {
        assert_eq!(handover(|_| false, |round| (false, round)), None);
        assert_eq!(handover(|_| false, |round| (round > 12, 0)), None);
    }
}
