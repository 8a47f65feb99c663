//! Finds leases under *legacy keys*: keys that an earlier version stored without normalizing them
//! ([`crate::spelling`]).
//!
//! A token never changes its key, so a grant keeps its legacy key until it ends. The functions here
//! take normalized names and also search the other spellings. For a name with only one spelling,
//! that costs nothing.
//!
//! A lease is *in force* while it is held, pinned or in cooldown.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use lease::{End, Entity, Filter, Holder, Key, LeaseView, Name, Namespace, Table, Token};
use replica::GrantIdentity;

use super::parse;
use crate::spelling::{composed, is_odd_ascii, is_same, others};

/// An index of the legacy keys. It is built once, after this member has caught up with the leader.
/// Only a member of an earlier version can add a legacy key later. To find such keys, lookups
/// always try the common spellings too.
#[derive(Debug, Default)]
pub(super) struct LegacyKeys(OnceLock<KeyIndex>);

#[derive(Debug)]
struct KeyIndex {
    /// The legacy keys of each normalized key.
    keys: BTreeMap<Key, Vec<Key>>,
    /// Whether any of the normalized keys is ASCII.
    has_ascii: bool,
}

impl LegacyKeys {
    /// Whether the index is built.
    pub(super) fn is_loaded(&self) -> bool {
        self.0.get().is_some()
    }

    /// Builds the index, once. `table` must come from a linearizable read.
    pub(super) fn load(&self, table: &Table) {
        self.0.get_or_init(|| {
            let mut keys: BTreeMap<Key, Vec<Key>> = BTreeMap::new();
            for key in table.keys(|text| !text.is_ascii()) {
                let (namespace, name) = (key.namespace.as_str(), key.name.as_str());
                // Skip keys that are too long once normalized, because no call can name them.
                if let Some(composed) = parse::key(namespace, name).ok().filter(|composed| *composed != key) {
                    keys.entry(composed).or_default().push(key);
                }
            }
            let has_ascii =
                keys.keys().any(|key| key.namespace.as_str().is_ascii() && key.name.as_str().is_ascii());
            KeyIndex { keys, has_ascii }
        });
    }

    /// Whether `text` cannot be stored under any other spelling.
    pub(super) fn is_plain(&self, text: &str) -> bool {
        text.is_ascii() && (self.0.get().is_some_and(|known| !known.has_ascii) || !is_odd_ascii(text))
    }

    /// Whether the lease of `key` cannot be stored under any other key.
    pub(super) fn is_plain_key(&self, key: &Key) -> bool {
        self.is_plain(key.namespace.as_str()) && self.is_plain(key.name.as_str())
    }

    /// The slots of a pool that may have legacy keys: all or none.
    pub(super) fn slots_of(&self, pool: &Key, slots: u32) -> Vec<Key> {
        if self.is_plain_key(pool) {
            return Vec::new();
        }
        (0..slots).filter_map(|slot| pool.pool_slot(slot)).collect()
    }

    /// The other keys under which the lease of `key` may be stored.
    pub(super) fn other_keys(&self, key: &Key) -> Vec<Key> {
        let known = self.0.get().and_then(|known| known.keys.get(key)).into_iter().flatten();
        let mut others: Vec<Key> = known.cloned().chain(usual_keys(key)).collect();
        others.sort_unstable();
        others.dedup();
        others
    }

    /// The leases that are in force under legacy keys of `key`. Held leases come first.
    pub(super) fn in_force(&self, table: &Table, key: &Key) -> Vec<LeaseView> {
        let stored = self.other_keys(key).into_iter().filter_map(|key| table.get(&key));
        let mut stored: Vec<_> = stored.filter(is_in_force).collect();
        stored.sort_by_key(|lease| lease.grant.is_none());
        stored
    }

