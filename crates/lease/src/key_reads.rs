//! Reads keys and etcd's leases from the table.

use std::ops::Bound::Included;

use crate::keys::leases::{PREFIX, is_marked};
use crate::keys::{Decided, KeyError, KeyspaceView, Txn, TxnResponse, evaluate, lease_id, lease_name};
use crate::{GrantView, Key, Namespace, Table};

impl Table {
    /// The keyspace of `namespace`. It is empty if it has had no write.
    pub fn keyspace(&self, namespace: &Namespace) -> KeyspaceView<'_> {
        KeyspaceView { space: self.keys.get(namespace), floor: self.keys.floor() }
    }

    /// The keyspaces that have had a write, in order.
    pub fn keyspaces(&self) -> impl Iterator<Item = (&Namespace, KeyspaceView<'_>)> {
        self.keys.spaces.keys().map(|namespace| (namespace, self.keyspace(namespace)))
    }

    /// The response to a transaction that does not write, in the newest state.
    ///
    /// # Errors
    /// It names a revision that cannot be read, or visits too many keys.
    pub fn read_keys(&self, txn: &Txn) -> Result<TxnResponse, KeyError> {
        self.txn_response(txn, Decided::Unchanged(self.keys.get(txn.namespace()).revision))
    }

    /// The response to a transaction that the table has decided. It is evaluated again, in the state
    /// that the decision saw.
    ///
    /// # Errors
    /// That state is not applied here yet, or has left the history. Or the ranges visit too many keys.
    pub fn txn_response(&self, txn: &Txn, decided: Decided) -> Result<TxnResponse, KeyError> {
        let space = self.keys.get(txn.namespace());
        let seen = match decided {
            _ if decided.revision() > space.revision => return Err(KeyError::FutureRevision),
            _ if decided.revision() < space.first => return Err(KeyError::Compacted),
            Decided::Written(revision) => revision - 1,
            Decided::Unchanged(revision) => revision,
        };
        let mut response = evaluate::response(space, txn.branch(), seen)?;
        crate::planted!(HeaderOfBatch => response.revision = space.revision);
        Ok(response)
    }

    /// The grant of the etcd lease `id`. It may be ending or overdue.
    pub fn etcd_lease(&self, namespace: &Namespace, id: i64) -> Option<GrantView> {
        let slot = self.slot(&Key { namespace: namespace.clone(), name: lease_name(id) })?;
        self.lease(slot).grant_view().filter(|grant| is_marked(grant.instance))
    }

    /// The ids of the etcd leases in `namespace`, in the order of their names.
    pub fn etcd_leases(&self, namespace: &Namespace) -> Vec<i64> {
        let Some(space) = self.spaces.find(namespace) else { return Vec::new() };
        let leases = space.names.from(Included(PREFIX), &self.slab).map(|slot| self.lease(slot));
        leases
            .take_while(|lease| lease.name().starts_with(PREFIX))
            .filter(|lease| lease.grant.as_ref().is_some_and(|grant| is_marked(grant.instance)))
            .filter_map(|lease| lease_id(lease.name()))
            .collect()
    }
}
