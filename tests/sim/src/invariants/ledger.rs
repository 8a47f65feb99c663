//! Tracks the state of each grant from committed entries, for use by the invariants.

use std::collections::{BTreeMap, BTreeSet};

use lease::batches::Command;
use lease::{EventKind, Outcome, RevokeWhen, Table, Time, Token};

use super::CommittedEntry;

#[derive(Default)]
pub(crate) struct Ledger {
    /// The deadline of each current grant, on the lease clock.
    pub(crate) deadlines: BTreeMap<Token, Time>,
    /// Unconfirmed grants, ordered by deadline.
    pub(crate) unconfirmed: BTreeSet<(Time, Token)>,
    /// Grants revoked with effect at their deadline.
    pub(crate) ending: BTreeSet<Token>,
    /// Grants revoked with immediate effect, or lost in a failover of the database.
    pub(crate) cut: BTreeSet<Token>,
}

impl Ledger {
    pub(crate) fn committed(&mut self, entry: &CommittedEntry<'_>) {
        for event in &entry.applied.events {
            match &event.what {
                EventKind::Granted { token, .. } | EventKind::Confirmed { token, .. } => {
                    self.refresh(entry.table, *token)
                }
                EventKind::Ended { end, .. } => self.forget(end.token),
                _ => {}
            }
        }
        entry.moved().for_each(|token| self.refresh(entry.table, token));
    }

    /// Records revokes. Call it before checking ends, because a grant can be revoked and end in the
    /// same entry.
    pub(crate) fn note_ending(&mut self, entry: &CommittedEntry<'_>) {
        for (request, outcome) in entry.outcomes() {
            if let (Command::Revoke { token, when: RevokeWhen::AtDeadline, .. }, Outcome::Ending { .. }) =
                (&request.command, outcome)
            {
                self.ending.insert(*token);
            }
        }
    }

    pub(super) fn refresh(&mut self, table: &Table, token: Token) {
        self.forget(token);
        if let Some((_, grant)) = table.grant(token) {
            self.deadlines.insert(token, grant.deadline);
            if !grant.confirmed {
                self.unconfirmed.insert((grant.deadline, token));
            }
        }
    }

    fn forget(&mut self, token: Token) {
        if let Some(deadline) = self.deadlines.remove(&token) {
            self.unconfirmed.remove(&(deadline, token));
        }
    }
}
