//! Takes a backup of a running member: freezes its state at one applied entry, and streams it in
//! the snapshot format.

use std::fmt;

use lease::{FrozenTable, Table};

use super::write::pieces;
use super::{Head, Owner};
use crate::Handle;
use crate::response::Reading;

/// The whole state at one applied entry. Drop it soon: while it exists, the table copies each page
/// that it changes.
pub struct FrozenState {
    head: Head,
    table: FrozenTable,
    reading: Reading,
}

impl Handle {
    /// Freezes this member's local state. Takes microseconds with few leases, and about a
    /// millisecond with a million.
    ///
    /// To include all acknowledged writes, call [`Handle::read`] first. Its read barrier also
    /// covers this call.
    pub fn freeze(&self) -> FrozenState {
        let state = self.shared.state();
        FrozenState { head: Head::of(&state), table: state.table.freeze(), reading: state.reading() }
    }
}

impl FrozenState {
    /// Freezes a table without a log, for tests.
    #[doc(hidden)]
    pub fn of(table: &Table) -> FrozenState {
        let reading = Reading { revision: table.revision(), now: table.now() };
        FrozenState { head: Head::default(), table: table.freeze(), reading }
    }

    /// The state's revision and lease time.
    pub fn reading(&self) -> Reading {
        self.reading
    }

    /// Passes the backup's bytes to `take`, in lazily encoded pieces of at most a few hundred KiB.
    /// The header names `cluster` and `member`.
    ///
    /// # Errors
    /// Stops at the first error from `take`, and returns it.
    pub fn encode<E>(
        &self,
        cluster: u128,
        member: u64,
        mut take: impl FnMut(Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        pieces(Owner { cluster, member }, &self.head, &self.table).try_for_each(&mut take)
    }
}

impl fmt::Debug for FrozenState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FrozenState at revision {}", self.reading.revision.0)
    }
}
