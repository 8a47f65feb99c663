//! The reference model's rules of cluster version 7: transactions, and keys that end with a grant.
//! Its runs are too short to fill a keyspace.

use lease::keys::*;
use lease::*;

use super::Twin;
use super::keyspace::{Keyspace, Map};

impl Twin {
    /// Calls `look` on the keyspace of `namespace`, which may have had no write.
    pub(crate) fn with_keyspace<T>(&self, namespace: &Namespace, look: impl FnOnce(&Keyspace) -> T) -> T {
        look(self.keyspaces.get(namespace).unwrap_or(&Keyspace::new(self.start(), Map::new())))
    }

    /// The keys that end with the grant.
    pub(crate) fn keys_of(&self, namespace: &Namespace, token: Token) -> Vec<Bytes> {
        let entries = self.keyspaces.get(namespace).into_iter().flat_map(|space| space.newest().values());
        let leased = entries.filter(|entry| entry.lease.is_some_and(|lease| lease.token == token));
        leased.map(|entry| entry.key.clone()).collect()
    }

    pub(super) fn txn(&mut self, txn: &Txn) -> Result<Outcome, Refusal> {
        self.require(7)?;
        for token in named_tokens(txn.branch()) {
            if let Some((key, _)) = self.grant_of(token) {
                self.touch(&key.clone());
            }
        }
        let namespace = txn.namespace();
        let takes_keys = |token| {
            self.grant_of(token)
                .is_some_and(|(key, grant)| key.namespace == *namespace && grant.ending.is_none())
        };
        let (revision, evaluated) =
            self.with_keyspace(namespace, |space| (space.revision(), space.evaluate(txn, &takes_keys)));
        let (response, changes) = match evaluated {
            Ok((response, changes)) => (Ok(response), changes),
            // A range fails only in the response.
            Err(error @ (KeyError::Compacted | KeyError::FutureRevision)) => (Err(error), Vec::new()),
            Err(error) => return Err(Refusal::Keys(error)),
        };
        let lease = |entry: Option<&Entry>| entry.and_then(|entry| entry.lease).map(|lease| lease.token);
        let locks =
            |it: &KeyChange| ![None, lease(it.before.as_deref())].contains(&lease(it.after.as_deref()));
        if changes.iter().any(locks) {
            self.not_paused()?;
        }
        self.responses.push(response);
        if changes.is_empty() {
            return Err(Refusal::Unchanged { revision });
        }
        self.commit(namespace, changes);
        Ok(Outcome::Written { revision: revision + 1 })
    }

    /// The lease and the grant of `token`, unless that grant has ended.
    pub(crate) fn grant_of(&self, token: Token) -> Option<(&Key, &GrantView)> {
        let mut grants = self.leases.iter().filter_map(|(key, lease)| Some((key, lease.grant.as_ref()?)));
        grants.find(|(_, grant)| grant.token == token)
    }

    pub(super) fn delete_keys(&mut self, namespace: &Namespace, token: Token) {
        let keys = self.keys_of(namespace, token);
        if keys.is_empty() {
            return;
        }
        let space = &self.keyspaces[namespace];
        let deletion = |key: Bytes| {
            let before = Some(space.newest()[&key].clone());
            KeyChange { revision: space.revision() + 1, key, before, after: None }
        };
        let changes = keys.into_iter().map(deletion).collect();
        self.commit(namespace, changes);
    }

    fn commit(&mut self, namespace: &Namespace, changes: Vec<KeyChange>) {
        let empty = Keyspace::new(self.start(), Map::new());
        let space = self.keyspaces.entry(namespace.clone()).or_insert(empty);
        let mut state = space.newest().clone();
        for change in changes {
            state.remove(&change.key);
            state.extend(change.after.clone().map(|entry| (change.key.clone(), entry)));
            self.last.changed_keys.push((namespace.clone(), change.clone()));
            space.changes.push(change);
        }
        space.states.push(state);
    }

    /// Sets the first floor, once the cluster version supports keys.
    pub(super) fn enable_keys(&mut self) {
        if self.floor == 0 && self.require(7).is_ok() {
            self.floor = self.floor_of_epoch().max(1);
        }
    }

    /// Continues every keyspace after a gap, and without a history.
    pub(super) fn raise_floor(&mut self) {
        if self.floor == 0 {
            return;
        }
        let newest = self.keyspaces.values().map(Keyspace::revision).fold(self.start(), i64::max);
        self.floor = self.floor_of_epoch().max(newest + 2);
        let restarted = |(namespace, space): (&Namespace, &Keyspace)| {
            (namespace.clone(), Keyspace::new(self.floor, space.newest().clone()))
        };
        self.keyspaces = self.keyspaces.iter().map(restarted).collect();
    }

    fn floor_of_epoch(&self) -> i64 {
        (self.next_token >> 32 << 22) as i64
    }

    /// A restore lets a grant with keys last for its whole ttl, and no longer.
    pub(super) fn revoke_restored(&mut self, key: &Key) {
        let why = Reason::parse("restored from a backup").unwrap();
        let lease = self.leases.get_mut(key).unwrap();
        let grant = lease.grant.as_mut().unwrap();
        grant.deadline = grant.deadline.max(self.now.after(grant.ttl));
        (lease.heir, grant.heir, grant.ending) = (None, None, Some(why.clone()));
        let token = grant.token;
        self.event(EventKind::Ending { key: key.clone(), token, why, heir: None });
    }
}

/// The grants that the puts of all branches name.
pub(crate) fn named_tokens(branch: &Branch) -> Vec<Token> {
    let tokens = |operation: &Operation| match operation {
        Operation::Put { lease: PutLease::Grant(lease), .. } => vec![lease.token],
        Operation::Branch(nested) => named_tokens(nested),
        _ => Vec::new(),
    };
    branch.success.iter().chain(&branch.failure).flat_map(tokens).collect()
}
