//! Appends batches to the active segment and syncs them.

use super::entry::{encode_checkpoint, encode_closed};
use super::failure::WriteError;
use super::format::{
    BATCH_HEADER_BYTES, BatchHeader, CLOSED_BATCH_BYTES, Checkpoint, FIRST_BATCH, Position, crc_word, padded,
};
use super::preallocate::SegmentFile;
use super::scan::Chain;

/// The segment that receives new batches.
pub(super) struct ActiveSegment {
    pub(super) segment: SegmentFile,
    /// The offset of the next batch.
    pub(super) offset: u64,
    /// The highest entry index in the segment. The segment can be deleted once that entry is
    /// purged.
    pub(super) index_max: Option<u64>,
    /// The end of the bytes that a failed write may have left. The next write overwrites them.
    pub(super) dirty_end: u64,
}

/// Resets `buffer`, leaving space for a batch header.
pub(super) fn clear(buffer: &mut Vec<u8>) {
    buffer.clear();
    buffer.resize(BATCH_HEADER_BYTES, 0);
}

impl ActiveSegment {
    pub(super) fn new(segment: SegmentFile) -> ActiveSegment {
        ActiveSegment { segment, offset: FIRST_BATCH, index_max: None, dirty_end: 0 }
    }

    /// Whether a batch of `bytes` fits, followed by a seal and a `closed` record.
    pub(super) fn fits(&self, bytes: u64) -> bool {
        self.offset + space_for(bytes) <= self.segment.bytes
    }

    /// Writes the records in `buffer` as one batch, and syncs it. Returns only when it is durable.
    pub(super) fn put(
        &mut self,
        chain: &mut Chain,
        buffer: &mut Vec<u8>,
        records: u32,
    ) -> Result<(), WriteError> {
        let position = Position { segment: self.segment.number, offset: self.offset };
        let header = BatchHeader {
            body_bytes: (buffer.len() - BATCH_HEADER_BYTES) as u32,
            number: chain.number,
            position,
            synced: chain.synced,
            records,
            before: chain.before,
        };
        buffer[..BATCH_HEADER_BYTES].copy_from_slice(&header.encode());
        let after = self.offset + header.bytes();
        buffer.resize((after.max(self.dirty_end) - self.offset) as usize, 0);
        if let Err(error) = self.segment.file.write_at(self.offset, buffer) {
            self.dirty_end = self.offset + buffer.len() as u64;
            return Err(WriteError::classify("writing a batch", error));
        }
        self.segment.file.sync_data().map_err(|error| WriteError::Disk { what: "syncing a batch", error })?;
        chain.number += 1;
        chain.before = crc_word(buffer);
        chain.synced = Position { segment: position.segment, offset: after };
        self.offset = after;
        Ok(())
    }

    /// Writes a seal: an empty batch, which proves that everything before it was synced.
    pub(super) fn seal(&mut self, chain: &mut Chain, buffer: &mut Vec<u8>) -> Result<(), WriteError> {
        clear(buffer);
        self.put(chain, buffer, 0)
    }

    /// Writes the checkpoint that starts a segment.
    pub(super) fn begin(
        &mut self,
        chain: &mut Chain,
        buffer: &mut Vec<u8>,
        state: &Checkpoint,
        group: u16,
    ) -> Result<(), WriteError> {
        clear(buffer);
        encode_checkpoint(state, group, buffer);
        self.put(chain, buffer, 1)
    }

    /// Writes the `closed` record that ends a segment.
    pub(super) fn close(
        &mut self,
        chain: &mut Chain,
        buffer: &mut Vec<u8>,
        group: u16,
    ) -> Result<(), WriteError> {
        clear(buffer);
        encode_closed(self.segment.number + 1, group, buffer);
        self.put(chain, buffer, 1)
    }
}

/// The space for a batch of `bytes`, a seal and a `closed` record.
pub(super) fn space_for(bytes: u64) -> u64 {
    bytes + padded(BATCH_HEADER_BYTES) + CLOSED_BATCH_BYTES
}
