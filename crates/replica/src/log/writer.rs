//! Group commit: writes the queued jobs as one batch, syncs once, and calls their callbacks.
//!
//! ```text
//! jobs ─▶ encode ─▶ fits? ─▶ write, sync ─▶ callbacks ─▶ delete purged segments ─▶ preallocate
//!                     │ no
//!                     └──▶ close this segment, and continue in the spare
//! ```
//!
//! The writer has no thread, clock or randomness. [`Log`](super::Log) drives it in production, and
//! the simulator drives it step by step.
//!
//! Guarantees:
//! * A callback reports success only after its records and all earlier ones are synced.
//! * A batch is written only after the previous one is synced. Nothing is written after a failed
//!   write or sync.
//! * A batch with a vote, truncation or purge is acknowledged only after a following seal is
//!   synced. Cutting off a damaged last batch therefore never loses an acknowledged record of these
//!   kinds.
//! * Records that would make the log unreadable fail with `InvalidInput`. The log continues without
//!   them.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

use super::batch::{ActiveSegment, clear, space_for};
use super::disk::Disk;
use super::entry::{bodies, encode};
use super::failure::{DiskFull, FatalError, WriteError};
use super::format::{BATCH_HEADER_BYTES, CHECKPOINT_BATCH_BYTES, Checkpoint, FIRST_BATCH, Identity, padded};
use super::log_state::InvalidRecord;
use super::options::Options;
use super::preallocate::{Spare, segment_name};
use super::record::{Job, Location, Record};
use super::scan::Chain;

/// Writes records to the segments of an open log.
pub struct Writer {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) identity: Identity,
    pub(super) options: Options,
    pub(super) active: ActiveSegment,
    /// Closed segments, oldest first.
    pub(super) retired: VecDeque<ClosedSegment>,
    /// The segment after `active`.
    pub(super) spare: Spare,
    /// The state after all synced records.
    pub(super) state: Checkpoint,
    pub(super) chain: Chain,
    /// The batch being written. Reused to avoid allocations.
    pub(super) buffer: Vec<u8>,
    /// Set while the disk is known to be full. Pauses preallocation.
    pub(super) disk_full: Option<DiskFull>,
    /// Once set, it is never cleared and nothing more is written.
    pub(super) fatal: Option<FatalError>,
}

/// A segment that is closed.
pub(super) struct ClosedSegment {
    pub(super) number: u64,
    /// The highest entry index in it.
    pub(super) index_max: Option<u64>,
}

/// The result of [`Writer::write`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// This many jobs were removed from the queue, and their callbacks were called.
    Done(usize),
    /// The disk is full, and all jobs are still queued. See [`Writer::disk_full`].
    DiskFull,
}

/// Describes the jobs that are encoded in the buffer.
struct PendingBatch {
    jobs: usize,
    records: u32,
    refused: Vec<(usize, InvalidRecord)>,
    state: Checkpoint,
    index_max: Option<u64>,
    sealed: bool,
}

/// Why writing cannot continue.
pub(super) enum Halt {
    NoSpace,
    Fatal(FatalError),
}

impl Writer {
    /// Writes jobs from the front of the queue as one batch, and completes them. On error, the
    /// uncompleted jobs stay queued for the caller to fail. All later calls return the same error.
    pub fn write(&mut self, jobs: &mut VecDeque<Job>) -> Result<WriteOutcome, FatalError> {
        self.write_with(jobs, || {})
    }

    /// Like [`Writer::write`]. Calls `on_synced` as soon as the batch is durable.
    pub(super) fn write_with(
        &mut self,
        jobs: &mut VecDeque<Job>,
        on_synced: impl FnOnce(),
    ) -> Result<WriteOutcome, FatalError> {
        self.alive()?;
        let batch = self.encode(jobs);
        if batch.records > 0 {
            match self.store(jobs, &batch) {
                Ok(()) => on_synced(),
                Err(Halt::NoSpace) => return Ok(WriteOutcome::DiskFull),
                Err(Halt::Fatal(fatal)) => return Err(fatal),
            }
        }
        complete(jobs, &batch);
        self.unlink_purged();
        self.preallocate_ahead()?;
        Ok(WriteOutcome::Done(batch.jobs))
    }

    /// Does one step of preallocation, and returns whether more remain. Call it when nothing is
    /// queued.
    pub fn prepare(&mut self) -> Result<bool, FatalError> {
        self.alive()?;
        if self.spare.is_ready() || self.disk_full.is_some() {
            return Ok(false);
        }
        match self.step_spare(self.spare_size()) {
            Ok(()) => Ok(!self.spare.is_ready()),
            Err(Halt::NoSpace) => Ok(false),
            Err(Halt::Fatal(fatal)) => Err(fatal),
        }
    }

