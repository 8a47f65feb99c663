//! The results of a transaction.

use std::sync::Arc;

use super::entry::Entry;

/// What the table decided about a transaction that it did not refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decided {
    /// Its changes have this revision.
    Written(i64),
    /// It changed nothing in the keyspace of this revision.
    Unchanged(i64),
}

impl Decided {
    /// The keyspace's revision directly after the transaction.
    pub fn revision(self) -> i64 {
        match self {
            Decided::Written(revision) | Decided::Unchanged(revision) => revision,
        }
    }
}

/// The response to a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TxnResponse {
    /// The keyspace's revision directly after the transaction, never a later one. Clients take it
    /// for the revision of the keys that they have put.
    pub revision: i64,
    /// The responses.
    pub branch: BranchResponse,
}

/// The responses of the operations that ran.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BranchResponse {
    /// Whether all compares held.
    pub succeeded: bool,
    /// One response for each operation of that side.
    pub responses: Vec<Response>,
}

/// The response to one operation. Each `revision` is that of the keyspace after the operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The response to a range.
    Range {
        /// The keyspace's revision.
        revision: i64,
        /// All entries in the range, by key.
        entries: Vec<Arc<Entry>>,
    },
    /// The response to a put.
    Put {
        /// The keyspace's revision.
        revision: i64,
        /// The entry that it replaced.
        before: Option<Arc<Entry>>,
    },
    /// The response to a delete.
    Delete {
        /// The keyspace's revision.
        revision: i64,
        /// The deleted entries, by key.
        before: Vec<Arc<Entry>>,
    },
    /// The response to a nested transaction.
    Branch(BranchResponse),
}

/// Why a transaction cannot run in the current state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyError {
    /// A put names a grant that is not live, is ending, or is in another namespace.
    LeaseNotFound,
    /// A put would keep the value or the lease of a key that does not exist.
    KeyNotFound,
    /// The keyspace would grow past its limit of keys or bytes, or no further keyspace is allowed.
    Full,
    /// The transaction visits more than [`KEY_VISITS_MAX`](crate::KEY_VISITS_MAX) keys.
    TooManyVisits,
    /// The history no longer reaches back to the revision.
    Compacted,
    /// The revision does not exist yet.
    FutureRevision,
}

impl KeyError {
    /// Every error. Its position is its number in an encoded outcome.
    pub const KNOWN: [KeyError; 6] = [
        KeyError::LeaseNotFound,
        KeyError::KeyNotFound,
        KeyError::Full,
        KeyError::TooManyVisits,
        KeyError::Compacted,
        KeyError::FutureRevision,
    ];
}
