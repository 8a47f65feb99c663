//! Mutual exclusion: at any instant of true time, at most one client believes that it holds a
//! lease. Grants revoked with immediate effect are exempt. The check compares clients, not tokens.

use lease::Token;

use super::{CheckResult, Ledger};
use crate::clock::Seconds;

/// A client's belief that it holds a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Belief {
    pub(crate) key: usize,
    pub(crate) token: u64,
    /// When the belief ends, in true time.
    pub(crate) until: u64,
}

#[derive(Default)]
pub(crate) struct OneBeliever {
    clients: Vec<Vec<Belief>>,
}

impl OneBeliever {
    /// Replaces the beliefs of `client`.
    pub(crate) fn believes(&mut self, client: usize, beliefs: &[Belief]) {
        if self.clients.len() <= client {
            self.clients.resize_with(client + 1, Vec::new);
        }
        self.clients[client].clear();
        self.clients[client].extend_from_slice(beliefs);
    }

    /// Checks one client against all others. Calling this after each input is enough, because only
    /// an input can start a belief.
    pub(crate) fn check(&self, client: usize, now: u64, ledger: &Ledger) -> CheckResult {
        let is_alive =
            |belief: &&Belief| now < belief.until && !ledger.cut.contains(&Token::from_u64(belief.token));
        for mine in self.clients[client].iter().filter(is_alive) {
            for (other, beliefs) in self.clients.iter().enumerate().filter(|(other, _)| *other != client) {
                if let Some(theirs) = beliefs.iter().filter(is_alive).find(|theirs| theirs.key == mine.key) {
                    return Err(format!(
                        "clients {client} and {other} both believe that they hold lease {}: under token {} until {}, and under \
                         token {} until {}",
                        crate::front_end::NAMES[mine.key],
                        mine.token,
                        Seconds(mine.until),
                        theirs.token,
                        Seconds(theirs.until)
                    ));
                }
            }
        }
        Ok(())
    }
}