    /// Lets [`Writer::prepare`] try again after a full disk.
    pub fn retry_preallocation(&mut self) {
        self.disk_full = None;
    }

    /// Reports a full disk.
    pub fn disk_full(&self) -> Option<&DiskFull> {
        self.disk_full.as_ref()
    }

    /// The error that stopped the writer, if any.
    pub fn fatal(&self) -> Option<&FatalError> {
        self.fatal.as_ref()
    }

    /// Writes a seal before an orderly stop, so that later damage cannot be mistaken for a torn
    /// write.
    pub fn seal(&mut self) -> Result<(), FatalError> {
        self.alive()?;
        // Every batch reserves space for one seal. If that space is used, the last batch is a seal
        // already, and another one would take the space of the `closed` record.
        if !self.active.fits(0) {
            return Ok(());
        }
        let sealed = self.active.seal(&mut self.chain, &mut self.buffer);
        match sealed.map_err(|error| self.halt(error, false)) {
            Ok(()) | Err(Halt::NoSpace) => Ok(()),
            Err(Halt::Fatal(fatal)) => Err(fatal),
        }
    }

    fn alive(&self) -> Result<(), FatalError> {
        self.fatal.clone().map_or(Ok(()), Err)
    }

    fn encode(&mut self, jobs: &VecDeque<Job>) -> PendingBatch {
        clear(&mut self.buffer);
        let (state, index_max) = (self.state, self.active.index_max);
        let mut batch =
            PendingBatch { jobs: 0, records: 0, refused: Vec::new(), state, index_max, sealed: false };
        let enough = self.options.batch_bytes_target();
        for job in jobs {
            if batch.jobs > 0 && self.buffer.len() >= enough {
                break;
            }
            let (start, before) = (self.buffer.len(), batch.state);
            if let Err(error) = self.encode_job(&job.records, &mut batch.state) {
                self.buffer.truncate(start);
                batch.state = before;
                batch.refused.push((batch.jobs, error));
            } else {
                batch.count(&job.records);
            }
            batch.jobs += 1;
        }
        batch
    }

    fn encode_job(&mut self, records: &[Record], state: &mut Checkpoint) -> Result<(), InvalidRecord> {
        for record in records {
            state.apply(record)?;
            encode(record, self.identity.group, &mut self.buffer)
                .map_err(|bytes| InvalidRecord::TooLarge { bytes })?;
        }
        Ok(())
    }

    fn store(&mut self, jobs: &VecDeque<Job>, batch: &PendingBatch) -> Result<(), Halt> {
        let bytes = padded(self.buffer.len());
        if !self.active.fits(bytes) {
            let records = std::mem::take(&mut self.buffer);
            let rotated = self.rotate(bytes);
            self.buffer = records;
            rotated?;
        }
        let offset = self.active.offset as usize;
        let put = self.active.put(&mut self.chain, &mut self.buffer, batch.records);
        put.map_err(|error| self.halt(error, true))?;
        self.report_locations(jobs, batch, offset);
        if batch.sealed {
            // The batch is already written, so a failure from here on cannot be retried.
            let sealed = self.active.seal(&mut self.chain, &mut self.buffer);
            sealed.map_err(|error| self.halt(error, false))?;
        }
        self.state = batch.state;
        self.active.index_max = self.active.index_max.max(batch.index_max);
        Ok(())
    }

    /// Tells each payload of the batch in the buffer where it is. The batch starts at `offset`.
    fn report_locations(&self, jobs: &VecDeque<Job>, batch: &PendingBatch, offset: usize) {
        let written = (0..batch.jobs).filter(|job| batch.refused.iter().all(|(refused, _)| refused != job));
        let records = written.flat_map(|job| &jobs[job].records);
        for (record, body) in records.zip(bodies(&self.buffer, BATCH_HEADER_BYTES)) {
            if let Record::Entry { payload, .. } = record {
                payload.on_synced(Location::new(
                    self.active.segment.number,
                    offset + body.start..offset + body.end,
                ));
            }
        }
    }

