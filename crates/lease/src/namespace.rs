//! The state of each namespace: name index, limits, counters and history.
//!
//! A namespace exists while it has a record or non-default settings. Its id is internal: no outcome
//! or snapshot depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::error::broken;
use crate::history::{History, Item};
use crate::names::Names;
use crate::pool_index::Pools;
use crate::record::{Lease, NamespaceId, Slot};
use crate::{
    End, Holder, Instance, Key, NAMESPACES_MAX, Name, Namespace, NamespaceSettings, Seq, Token, Ttl,
};

#[derive(Debug)]
pub(crate) struct NamespaceState {
    pub(crate) namespace: Namespace,
    pub(crate) settings: NamespaceSettings,
    pub(crate) names: Names,
    pub(crate) history: History,
    /// Has exactly the ends of `history`.
    pub(crate) ended_claims: EndedClaims,
    /// Has exactly the records that give their pool a size.
    pub(crate) pools: Pools,
    /// The number of held keys.
    pub(crate) held: u64,
    /// The number of keys that are held, pinned or in a cooldown. `leases_max` limits it.
    pub(crate) leases: u64,
}

impl NamespaceState {
    /// The key of `lease`, which is in this namespace.
    pub(crate) fn key(&self, lease: &Lease) -> Key {
        Key { namespace: self.namespace.clone(), name: Name::unchecked(lease.name()) }
    }

    /// Adds an end to the history.
    pub(crate) fn push_end(&mut self, slot: Slot, end: Arc<End>, held: Option<Ttl>) {
        self.ended_claims.insert(slot, &end);
        self.history.push(slot, end, held);
    }

    /// Adds an end that may be older than others to the history.
    pub(crate) fn insert_end(&mut self, item: Item) {
        self.ended_claims.insert(item.slot, &item.end);
        self.history.insert(item);
    }

    /// Removes the ends of one record from the history.
    pub(crate) fn take_ends(&mut self, slot: Slot) -> Vec<Item> {
        let items = self.history.take(slot);
        for item in &items {
            self.ended_claims.remove(slot, &item.end);
        }
        items
    }

    /// Removes the oldest end from the history.
    pub(crate) fn pop_end(&mut self) -> Option<Item> {
        self.history.pop().inspect(|item| self.ended_claims.remove(item.slot, &item.end))
    }
}

#[derive(Debug, Default)]
pub(crate) struct Namespaces {
    by_name: BTreeMap<Namespace, NamespaceId>,
    spaces: Vec<Option<NamespaceState>>,
}

const _: () = assert!(NAMESPACES_MAX <= NamespaceId::MAX as usize);

impl Namespaces {
    pub(crate) fn len(&self) -> usize {
        self.by_name.len()
    }

    pub(crate) fn id(&self, namespace: &Namespace) -> Option<NamespaceId> {
        self.by_name.get(namespace).copied()
    }

    pub(crate) fn find(&self, namespace: &Namespace) -> Option<&NamespaceState> {
        self.spaces.get(self.id(namespace)? as usize)?.as_ref()
    }

    pub(crate) fn get(&self, id: NamespaceId) -> &NamespaceState {
        match self.spaces.get(id as usize) {
            Some(Some(space)) => space,
            _ => broken("a lease's namespace does not exist"),
        }
    }

    pub(crate) fn get_mut(&mut self, id: NamespaceId) -> &mut NamespaceState {
        match self.spaces.get_mut(id as usize) {
            Some(Some(space)) => space,
            _ => broken("a lease's namespace does not exist"),
        }
    }

    pub(crate) fn contains(&self, id: NamespaceId) -> bool {
        self.spaces.get(id as usize).is_some_and(Option::is_some)
    }

    /// Returns the namespace's id, and creates the namespace if necessary.
    pub(crate) fn get_or_create(
        &mut self,
        namespace: &Namespace,
        settings: NamespaceSettings,
    ) -> NamespaceId {
        if let Some(id) = self.id(namespace) {
            return id;
        }
        let at = self.spaces.iter().position(Option::is_none).unwrap_or(self.spaces.len());
        if at == self.spaces.len() {
            self.spaces.push(None);
        }
        self.spaces[at] = Some(NamespaceState {
            namespace: namespace.clone(),
            settings,
            names: Names::default(),
            history: History::default(),
            ended_claims: EndedClaims::default(),
            pools: Pools::default(),
            held: 0,
            leases: 0,
        });
        self.by_name.insert(namespace.clone(), at as NamespaceId);
        at as NamespaceId
    }

    /// Removes the namespace if it has no records and default settings.
    pub(crate) fn remove_if_unused(&mut self, id: NamespaceId) {
        let space = self.get(id);
        if space.names.is_empty() && space.settings == NamespaceSettings::default() {
            self.by_name.remove(&space.namespace.clone());
            self.spaces[id as usize] = None;
        }
    }

    /// The namespaces in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (NamespaceId, &NamespaceState)> {
        self.by_name.values().map(|id| (*id, self.get(*id)))
    }

    /// The namespaces from `first` on, in order.
    pub(crate) fn range(&self, first: Option<&Namespace>) -> impl Iterator<Item = &NamespaceState> {
        use std::ops::Bound::{Included, Unbounded};
        let start = first.map_or(Unbounded, Included);
        self.by_name.range::<Namespace, _>((start, Unbounded)).map(|(_, id)| self.get(*id))
    }
}

/// An index of a namespace's history by key and claimant. Snapshots do not store it.
#[derive(Debug, Default)]
pub(crate) struct EndedClaims(BTreeSet<Entry>);

/// The token keeps two ends with the same seq apart.
type Entry = (Slot, Instance, Holder, Seq, Token);

fn entry(slot: Slot, end: &End) -> Entry {
    (slot, end.instance, end.holder.clone(), end.seq, end.token)
}

impl EndedClaims {
    pub(crate) fn insert(&mut self, slot: Slot, end: &End) {
        self.0.insert(entry(slot, end));
    }

    pub(crate) fn remove(&mut self, slot: Slot, end: &End) {
        self.0.remove(&entry(slot, end));
    }

    /// Whether the index has exactly these ends.
    pub(crate) fn matches<'a>(&self, ends: impl Iterator<Item = (Slot, &'a End)>) -> bool {
        ends.map(|(slot, end)| entry(slot, end)).collect::<BTreeSet<_>>() == self.0
    }

    pub(crate) fn highest_seq(&self, slot: Slot, holder: &Holder, instance: Instance) -> Option<Seq> {
        let last = (slot, instance, holder.clone(), Seq(u64::MAX), Token::from_u64(u64::MAX));
        let found = self.0.range(..=last).next_back()?;
        (found.0 == slot && found.1 == instance && found.2 == *holder).then_some(found.3)
    }
}