    /// Looks up a lease under all spellings of `key`. Prefers a lease that is in force, and among
    /// those the one with the normalized key.
    pub(super) fn get(&self, table: &Table, key: &Key) -> Option<LeaseView> {
        let own = table.get(key);
        if own.as_ref().is_some_and(is_in_force) {
            return own;
        }
        let mut stored =
            self.other_keys(key).into_iter().filter_map(|key| table.get(&key)).collect::<Vec<_>>();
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

    /// Matching leases under uncommon spellings, which [`filters`] misses.
    fn unusual(&self, table: &Table, filter: &Filter, filters: &[Filter]) -> Vec<LeaseView> {
        let is_wanted = |key: &Key, filter: &Filter| {
            filter.namespace.as_ref().is_none_or(|namespace| *namespace == key.namespace)
                && filter.prefix.as_ref().is_none_or(|prefix| key.name.as_str().starts_with(prefix.as_str()))
        };
        let known = self.0.get().into_iter().flat_map(|known| &known.keys);
        let keys = known.filter(|(composed, _)| is_wanted(composed, filter)).flat_map(|(_, stored)| stored);
        let unusual = keys.filter(|key| !filters.iter().any(|filter| is_wanted(key, filter)));
        let is_by = |lease: &LeaseView| {
            filter.holder.as_ref().is_none_or(|holder| {
                lease.grant.as_ref().is_some_and(|grant| is_same(grant.holder.as_str(), holder.as_str()))
            })
        };
        unusual.filter_map(|key| table.get(key)).filter(|lease| is_in_force(lease) && is_by(lease)).collect()
    }

    /// At most `limit` matching leases after `after`, in key order.
    pub(super) fn list(
        &self,
        table: &Table,
        filter: &Filter,
        after: Option<&Key>,
        limit: usize,
    ) -> Vec<LeaseView> {
        let filters = filters(filter);
        let mut leases: Vec<_> = filters.iter().flat_map(|filter| table.list(filter, after, limit)).collect();
        let unusual = self.unusual(table, filter, &filters);
        if filters.len() > 1 || !unusual.is_empty() {
            leases.extend(unusual.into_iter().filter(|lease| after.is_none_or(|after| lease.key > *after)));
            leases.sort_by(|one, other| one.key.cmp(&other.key));
            leases.truncate(limit);
        }
        leases
    }

    /// The number of matching leases that are held.
    pub(super) fn count(&self, table: &Table, filter: &Filter) -> u64 {
        let filters = filters(filter);
        let unusual = self.unusual(table, filter, &filters);
        let held = unusual.iter().filter(|lease| lease.grant.is_some()).count() as u64;
        filters.iter().map(|filter| table.count(filter)).sum::<u64>() + held
    }
}

/// The keys for the other common spellings.
fn usual_keys(key: &Key) -> Vec<Key> {
    let (namespace, name) = (key.namespace.as_str(), key.name.as_str());
    if namespace.is_ascii() && name.is_ascii() {
        return Vec::new();
    }
    let names: Vec<Name> = spelt(name, Name::parse);
    let keys = spelt(namespace, Namespace::parse).into_iter().flat_map(|namespace| {
        names.iter().map(move |name| Key { namespace: namespace.clone(), name: name.clone() })
    });
    keys.filter(|other| other != key).collect()
}

/// `text` and its other spellings, omitting invalid names.
fn spelt<T, E>(text: &str, parse: fn(&str) -> Result<T, E>) -> Vec<T> {
    std::iter::once(text.to_owned()).chain(others(text)).filter_map(|text| parse(&text).ok()).collect()
}

fn is_in_force(lease: &LeaseView) -> bool {
    lease.grant.is_some() || lease.cooldown.is_some() || !lease.pins.is_empty()
}

/// One filter for each spelling of the namespace and prefix.
fn filters(filter: &Filter) -> Vec<Filter> {
    let holders = filter.holder.iter().flat_map(|holder| spelt(holder.as_str(), Holder::parse));
    let one = Filter { other_holders: holders.skip(1).collect(), ..filter.clone() };
    let namespaces = match &filter.namespace {
        Some(namespace) => spelt(namespace.as_str(), Namespace::parse).into_iter().map(Some).collect(),
        None => vec![None],
    };
    let prefixes = match &filter.prefix {
        Some(prefix) => std::iter::once(prefix.clone()).chain(others(prefix)).map(Some).collect(),
        None => vec![None],
    };
    let each = namespaces
        .iter()
        .flat_map(|namespace| prefixes.iter().map(|prefix| (namespace.clone(), prefix.clone())));
    each.map(|(namespace, prefix)| Filter { namespace, prefix, ..one.clone() }).collect()
}

/// The last `limit` ended grants of a namespace or of one name, newest first.
pub(super) fn history(
    table: &Table,
    namespace: &Namespace,
    name: Option<&Name>,
    limit: usize,
) -> Vec<(Key, End)> {
    let names: Vec<Option<Name>> = match name {
        Some(name) => spelt(name.as_str(), Name::parse).into_iter().map(Some).collect(),
        None => vec![None],
    };
    let namespaces = spelt(namespace.as_str(), Namespace::parse);
    let is_one = names.len() * namespaces.len() == 1;
    let each = namespaces.iter().flat_map(|namespace| names.iter().map(move |name| (namespace, name)));
    let ends = each.flat_map(|(namespace, name)| table.history(namespace, name.as_ref(), limit));
    let mut ends: Vec<_> = ends.collect();
    if !is_one {
        ends.sort_by_key(|(_, end)| std::cmp::Reverse((end.at, end.token)));
        ends.truncate(limit);
    }
    ends
}

/// The stored key of the grant of `token`, if it is another spelling of `key`.
pub(super) fn key_of(table: &Table, key: &Key, token: Token) -> Option<Key> {
    let grant = table.grant_owner(token).filter(|grant| !grant.is_of(key))?;
    let is_ours =
        is_same(grant.name, key.name.as_str()) && is_same(grant.namespace.as_str(), key.namespace.as_str());
    let name = Name::parse(grant.name).ok().filter(|_| is_ours)?;
    Some(Key { namespace: grant.namespace.clone(), name })
}

/// Replaces the key and holder in `named` with the spellings stored in the grant of `token`,
/// because the leader compares names as bytes.
pub(super) fn respell(table: &Table, named: &mut GrantIdentity, token: Token) {
    if let Some(key) = key_of(table, &named.key, token) {
        named.key = key;
    }
    if let (Some(holder), Some((_, grant))) = (&mut named.holder, table.grant(token))
        && is_same(grant.holder.as_str(), holder.as_str())
    {
        *holder = grant.holder;
    }
}

/// The spelling of `holder` in the lease's grant or cooldown, or else `holder` itself.
pub(super) fn holder(lease: Option<&LeaseView>, holder: &Holder) -> Holder {
    let granted = lease.and_then(|lease| lease.grant.as_ref()).map(|grant| &grant.holder);
    let admitted = lease.and_then(|lease| lease.cooldown.as_ref()?.admitted.as_ref());
    let mut stored = granted.into_iter().chain(admitted);
    stored.find(|stored| is_same(stored.as_str(), holder.as_str())).unwrap_or(holder).clone()
}

/// The spelling of `entity` in the lease's pins, or else `entity` itself.
pub(super) fn entity(lease: Option<&LeaseView>, entity: &Entity) -> Entity {
    let mut stored = lease.into_iter().flat_map(|lease| &lease.pins).map(|(entity, _)| entity);
    stored.find(|stored| is_same(stored.as_str(), entity.as_str())).unwrap_or(entity).clone()
}

/// Whether a key is normalized.
pub(super) fn is_composed(key: &Key) -> bool {
    let is = |text: &str| composed(text) == text;
    is(key.namespace.as_str()) && is(key.name.as_str())
}