    /// Switches to the next segment, which is made large enough for a batch of `bytes`.
    fn rotate(&mut self, bytes: u64) -> Result<(), Halt> {
        let wanted = (FIRST_BATCH + CHECKPOINT_BATCH_BYTES + space_for(bytes)).max(self.spare_size());
        self.spare.require_size(wanted);
        while !self.spare.is_ready() {
            self.step_spare(wanted)?;
        }
        let mut buffer = Vec::new();
        let closed = self.active.close(&mut self.chain, &mut buffer, self.identity.group);
        closed.map_err(|error| self.halt(error, false))?;
        let Spare::Ready(segment) = std::mem::take(&mut self.spare) else { return Err(Halt::NoSpace) };
        let before = std::mem::replace(&mut self.active, ActiveSegment::new(segment));
        self.retired.push_back(ClosedSegment { number: before.segment.number, index_max: before.index_max });
        let begun = self.active.begin(&mut self.chain, &mut buffer, &self.state, self.identity.group);
        begun.map_err(|error| self.halt(error, false))
    }

    fn spare_size(&self) -> u64 {
        self.options.segment_size(self.active.segment.number + 1)
    }

    /// Preallocates in proportion to the bytes written. The spare is filled by the time the active
    /// segment is half full, so that rotation does not wait.
    fn preallocate_ahead(&mut self) -> Result<(), FatalError> {
        let growth = self.spare_size().div_ceil(self.options.segment_size(self.active.segment.number));
        let goal = (2 * growth * self.active.offset).min(self.spare_size());
        while !self.spare.is_ready() && self.disk_full.is_none() && self.spare.filled() < goal {
            if let Err(Halt::Fatal(fatal)) = self.step_spare(self.spare_size()) {
                return Err(fatal);
            }
        }
        Ok(())
    }

    fn step_spare(&mut self, bytes: u64) -> Result<(), Halt> {
        let number = self.active.segment.number + 1;
        match self.spare.step(&self.disk, self.identity, number, bytes) {
            Ok(()) => {
                self.disk_full = self.disk_full.take().filter(|_| !self.spare.is_ready());
                Ok(())
            }
            Err(WriteError::NoSpace(error)) => {
                self.disk_full = Some(self.no_room_for(number, bytes, &error));
                Err(Halt::NoSpace)
            }
            Err(WriteError::Disk { what, error }) => {
                Err(Halt::Fatal(self.die(what, &segment_name(number), &error)))
            }
        }
    }

    fn no_room_for(&self, number: u64, bytes: u64, error: &io::Error) -> DiskFull {
        DiskFull {
            file: self.disk.path(&segment_name(number)),
            bytes,
            free: self.disk.free_bytes(),
            cause: error.to_string(),
            waiting: false,
        }
    }

    /// Classifies a failed batch write. Lack of space is retried only if `retryable` is set. All
    /// other failures are fatal.
    fn halt(&mut self, error: WriteError, retryable: bool) -> Halt {
        let name = segment_name(self.active.segment.number);
        match error {
            WriteError::NoSpace(error) if retryable => {
                self.disk_full =
                    Some(self.no_room_for(self.active.segment.number, self.active.segment.bytes, &error));
                Halt::NoSpace
            }
            WriteError::NoSpace(error) => Halt::Fatal(self.die("writing a batch", &name, &error)),
            WriteError::Disk { what, error } => Halt::Fatal(self.die(what, &name, &error)),
        }
    }

    fn die(&mut self, what: &'static str, name: &str, error: &io::Error) -> FatalError {
        let fatal = FatalError::new(what, self.disk.path(name), error);
        self.fatal = Some(fatal.clone());
        fatal
    }

    /// Deletes segments with only purged entries. The purge record is already synced and sealed.
    fn unlink_purged(&mut self) {
        while let Some(oldest) = self.retired.front() {
            let purged = oldest.index_max.is_none_or(|index| self.state.purged_below(index + 1));
            // A failed removal only wastes space, and is retried after the next batch.
            if !purged || self.disk.remove(&segment_name(oldest.number)).is_err() {
                return;
            }
            self.retired.pop_front();
        }
    }
}

impl PendingBatch {
    fn count(&mut self, records: &[Record]) {
        self.records += records.len() as u32;
        for record in records {
            match record {
                Record::Entry { id, .. } => self.index_max = self.index_max.max(Some(id.index)),
                Record::Committed(_) => {}
                Record::Vote(_) | Record::Truncate { .. } | Record::Purge { .. } => self.sealed = true,
            }
        }
    }
}

fn complete(jobs: &mut VecDeque<Job>, batch: &PendingBatch) {
    let mut refused = batch.refused.iter().peekable();
    for (at, job) in jobs.drain(..batch.jobs).enumerate() {
        let result = match refused.next_if(|(index, _)| *index == at) {
            Some((_, error)) => Err(io::Error::new(io::ErrorKind::InvalidInput, error.to_string())),
            None => Ok(()),
        };
        (job.done)(result);
    }
}
