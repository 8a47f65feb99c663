//! Applies transactions to the table, and ties keys to grants.

use std::sync::Arc;

use crate::keys::{Entry, KeyChange, KeyError, Txn, evaluate};
use crate::record::{Lease, Slot};
use crate::table::BatchState;
use crate::tokens::TokenState;
use crate::{KEYS_SINCE, KEYSPACES_MAX, Namespace, Outcome, RECLAIM_SINCE, Refusal, Table, Time, Token};

impl Table {
    /// Ends the overdue grants that `txn` names, and then evaluates it.
    pub(crate) fn apply_txn(&mut self, txn: &Txn, step: &mut BatchState) -> Outcome {
        for token in txn.tokens() {
            if let Some(slot) = self.live_slot(*token) {
                self.settle(slot, step);
            }
            if let Some(slot) = step.maybe_unused.take() {
                self.collect_garbage(slot);
            }
        }
        match self.changes_of(self.now, txn) {
            Ok(changes) => {
                self.keys.commit(txn.namespace(), changes, &mut step.applied.changed_keys);
                Outcome::Written { revision: self.keys.get(txn.namespace()).revision }
            }
            Err(refusal) => Outcome::Refused(refusal),
        }
    }

    /// The dry run. It refuses nothing if a named grant is overdue, because the end of that grant
    /// deletes keys, and only a log entry can do that.
    pub(crate) fn validate_txn(&self, now: Time, txn: &Txn) -> Result<(), Refusal> {
        let mut slots = txn.tokens().iter().filter_map(|token| self.live_slot(*token));
        if slots.any(|slot| self.lease(slot).is_over(now)) {
            return Ok(());
        }
        self.changes_of(now, txn).map(|_| ())
    }

    fn changes_of(&self, now: Time, txn: &Txn) -> Result<Vec<KeyChange>, Refusal> {
        let (namespace, space) = (txn.namespace(), self.keys.get(txn.namespace()));
        let takes_keys = |token| self.live_in(namespace, token).is_some_and(|it| it.revoked().is_none());
        let changes = evaluate::changes(space, txn.branch(), &takes_keys).map_err(Refusal::Keys)?;
        if changes.iter().any(binds_key) {
            self.validate_not_paused(now)?;
        }
        if changes.is_empty() {
            Err(Refusal::Unchanged { revision: space.revision })
        } else if self.keys.has_room_for(namespace) && self.has_room_for_keys(space, &changes) {
            Ok(changes)
        } else {
            Err(Refusal::Keys(KeyError::Full))
        }
    }

    fn live_slot(&self, token: Token) -> Option<Slot> {
        self.tokens.get(token).filter(|(_, state)| *state == TokenState::Live).map(|(slot, _)| slot)
    }

    /// The record of `token`, if that is a live grant in `namespace`.
    fn live_in(&self, namespace: &Namespace, token: Token) -> Option<&Lease> {
        let lease = self.lease(self.live_slot(token)?);
        (self.spaces.get(lease.space).namespace == *namespace).then_some(lease)
    }

    /// Whether any key ends with the grant of `slot`.
    pub(crate) fn has_keys(&self, slot: Slot) -> bool {
        let lease = self.lease(slot);
        let space = self.keys.get(&self.spaces.get(lease.space).namespace);
        lease.grant.as_ref().is_some_and(|grant| space.keys_of(grant.token).next().is_some())
    }

    /// Sets the first floor, once the cluster version allows keys.
    pub(crate) fn enable_keys(&mut self) {
        if self.settings.cluster_version >= KEYS_SINCE && self.keys.floor() == 0 {
            self.keys.raise_floor(self.next_token.epoch());
        }
    }

    /// Checks the invariants of the keys. The error describes the first violation.
    pub(crate) fn check_keys(&self) -> Result<(), String> {
        let (floor, count) = (self.keys.floor(), self.keys.spaces.len());
        let is_enabled = self.settings.cluster_version >= KEYS_SINCE;
        if is_enabled != (floor > 0) || count > if is_enabled { KEYSPACES_MAX } else { 0 } {
            return Err(format!("{count} keyspaces and the floor {floor} do not fit the cluster version"));
        }
        let start = self.keys.start();
        if start != floor && self.settings.cluster_version < RECLAIM_SINCE {
            return Err(format!("new keyspaces start at {start}, although none can have been reclaimed"));
        }
        for (namespace, space) in &self.keys.spaces {
            space
                .check(floor, start, self.has_reserves())
                .map_err(|fault| format!("the keyspace {namespace} {fault}"))?;
            let mut leases = space.entries.values().filter_map(|entry| entry.lease);
            if let Some(lease) = leases.find(|lease| self.live_in(namespace, lease.token).is_none()) {
                return Err(format!("a key in {namespace} has outlived the grant {}", lease.token));
            }
        }
        Ok(())
    }
}

/// Whether the change gives a key to a lease that did not have it, which is how etcd's clients lock.
fn binds_key(change: &KeyChange) -> bool {
    let token = |entry: &Option<Arc<Entry>>| Some(entry.as_ref()?.lease?.token);
    token(&change.after).is_some_and(|after| token(&change.before) != Some(after))
}
