//! Infers that the leaders of an election keep failing. It needs nothing new from the clients.
//!
//! A *term* is a standby's grant. Its end counts as a *round* only if that standby arrived after the
//! previous round had ended. A deployment passes the lease along standbys that were already waiting,
//! so it makes one round. A leader that fails and campaigns again makes a round each time.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Mutex;

use lease::Key;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::figures::{Episode, HOUR_MS};
use crate::locked;

/// This many rounds make an election unstable.
const UNSTABLE_ROUNDS: u64 = 4;
/// A term of this length clears the rounds.
pub const STABLE_TERM_MS: u64 = 5 * 60_000;
/// So does this time without a round.
const QUIET_MS: u64 = HOUR_MS;
/// The most elections that are tracked.
const ELECTIONS_MAX: usize = 1_000;

/// An election whose leaders keep stopping.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UnstableElection {
    /// The name of the application that had the first short term.
    pub application: String,
    /// When the first short term ended.
    pub since_ms: u64,
    /// The short terms since then.
    pub terms: u64,
    /// The last of them. It names the lease.
    pub last_term: Episode,
    /// The error of that term: its value without `failing: `.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
}

#[derive(Debug)]
struct Election {
    rounds: u64,
    last_round_ms: u64,
    summary: UnstableElection,
}

/// The elections in which this member's clients have lately had short terms.
#[derive(Debug, Default)]
pub struct Elections(Mutex<BTreeMap<Key, Election>>);

impl Elections {
    pub(super) fn record_term(
        &self,
        key: &Key,
        application: &str,
        arrived_ms: u64,
        term: Episode,
        error: Option<String>,
    ) {
        let mut elections = locked(&self.0);
        let now_ms = term.at_ms;
        if term.took_ms >= STABLE_TERM_MS {
            elections.remove(key);
        } else if let Some(election) = elections.get_mut(key) {
            if arrived_ms >= election.last_round_ms {
                election.rounds += 1;
                election.last_round_ms = now_ms;
            }
            election.summary.terms += 1;
            election.summary.last_term = term;
            election.summary.last_error = error;
        } else if elections.len() < ELECTIONS_MAX || evict_near(&mut elections, key) {
            let summary = UnstableElection {
                application: application.to_owned(),
                since_ms: now_ms,
                terms: 1,
                last_term: term,
                last_error: error,
            };
            elections.insert(key.clone(), Election { rounds: 1, last_round_ms: now_ms, summary });
        }
    }

    /// Clears the elections that are quiet, or whose current term is long. That term may be at another
    /// member, so `terms_ms` gets the leases, and returns their grants' ages. It runs without a lock.
    pub fn clear_stable(&self, now_ms: u64, terms_ms: impl FnOnce(&[Key]) -> Vec<u64>) {
        let mut elections = locked(&self.0);
        elections.retain(|_, election| election.last_round_ms.abs_diff(now_ms) < QUIET_MS);
        let keys: Vec<_> = elections.keys().cloned().collect();
        drop(elections);
        for (key, term_ms) in keys.iter().zip(terms_ms(&keys)) {
            if term_ms >= STABLE_TERM_MS {
                locked(&self.0).remove(key);
            }
        }
    }

    /// The unstable elections, those with the most terms first.
    pub(super) fn unstable(&self) -> Vec<UnstableElection> {
        let elections = locked(&self.0);
        let unstable = elections.values().filter(|election| election.rounds >= UNSTABLE_ROUNDS);
        let mut found: Vec<_> = unstable.map(|election| election.summary.clone()).collect();
        found.sort_by_key(|election| Reverse(election.terms));
        found
    }
}

/// Drops a neighbour of `key` that is not unstable. An application with random names then displaces
/// its own elections. Returns false if there is none.
fn evict_near(elections: &mut BTreeMap<Key, Election>, key: &Key) -> bool {
    let is_stable = |(_, election): &(&Key, &Election)| election.rounds < UNSTABLE_ROUNDS;
    let neighbours = [elections.range(..key).rev().find(is_stable), elections.range(key..).find(is_stable)];
    let shared_bytes = |other: &Key| {
        let pairs = key.name.as_str().bytes().zip(other.name.as_str().bytes());
        (other.namespace == key.namespace, pairs.take_while(|(one, other)| one == other).count())
    };
    let nearest = neighbours.into_iter().flatten().map(|(key, _)| key).max_by_key(|it| shared_bytes(it));
    nearest.cloned().is_some_and(|key| elections.remove(&key).is_some())
}
