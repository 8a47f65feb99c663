//! Reads that may visit every record.
//!
//! A long list or count runs on a copy-on-write view, so that the table is not locked meanwhile. It
//! still shows the state of one revision.

use std::sync::Arc;

use crate::record::Lease;
use crate::slab::{Page, walk};
use crate::{End, EndReason, Key, LeaseView, Namespace, Table};

/// An immutable view of a table's records.
#[derive(Debug)]
pub struct Records {
    pages: Vec<Arc<Page>>,
    /// The name of each namespace, by id.
    namespaces: Vec<Option<Namespace>>,
}

/// One record of a view: a lease that is in use, or in the history.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    namespace: &'a Namespace,
    lease: &'a Lease,
}

/// The texts of one record.
#[derive(Clone, Copy, Debug)]
pub struct StoredTexts<'a> {
    /// The namespace of its key.
    pub namespace: &'a Namespace,
    /// The name of its key.
    pub name: &'a str,
    /// The holder of its grant, or empty.
    pub holder: &'a str,
}

impl<'a> StoredTexts<'a> {
    fn of(namespace: &'a Namespace, lease: &'a Lease) -> StoredTexts<'a> {
        StoredTexts { namespace, name: lease.name(), holder: lease.holder() }
    }
}

impl<'a> Record<'a> {
    /// Its key and holder.
    #[inline]
    pub fn texts(self) -> StoredTexts<'a> {
        StoredTexts::of(self.namespace, self.lease)
    }

    /// Its holder, its successor, the holder that its cooldown admits, and the owners of its pins.
    pub fn parties(self) -> impl Iterator<Item = &'a str> {
        let lease = self.lease;
        let heir = lease.revoked().and_then(|revoked| revoked.successor_name());
        let admitted = lease.cooldown().and_then(|cooldown| cooldown.admitted.as_ref());
        let holder = lease.grant.as_ref().map(|_| lease.holder());
        let others = heir.into_iter().chain(admitted).map(|holder| holder.as_str());
        holder.into_iter().chain(others).chain(lease.pins().iter().map(|(entity, _)| entity.as_str()))
    }

    /// Whether it is held, pinned or in a cooldown.
    pub fn is_in_use(self) -> bool {
        self.lease.counts()
    }

    /// Whether it has a grant.
    #[inline]
    pub fn is_held(self) -> bool {
        self.lease.grant.is_some()
    }

    /// Whether it has a pin.
    pub fn is_pinned(self) -> bool {
        !self.lease.pins().is_empty()
    }

    /// If it is in a cooldown, why the preceding grant ended.
    pub fn cooldown_cause(self) -> Option<&'a EndReason> {
        self.lease.cooldown().map(|cooldown| &cooldown.why)
    }

    /// How its last grant ended.
    pub fn last_end(self) -> Option<&'a End> {
        self.lease.last_end().map(|end| &**end)
    }

    /// Copies it.
    pub fn view(self) -> LeaseView {
        self.lease.view(self.namespace)
    }
}

impl Table {
    /// Takes a view of the records. It costs one pointer for 32 of them.
    pub fn records(&self) -> Records {
        let mut namespaces = Vec::new();
        for (id, space) in self.spaces.iter() {
            namespaces.resize(namespaces.len().max(id as usize + 1), None);
            namespaces[id as usize] = Some(space.namespace.clone());
        }
        Records { pages: self.slab.share(), namespaces }
    }
}

impl Records {
    fn iter(&self) -> impl Iterator<Item = (&Namespace, &Lease)> {
        walk(&self.pages)
            .filter_map(|(_, lease)| Some((self.namespaces.get(lease.space as usize)?.as_ref()?, lease)))
    }

    /// All records, in no useful order.
    pub fn all(&self) -> impl Iterator<Item = Record<'_>> {
        self.iter().map(|(namespace, lease)| Record { namespace, lease })
    }

    /// Like [`Table::list`], for the leases that `is_wanted`.
    pub fn list(
        &self,
        is_wanted: impl Fn(StoredTexts<'_>) -> bool,
        after: Option<&Key>,
        limit: usize,
    ) -> Vec<LeaseView> {
        let after = after.map(|key| (&key.namespace, key.name.as_str()));
        let wanted = self.iter().filter(|(namespace, lease)| {
            lease.counts()
                && is_wanted(StoredTexts::of(namespace, lease))
                && Some((*namespace, lease.name())) > after
        });
        let mut leases: Vec<_> = wanted.collect();
        if leases.len() > limit {
            leases.select_nth_unstable_by_key(limit, |&(namespace, lease)| (namespace, lease.name()));
            leases.truncate(limit);
        }
        leases.sort_unstable_by_key(|&(namespace, lease)| (namespace, lease.name()));
        leases.into_iter().map(|(namespace, lease)| lease.view(namespace)).collect()
    }

    /// The number of held leases that `is_wanted`.
    pub fn count(&self, is_wanted: impl Fn(StoredTexts<'_>) -> bool) -> u64 {
        let held = self.iter().filter(|(_, lease)| lease.grant.is_some());
        held.filter(|(namespace, lease)| is_wanted(StoredTexts::of(namespace, lease))).count() as u64
    }
}
