//! Implements openraft's log storage on the segmented log.
//!
//! An appended entry is readable at once, and durable when the writer thread reports it. Only the
//! newest entries stay in memory ([`LogCache`]). Older ones are read from the segments on a blocking
//! thread, so a lagging member does not delay the replica's thread.

use std::fmt::Debug;
use std::io;
use std::marker::PhantomData;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use openraft::async_runtime::AsyncRuntime;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::type_config::async_runtime::oneshot::{Oneshot, OneshotSender};
use openraft::{LogState, OptionalSend, RaftLogReader};

use super::log_cache::{LogCache, Selection};
use crate::StartError;
use crate::codec::{LogGrowth, LogPayload, decode_payload};
use crate::log::{EntryReader, Log, LogContents, Record};
use crate::raft_clock::RaftClock;
use crate::raft_types::{Entry, LeaderId, LogId, Types, Vote, log_id, record_id};

/// The most bytes read from disk for one append to a lagging member.
const PIECE_BYTES: usize = 1 << 20;
/// The pause after a read that found no free file descriptor.
const READ_RETRY: Duration = Duration::from_millis(250);

/// The log as openraft sees it.
pub(crate) struct Store<R> {
    inner: Arc<Inner>,
    runtime: PhantomData<fn() -> R>,
}

struct Inner {
    log: Log,
    reader: EntryReader,
    memory: Mutex<Memory>,
    written: Arc<LogGrowth>,
}

#[derive(Default)]
struct Memory {
    vote: Option<Vote>,
    committed: Option<LogId>,
    /// Whether `committed` has yet to be written: it goes with the next entries.
    committed_unwritten: bool,
    purged: Option<LogId>,
    entries: LogCache,
    /// True until the first append.
    is_starting: bool,
}

impl Memory {
    /// The index of the first element of `entries`.
    fn first(&self) -> u64 {
        self.purged.map_or(0, |id| id.index + 1)
    }

    fn last(&self) -> Option<LogId> {
        self.entries.last().map(log_id).or(self.purged)
    }

    fn select(&self, indexes: &Range<u64>, bytes_max: usize) -> Selection {
        let position = |index: u64| index.saturating_sub(self.first()) as usize;
        self.entries.select(position(indexes.start)..position(indexes.end), bytes_max)
    }
}

impl<R> Store<R> {
    /// Creates the store from the recovered log.
    ///
    /// # Errors
    /// An entry cannot be read, or cannot be decoded because a newer version wrote it.
    pub(crate) fn new(
        log: Log,
        recovered: LogContents,
        written: Arc<LogGrowth>,
    ) -> Result<Store<R>, StartError> {
        recovered.read_payloads(|_, payload| {
            written.count_entry(payload.len());
            decode_payload(payload).map(drop).map_err(StartError::from)
        })?;
        let memory = Memory {
            vote: recovered.vote.map(|vote| Vote {
                leader_id: LeaderId { term: vote.term, voted_for: vote.node },
                committed: vote.committed,
            }),
            committed: recovered.committed.map(log_id),
            committed_unwritten: false,
            is_starting: true,
            purged: recovered.purged.map(log_id),
            entries: LogCache::new(recovered.entries.into()),
        };
        let inner = Inner { log, reader: recovered.reader, memory: Mutex::new(memory), written };
        Ok(Store { inner: Arc::new(inner), runtime: PhantomData })
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.inner.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<R> Clone for Store<R> {
    fn clone(&self) -> Store<R> {
        Store { inner: Arc::clone(&self.inner), runtime: PhantomData }
    }
}

impl<R: AsyncRuntime> Store<R> {
    /// Discards entries that conflict with a snapshot.
    ///
    /// openraft does this when it installs a snapshot, but a power failure after the snapshot's
    /// rename leaves both on disk. The snapshot's last entry is committed. An entry of an older
    /// term at the same index was therefore never committed, nor was any entry after it.
    ///
    /// # Errors
    /// The log could not be written.
    pub(crate) async fn discard_conflicts(&mut self, snapshot: LogId) -> io::Result<()> {
        let keep = {
            let memory = self.memory();
            let place = snapshot.index.checked_sub(memory.first());
            let there = place.and_then(|place| memory.entries.id(place as usize));
            let keep = memory.committed.max(memory.purged);
            let disagrees = there.is_some_and(|id| log_id(id) < snapshot);
            if !disagrees || keep.is_some_and(|keep| keep.index >= snapshot.index) {
                return Ok(());
            }
            keep
        };
        self.truncate_after(keep).await?;
        self.purge(snapshot).await
    }

    /// The unpurged entries among `indexes`. Reads at most `bytes_max` from disk, or one entry.
    async fn read(&self, indexes: Range<u64>, bytes_max: usize) -> io::Result<Vec<Entry>> {
        loop {
            let Selection { stored, recent } = self.memory().select(&indexes, bytes_max);
            let Some(&oldest) = stored.first() else { return Ok(recent) };
            let reader = self.inner.reader.clone();
            let decode = |id, bytes: &[u8]| -> io::Result<Entry> {
                Ok(Entry { log_id: log_id(id), payload: decode_payload(bytes).map_err(io::Error::other)? })
            };
            let read = move || reader.read(&stored, decode);
            // The replay at startup makes thousands of small reads, from files that were just read
            // in full. A thread for each would cost more than the read.
            let is_starting = self.memory().is_starting;
            let result = if is_starting { read() } else { R::spawn_blocking(read).await? };
            match result {
                Ok(entries) => return Ok(entries.into_iter().chain(recent).collect()),
                // A purge may have deleted the segment meanwhile.
                Err(_) if oldest.id.index < self.memory().first() => {}
                // openraft treats every error as fatal, although the data is intact.
                Err(error) if error.kind() == io::ErrorKind::ResourceBusy && !is_starting => {
                    tracing::warn!(%error, "the log could not be read, retrying: raise the limit on open files");
                    R::sleep(READ_RETRY).await;
                }
                Err(error) => {
                    tracing::error!(%error, "the log could not be read");
                    return Err(error);
                }
            }
        }
    }

    /// The newest vote, which may not be durable yet. No other member has learned of a newer one.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.memory().vote
    }

    /// Writes a record and waits for its sync. openraft does nothing else meanwhile.
    async fn write(&self, record: Record) -> io::Result<()> {
        let _standstill = RaftClock::current().map(RaftClock::stand_still);
        let (sender, receiver) = <R::Oneshot as Oneshot>::channel();
        let done = move |result| {
            // The receiver is gone if the member has stopped.
            let _ = sender.send(result);
        };
        self.inner.log.append(vec![record], Box::new(done));
        receiver.await.map_err(|_| io::Error::other("the log's writer has stopped"))?
    }
}

impl<R: AsyncRuntime> RaftLogReader<Types<R>> for Store<R> {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let start = match range.start_bound() {
            Bound::Included(index) => *index,
            Bound::Excluded(index) => index + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(index) => index + 1,
            Bound::Excluded(index) => *index,
            Bound::Unbounded => u64::MAX,
        };
        self.read(start..end, usize::MAX).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start..end, PIECE_BYTES).await
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.memory().vote)
    }
}

