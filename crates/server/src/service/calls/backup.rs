//! Provides the state for a backup. It is frozen after a read barrier, off the replica's thread.

use std::sync::Arc;

use api::wire::Problem;
use lease::{DEADLINE_DEFAULT, Ttl};
use replica::{FrozenState, Read, Unavailable};
use tokio::sync::oneshot;

use crate::connection_limit::Permit;
use crate::service::replies::unavailable;
use crate::service::{Service, stopping, unanswered};

/// Maximum concurrent backups. Each backup keeps a frozen copy of the whole table in memory, while
/// the live table continues to change.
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
            unavailable::unavailable(why, rand::random())
        })
    }

    /// A read barrier: waits until the local state includes everything acknowledged before this
    /// call.
    ///
    /// # Errors
    /// This member cannot serve linearizable reads now.
    pub(crate) async fn barrier(&self) -> Result<(), Problem> {
        let (sender, passed) = oneshot::channel();
        self.backend.read(Read {
            stale: false,
            deadline: DEADLINE_DEFAULT,
            reply: Box::new(move |table| _ = sender.send(table.map(|_| ()))),
        });
        passed
            .await
            .map_err(|_| unanswered(false))?
            .map_err(|why| unavailable::unavailable(why, rand::random()))
    }

    /// Freezes the local state. Call [`Service::barrier`] first to ensure that it is current.
    pub(crate) fn freeze(&self) -> FrozenState {
        self.backend.freeze()
    }
}
