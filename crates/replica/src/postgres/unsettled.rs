//! Settles the batches that were in flight when this server stopped leading.
//!
//! The server reads the log as a follower. Another entry at a batch's index proves that the batch
//! was not appended. Finding the batch's own entry does not prove that it is durable: a commit is
//! visible even if its wait for the standby was cancelled. It is acknowledged only once a later
//! commit is known to be durable.

use futures_channel::oneshot;
use lease::Ttl;

use super::database::EntryId;
use crate::clock::Mono;
use crate::engine::{EntryResult, ProposeResult};

/// The time after which a batch's outcome is reported as unknown. It allows for an election.
const SETTLE_WITHIN: Ttl = Ttl::from_millis(2_000);

/// The batches of ended terms that have no result yet. Removing one reports it as unknown.
#[derive(Default)]
pub(super) struct UnsettledBatches(Vec<UnsettledBatch>);

struct UnsettledBatch {
    id: EntryId,
    reply: oneshot::Sender<ProposeResult>,
    /// `Some` once its entry has been read and applied.
    result: Option<EntryResult>,
    due: Mono,
}

impl UnsettledBatches {
    pub(super) fn push(&mut self, id: EntryId, reply: oneshot::Sender<ProposeResult>, now: Mono) {
        lease::planted!(UnknownAsNotAppended => return drop(reply.send(ProposeResult::NotAppended)));
        self.0.push(UnsettledBatch { id, reply, result: None, due: now.after(SETTLE_WITHIN) });
    }

    /// Records an applied entry. `confirms` says whether all entries of earlier terms are durable.
    pub(super) fn on_applied(&mut self, id: EntryId, result: EntryResult, confirms: bool) {
        if let Some(batch) = self.0.iter_mut().find(|batch| batch.id == id) {
            batch.result = Some(result);
        }
        self.settle(|batch| match batch.result {
            Some(_) => (confirms && batch.id.term < id.term) || lease::planted!(FoundEntryConfirmed),
            None => batch.id.term < id.term,
        });
    }

    /// Gives up on all batches, because a snapshot replaces the state. Their outcome is unknown
    /// even if the log lacks the preceding entries: the read may have reached a replaced primary.
    pub(super) fn clear(&mut self) {
        self.0.clear();
    }

    /// Gives up on the batches that have waited too long.
    pub(super) fn expire(&mut self, now: Mono) {
        self.0.retain(|batch| now < batch.due);
    }

    fn settle(&mut self, is_settled: impl FnMut(&mut UnsettledBatch) -> bool) {
        for batch in self.0.extract_if(.., is_settled) {
            _ = batch.reply.send(batch.result.map_or(ProposeResult::NotAppended, ProposeResult::Applied));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(index: u64, term: u64) -> EntryId {
        EntryId { index, term, leader: term }
    }

    /// Batches 5 and 6 of term 1, of which a poll has found the first.
    fn first_found() -> (UnsettledBatches, [oneshot::Receiver<ProposeResult>; 2]) {
        let mut batches = UnsettledBatches::default();
        let results = [5, 6].map(|index| {
            let (reply, result) = oneshot::channel();
            batches.push(id(index, 1), reply, Mono(0));
            result
        });
        batches.on_applied(id(5, 1), EntryResult::default(), true);
        (batches, results)
    }

    #[test]
    fn found_batch_waits_for_a_durable_later_term() {
        let (mut batches, [mut found, mut other]) = first_found();
        assert!(matches!(other.try_recv(), Ok(None)), "its statement may still run");
        batches.on_applied(id(6, 2), EntryResult::default(), false);
        assert!(matches!(other.try_recv(), Ok(Some(ProposeResult::NotAppended))));
        assert!(matches!(found.try_recv(), Ok(None)));
        batches.on_applied(id(7, 2), EntryResult::default(), true);
        assert!(matches!(found.try_recv(), Ok(Some(ProposeResult::Applied(_)))));
    }

    #[test]
    fn outcome_is_unknown_after_the_timeout() {
        let (mut batches, mut results) = first_found();
        batches.expire(Mono(0).after(SETTLE_WITHIN));
        assert!(results.iter_mut().all(|result| result.try_recv().is_err()));
    }
}
