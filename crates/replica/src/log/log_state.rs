//! Applies records to the log's state, and rejects those that are invalid in it.
//!
//! The writer runs these checks before writing, so that no record makes the log unreadable. The
//! reader repeats them during replay.

use super::format::Checkpoint;
use super::record::{LogId, Record, Vote};

/// Why a record cannot be appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidRecord {
    /// The entry's index is not the next one.
    #[error("entry {index} is out of sequence: the next index is {next}")]
    Gap {
        /// The entry's index.
        index: u64,
        /// The expected index.
        next: u64,
    },
    /// The vote would reverse an earlier one.
    #[error("the vote ({to}) would reverse the earlier vote ({from})")]
    VoteReversed {
        /// The current vote.
        from: Vote,
        /// The rejected vote.
        to: Vote,
    },
    /// The truncation would delete committed or purged entries.
    #[error(
        "truncating {} would delete committed entry {keep}",
        after.map_or("all entries".to_owned(), |after| format!("after entry {after}"))
    )]
    TruncatesCommitted {
        /// The last index that it would keep.
        after: Option<u64>,
        /// The index that must stay.
        keep: u64,
    },
    /// The entry's body is larger than [`super::format::BODY_BYTES_MAX`].
    #[error("an entry of {bytes} B is above the limit of {} B", super::format::BODY_BYTES_MAX)]
    TooLarge {
        /// The body's size in bytes.
        bytes: usize,
    },
}

impl Checkpoint {
    /// Applies a record. On error, the state is unchanged.
    pub(super) fn apply(&mut self, record: &Record) -> Result<(), InvalidRecord> {
        match record {
            Record::Entry { id, .. } => self.apply_entry(*id),
            Record::Vote(vote) => self.apply_vote(*vote),
            Record::Committed(id) => {
                self.committed = Some(*id);
                Ok(())
            }
            Record::Truncate { after } => self.apply_truncate(*after),
            Record::Purge { upto } => {
                self.apply_purge(*upto);
                Ok(())
            }
        }
    }

    pub(super) fn apply_entry(&mut self, id: LogId) -> Result<(), InvalidRecord> {
        let Some(next) = id.index.checked_add(1).filter(|_| id.index == self.next) else {
            return Err(InvalidRecord::Gap { index: id.index, next: self.next });
        };
        self.next = next;
        Ok(())
    }

    pub(super) fn apply_vote(&mut self, to: Vote) -> Result<(), InvalidRecord> {
        match self.vote {
            Some(from) if !may_follow(from, to) => Err(InvalidRecord::VoteReversed { from, to }),
            _ => {
                self.vote = Some(to);
                Ok(())
            }
        }
    }

    pub(super) fn apply_truncate(&mut self, after: Option<u64>) -> Result<(), InvalidRecord> {
        let end = after.map_or(0, |index| index.saturating_add(1));
        let keep = self.committed.into_iter().chain(self.purged).max_by_key(|id| id.index);
        if let Some(keep) = keep.filter(|keep| keep.index >= end && keep.index < self.next) {
            return Err(InvalidRecord::TruncatesCommitted { after, keep: keep.index });
        }
        self.next = self.next.min(end);
        Ok(())
    }

    pub(super) fn apply_purge(&mut self, upto: LogId) {
        // A repeated purge is allowed, but the mark only moves forward.
        if self.purged.is_none_or(|purged| purged.index < upto.index) {
            self.purged = Some(upto);
            self.next = self.next.max(upto.index.saturating_add(1));
        }
    }

    /// Whether all entries below `index` are purged.
    pub(super) fn purged_below(&self, index: u64) -> bool {
        index == 0 || self.purged.is_some_and(|purged| purged.index >= index - 1)
    }
}

/// A vote never returns to an older term; within a term it changes only from a candidate to the
/// leader that won.
fn may_follow(from: Vote, to: Vote) -> bool {
    if to.term != from.term {
        return to.term > from.term;
    }
    if from.committed { to == from } else { to.committed || to.node == from.node }
}
