//! Reads of the table: single leases, lists in key order, counts and history.
//!
//! Reads never expire anything. An overdue grant is shown as held, with no time remaining, until a
//! batch ends it. That batch also frees the key and wakes its waiters.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use crate::namespace::NamespaceState;
use crate::record::{Lease, Revocation};
use crate::{
    End, EndReason, Entity, GrantOptions, Holder, Instance, Key, Name, Namespace, Reason, Revision, Seq,
    Settings, Table, Time, Token, Ttl, Value,
};

/// About how many records the search for the start of a prefix visits.
const SEEK_VISITS: usize = 64;

/// A lease as readers see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseView {
    /// The key.
    pub key: Key,
    /// The grant, if the key is held.
    pub grant: Option<GrantView>,
    /// The cooldown, if any.
    pub cooldown: Option<CooldownView>,
    /// The owner and reason of each pin, sorted by owner.
    pub pins: Vec<(Entity, Reason)>,
    /// The last end, if it is still retained.
    pub last_end: Option<End>,
}

/// A live grant as readers see it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantView {
    /// The holder.
    pub holder: Holder,
    /// The holder's incarnation. Never included in a response.
    pub instance: Instance,
    /// The sequence number of its claim.
    pub seq: Seq,
    /// Its token.
    pub token: Token,
    /// The ttl that its deadline came from.
    pub ttl: Ttl,
    /// When it ends.
    pub deadline: Time,
    /// When it began. `None` if it was granted below cluster version [`crate::LOCKS_SINCE`].
    pub since: Option<Time>,
    /// Whether its holder has confirmed it.
    pub confirmed: bool,
    /// The operator's reason, if the grant was revoked.
    pub ending: Option<Reason>,
    /// The successor, if a revoke named one.
    pub heir: Option<Holder>,
    /// The published value.
    pub value: Option<Value>,
    /// What it records about its request.
    pub options: GrantOptions,
}

/// A cooldown after an expiry, a release or a restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CooldownView {
    /// When it ends.
    pub until: Time,
    /// The only holder that may claim the key. `None` refuses all claims.
    pub admitted: Option<Holder>,
    /// Why the preceding grant ended.
    pub why: EndReason,
}

/// The key and instance of a live or ended grant. A token's key never changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GrantOwner<'a> {
    /// The namespace of its key.
    pub namespace: &'a Namespace,
    /// The name of its key.
    pub name: &'a str,
    /// The holder's incarnation.
    pub instance: Instance,
}

impl GrantOwner<'_> {
    /// Whether the grant belongs to `key`.
    pub fn is_of(&self, key: &Key) -> bool {
        self.name == key.name.as_str() && *self.namespace == key.namespace
    }
}

/// Which leases to list or count.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// Only in this namespace.
    pub namespace: Option<Namespace>,
    /// Only names with this prefix.
    pub prefix: Option<String>,
    /// Only held by this holder.
    pub holder: Option<Holder>,
    /// Only these names, and those under them.
    pub roots: Option<Vec<String>>,
}

impl Filter {
    /// Whether `name` is one of the roots, or under one. True if the filter has no roots.
    pub fn has_root_of(&self, name: &str) -> bool {
        self.roots.as_ref().is_none_or(|roots| roots.iter().any(|root| crate::is_under(root, name)))
    }

    /// The values of `map` whose keys are in the filter's namespace and, if it has one, start with
    /// its prefix. The caller must still check [`Filter::has_key`].
    pub fn range<'a, V>(&'a self, map: &'a BTreeMap<Key, V>) -> impl Iterator<Item = (&'a Key, &'a V)> {
        let prefix = self.prefix.as_deref().unwrap_or_default();
        let first = self.namespace.clone().map(|namespace| Key { namespace, name: Name::unchecked(prefix) });
        map.range((first.map_or(Unbounded, Included), Unbounded)).take_while(move |(key, _)| {
            self.namespace
                .as_ref()
                .is_none_or(|it| *it == key.namespace && key.name.as_str().starts_with(prefix))
        })
    }

    /// Whether `key` matches the namespace, the prefix and the roots.
    pub fn has_key(&self, key: &Key) -> bool {
        self.namespace.as_ref().is_none_or(|namespace| *namespace == key.namespace)
            && key.name.as_str().starts_with(self.prefix.as_deref().unwrap_or_default())
            && self.has_root_of(key.name.as_str())
    }
}

impl Table {
    /// The lease clock: the highest stamp applied.
    pub fn now(&self) -> Time {
        self.now
    }

