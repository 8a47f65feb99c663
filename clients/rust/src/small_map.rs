//! An ordered map that stores a single entry inline.
//!
//! Most sessions have one call and one grant at a time. A B-tree node for each of their maps would
//! cost memory, and cache misses on every call.

use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct SmallMap<K, V> {
    /// If set, its key is lower than all keys in `rest`.
    first: Option<(K, V)>,
    rest: BTreeMap<K, V>,
}

impl<K, V> Default for SmallMap<K, V> {
    fn default() -> Self {
        SmallMap { first: None, rest: BTreeMap::new() }
    }
}

impl<K: Ord, V> SmallMap<K, V> {
    pub(crate) fn insert(&mut self, key: K, value: V) {
        self.rest.extend(self.first.take_if(|(first, _)| key <= *first));
        if self.first.is_none() && self.rest.is_empty() {
            self.first = Some((key, value));
        } else {
            self.rest.insert(key, value);
        }
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        match self.first.take_if(|(first, _)| first == key) {
            Some((_, value)) => Some(value),
            None => self.rest.remove(key),
        }
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        match &self.first {
            Some((first, value)) if first == key => Some(value),
            _ => self.rest.get(key),
        }
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match &mut self.first {
            Some((first, value)) if first == key => Some(value),
            _ => self.rest.get_mut(key),
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.first.iter().map(|(key, value)| (key, value)).chain(&self.rest)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.first.iter_mut().map(|(_, value)| value).chain(self.rest.values_mut())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn small_map_behaves_like_a_btree(steps in prop::collection::vec((0..4_u8, any::<Option<u8>>()), 0..40)) {
            let (mut map, mut model) = (SmallMap::default(), BTreeMap::new());
            for (key, value) in steps {
                assert_eq!(map.get(&key), model.get(&key));
                assert_eq!(map.get_mut(&key), model.get_mut(&key));
                if let Some(value) = value {
                    map.insert(key, value);
                    model.insert(key, value);
                } else {
                    assert_eq!(map.remove(&key), model.remove(&key));
                }
                assert!(map.iter().eq(&model) && map.values_mut().eq(model.values_mut()));
            }
        }
    }
}
