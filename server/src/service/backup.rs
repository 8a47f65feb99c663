//! Provides the state for a backup. It is frozen after a read barrier, off the replica's thread.

use std::sync::Arc;

use api::Problem;
use lease::{DEADLINE_DEFAULT, Ttl};
use replica::{FrozenState, Read, Unavailable};

use super::{Service, responses, stopping};
use crate::admission::Permit;

/// Maximum concurrent backups. Each keeps a whole table in memory, in addition to later changes.
pub(crate) const BACKUPS_MAX: usize = 1;

impl Service {
    /// Takes a backup permit.
    ///
    /// # Errors
    /// `overloaded` with a retry time, or `stopping`.
    pub(crate) fn enter_backup(&self) -> Result<Arc<Permit>, Problem> {
        if self.is_stopping() {
            return Err(stopping());
        }
        self.backups.enter().ok_or_else(|| {
            let why = Unavailable::Overloaded { retry_after: Ttl::from_millis(5_000) };
            responses::unavailable(why, rand::random())
        })
    }

    /// A read barrier. Calls back once the local state includes everything acknowledged before this
    /// call, or with the reason for failure.
    pub(crate) fn barrier(&self, sink: impl FnOnce(Result<(), Unavailable>) + Send + 'static) {
        self.backend.read(Read {
            stale: false,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| sink(table.map(|_| ()))),
        });
    }

    /// Freezes the local state. Call [`Service::barrier`] first to ensure that it is current.
    pub(crate) fn freeze(&self) -> FrozenState {
        self.backend.freeze()
    }

    /// The error for a backup that failed at its read barrier.
    pub(crate) fn backup_unavailable(why: Unavailable) -> Problem {
        responses::unavailable(why, rand::random())
    }
}