    /// The number of events so far.
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// The token that the next grant will have.
    pub fn next_token(&self) -> Token {
        self.next_token
    }

    /// The token of the newest grant, or `None` if this epoch has issued none.
    pub fn newest_token(&self) -> Option<Token> {
        let newest = self.next_token.as_u64().saturating_sub(1);
        // The counter of an epoch starts at 1.
        (newest as u32 != 0).then(|| Token::from_u64(newest))
    }

    /// The number of keys that a restore has blocked. Scans the whole table.
    pub fn unclaimable(&self) -> u64 {
        self.slab.iter().filter(|(_, lease)| lease.is_unclaimable()).count() as u64
    }

    /// The replicated settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether the lease clock must keep advancing: true if any grant (even a pinned one),
    /// cooldown or pause exists.
    pub fn needs_ticks(&self) -> bool {
        self.held + self.cooling > 0 || self.paused_until.is_some()
    }

    /// The lease of `key`, if it is in use or in the history.
    pub fn get(&self, key: &Key) -> Option<LeaseView> {
        let slot = self.slot(key)?;
        Some(self.slab.get(slot)?.view(&key.namespace))
    }

    /// Whether `key` is neither held nor in a cooldown, and new grants are not paused. An overdue
    /// grant counts as held until a batch ends it.
    pub fn is_free(&self, key: &Key) -> bool {
        self.paused_until.is_none()
            && self.slot(key).and_then(|slot| self.slab.get(slot)).is_none_or(Lease::is_free)
    }

    /// The live grant with `token`.
    pub fn grant(&self, token: Token) -> Option<(Key, GrantView)> {
        let (slot, _) = self.tokens.get(token)?;
        let lease = self.slab.get(slot)?;
        let grant = lease.grant_view().filter(|grant| grant.token == token)?;
        Some((self.spaces.get(lease.space).key(lease), grant))
    }

