//! Tracks the entries that a member has acknowledged, or reported with its vote. It must keep them
//! for the rest of the term.
//!
//! A member that lacks them runs on an old or empty data folder, and has forgotten votes and
//! acknowledgements. openraft assumes that this never happens: it would panic, or stop replicating
//! to that member.

use std::sync::{Mutex, PoisonError};

use crate::log::LogId;

/// One member's highest acknowledgement, across all connections to it.
#[derive(Default)]
pub(super) struct Acknowledgements(Mutex<HighestAck>);

#[derive(Clone, Copy, Default)]
struct HighestAck {
    term: u64,
    last: Option<LogId>,
}

impl Acknowledgements {
    /// The last entry acknowledged in `term`. Entries acknowledged in earlier terms may have been
    /// overwritten.
    pub(super) fn in_term(&self, term: u64) -> Option<LogId> {
        let newest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        newest.last.filter(|_| newest.term == term)
    }

    /// Records the entries that a voter shares with the candidate, given the last entry of each. Only
    /// if both are of the same term is one log certainly a prefix of the other.
    pub(super) fn add_voters_log(&self, term: u64, candidate: LogId, voter: LogId) {
        if candidate.term == voter.term {
            self.add(term, voter.min(candidate));
        }
    }

    pub(super) fn add(&self, term: u64, id: LogId) {
        let mut newest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let before = newest.last.filter(|_| newest.term == term);
        if newest.term <= term {
            *newest = HighestAck { term, last: before.max(Some(id)) };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_log_counts_only_if_it_ends_in_the_candidates_last_term() {
        let shared = |term, index| {
            let acknowledged = Acknowledgements::default();
            acknowledged.add_voters_log(5, LogId { term: 3, index: 20 }, LogId { term, index });
            acknowledged.in_term(5).map(|id| id.index)
        };
        assert_eq!([shared(3, 18), shared(3, 20)], [Some(18), Some(20)]);
        assert_eq!([shared(2, 18), shared(2, 30)], [None, None], "these entries may be overruled");
    }

    #[test]
    fn acknowledgements_of_earlier_terms_are_ignored() {
        let acknowledged = Acknowledgements::default();
        let at = |index| LogId { term: 1, index };
        assert_eq!(acknowledged.in_term(0), None);
        acknowledged.add(2, at(7));
        acknowledged.add(2, at(5));
        assert_eq!((acknowledged.in_term(2), acknowledged.in_term(3)), (Some(at(7)), None));
        acknowledged.add(3, at(4));
        acknowledged.add(2, at(9));
        assert_eq!((acknowledged.in_term(2), acknowledged.in_term(3)), (None, Some(at(4))));
    }
}
