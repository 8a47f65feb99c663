//! Provides the state for a backup. It is frozen after a read barrier, off the replica's thread.

use std::sync::Arc;

use api::wire::{ChangeNamespaces, NamespaceChange, Problem};
use lease::{DEADLINE_DEFAULT, Ttl};
use replica::{FrozenState, Read, Unavailable};
use tokio::sync::oneshot;

use crate::connection_limit::Permit;
use crate::metrics::BackupState;
use crate::service::replies::unavailable;
use crate::service::{Service, stopping, unanswered};
use crate::tls::Fingerprint;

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

    /// Whether the local state has [`BackupState::MARKER`].
    pub(crate) fn expects_backups(&self) -> bool {
        let mut is_set = false;
        self.backend
            .peek(&mut |table, _| is_set = table.settings().namespaces.contains_key(BackupState::MARKER));
        is_set
    }

    /// Changes whenever a bearer token is created, revoked or forgotten. It covers no secret.
    pub(crate) fn digest_of_tokens(&self) -> String {
        let mut tokens = Arc::default();
        self.backend.peek(&mut |table, _| tokens = Arc::clone(&table.settings().credentials));
        let states: Vec<_> = tokens.iter().map(|(id, token)| format!("{id} {}", token.revoked)).collect();
        Fingerprint::of(states.join("\n").as_bytes()).to_string()
    }

    /// Tries once to set [`BackupState::MARKER`].
    pub(crate) async fn set_backup_marker(&self) {
        let namespace = BackupState::MARKER.to_owned();
        let change = Some(NamespaceChange { namespace, leases_max: Some(0), ..NamespaceChange::default() });
        let (sender, done) = oneshot::channel();
        self.namespaces(None, ChangeNamespaces { change, deadline_ms: None }, sender);
        drop(done.await);
    }

    /// Freezes the local state. Call [`Service::barrier`] first to ensure that it is current.
    pub(crate) fn freeze(&self) -> FrozenState {
        self.backend.freeze()
    }
}
