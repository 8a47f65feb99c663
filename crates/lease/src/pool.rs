//! Pools. Slot 2 of the pool `gpu` is the ordinary lease `gpu/2`. The leader's queue assigns the slots.
//!
//! A pool is *in use* while a slot is held under a grant that records a size. It then has no other
//! size, because callers that divide their keys by different sizes would work on the same key. Its
//! plain name cannot be held meanwhile. A slot that was claimed by its name fits any size.

use std::ops::Bound::Included;

use crate::record::Lease;
use crate::{
    Claim, GrantOptions, GrantView, Holder, Key, Name, POOL_SLOTS_MAX, Refusal, Table, Time, planted,
};

/// A scan of a pool gives up after this many records for each slot.
const SCANNED_PER_SLOT: usize = 4;

impl Key {
    /// The key of a slot of the pool with this key. `None` if its name would be too long.
    pub fn pool_slot(&self, slot: u32) -> Option<Key> {
        Some(Key { namespace: self.namespace.clone(), name: Name::stored(&format!("{}/{slot}", self.name))? })
    }

    /// The pool and the slot number, if this key can be a slot. The inverse of [`Key::pool_slot`].
    pub fn pool(&self) -> Option<(Key, u32)> {
        let (pool, digits) = self.name.as_str().rsplit_once('/')?;
        let slot = slot_number(digits)?;
        Some((Key { namespace: self.namespace.clone(), name: Name::unchecked(pool) }, slot))
    }
}

/// The number of a slot, if `digits` is the last part of a slot's name.
pub fn slot_number(digits: &str) -> Option<u32> {
    // `gpu/01` and `gpu/+1` are other leases than `gpu/1`.
    let is_canonical = digits == "0" || !digits.starts_with(['0', '+']);
    digits.parse().ok().filter(|slot| is_canonical && *slot < POOL_SLOTS_MAX)
}

impl Table {
    /// The size of the pool `key`, if it is in use.
    pub fn pool_size(&self, key: &Key) -> Option<u32> {
        self.pool_size_at(self.now, key)
    }

    /// Overdue grants do not count, so the result does not depend on the sweep.
    fn pool_size_at(&self, now: Time, key: &Key) -> Option<u32> {
        planted!(PoolHasTwoSizes => return None);
        let slots = self.spaces.find(&key.namespace)?.pools.slots(key.name.as_str())?;
        slots.iter().find_map(|slot| self.settled(*slot, now)?.pool_size())
    }

    /// Checks that `key` is not the name of a pool in use.
    pub(crate) fn validate_plain_name(&self, now: Time, key: &Key) -> Result<(), Refusal> {
        self.pool_size_at(now, key).map_or(Ok(()), |size| Err(Refusal::IsPool { size }))
    }

    /// Checks that the lease `key` can be granted as a slot of the size in `options`, if it has one.
    pub(crate) fn validate_slot(&self, now: Time, key: &Key, options: GrantOptions) -> Result<(), Refusal> {
        let Some(wanted) = options.pool_size else { return Ok(()) };
        let Some((pool, _)) = key.pool().filter(|(_, slot)| *slot < wanted && wanted <= POOL_SLOTS_MAX)
        else {
            return Err(Refusal::Settings(format!("{key} is not a slot of a pool of {wanted}")));
        };
        match self.pool_size_at(now, &pool) {
            Some(size) if size != wanted => Err(Refusal::PoolSize { size }),
            Some(_) => Ok(()),
            None => match self.slot(&pool).and_then(|slot| self.settled(slot, now)) {
                Some(lease) if lease.grant.is_some() => {
                    Err(Refusal::IsNoPool { holder: Holder::unchecked(lease.holder()) })
                }
                _ => Ok(()),
            },
        }
    }

    /// The slot that the claim's holder and instance have among the first `slots` slots of the pool
    /// `claim.key`. If they have several, a confirmed one takes precedence.
    pub fn held_pool_slot(&self, claim: &Claim, slots: u32) -> Option<(u32, GrantView)> {
        let prefix = format!("{}/", claim.key.name);
        let own_slot = |lease: &Lease| {
            if lease.grant.as_ref()?.instance != claim.instance || lease.holder() != claim.holder.as_str() {
                return None;
            }
            if lease.options().pool_size.is_some_and(|size| size != slots) {
                return None;
            }
            slot_number(&lease.name()[prefix.len()..]).filter(|slot| *slot < slots).zip(lease.grant_view())
        };
        // A new leader calls this for every waiter, and a scan is much faster than a lookup of each
        // slot. But any number of other leases can share the prefix, so the scan has a limit.
        let records = self.spaces.find(&claim.key.namespace)?.names.from(Included(&prefix), &self.slab);
        let mut leases = records
            .map(|record| self.lease(record))
            .take_while(|lease| lease.name().starts_with(&prefix))
            .fuse();
        let mut held: Vec<_> =
            leases.by_ref().take(SCANNED_PER_SLOT * slots as usize).filter_map(own_slot).collect();
        if leases.next().is_some() {
            held = (0..slots)
                .filter_map(|slot| own_slot(self.lease(self.slot(&claim.key.pool_slot(slot)?)?)))
                .collect();
        }
        held.into_iter().min_by_key(|(slot, grant)| (!grant.confirmed, *slot))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batches::{Batch, Command, Request};
    use crate::{Holder, Instance, NAME_BYTES_MAX, Namespace, Seq, TTL_DEFAULT, Time};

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
    fn held_slot_is_found_among_any_number_of_other_leases() {
        let claim = |name: &str, instance| Claim {
            key: key(name),
            holder: Holder::parse("h").unwrap(),
            instance: Instance(instance),
            seq: Seq(1),
            ttl: TTL_DEFAULT,
            value: None,
            options: GrantOptions::default(),
        };
        for others in 0..20 {
            let claims = (0..others).map(|n| claim(&format!("a/0/{n}"), 1)).chain([
                claim("a/1", 2),
                claim("a/2", 1),
                claim("b/0", 1),
            ]);
            let requests =
                claims.map(|claim| Request { not_after: None, command: Command::Claim(claim) }).collect();
            let mut table = Table::new(0);
            table.apply_batch(1, &Batch { term: 1, stamp: Time::ZERO, sweep: 0, requests });
            let found = [2, 3].map(|slots| table.held_pool_slot(&claim("a", 1), slots).map(|(slot, _)| slot));
            assert_eq!(found, [None, Some(2)], "{others} other leases");
        }
    }

    #[test]
    fn slot_names_respect_the_length_limit() {
        let pool = key(&"a".repeat(NAME_BYTES_MAX - 2));
        assert!(pool.pool_slot(9).is_some() && pool.pool_slot(10).is_none());
    }
}
