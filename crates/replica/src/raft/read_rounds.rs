//! Verifies that a quorum has accepted this leader since a read barrier began.
//!
//! openraft's ReadIndex does not prove that. It treats the reply to an append as a reply to all
//! appends with the same last entry, including later ones that carry only the commit index. A
//! delayed reply can therefore confirm a leader that has since been deposed.
//!
//! Each barrier starts a new *round*. A reply counts only for the round in which its own request
//! was sent.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};

/// A round within a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ReadRound {
    pub(crate) term: u64,
    number: u64,
}

/// The current round, and the newest round in which each member has accepted this leader.
#[derive(Default)]
pub(crate) struct ReadRounds {
    number: AtomicU64,
    accepted: Mutex<BTreeMap<u64, ReadRound>>,
}

impl ReadRounds {
    /// Starts a round for a new barrier.
    pub(crate) fn start(&self, term: u64) -> ReadRound {
        ReadRound { term, number: self.number.fetch_add(1, Ordering::SeqCst) + 1 }
    }

    /// The round of a request that is about to be sent.
    pub(crate) fn current(&self, term: u64) -> ReadRound {
        ReadRound { term, number: self.number.load(Ordering::SeqCst) }
    }

    /// Records that `member` accepted the leader of a request that was sent in `round`.
    pub(crate) fn record(&self, member: u64, round: ReadRound) {
        let mut accepted = self.accepted.lock().unwrap_or_else(PoisonError::into_inner);
        let newest = accepted.entry(member).or_insert(round);
        *newest = round.max(*newest);
    }

    /// Whether a majority of each set of voters has accepted `leader` since `round` began.
    pub(crate) fn is_confirmed(&self, round: ReadRound, leader: u64, voters: &[BTreeSet<u64>]) -> bool {
        let accepted = self.accepted.lock().unwrap_or_else(PoisonError::into_inner);
        let is_recent = |newest: &ReadRound| newest.term == round.term && *newest >= round;
        let confirms = |id: &&u64| **id == leader || accepted.get(id).is_some_and(is_recent);
        voters.iter().all(|set| 2 * set.iter().filter(confirms).count() > set.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joint_configuration_needs_recent_replies_from_both_majorities() {
        let (rounds, voters) = (ReadRounds::default(), [[1, 2, 3].into(), [1, 4, 5].into()]);
        let earlier = rounds.current(7);
        let round = rounds.start(7);
        rounds.record(2, rounds.current(7));
        rounds.record(4, earlier);
        rounds.record(5, rounds.current(8));
        assert!(!rounds.is_confirmed(round, 1, &voters));
        rounds.record(4, rounds.current(7));
        rounds.record(4, earlier);
        assert!(rounds.is_confirmed(round, 1, &voters));
    }
}