    /// The key and instance of the grant with `token`, if it is live or its end is retained.
    pub fn grant_owner(&self, token: Token) -> Option<GrantOwner<'_>> {
        let (slot, _) = self.tokens.get(token)?;
        let lease = self.slab.get(slot)?;
        let instance = match &lease.grant {
            Some(grant) if grant.token == token => grant.instance,
            _ => self.end_of(lease, token)?.instance,
        };
        Some(GrantOwner { namespace: &self.spaces.get(lease.space).namespace, name: lease.name(), instance })
    }

    /// At most `limit` matching leases after `after`, in key order. Unheld keys are listed only if
    /// pinned or in a cooldown. Filtering by holder may scan every lease.
    pub fn list(&self, filter: &Filter, after: Option<&Key>, limit: usize) -> Vec<LeaseView> {
        self.list_within(filter, after, limit, usize::MAX).unwrap_or_default()
    }

    /// Like [`Table::list`], but returns `None` after `visits` records without a full result.
    pub fn list_within(
        &self,
        filter: &Filter,
        after: Option<&Key>,
        limit: usize,
        visits: usize,
    ) -> Option<Vec<LeaseView>> {
        let visits = Cell::new(visits);
        let first = filter.namespace.as_ref().max(after.map(|key| &key.namespace));
        let spaces =
            self.spaces.range(first).take_while(|space| is_wanted(space, filter) && visits.get() > 0);
        let leases = spaces.flat_map(|space| {
            let after = after.filter(|key| key.namespace == space.namespace);
            self.matching(space, filter, after, &visits).map(|lease| lease.view(&space.namespace))
        });
        let page = leases.take(limit).collect();
        (visits.get() > 0).then_some(page)
    }

    /// The number of held leases that match.
    pub fn count(&self, filter: &Filter) -> u64 {
        self.count_within(filter, usize::MAX).unwrap_or_default()
    }

    /// Like [`Table::count`], but returns `None` after `visits` records without a result.
    pub fn count_within(&self, filter: &Filter, visits: usize) -> Option<u64> {
        let visits = Cell::new(visits);
        let spaces = self.spaces.range(filter.namespace.as_ref());
        let spaces = spaces.take_while(|space| is_wanted(space, filter) && visits.get() > 0);
        let held = |space: &NamespaceState| match (&filter.prefix, &filter.holder, &filter.roots) {
            (None, None, None) => space.held,
            _ => self.matching(space, filter, None, &visits).filter(|lease| lease.grant.is_some()).count()
                as u64,
        };
        let count = spaces.map(held).sum();
        (visits.get() > 0).then_some(count)
    }

    /// The namespaces that have leases or history, in order, each with its number of held leases.
    pub fn held_by_namespace(&self) -> impl Iterator<Item = (&Namespace, u64)> {
        self.spaces.range(None).map(|space| (&space.namespace, space.held))
    }

    /// The newest `limit` ends of `namespace`, newest first, optionally for one `name` only. With
    /// `name`, the last end of a key in use is returned even if it has left the history.
    pub fn history(&self, namespace: &Namespace, name: Option<&Name>, limit: usize) -> Vec<(Key, End)> {
        let Some(space) = self.spaces.find(namespace) else { return Vec::new() };
        let of = |lease: &Lease, end: &End| (space.key(lease), end.clone());
        let mut slot = None;
        if let Some(name) = name {
            let Some(found) = space.names.get(name.as_str(), &self.slab) else { return Vec::new() };
            slot = Some(found);
        }
        let wanted = space.history.iter().rev().filter(|item| slot.is_none_or(|slot| slot == item.slot));
        let mut ends: Vec<_> = wanted.take(limit).map(|item| of(self.lease(item.slot), &item.end)).collect();
        if let (true, Some(lease)) = (ends.is_empty() && limit > 0, slot.and_then(|slot| self.slab.get(slot)))
        {
            ends.extend(lease.last_end().map(|end| of(lease, end)));
        }
        ends
    }

    /// How long each grant in a result of [`Table::history`] lasted. That is unknown for an end from
    /// a snapshot, so members can differ in it.
    pub fn hold_times(&self, namespace: &Namespace, ends: &[(Key, End)]) -> Vec<Option<Ttl>> {
        let mut items = self.spaces.find(namespace).into_iter().flat_map(|space| space.history.iter().rev());
        ends.iter().map(|(_, end)| items.find(|item| item.token == end.token)?.held).collect()
    }

    /// The namespace's leases that match, in order, after `after`. Ends early once it has used up
    /// `visits`.
    fn matching<'a>(
        &'a self,
        space: &'a NamespaceState,
        filter: &'a Filter,
        after: Option<&'a Key>,
        visits: &'a Cell<usize>,
    ) -> impl Iterator<Item = &'a Lease> {
        let prefix = filter.prefix.as_deref().unwrap_or("");
        let after = after.map(|key| key.name.as_str()).filter(|after| *after >= prefix);
        let start = after.map_or(if prefix.is_empty() { Unbounded } else { Included(prefix) }, Excluded);
        let spend = move |count: usize| visits.replace(visits.get().saturating_sub(count)) > count;
        if start != Unbounded {
            spend(SEEK_VISITS.min(space.names.len()));
        }
        let leases = space.names.from(start, &self.slab).filter_map(|slot| self.slab.get(slot));
        let named = leases.take_while(move |lease| spend(1) && lease.name().starts_with(prefix));
        named.filter(|lease| lease.counts() && is_held_by(lease, filter) && filter.has_root_of(lease.name()))
    }
}

fn is_wanted(space: &NamespaceState, filter: &Filter) -> bool {
    filter.namespace.as_ref().is_none_or(|namespace| *namespace == space.namespace)
}

fn is_held_by(lease: &Lease, filter: &Filter) -> bool {
    let Some(holder) = &filter.holder else { return true };
    lease.grant.is_some() && lease.holder() == holder.as_str()
}

impl Lease {
    /// The record as readers see it.
    pub(crate) fn view(&self, namespace: &Namespace) -> LeaseView {
        LeaseView {
            key: Key { namespace: namespace.clone(), name: Name::unchecked(self.name()) },
            grant: self.grant_view(),
            cooldown: self.cooldown().map(|cooldown| CooldownView {
                until: cooldown.until,
                admitted: cooldown.admitted.clone(),
                why: cooldown.why.clone(),
            }),
            pins: self.pins().to_vec(),
            last_end: self.last_end().map(|end| End::clone(end)),
        }
    }

    /// The grant as readers see it.
    pub(crate) fn grant_view(&self) -> Option<GrantView> {
        let grant = self.grant.as_ref()?;
        Some(GrantView {
            holder: Holder::unchecked(self.holder()),
            instance: grant.instance,
            seq: grant.seq,
            token: grant.token,
            ttl: grant.ttl,
            deadline: grant.deadline,
            since: grant.since.get(),
            confirmed: self.confirmed,
            ending: self.revoked().map(|revoked| revoked.why.clone()),
            heir: self.revoked().and_then(Revocation::successor_name).cloned(),
            value: self.value().cloned(),
            options: self.options(),
        })
    }
}
