//! The records that callers append to the log.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// An entry's payload. It is encoded on the writer thread, to save the Raft thread that work.
pub trait Payload: Send + Sync {
    /// Appends the payload to `into`. Must not change the existing contents.
    fn encode(&self, into: &mut Vec<u8>);

    /// Called on the writer thread once the payload is durable at `location`.
    fn on_synced(&self, _location: Location) {}
}

/// Where an entry's payload is in the log's files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Location {
    pub(super) segment: u64,
    /// The offset within the segment, which has at most 2 GiB.
    pub(super) offset: u32,
    bytes: u32,
}

impl Location {
    pub(super) fn new(segment: u64, payload: Range<usize>) -> Location {
        Location { segment, offset: payload.start as u32, bytes: payload.len() as u32 }
    }

    /// The payload's length.
    pub fn bytes(self) -> usize {
        self.bytes as usize
    }
}

impl Payload for Vec<u8> {
    fn encode(&self, into: &mut Vec<u8>) {
        into.extend_from_slice(self);
    }
}

/// An entry on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The entry's id.
    pub id: LogId,
    /// Where its payload is stored.
    pub location: Location,
}

/// Identifies a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, derive_more::Display)]
#[display("{index}@{term}")]
pub struct LogId {
    /// The term of the leader that made the entry.
    pub term: u64,
    /// The entry's place in the log; the first entry of a cluster has index 0.
    pub index: u64,
}

/// This member's Raft vote. Losing it could let the member vote twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    /// The term voted in.
    pub term: u64,
    /// The candidate, or the leader.
    pub node: u64,
    /// Whether a quorum granted it: `node` leads, or led, `term`.
    pub committed: bool,
}

/// One change of the log.
#[derive(Clone)]
pub enum Record {
    /// The next entry. Indexes have no gaps.
    Entry {
        /// The entry's id.
        id: LogId,
        /// The entry's payload.
        payload: Arc<dyn Payload>,
    },
    /// This member's vote.
    Vote(Vote),
    /// Everything up to here is committed.
    Committed(LogId),
    /// Deletes the entries after `after`. `None` deletes all entries.
    Truncate {
        /// The last index to keep.
        after: Option<u64>,
    },
    /// Discards the entries that a snapshot covers, so that their space can be reclaimed.
    Purge {
        /// The last entry to discard. It may be beyond the log's end if a leader sent the snapshot.
        upto: LogId,
    },
}

/// Called once, on the writer thread, when a job's records are durable or have failed.
pub type AppendCallback = Box<dyn FnOnce(io::Result<()>) + Send>;

/// One append: records that are written together, and their callback.
pub struct Job {
    /// The records, in order.
    pub records: Vec<Record>,
    /// The completion callback.
    pub done: AppendCallback,
}

impl fmt::Display for Vote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = if self.committed { "leads" } else { "voted for" };
        write!(f, "n{} {word} @{}", self.node, self.term)
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Record::Entry { id, .. } => write!(f, "Entry {id}"),
            Record::Vote(vote) => write!(f, "Vote {vote}"),
            Record::Committed(id) => write!(f, "Committed {id}"),
            Record::Truncate { after: Some(index) } => write!(f, "Truncate after={index}"),
            Record::Truncate { after: None } => write!(f, "Truncate all"),
            Record::Purge { upto } => write!(f, "Purge upto={upto}"),
        }
    }
}

impl fmt::Debug for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
