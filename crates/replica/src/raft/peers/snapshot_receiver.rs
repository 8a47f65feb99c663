//! Receives a snapshot in chunks, into a temporary file.

use std::io;
use std::sync::{Mutex, PoisonError};

use super::wire::Chunk;
use crate::log::LogFile;
use crate::raft_types::LogId;
use crate::snapshot::{Snapshot, Snapshots};

/// Receives one snapshot at a time; the first chunk of another replaces it. A transfer resumes
/// after a lost connection, because an out-of-order chunk is answered with the expected offset.
pub(crate) struct SnapshotReceiver {
    snapshots: Snapshots,
    part: Mutex<Option<Part>>,
}

struct Part {
    last: Option<LogId>,
    total: u64,
    have: u64,
    file: Box<dyn LogFile>,
}

impl SnapshotReceiver {
    pub(crate) fn new(snapshots: Snapshots) -> SnapshotReceiver {
        SnapshotReceiver { snapshots, part: Mutex::new(None) }
    }

    /// Stores a chunk. Returns the verified snapshot once it is complete, and otherwise the number
    /// of bytes received.
    ///
    /// # Errors
    /// The disk failed, or the data is not a snapshot of this cluster and was discarded.
    pub(crate) fn take(&self, chunk: &Chunk) -> io::Result<Result<Snapshot, u64>> {
        let mut part = self.part.lock().unwrap_or_else(PoisonError::into_inner);
        let is_its = |part: &Part| part.last == chunk.last && part.total == chunk.total;
        if chunk.offset == 0 && !part.as_ref().is_some_and(is_its) {
            let file = self.snapshots.create_incoming()?;
            *part = Some(Part { last: chunk.last, total: chunk.total, have: 0, file });
        }
        let Some(receiver) = part.as_mut().filter(|part| is_its(part)) else { return Ok(Err(0)) };
        if chunk.offset != receiver.have {
            return Ok(Err(receiver.have));
        }
        receiver.file.write_at(receiver.have, &chunk.bytes)?;
        receiver.have += chunk.bytes.len() as u64;
        if receiver.have < receiver.total {
            return Ok(Err(receiver.have));
        }
        match part.take() {
            Some(whole) => self.snapshots.take_incoming(whole.file).map(Ok),
            None => Ok(Err(0)),
        }
    }
}
