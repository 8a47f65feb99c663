//! Records this member's contact with the leader and the voters.
//!
//! ```text
//!   signal            source                                   used for
//!   leader heard      heartbeats and entries from the leader   `behind`
//!   quorum contact    the leader, or on the leader a quorum    the age of a stale read
//!   connectivity      probes to and from the voters            `unanswered`, cut off
//! ```

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use lease::Ttl;

use super::Shared;
use crate::clock::Mono;
use crate::membership::contact::{Contact, Round};
use crate::status::Age;

#[derive(Default)]
pub(super) struct Liveness {
    /// The newest term in which a leader was heard, and the time of its last message.
    heard: Mutex<Option<(u64, Mono)>>,
    /// The last quorum contact, as of the driver's last step.
    quorum_contact: Mutex<Option<Mono>>,
    /// The probes and connections received in the current round.
    round: Mutex<Round>,
    /// The connectivity after the last round.
    contact: Mutex<Contact>,
}

impl Shared {
    /// Records entries or a heartbeat from the leader of `term`.
    pub(crate) fn hear_leader(&self, term: u64) {
        let now = self.clock.now();
        let mut heard = self.liveness.heard.lock().unwrap_or_else(PoisonError::into_inner);
        if heard.is_none_or(|(newest, _)| newest <= term) {
            *heard = Some((term, now));
        }
    }

    /// How long ago a leader of the newest term was heard.
    pub(crate) fn leader_heard_ago(&self) -> Option<Ttl> {
        let heard = *self.liveness.heard.lock().unwrap_or_else(PoisonError::into_inner);
        heard.map(|(_, at)| self.clock.now().since(at))
    }

    /// Records a contact with a quorum.
    pub(crate) fn note_quorum_contact(&self, at: Mono) {
        let mut quorum_contact = self.liveness.quorum_contact.lock().unwrap_or_else(PoisonError::into_inner);
        *quorum_contact = (*quorum_contact).max(Some(at));
    }

    pub(crate) fn age(&self) -> Age {
        let member = self.status.lock().unwrap_or_else(PoisonError::into_inner).member;
        let quorum_contact = *self.liveness.quorum_contact.lock().unwrap_or_else(PoisonError::into_inner);
        let looked = quorum_contact.map(|at| self.clock.now().since(at));
        // An idle driver steps only once a second, so a heartbeat may be more recent.
        let heard_ago = [looked, self.leader_heard_ago()].into_iter().flatten().min();
        Age { member, heard_ago }
    }

    fn round(&self) -> MutexGuard<'_, Round> {
        self.liveness.round.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn contact(&self) -> MutexGuard<'_, Contact> {
        self.liveness.contact.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a probe from another member.
    pub(crate) fn note_probe(&self, caller: u64) {
        self.round().probed.insert(caller);
    }

    /// Records a new connection from another member.
    pub(crate) fn note_connected(&self, caller: u64) {
        self.round().connected.insert(caller);
    }

    /// Returns the observations of the current round, and starts the next.
    pub(crate) fn end_round(&self, answered: BTreeSet<u64>) -> Round {
        Round { answered, ..std::mem::take(&mut *self.round()) }
    }

    /// Stores the connectivity, and wakes the driver if it has changed.
    pub(crate) fn set_contact(&self, contact: Contact) {
        let before = std::mem::replace(&mut *self.contact(), contact.clone());
        if before != contact {
            tracing::info!(silent = ?contact.silent, is_cut_off = contact.is_cut_off, "contact with the members");
            self.poke();
        }
    }

    /// Whether `voter` has answered no probe for `SILENT_ROUNDS` rounds.
    pub(crate) fn is_silent(&self, voter: u64) -> bool {
        self.contact().silent.contains(&voter)
    }

    /// Whether no quorum answers this member.
    pub(crate) fn lacks_quorum(&self) -> bool {
        self.contact().lacks_quorum
    }

    /// Whether this member is partitioned from a quorum of the others, in either direction.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.contact().is_cut_off
    }
}
