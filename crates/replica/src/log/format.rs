//! The log's format on disk. All numbers are little-endian. All checksums are CRC-32C (Castagnoli).
//!
//! The log is a sequence of *segment* files, numbered in decimal without gaps from
//! `segment-0000000000000001.log`. A segment contains *batches*, and a batch contains *records*.
//! One sync makes one batch durable. (A batch of lease commands is something else: it is the
//! payload of one entry record.)
//!
//! A segment has a fixed length, which its header states. It is created as `spare.tmp`, filled with
//! zeros, synced and renamed, and then the folder is synced. A crash therefore never leaves a short
//! segment, and a short segment means damage.
//!
//! ```text
//! segment   ┌ header 64 B ┬ zeros up to offset 512 ┬ batch ┬ batch ┬ ··· ┬ zeros ┐
//! batch     ┌ header 64 B ┬ record ┬ record ┬ ··· ┬ zeros up to a multiple of 64 ┐
//! record    ┌ header 32 B ┬ body ┬ end mark 1 B ┐
//!
//! segment header                       batch header
//!  0  magic "TENURLOG"   8 B            0  magic "BTCH"                      4 B
//!  8  format version     u32            4  length of the records             u32
//! 12  group              u16            8  batch number                      u64
//! 14  zero               2 B           16  segment number                    u64
//! 16  cluster id         u128          24  offset of this batch              u64
//! 32  node id            u64           32  synced: segment number            u64
//! 40  segment number     u64           40  synced: offset                    u64
//! 48  segment length     u64           48  number of records                 u32
//! 56  CRC of 0..56       u32           52  CRC of the previous batch header  u32
//! 60  end mark 0xA5      4 B           56  CRC of 0..56                      u32
//!                                      60  end mark 0xA5                     4 B
//! record
//!  0  length of the body u32
//!  4  kind               u8    1 entry, 2 vote, 3 committed, 4 truncate,
//!                              5 purge, 6 checkpoint, 7 closed
//!  5  flags              u8    1: the vote is committed; 2: the truncate keeps entries
//!  6  group              u16
//!  8  term               u64
//! 16  index              u64   vote: the node; truncate: last kept index; closed: next segment
//! 24  CRC of the body    u32
//! 28  CRC of 0..28       u32
//! 32  body                     an entry's payload, a checkpoint's body, or nothing
//!  +  end mark 0xA5      u8
//!
//! checkpoint body
//!  0  flags              u8    1 has vote, 2 vote is committed, 4 has committed, 8 has purged
//!  1  zero               7 B
//!  8  vote               term u64, node u64
//! 24  committed          term u64, index u64
//! 40  purged             term u64, index u64
//! 56  next index         u64
//! ```
//!
//! * A batch starts at a multiple of 64, and is written only after everything before it is synced.
//!   `synced` records that position, so damage before it cannot be a torn (incomplete) write.
//! * An end mark stays non-zero if one bit flips. A complete record therefore never looks like a
//!   torn write, which ends in zeros.
//! * A segment's first batch is a single *checkpoint*. It repeats the log's state, so that earlier
//!   segments can be deleted. It also has the segment's first index, which is not yet known when
//!   the header is written.
//! * A finished segment's last batch is a single `closed` record, which means that the next segment
//!   must exist. Bytes after it are ignored.
//! * Fields that a record's kind does not use are zero, and an unused body is empty. The reader
//!   rejects unknown flags and non-zero unused fields.
//! * A batch without records is a *seal*. It only proves that everything before it was synced.

use super::record::{LogId, Vote};

/// The version of the format that this code writes, and the newest it reads.
pub const FORMAT_VERSION: u32 = 1;
/// Bytes of a segment's header.
pub const SEGMENT_HEADER_BYTES: usize = 64;
/// The offset of a segment's first batch. It follows the header's sector, which is never rewritten.
pub const FIRST_BATCH: u64 = 512;
/// Bytes of a batch's header.
pub const BATCH_HEADER_BYTES: usize = 64;
/// Batches begin at multiples of this many bytes.
pub const BATCH_ALIGN: u64 = 64;
/// Bytes of a record's header.
pub const RECORD_HEADER_BYTES: usize = 32;
/// The maximum size of a record's body. It is far above an entry's usual 64 KiB, but keeps sums
/// within 32 bits.
pub const BODY_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The last byte of every record.
pub const END_MARK: u8 = 0xA5;
/// Bytes of a checkpoint's body.
pub const CHECKPOINT_BYTES: usize = 64;
/// Bytes of a batch with one checkpoint, including padding.
pub const CHECKPOINT_BATCH_BYTES: u64 =
    padded(BATCH_HEADER_BYTES + RECORD_HEADER_BYTES + CHECKPOINT_BYTES + 1);
