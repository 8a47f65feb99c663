//! Mutual exclusion: at any instant of true time, at most one client believes that it holds a
//! lease. Grants revoked with immediate effect are exempt. The check compares clients, not tokens.
// promise:one-believer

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

    /// Whether `client` believes that it holds the lease `key`.
    pub(crate) fn holds(&self, client: usize, key: usize, now: u64) -> bool {
        self.clients
            .get(client)
            .is_some_and(|beliefs| beliefs.iter().any(|it| it.key == key && now < it.until))
    }

    /// Checks one client against all others. Calling this after each input is enough, because only
    /// an input can start a belief.
    pub(crate) fn check(&self, client: usize, now: u64, ledger: &Ledger) -> CheckResult {
        let is_alive =
            |belief: &&Belief| now < belief.until && !ledger.cut.contains(&Token::from_u64(belief.token));
        for mine in self.clients[client].iter().filter(is_alive) {
            for (other, beliefs) in self.clients.iter().enumerate() {
                // A session can have several instances, one for each slot of a pool.
                let is_rival = |theirs: &&Belief| theirs.key == mine.key && !std::ptr::eq(*theirs, mine);
                if let Some(theirs) = beliefs.iter().filter(is_alive).find(is_rival) {
                    return Err(format!(
                        "clients {client} and {other} both believe that they hold lease {}: under token {} until {}, and under \
                         token {} until {}",
                        crate::workload::NAMES[mine.key],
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
