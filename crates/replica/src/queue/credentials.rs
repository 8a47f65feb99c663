//! The credentials of acquires, by which the leader ends those of a revoked client.

use lease::CredentialId;

use super::lease_queue::Absence;
use super::{DueAnswer, Queue};
use crate::clock::Mono;
use crate::response::{Answer, Reading};

impl Queue {
    /// Records the credential of the new acquire `id`.
    pub(crate) fn set_credential(&mut self, id: u64, credential: Option<CredentialId>) {
        if let Some(acquire) = self.acquires.get_mut(&id) {
            acquire.credential = credential;
        }
    }

    /// The credential of acquire `id`, until it is answered.
    pub(crate) fn credential(&self, id: u64) -> Option<CredentialId> {
        self.acquires.get(&id)?.credential
    }

    /// Removes and answers the acquires whose credential `is_revoked`. They keep their places for a
    /// while, because their clients may return with a new token.
    pub(crate) fn dismiss_by_credential(
        &mut self,
        is_revoked: impl Fn(CredentialId) -> bool,
        at: Reading,
        now: Mono,
    ) -> Vec<DueAnswer> {
        let revoked = self.acquires.iter().filter(|(_, acquire)| acquire.credential.is_some_and(&is_revoked));
        let ids: Vec<u64> = revoked.map(|(id, _)| *id).collect();
        for id in &ids {
            self.keep_place(*id, Absence::Skipped, now);
        }
        ids.into_iter().filter_map(|id| self.answer(id, Answer::Unauthenticated, at)).collect()
    }
}
