//! Cuts a snapshot into parts for a database, and reads it back. The joined parts have the format
//! of a snapshot file, with an empty membership.

use std::ops::Range;

use lease::{FrozenTable, Table};

use super::read::Reader;
use super::write::pieces;
use super::{Head, Owner, SnapshotError};
use crate::log::LogId;
use crate::raft_types::log_id;

/// The size of a part, unless a single chunk is larger.
const PART_BYTES: usize = 1024 * 1024;
/// glibc maps a buffer of this size separately, and so returns it to the system. Smaller buffers stay
/// in the arena of each thread that has ever encoded a snapshot. Unused capacity costs no memory.
const BUFFER_BYTES_MIN: usize = 32 * 1024 * 1024;

/// Encodes `table` as the state after entry `last`. The first part is the header.
pub(crate) fn encode(
    owner: Owner,
    last: LogId,
    table: &FrozenTable,
) -> impl ExactSizeIterator<Item = Vec<u8>> + use<> {
    let mut head = Head::default();
    head.meta.last_log_id = Some(log_id(last));
    let mut bytes = Vec::with_capacity(BUFFER_BYTES_MIN);
    let mut parts: Vec<Range<usize>> = Vec::new();
    for piece in pieces(owner, &head, table) {
        match parts.as_mut_slice() {
            [_header, .., part] if part.len() + piece.len() <= PART_BYTES => part.end += piece.len(),
            _ => parts.push(bytes.len()..bytes.len() + piece.len()),
        }
        bytes.extend(piece);
    }
    parts.into_iter().map(move |part| bytes[part].to_vec())
}

/// Decodes the joined parts, and checks that they are the state of `cluster` after entry `last`.
pub(crate) fn decode(bytes: Vec<u8>, cluster: u128, last: LogId) -> Result<Table, SnapshotError> {
    let path = name(last);
    let mut reader = Reader::of_bytes(path.clone(), bytes);
    let (owner, head) = reader.header()?;
    if owner.cluster != cluster || head.meta.last_log_id != Some(log_id(last)) {
        let what = "its header names another cluster or entry".to_owned();
        return Err(SnapshotError::Damaged { path, offset: 0, what });
    }
    reader.table()
}

/// The name of the snapshot after entry `last`, for messages.
pub(crate) fn name(last: LogId) -> String {
    format!("the snapshot at entry {}", last.index)
}