impl<R: AsyncRuntime> RaftLogStorage<Types<R>> for Store<R> {
    type LogReader = Store<R>;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types<R>>> {
        let memory = self.memory();
        Ok(LogState { last_purged_log_id: memory.purged, last_log_id: memory.last() })
    }

    async fn get_log_reader(&mut self) -> Store<R> {
        self.clone()
    }

    // Durable before it returns: a member that forgot its vote could vote twice.
    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let record = crate::log::Vote {
            term: vote.leader_id.term,
            node: vote.leader_id.voted_for,
            committed: vote.committed,
        };
        self.memory().vote = Some(*vote);
        lease::planted!(VoteNotSynced => self.inner.log.append(vec![Record::Vote(record)], Box::new(drop)); return Ok(()));
        self.write(Record::Vote(record)).await?;
        if let Some(clock) = RaftClock::current() {
            clock.record_vote(vote.leader_id.term, vote.committed, self.inner.log.usual_sync_time());
        }
        Ok(())
    }

    // The commit mark is written with the next entries. It only keeps a restarted member from
    // serving an older state than before, which is not worth an extra sync.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let mut memory = self.memory();
        memory.committed = committed;
        memory.committed_unwritten = committed.is_some();
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.memory().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types<R>>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut records = Vec::new();
        let mut memory = self.memory();
        memory.is_starting = false;
        if let Some(committed) = memory.committed.filter(|_| memory.committed_unwritten) {
            records.push(Record::Committed(record_id(committed)));
            memory.committed_unwritten = false;
        }
        for entry in entries {
            let (id, written) = (record_id(entry.log_id), Arc::clone(&self.inner.written));
            let payload = memory.entries.push(id, LogPayload { payload: entry.payload, written });
            records.push(Record::Entry { id, payload });
        }
        lease::planted!(AckBeforeSync => self.inner.log.append(records, Box::new(drop)); callback.io_completed(Ok(())); return Ok(()));
        // Hold the lock, so that appends reach the writer in the same order as the cache.
        self.inner.log.append(records, Box::new(move |result| callback.io_completed(result)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        {
            let mut memory = self.memory();
            let first = memory.first();
            let kept = last.map_or(0, |id| (id.index + 1).saturating_sub(first) as usize);
            memory.entries.truncate(kept);
        }
        lease::planted!(TruncationNotWritten => return Ok(()));
        self.write(Record::Truncate { after: last.map(|id| id.index) }).await
    }

    async fn purge(&mut self, mut upto: LogId) -> io::Result<()> {
        {
            let mut memory = self.memory();
            let gone = (upto.index + 1).saturating_sub(memory.first()) as usize;
            memory.entries.forget(gone);
            memory.purged = memory.purged.max(Some(upto));
        }
        lease::planted!(PurgeBeyondSnapshot => upto = self.memory().entries.id(2).map_or(upto, log_id));
        // Do not wait, or a leader with a slow disk would send no heartbeats. A crash that loses
        // this record only keeps entries that the snapshot covers. A failed write ends the member.
        self.inner.log.append(vec![Record::Purge { upto: record_id(upto) }], Box::new(drop));
        Ok(())
    }
}

#[cfg(test)]
mod tests;
