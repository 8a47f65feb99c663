//! The index from normalized names to the other spellings that the table has stored.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound::{Included, Unbounded};

use lease::{Holder, JournalCursor, Key, Namespace, StoredTexts, Table};

use crate::spelling::composed;

/// The keys that one call of [`Index::prune`] checks.
const PRUNE_KEYS: usize = 64;

/// After [`Index::update`], it has every legacy spelling in the table. It may also have some that
/// the table has dropped since.
#[derive(Debug, Default)]
pub(super) struct Index {
    cursor: JournalCursor,
    /// By normalized namespace.
    spaces: BTreeMap<String, Space>,
    /// The legacy spellings of each normalized holder.
    holders: BTreeMap<String, BTreeSet<Holder>>,
    /// Each key in `spaces` once, in the order in which they are pruned.
    unpruned: VecDeque<Key>,
    /// Whether a legacy spelling has normalized to ASCII.
    pub(super) has_ascii: bool,
}

#[derive(Debug, Default)]
struct Space {
    /// The legacy spellings of the namespace itself.
    spellings: BTreeSet<Namespace>,
    /// The legacy keys of each normalized name. No list is empty.
    keys: BTreeMap<String, Vec<Key>>,
}

impl Index {
    /// Adds what the table has stored since the last update.
    pub(super) fn update(&mut self, table: &Table) {
        let Index { cursor, spaces, holders, unpruned, has_ascii } = self;
        table.visit_non_ascii(cursor, |stored: StoredTexts<'_>| {
            let texts = [stored.namespace.as_str(), stored.name, stored.holder].map(composed);
            *has_ascii |= texts.iter().any(|text| matches!(text, Cow::Owned(text) if text.is_ascii()));
            let [namespace, name, holder] = texts;
            if let Cow::Owned(holder) = holder {
                holders.entry(holder).or_default().insert(stored.to_holder());
            }
            let is_legacy_namespace = matches!(namespace, Cow::Owned(_));
            if !is_legacy_namespace && matches!(name, Cow::Borrowed(_)) {
                return;
            }
            let space = spaces.entry(namespace.into_owned()).or_default();
            if is_legacy_namespace {
                space.spellings.insert(stored.namespace.clone());
            }
            let (keys, key) = (space.keys.entry(name.into_owned()).or_default(), stored.to_key());
            if let Err(at) = keys.binary_search(&key) {
                keys.insert(at, key.clone());
                unpruned.push_back(key);
            }
        });
    }

    /// Checks a few keys, and forgets those that the table has dropped.
    pub(super) fn prune(&mut self, table: &Table) {
        for _ in 0..PRUNE_KEYS.min(self.unpruned.len()) {
            let Some(key) = self.unpruned.pop_front() else { break };
            if table.get(&key).is_some() {
                self.unpruned.push_back(key);
            } else if let Some(space) = self.spaces.get_mut(&*composed(key.namespace.as_str())) {
                let name = composed(key.name.as_str());
                let Some(keys) = space.keys.get_mut(&*name) else { continue };
                keys.retain(|other| *other != key);
                if keys.is_empty() {
                    space.keys.remove(&*name);
                }
            }
        }
    }

    /// The legacy keys of a normalized key.
    pub(super) fn keys(&self, key: &Key) -> &[Key] {
        let space = self.spaces.get(key.namespace.as_str());
        space.and_then(|space| space.keys.get(key.name.as_str())).map_or(&[], Vec::as_slice)
    }

    /// The normalized names with this prefix and their legacy keys, in one namespace or in all.
    pub(super) fn with_prefix<'a>(
        &'a self,
        namespace: Option<&'a Namespace>,
        prefix: &'a str,
    ) -> impl Iterator<Item = (&'a str, &'a [Key])> {
        let bound = namespace.map_or(Unbounded, |namespace| Included(namespace.as_str()));
        self.spaces.range::<str, _>((bound, bound)).flat_map(move |(_, space)| {
            let from = space.keys.range::<str, _>((Included(prefix), Unbounded));
            from.take_while(move |(name, _)| name.starts_with(prefix))
                .map(|(name, keys)| (&name[..], &keys[..]))
        })
    }

    /// The legacy spellings of a normalized namespace.
    pub(super) fn namespaces(&self, namespace: &Namespace) -> impl Iterator<Item = &Namespace> {
        self.spaces.get(namespace.as_str()).into_iter().flat_map(|space| &space.spellings)
    }

    /// The legacy spellings of a normalized holder.
    pub(super) fn holders(&self, holder: &Holder) -> impl Iterator<Item = &Holder> {
        self.holders.get(holder.as_str()).into_iter().flatten()
    }
}
