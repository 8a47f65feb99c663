//! Finds leases under *legacy keys*: keys that an earlier version stored without normalizing them
//! ([`crate::spelling`]).
//!
//! A token never changes its key, so a grant keeps its legacy key until it ends. The functions here
//! take normalized names and also find the other spellings. An index has exactly those that the
//! table has stored, so a name costs one more lookup however many spellings it could have.
//!
//! A lease is *in force* while it is held, pinned or in cooldown.

mod index;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use lease::{Claim, End, Entity, Holder, Key, LeaseView, Name, Namespace, Table, Token};
use replica::GrantIdentity;

use crate::spelling::{composed, is_invariant, is_same};
use index::Index;

/// The search for a pool's slots visits at most this many names for each slot.
const VISITS_PER_SLOT: usize = 4;

/// The legacy keys in this member's table. A member of an earlier version can add one at any
/// moment, so each lookup first updates the index.
#[derive(Debug, Default)]
pub(in crate::service) struct LegacyKeys {
    /// Locked only under the table's lock.
    index: Mutex<Index>,
    is_loaded: AtomicBool,
    /// [`Index::has_ascii`], for use without the table.
    has_ascii: AtomicBool,
}

impl LegacyKeys {
    /// Whether this member has caught up with the leader once. Until then, its table may lack legacy
    /// keys of any age.
    pub(in crate::service) fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Acquire)
    }

    /// Builds the index, once. `table` must come from a linearizable read.
    pub(in crate::service) fn load(&self, table: &Table) {
        if !self.is_loaded() {
            drop(self.index(table));
            self.is_loaded.store(true, Ordering::Release);
        }
    }

    /// Periodic upkeep. It keeps each update of the index short, and forgets dropped keys.
    pub(in crate::service) fn maintain(&self, table: &Table) {
        if self.is_loaded() {
            self.index(table).prune(table);
        }
    }

    fn index(&self, table: &Table) -> MutexGuard<'_, Index> {
        let mut index = self.index.lock().unwrap_or_else(PoisonError::into_inner);
        index.update(table);
        if index.has_ascii {
            self.has_ascii.store(true, Ordering::Release);
        }
        index
    }

    /// Whether `text` cannot be stored under any other spelling.
    pub(in crate::service) fn is_plain(&self, text: &str) -> bool {
        text.is_ascii()
            && ((self.is_loaded() && !self.has_ascii.load(Ordering::Acquire)) || is_invariant(text))
    }

    /// Whether the lease of `key` cannot be stored under any other key.
    pub(in crate::service) fn is_plain_key(&self, key: &Key) -> bool {
        self.is_plain(key.namespace.as_str()) && self.is_plain(key.name.as_str())
    }

    /// The first `slots` slots of a pool that are in force under legacy keys, by normalized key.
    pub(in crate::service) fn slots_in_force(&self, table: &Table, pool: &Key, slots: u32) -> Vec<Key> {
        let (index, prefix) = (self.index(table), format!("{}/", pool.name));
        let mut names = index.with_prefix(Some(&pool.namespace), &prefix).fuse();
        let numbers = names.by_ref().take(VISITS_PER_SLOT * slots as usize);
        let mut numbers: Vec<u32> =
            numbers.filter_map(|(name, _)| name[prefix.len()..].parse().ok()).collect();
        // Any number of other leases can share the prefix.
        if names.next().is_some() {
            numbers = (0..slots).collect();
        }
        numbers.sort_unstable();
        numbers.dedup();
        let is_so = |key: &Key| table.get(key).as_ref().is_some_and(is_in_force);
        let keys = numbers.into_iter().filter(|slot| *slot < slots).filter_map(|slot| pool.pool_slot(slot));
        keys.filter(|slot| index.keys(slot).iter().any(is_so)).collect()
    }

    /// The other keys under which the lease of `key` may be stored.
    pub(in crate::service) fn other_keys(&self, table: &Table, key: &Key) -> Vec<Key> {
        if self.is_plain_key(key) { Vec::new() } else { self.index(table).keys(key).to_vec() }
    }

    /// The other spellings under which `holder` may be stored.
    pub(in crate::service) fn other_holders(&self, table: &Table, holder: &Holder) -> Vec<Holder> {
        if self.is_plain(holder.as_str()) {
            Vec::new()
        } else {
            self.index(table).holders(holder).cloned().collect()
        }
    }

    /// The legacy keys that may have this namespace and prefix only once they are normalized.
    /// Returns `None` if there are more than `limit`.
    pub(in crate::service) fn with_prefix(
        &self,
        table: &Table,
        namespace: Option<&Namespace>,
        prefix: &str,
        limit: usize,
    ) -> Option<Vec<Key>> {
        if self.is_plain(prefix) && namespace.is_none_or(|namespace| self.is_plain(namespace.as_str())) {
            return Some(Vec::new());
        }
        let index = self.index(table);
        let keys = index.with_prefix(namespace, prefix).flat_map(|(_, keys)| keys);
        Some(keys.take(limit + 1).cloned().collect::<Vec<_>>()).filter(|keys| keys.len() <= limit)
    }

    /// The leases that are in force under legacy keys of `key`. Held leases come first.
    pub(in crate::service) fn in_force(&self, table: &Table, key: &Key) -> Vec<LeaseView> {
        let stored = self.other_keys(table, key).into_iter().filter_map(|key| table.get(&key));
        let mut stored: Vec<_> = stored.filter(is_in_force).collect();
        stored.sort_by_key(|lease| lease.grant.is_none());
        stored
    }

    /// Looks up a lease under all spellings of `key`. Prefers a lease that is in force, and among
    /// those the one with the normalized key.
    pub(in crate::service) fn get(&self, table: &Table, key: &Key) -> Option<LeaseView> {
        let own = table.get(key);
        if own.as_ref().is_some_and(is_in_force) {
            return own;
        }
        let mut stored =
            self.other_keys(table, key).into_iter().filter_map(|key| table.get(&key)).collect::<Vec<_>>();
        stored.sort_by_key(|lease| !is_in_force(lease));
        let other = stored.into_iter().next();
        // If neither is in force, prefer the more recent grant.
        let ended = |lease: &Option<LeaseView>| {
            lease.as_ref().and_then(|lease| lease.last_end.as_ref()).map(|end| end.token)
        };
        match other {
            Some(lease) if is_in_force(&lease) || own.is_none() => Some(lease),
            other if ended(&other) > ended(&own) => other,
            _ => own,
        }
    }

    /// The last `limit` ended grants of a namespace or of one name, newest first.
    pub(in crate::service) fn history(
        &self,
        table: &Table,
        namespace: &Namespace,
        name: Option<&Name>,
        limit: usize,
    ) -> Vec<(Key, End)> {
        let others: Vec<_> = match name {
            Some(name) => {
                let keys = self.other_keys(table, &Key { namespace: namespace.clone(), name: name.clone() });
                keys.into_iter().map(|key| (key.namespace, Some(key.name))).collect()
            }
            None => self.index(table).namespaces(namespace).map(|other| (other.clone(), None)).collect(),
        };
        let mut ends = table.history(namespace, name, limit);
        for (namespace, name) in others {
            ends.extend(table.history(&namespace, name.as_ref(), limit));
            ends.sort_by_key(|(_, end)| std::cmp::Reverse((end.at, end.token)));
            ends.truncate(limit);
        }
        ends
    }
}