/// Bytes kept free at a segment's end, so that it can always be closed.
pub const CLOSED_BATCH_BYTES: u64 = padded(BATCH_HEADER_BYTES + RECORD_HEADER_BYTES + 1);

const SEGMENT_MAGIC: [u8; 8] = *b"TENURLOG";
const BATCH_MAGIC: [u8; 4] = *b"BTCH";
const HEADER_END: [u8; 4] = [END_MARK; 4];

const _: () = assert!(FIRST_BATCH.is_multiple_of(BATCH_ALIGN));
const _: () = assert!(BODY_BYTES_MAX < u32::MAX as usize / 4, "a batch's bytes are counted in 32 bits");

/// `bytes` with padding to the next multiple of [`BATCH_ALIGN`].
pub const fn padded(bytes: usize) -> u64 {
    (bytes as u64).next_multiple_of(BATCH_ALIGN)
}

/// The owner of a log. Segments of another cluster, node or group are rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: u128,
    /// The member's id.
    pub node: u64,
    /// The Raft group. There is only one, so it is always 0.
    pub group: u16,
}

/// The first bytes of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentHeader {
    /// The format version.
    pub version: u32,
    /// The log's owner.
    pub identity: Identity,
    /// The segment's number, from 1.
    pub number: u64,
    /// Its length, header included.
    pub bytes: u64,
}

impl SegmentHeader {
    /// The header's bytes.
    pub fn encode(&self) -> [u8; SEGMENT_HEADER_BYTES] {
        let mut out = [0; SEGMENT_HEADER_BYTES];
        out[0..8].copy_from_slice(&SEGMENT_MAGIC);
        out[8..12].copy_from_slice(&self.version.to_le_bytes());
        out[12..14].copy_from_slice(&self.identity.group.to_le_bytes());
        out[16..32].copy_from_slice(&self.identity.cluster.to_le_bytes());
        out[32..40].copy_from_slice(&self.identity.node.to_le_bytes());
        out[40..48].copy_from_slice(&self.number.to_le_bytes());
        out[48..56].copy_from_slice(&self.bytes.to_le_bytes());
        seal_header(&mut out);
        out
    }

    /// Decodes the header at the start of `bytes`. Returns `None` if it is damaged.
    ///
    /// Every version keeps the magic, version and CRC at the same offsets, so that an old program
    /// can distinguish a newer format from damage.
    pub fn decode(bytes: &[u8]) -> Option<SegmentHeader> {
        let bytes = bytes.get(..SEGMENT_HEADER_BYTES)?;
        if bytes[0..8] != SEGMENT_MAGIC || !header_is_sealed(bytes) {
            return None;
        }
        let identity =
            Identity { cluster: u128_at(bytes, 16), node: u64_at(bytes, 32), group: u16_at(bytes, 12) };
        let (version, number) = (u32_at(bytes, 8), u64_at(bytes, 40));
        let header = SegmentHeader { version, identity, number, bytes: u64_at(bytes, 48) };
        // A newer version may use the bytes that are zero in this one. Version 0 does not exist.
        (version > FORMAT_VERSION || (version > 0 && header.encode() == *bytes)).then_some(header)
    }
}

/// A position in the log's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The segment's number.
    pub segment: u64,
    /// The byte offset within the segment.
    pub offset: u64,
}

/// The first bytes of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchHeader {
    /// Bytes of records that follow, padding not counted.
    pub body_bytes: u32,
    /// The batch's sequence number across all segments, from 1.
    pub number: u64,
    /// The batch's own position.
    pub position: Position,
    /// Everything before this was durable when the batch was written.
    pub synced: Position,
    /// How many records follow.
    pub records: u32,
    /// The CRC of the previous batch header. It detects a mix of files from two different
    /// histories.
    pub before: u32,
}

impl BatchHeader {
    /// The header's bytes.
    pub fn encode(&self) -> [u8; BATCH_HEADER_BYTES] {
        let mut out = [0; BATCH_HEADER_BYTES];
        out[0..4].copy_from_slice(&BATCH_MAGIC);
        out[4..8].copy_from_slice(&self.body_bytes.to_le_bytes());
        out[8..16].copy_from_slice(&self.number.to_le_bytes());
        out[16..24].copy_from_slice(&self.position.segment.to_le_bytes());
        out[24..32].copy_from_slice(&self.position.offset.to_le_bytes());
        out[32..40].copy_from_slice(&self.synced.segment.to_le_bytes());
        out[40..48].copy_from_slice(&self.synced.offset.to_le_bytes());
        out[48..52].copy_from_slice(&self.records.to_le_bytes());
        out[52..56].copy_from_slice(&self.before.to_le_bytes());
        seal_header(&mut out);
        out
    }

