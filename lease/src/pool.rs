//! The names of pool slots. Slot 2 of the pool `gpu` is the ordinary lease `gpu/2`.
//!
//! The table stores no pools, and no rule depends on them. The leader's queue assigns their slots.

use crate::{Claim, GrantView, Key, Name, POOL_SLOTS_MAX, Table};

impl Key {
    /// The key of a slot of the pool with this key. `None` if its name would be too long.
    pub fn pool_slot(&self, slot: u32) -> Option<Key> {
        Some(Key { namespace: self.namespace.clone(), name: Name::stored(&format!("{}/{slot}", self.name))? })
    }

    /// The pool and the slot number, if this key can be a slot. The inverse of [`Key::pool_slot`].
    pub fn pool(&self) -> Option<(Key, u32)> {
        let (pool, digits) = self.name.as_str().rsplit_once('/')?;
        let slot = digits.parse().ok().filter(|slot| *slot < POOL_SLOTS_MAX)?;
        // `gpu/01` and `gpu/+1` are other leases than `gpu/1`.
        let is_canonical = digits == "0" || !digits.starts_with(['0', '+']);
        is_canonical.then(|| (Key { namespace: self.namespace.clone(), name: Name::unchecked(pool) }, slot))
    }
}

impl Table {
    /// The slot that the claim's holder and instance have among the first `slots` slots of the pool
    /// `claim.key`. If they have several, a confirmed one takes precedence.
    pub fn held_pool_slot(&self, claim: &Claim, slots: u32) -> Option<(u32, GrantView)> {
        let held = (0..slots).filter_map(|slot| {
            let lease = self.lease(self.slot(&claim.key.pool_slot(slot)?)?);
            let is_own =
                lease.grant.as_ref()?.instance == claim.instance && lease.holder() == claim.holder.as_str();
            if is_own { Some((slot, lease.grant_view()?)) } else { None }
        });
        held.min_by_key(|(_, grant)| !grant.confirmed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NAME_BYTES_MAX, Namespace};

    fn key(name: &str) -> Key {
        Key { namespace: Namespace::parse("n").unwrap(), name: Name::parse(name).unwrap() }
    }

    #[test]
    fn each_slot_has_exactly_one_name() {
        for slot in 0..POOL_SLOTS_MAX {
            assert_eq!(key("a/7").pool_slot(slot).unwrap().pool(), Some((key("a/7"), slot)));
        }
        for name in ["1", "a/", "a/00", "a/01", "a/+1", "a/-1", "a/1024", "a/1/writer", "a/99999999999"] {
            assert_eq!(key(name).pool(), None, "{name}");
        }
    }

    #[test]
    fn slot_names_respect_the_length_limit() {
        let pool = key(&"a".repeat(NAME_BYTES_MAX - 2));
        assert!(pool.pool_slot(9).is_some() && pool.pool_slot(10).is_none());
    }
}
