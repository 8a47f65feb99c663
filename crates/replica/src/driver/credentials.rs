//! Keeps the commands of a revoked credential out of the log.
//!
//! A member authenticates its clients against its own applied state, which can be a minute old if
//! the member cannot follow the log. Each request therefore carries the id of its credential, and
//! the leader checks that id again.
//!
//! The leader guarantees that no such request is ordered after the revocation:
//! * A revocation is the last command of its batch.
//! * No batch is sealed, and no membership change begins, while that batch is in flight.
//! * Waiters and commands are checked against the applied table just before a batch is sealed.

use lease::batches::Command;
use lease::{Change, CredentialId, Table};

use super::Driver;
use crate::batching::batch::{PendingCommand, SealedBatch};
use crate::engine::Engine;
use crate::queue::Absence;
use crate::response::{Answer, send_all};
use crate::shared::State;

impl<E: Engine> Driver<E> {
    /// Whether this leader's applied table has every revocation that it has proposed or inherited.
    pub(super) fn knows_all_revocations(&self) -> bool {
        self.role.is_active_leader() && !self.proposed.has_revocation()
    }

    /// Answers all acquires with an invalid credential, once for each change of the settings.
    pub(super) fn dismiss_revoked_waiters(&mut self) {
        let Some(leader) = self.role.active_leader_mut() else { return };
        let mut state = self.shared.state();
        let at = state.reading();
        let State { table, queue, .. } = &mut *state;
        let version = table.settings().version;
        if leader.waiters_checked_at.replace(version) == Some(version) {
            return;
        }
        let due = queue.dismiss_by_credential(|id| is_revoked(table, Some(id)), at, self.shared.clock.now());
        drop(state);
        send_all(due);
    }

    /// Answers the new acquire `id` if this member leads and the credential is invalid. Acquires
    /// that arrive before the lease clock starts are left to [`Driver::dismiss_revoked_waiters`].
    pub(super) fn dismiss_if_revoked(&mut self, id: u64) {
        let mut state = self.shared.state();
        if self.role.is_active_leader() && is_revoked(&state.table, state.queue.credential(id)) {
            state.queue.keep_place(id, Absence::Skipped, self.shared.clock.now());
            let due = state.queue.take(id).map(|reply| (reply, Answer::Unauthenticated));
            drop(state);
            send_all(due);
        }
    }

    /// Removes the commands with an invalid credential from `sealed`, and moves its revocations to
    /// the end. Returns whether it has any revocation.
    pub(super) fn enforce_revocations(&mut self, sealed: &mut SealedBatch) -> bool {
        let state = self.shared.state();
        let is_denied = |pending: &mut PendingCommand| is_revoked(&state.table, pending.credential);
        let denied: Vec<_> = sealed.pending.extract_if(.., is_denied).collect();
        drop(state);
        let has_revocation = sealed.pending.iter().any(revokes);
        if has_revocation || !denied.is_empty() {
            sealed.pending.sort_by_key(revokes);
            sealed.batch.requests = sealed.pending.iter().map(|pending| pending.request.clone()).collect();
        }
        self.answer_all(denied, &Answer::Unauthenticated);
        has_revocation
    }
}

/// Whether `credential` was revoked or deleted. Each member checks the expiry by its own clock.
pub(super) fn is_revoked(table: &Table, credential: Option<CredentialId>) -> bool {
    credential.is_some_and(|id| table.settings().credentials.get(&id).is_none_or(|it| it.revoked))
}

fn revokes(pending: &PendingCommand) -> bool {
    let Command::Set { changes, .. } = &pending.request.command else { return false };
    changes
        .iter()
        .any(|change| matches!(change, Change::Credential(_, it) if it.as_ref().is_none_or(|it| it.revoked)))
}