    /// Decodes the header at the start of `bytes`. Returns `None` if it is incomplete or damaged.
    pub fn decode(bytes: &[u8]) -> Option<BatchHeader> {
        let bytes = bytes.get(..BATCH_HEADER_BYTES)?;
        if bytes[0..4] != BATCH_MAGIC || !header_is_sealed(bytes) {
            return None;
        }
        Some(BatchHeader {
            body_bytes: u32_at(bytes, 4),
            number: u64_at(bytes, 8),
            position: Position { segment: u64_at(bytes, 16), offset: u64_at(bytes, 24) },
            synced: Position { segment: u64_at(bytes, 32), offset: u64_at(bytes, 40) },
            records: u32_at(bytes, 48),
            before: u32_at(bytes, 52),
        })
    }

    /// Bytes of the batch on the disk, header and padding included.
    pub fn bytes(&self) -> u64 {
        padded(BATCH_HEADER_BYTES + self.body_bytes as usize)
    }
}

/// The CRC word of an encoded batch header, which the next batch repeats.
pub fn crc_word(header: &[u8]) -> u32 {
    u32_at(header, 56)
}

/// The log's state without its entries. Each segment starts with a copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checkpoint {
    /// The last vote.
    pub vote: Option<Vote>,
    /// The last commit mark.
    pub committed: Option<LogId>,
    /// The last entry that was purged.
    pub purged: Option<LogId>,
    /// The index that the next entry must have.
    pub next: u64,
}

impl Checkpoint {
    /// The checkpoint's bytes.
    pub fn encode(&self) -> [u8; CHECKPOINT_BYTES] {
        let mut out = [0; CHECKPOINT_BYTES];
        let vote = self.vote.unwrap_or(Vote { term: 0, node: 0, committed: false });
        let committed = self.committed.unwrap_or(LogId { term: 0, index: 0 });
        let purged = self.purged.unwrap_or(LogId { term: 0, index: 0 });
        out[0] = u8::from(self.vote.is_some())
            | u8::from(vote.committed) << 1
            | u8::from(self.committed.is_some()) << 2
            | u8::from(self.purged.is_some()) << 3;
        let words =
            [vote.term, vote.node, committed.term, committed.index, purged.term, purged.index, self.next];
        for (slot, word) in out[8..].as_chunks_mut().0.iter_mut().zip(words) {
            *slot = word.to_le_bytes();
        }
        out
    }

    /// Decodes a checkpoint. The caller has verified the CRC.
    pub fn decode(bytes: &[u8]) -> Option<Checkpoint> {
        if bytes.len() != CHECKPOINT_BYTES || bytes[0] > 0b1111 {
            return None;
        }
        let has = |bit: u8| bytes[0] & bit != 0;
        let id = |at: usize| LogId { term: u64_at(bytes, at), index: u64_at(bytes, at + 8) };
        let vote = Vote { term: u64_at(bytes, 8), node: u64_at(bytes, 16), committed: has(2) };
        let checkpoint = Checkpoint {
            vote: has(1).then_some(vote),
            committed: has(4).then(|| id(24)),
            purged: has(8).then(|| id(40)),
            next: u64_at(bytes, 56),
        };
        // Reject unexpected bits, because a newer version may have given them a meaning.
        (checkpoint.encode() == *bytes).then_some(checkpoint)
    }
}

fn seal_header(header: &mut [u8; 64]) {
    let crc = crc32c::crc32c(&header[..56]);
    header[56..60].copy_from_slice(&crc.to_le_bytes());
    header[60..64].copy_from_slice(&HEADER_END);
}

fn header_is_sealed(header: &[u8]) -> bool {
    header[60..64] == HEADER_END && u32_at(header, 56) == crc32c::crc32c(&header[..56])
}

/// The first `N` bytes. The caller has checked the length.
fn array<const N: usize>(bytes: &[u8]) -> [u8; N] {
    let mut array = [0; N];
    array.copy_from_slice(&bytes[..N]);
    array
}

pub(crate) fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_le_bytes(array(&bytes[at..]))
}

pub(crate) fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(array(&bytes[at..]))
}

pub(crate) fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(array(&bytes[at..]))
}

pub(crate) fn u128_at(bytes: &[u8], at: usize) -> u128 {
    u128::from_le_bytes(array(&bytes[at..]))
}