/// Whether the lease is held, pinned or in cooldown.
pub(in crate::service) fn is_in_force(lease: &LeaseView) -> bool {
    lease.grant.is_some() || lease.cooldown.is_some() || !lease.pins.is_empty()
}

/// The stored key of the grant of `token`, if it is another spelling of `key`.
pub(in crate::service) fn key_of(table: &Table, key: &Key, token: Token) -> Option<Key> {
    let grant = table.grant_owner(token).filter(|grant| !grant.is_of(key))?;
    let is_ours =
        is_same(grant.name, key.name.as_str()) && is_same(grant.namespace.as_str(), key.namespace.as_str());
    let name = Name::parse(grant.name).ok().filter(|_| is_ours)?;
    Some(Key { namespace: grant.namespace.clone(), name })
}

/// Replaces the key and holder in `named` with the spellings stored in the grant of `token`,
/// because the leader compares names as bytes.
pub(in crate::service) fn respell(table: &Table, named: &mut GrantIdentity, token: Token) {
    if let Some(key) = key_of(table, &named.key, token) {
        named.key = key;
    }
    if let Some(holder) = &mut named.holder
        && let Some((_, grant)) = table.grant(token)
        && is_same(grant.holder.as_str(), holder.as_str())
    {
        *holder = grant.holder;
    }
}

/// The spelling of `holder` in the lease's grant or cooldown, or else `holder` itself.
pub(in crate::service) fn holder(lease: Option<&LeaseView>, holder: &Holder) -> Holder {
    let granted = lease.and_then(|lease| lease.grant.as_ref()).map(|grant| &grant.holder);
    let admitted = lease.and_then(|lease| lease.cooldown.as_ref()?.admitted.as_ref());
    let mut stored = granted.into_iter().chain(admitted);
    stored.find(|stored| is_same(stored.as_str(), holder.as_str())).unwrap_or(holder).clone()
}

/// Gives a claim's holder the spelling that its lease has stored.
pub(in crate::service) fn respell_holder(table: &Table, claim: &mut Claim) {
    if !is_invariant(claim.holder.as_str()) {
        claim.holder = holder(table.get(&claim.key).as_ref(), &claim.holder);
    }
}

/// The spelling of `entity` in the lease's pins, or else `entity` itself.
pub(in crate::service) fn entity(lease: Option<&LeaseView>, entity: &Entity) -> Entity {
    let mut stored = lease.into_iter().flat_map(|lease| &lease.pins).map(|(entity, _)| entity);
    stored.find(|stored| is_same(stored.as_str(), entity.as_str())).unwrap_or(entity).clone()
}

/// Whether a key is normalized.
pub(in crate::service) fn is_composed(key: &Key) -> bool {
    let is = |text: &str| composed(text) == text;
    is(key.namespace.as_str()) && is(key.name.as_str())
}
