//! Replays records to rebuild the vote, the commit and purge marks, and the entries.

use std::collections::VecDeque;

use super::entry::StoredRecord;
use super::entry_reader::EntryReader;
use super::error::{Cut, OpenError};
use super::format::{Checkpoint, FIRST_BATCH};
use super::record::{Entry, Location, LogId, Vote};

/// The contents of a log when it was opened.
#[derive(Debug)]
pub struct LogContents {
    /// The last vote.
    pub vote: Option<Vote>,
    /// The last commit mark that was written; more may be committed.
    pub committed: Option<LogId>,
    /// The last entry that was purged.
    pub purged: Option<LogId>,
    /// The entries after `purged`, without gaps.
    pub entries: Vec<Entry>,
    /// The tail that was cut off. The caller must log it. An unprovable cut may have removed
    /// acknowledged entries, which the caller must consider before voting.
    pub cut: Option<Cut>,
    /// Reads these entries, and those that are written later.
    pub(crate) reader: EntryReader,
}

impl LogContents {
    /// Reads the payload of each entry from disk, and passes it to `visit`.
    ///
    /// # Errors
    /// A segment is unreadable or damaged, or `visit` failed.
    pub fn read_payloads<E: From<OpenError>>(
        &self,
        visit: impl FnMut(LogId, &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.reader.read(&self.entries, visit).map(drop)
    }
}

/// The result of the records replayed so far.
#[derive(Default)]
pub(super) struct Replay {
    pub(super) state: Checkpoint,
    pub(super) entries: VecDeque<Entry>,
    /// Whether a checkpoint has been replayed. `state` is meaningless until then.
    pub(super) began: bool,
    /// The number of the current segment.
    pub(super) segment: u64,
    /// The highest entry index in the current segment.
    pub(super) index_max: Option<u64>,
}

impl Replay {
    /// Replays one record of the batch at `offset`. An error describes the inconsistency.
    pub(super) fn add(&mut self, offset: u64, found: StoredRecord) -> Result<(), String> {
        if (offset == FIRST_BATCH) != matches!(found, StoredRecord::Checkpoint(_)) {
            return Err("a segment must have exactly one checkpoint, at its start".to_string());
        }
        match found {
            StoredRecord::Checkpoint(checkpoint) => return self.begin(checkpoint),
            StoredRecord::Entry { id, payload } => {
                self.state.apply_entry(id).map_err(|error| error.to_string())?;
                self.index_max = self.index_max.max(Some(id.index));
                let location = Location::new(self.segment, payload);
                self.entries.push_back(Entry { id, location });
            }
            StoredRecord::Vote(vote) => self.state.apply_vote(vote).map_err(|error| error.to_string())?,
            StoredRecord::Committed(id) => self.state.committed = Some(id),
            StoredRecord::Truncate { after } => {
                self.state.apply_truncate(after).map_err(|error| error.to_string())?;
                while self.entries.back().is_some_and(|entry| entry.id.index >= self.state.next) {
                    self.entries.pop_back();
                }
            }
            StoredRecord::Purge { upto } => {
                self.state.apply_purge(upto);
                while self.entries.front().is_some_and(|entry| entry.id.index <= upto.index) {
                    self.entries.pop_front();
                }
            }
            StoredRecord::Closed { .. } => {}
        }
        Ok(())
    }

    /// The index of the first entry, or the next index if there is none.
    pub(super) fn first(&self) -> u64 {
        self.entries.front().map_or(self.state.next, |entry| entry.id.index)
    }

    /// Whether all unpurged entries are present.
    pub(super) fn is_complete(&self) -> bool {
        self.state.purged_below(self.first())
    }

    /// The first missing index of an incomplete log.
    pub(super) fn first_missing(&self) -> u64 {
        self.state.purged.map_or(0, |purged| purged.index + 1)
    }

    fn begin(&mut self, checkpoint: Checkpoint) -> Result<(), String> {
        if self.began && self.state != checkpoint {
            return Err(format!(
                "the checkpoint ({checkpoint}) differs from the replayed state ({})",
                self.state
            ));
        }
        self.state = checkpoint;
        self.began = true;
        Ok(())
    }

    pub(super) fn finish(self, cut: Option<Cut>, reader: EntryReader) -> LogContents {
        let Checkpoint { vote, committed, purged, .. } = self.state;
        LogContents { vote, committed, purged, entries: self.entries.into(), cut, reader }
    }
}
